package atomicraft

import (
	"context"
	"errors"
	"fmt"
	"regexp"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"atomicraft.dev/client/go/atomicv1"
)

// A Code is the cause of a failed call. Test for it with [errors.Is].
type Code string

func (code Code) Error() string { return string(code) }

// The values are the error codes of the JavaScript client.
const (
	ErrInvalidArgument  Code = "invalidArgument"  // An argument or option is invalid.
	ErrUnauthenticated  Code = "unauthenticated"  // The credentials are missing or wrong.
	ErrPermissionDenied Code = "permissionDenied" // The user may not make this call.
	ErrTimeout          Code = "timeout"          // It also matches context.DeadlineExceeded.
	ErrTLSFailed        Code = "tlsFailed"        // A certificate is not accepted, or only one side uses TLS.
	ErrCancelled        Code = "cancelled"        // It also matches context.Canceled.
	ErrOverflow         Code = "overflow"         // The result of an add would be outside int64.
	ErrMemoryFull       Code = "memoryFull"       // A new key or reservation does not fit.
	ErrRangeExhausted   Code = "rangeExhausted"   // A sequence has no numbers left; retry later.
	ErrRequestIDReused  Code = "requestIdReused"  // The ID was used with other arguments.
	ErrAlreadyCounted   Code = "alreadyCounted"   // The event was counted with other keys; acknowledge it.
	ErrUpgradePending   Code = "upgradePending"   // The members must be upgraded, or a data format is delayed.
	ErrBusy             Code = "busy"             // A queue or the table of request IDs is full.
	ErrSessionExpired   Code = "sessionExpired"   // The group has lost the result of a write.
	ErrLineageMismatch  Code = "lineageMismatch"  // The servers belong to another group.
	ErrHistoryLost      Code = "historyLost"      // The group lacks a commit that this client has seen.
	ErrLockNotGranted   Code = "lockNotGranted"   // The wait for a lock ended without a grant.
	ErrLockLost         Code = "lockLost"         // A lock may have another holder.
	ErrReservationLost  Code = "reservationLost"  // A reservation was denied, has ended, or may have expired.
	ErrRejected         Code = "rejected"         // The server has another reason; see the message.
	ErrClosed           Code = "closed"           // The client was closed.
)

// ErrMayBeApplied matches every [Error] whose write may have been applied, or may be applied later.
var ErrMayBeApplied = errors.New("the write may have been applied")

// Error is the type of all errors of this package.
type Error struct {
	Code Code
	// MayBeApplied is false if the call has had no effect, so that it is safe to repeat.
	MayBeApplied bool
	// Reason is the server's name for the cause, such as EBUSY, or empty.
	Reason  string
	Message string

	status codes.Code
}

func (e *Error) Error() string {
	if e.MayBeApplied && e.Code != ErrLockLost && e.Code != ErrReservationLost {
		return fmt.Sprintf("atomicraft: %s (%v)", e.Message, ErrMayBeApplied)
	}
	return "atomicraft: " + e.Message
}

// Is supports [errors.Is].
func (e *Error) Is(target error) bool {
	switch target {
	case ErrMayBeApplied:
		return e.MayBeApplied
	case context.DeadlineExceeded:
		return e.Code == ErrTimeout
	case context.Canceled:
		return e.Code == ErrCancelled
	}
	return target == e.Code
}

func errorf(code Code, format string, args ...any) *Error {
	return &Error{Code: code, Message: fmt.Sprintf(format, args...)}
}

// withOutcome returns a copy, because the callers of a batch share its failure.
func (e Error) withOutcome(mayBeApplied bool) *Error {
	e.MayBeApplied = mayBeApplied
	return &e
}

// asError keeps a nil failure from becoming an error that is not nil.
func asError(failure *Error) error {
	if failure == nil {
		return nil
	}
	return failure
}

// unreachable is the reason of an attempt that has no response from a member.
const unreachable = "EHOSTUNREACH"

var codesByReason = map[string]Code{
	"SESSION_EXPIRED":   ErrSessionExpired,
	"UPGRADE_PENDING":   ErrUpgradePending,
	"HISTORY_LOST":      ErrHistoryLost,
	"REQUEST_ID_REUSED": ErrRequestIDReused,
	"ALREADY_COUNTED":   ErrAlreadyCounted,
	"RANGE_EXHAUSTED":   ErrRangeExhausted,
	"UNAUTHENTICATED":   ErrUnauthenticated,
	"EACCES":            ErrPermissionDenied,
	"ENOSPC":            ErrBusy,
	"TOO_MANY_WAITERS":  ErrBusy,
}

var codesByStatus = map[codes.Code]Code{
	codes.InvalidArgument:  ErrInvalidArgument,
	codes.OutOfRange:       ErrOverflow,
	codes.Unauthenticated:  ErrUnauthenticated,
	codes.PermissionDenied: ErrPermissionDenied,
}

// unknownOperation matches the errors with which a server of 0.8.0 rejects a later operation.
var unknownOperation = regexp.MustCompile(`^operations\[\d+\]: (is empty; set one of|the (code|field bits) \d)`)

func failureOfDetail(detail *atomicv1.OutcomeDetail) *Error {
	failure := &Error{
		Code:         ErrRejected,
		MayBeApplied: detail.Outcome != atomicv1.OutcomeDetail_OUTCOME_NOT_PROPOSED,
		Reason:       detail.Reason,
		Message:      detail.Message,
		status:       codes.Code(detail.Status),
	}
	if detail.GetCause() == "memoryFull" {
		failure.Code = ErrMemoryFull
	} else if unknownOperation.MatchString(detail.Message) {
		failure.Code, failure.Message = ErrUpgradePending, "a server lacks this operation; upgrade the servers before their clients"
	} else if code, ok := codesByReason[detail.Reason]; ok {
		failure.Code = code
	} else if code, ok := codesByStatus[failure.status]; ok {
		failure.Code = code
	}
	return failure
}

// failureOfCall converts the status of an attempt. Without the server's trailer, the status may come
// from a proxy or a broken connection, and says nothing about the outcome.
func failureOfCall(address string, err error, header, trailer metadata.MD) *Error {
	detail := new(atomicv1.OutcomeDetail)
	if raw := trailer["atomic-outcome-bin"]; len(raw) > 0 && proto.Unmarshal([]byte(raw[0]), detail) == nil {
		return failureOfDetail(detail)
	}
	ended := status.Convert(err)
	if code := ended.Code(); len(header) == 0 {
		switch code {
		case codes.Unauthenticated, codes.PermissionDenied:
			return &Error{Code: codesByStatus[code], Message: ended.Message(), status: code}
		case codes.Unimplemented:
			message := address + " lacks a method that this client needs; upgrade the members to version 0.8.0 or newer"
			return &Error{Code: ErrUpgradePending, Message: message, status: code}
		}
	}
	return noResponse(address, ended.Message()).withOutcome(true)
}

func noResponse(address, cause string) *Error {
	return &Error{Code: ErrTimeout, Reason: unreachable, Message: address + ": " + cause, status: codes.Unavailable}
}
