package atomicraft

import (
	"fmt"
	"regexp"
	"strconv"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/durationpb"

	"atomicraft.dev/client/go/atomicv1"
)

var operationPosition = regexp.MustCompile(`^operations\[(\d+)\](\.once)?`)

type event struct {
	id  string
	ttl time.Duration
}

// op returns the first operation of an event's transaction.
func (e *event) op() Op {
	// The server would round a number without a unit up to 1 ms, and forget the event at once.
	if e.ttl < time.Millisecond || !utf8.ValidString(e.id) {
		return Op{failure: errorf(ErrInvalidArgument, "WithOnce needs the event's ID in UTF-8, and how long to remember it, from 1 ms to 100 years")}
	}
	once := &atomicv1.OnceRequest{EventId: e.id, Ttl: durationpb.New(e.ttl)}
	return Op{operation: &atomicv1.Operation{Request: &atomicv1.Operation_Once{Once: once}}}
}

// withoutOnce returns the outcome of an event's transaction as its caller has written it.
func withoutOnce(result TransactionResult, failure *Error) (TransactionResult, *Error) {
	switch {
	case failure != nil:
		if match := operationPosition.FindStringSubmatch(failure.Message); match != nil {
			position, _ := strconv.Atoi(match[1])
			subject := fmt.Sprintf("operations[%d]", position-1)
			if position == 0 {
				subject = "WithOnce"
			}
			failure.Message = subject + failure.Message[len(match[0]):]
		}
	case result.FailedIndex == 0:
		result = TransactionResult{Applied: true, Duplicate: true, FailedIndex: -1}
	default:
		result.FailedIndex, result.Results = max(result.FailedIndex-1, -1), result.Results[1:]
	}
	return result, failure
}
