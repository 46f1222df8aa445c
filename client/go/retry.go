package atomicraft

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"atomicraft.dev/client/go/atomicv1"
)

// An effect says why a request is safe to resend.
type effect int

const (
	none       effect = iota // It changes nothing that its caller could notice.
	repeatable               // A second copy does no harm.
	numbered                 // It has a write ID.
)

// A request is one gRPC call with all its attempts. The rules are those of common/session/retry.ts.
type request struct {
	method            string
	message, response proto.Message
	effect            effect
	route             *route
	// An exempt request does not queue for a stream, because its sender limits their number.
	isExempt bool
	// patience is how long an attempt may take at first. Default: silenceMax.
	patience time.Duration
	// These run just before an attempt is sent, and after it has failed.
	onSend    func()
	onFailure func(*Error)

	// mayBeApplied covers all attempts so far.
	mayBeApplied bool
	// epoch is the one in which the session is valid, or that of the response.
	epoch int
}

// send repeats a request until it succeeds, fails for good, or ctx ends.
func (c *Client) send(ctx context.Context, r *request) *Error {
	r.route = cmp.Or(r.route, c.calls)
	addresses := len(r.route.access.addresses)
	var ruledOut rejections
	// A member that responds can say what is wrong with the group, unlike one that is down.
	var response *Error
	var responder string
	for failures, timeouts := 0, 0; ctx.Err() == nil; failures++ {
		// If every member is slow, the group is, and a resent request would only add to its load.
		patience := cmp.Or(r.patience, silenceMax) << min(timeouts/addresses, 2)
		startedAt := time.Now()
		address, failure := c.attempt(ctx, r, patience)
		// A wait for a lock is silent while the group is well.
		if r.route == c.calls && address != "" {
			c.outage.record(startedAt, failure)
		}
		if failure == nil {
			r.route.trouble.Store(nil)
			return nil
		}
		if addresses > 1 {
			// The client follows this advice itself.
			failure.Message = strings.TrimSuffix(failure.Message, "; connect to another member")
		}
		r.mayBeApplied = r.mayBeApplied || failure.MayBeApplied && r.effect != none
		if r.onFailure != nil {
			r.onFailure(failure)
		}
		if !isTransient(failure, r.effect) && !blamesMember(failure) {
			return failure.withOutcome(r.mayBeApplied)
		}
		if final := ruledOut.record(address, failure, addresses); final != nil {
			return final.withOutcome(r.mayBeApplied)
		}
		if fault, isHopeless := r.route.tlsFaults.failure(); isHopeless {
			return fault.withOutcome(r.mayBeApplied)
		}
		if failure.Reason != unreachable || address == responder {
			response, responder = failure, address
		}
		if !hasEnded(ctx) || r.route.trouble.Load() == nil {
			r.route.trouble.Store(cmp.Or(ruledOut.last, response, failure))
		}
		if time.Since(startedAt) >= patience {
			timeouts++
		}
		sleep(ctx, backoff(failures))
	}
	return r.route.interruption(ctx).withOutcome(r.mayBeApplied)
}

// attempt sends a request once, and returns the address that it has used.
func (c *Client) attempt(ctx context.Context, r *request, patience time.Duration) (address string, failure *Error) {
	if !r.isExempt {
		select {
		case r.route.streams <- struct{}{}:
			defer func() { <-r.route.streams }()
		case <-ctx.Done():
			return "", noResponse("this client", "too many calls are in progress")
		}
	}
	l, err := r.route.acquire(ctx)
	if err != nil {
		return "", noResponse("no connection", err.Error())
	}
	defer func() { r.route.release(l, failure, hasEnded(ctx)) }()
	if failure := l.connect(ctx, min(patience, silenceMax)); failure != nil {
		return l.address, failure
	}
	seen := c.history.view()
	if r.effect == numbered && r.epoch != seen.epoch {
		return l.address, recovered(seen.lineage)
	}
	if r.onSend != nil {
		r.onSend()
	}
	// A renewal cannot wait for a slow member, and a wait for a lock is slow at any member.
	isOrdinary := cmp.Or(r.patience, silenceMax) == silenceMax
	if isOrdinary {
		patience = max(patience, l.patience())
	}
	limited, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	sentAt := time.Now()
	if failure = c.invoke(limited, l, r, seen); failure == nil && isOrdinary {
		l.recordDuration(time.Since(sentAt))
	}
	return l.address, failure
}

func recovered(lineage string) *Error {
	return errorf(ErrSessionExpired, "the group has continued as lineage %s after a recovery, "+
		"and may lack this write; check the counter", lineage)
}

// invoke makes the gRPC call and observes its metadata. A success sets the request's epoch.
func (c *Client) invoke(ctx context.Context, l *link, r *request, seen view) *Error {
	sent := &callMetadata{view: seen, authorization: r.route.access.authorization}
	var ended ending
	if r.method == atomicv1.AtomicService_SessionCalls_FullMethodName {
		ended = l.streams.call(ctx, l, r, sent)
	} else {
		ended = l.callOnce(ctx, r, sent)
	}
	if ended.err == nil {
		epoch, mismatch := c.history.observe(l.address, seen, ended.header, true)
		if mismatch != nil {
			return mismatch.withOutcome(true)
		}
		r.epoch = epoch
		return nil
	}
	failure := failureOfCall(l.address, ended.err, ended.header, ended.trailer)
	// gRPC resends a refused stream by itself, although a proxy may have forwarded it.
	mayBeApplied := ended.copies > 1 || ended.copies == 1 && failure.MayBeApplied
	_, mismatch := c.history.observe(l.address, seen, ended.trailer, false)
	return cmp.Or(mismatch, failure).withOutcome(mayBeApplied)
}

// An ending is what gRPC reports about an attempt.
type ending struct {
	err             error
	header, trailer metadata.MD
	copies          int32 // How often the request was sent.
}

func (l *link) callOnce(ctx context.Context, r *request, sent *callMetadata) (ended ending) {
	// The caller's metadata is meant for other services.
	ended.err = l.Invoke(metadata.NewOutgoingContext(ctx, nil), r.method, r.message, r.response,
		grpc.PerRPCCredentials(sent), grpc.Header(&ended.header), grpc.Trailer(&ended.trailer))
	ended.copies = sent.copies.Load()
	return ended
}

// hasEnded does not depend on the context's timer, which gRPC's own check can overtake.
func hasEnded(ctx context.Context) bool {
	deadline, ok := ctx.Deadline()
	return ctx.Err() != nil || ok && !time.Now().Before(deadline)
}

// isTransient reports whether a later attempt can succeed without the caller's help.
func isTransient(failure *Error, effect effect) bool {
	switch failure.Reason {
	case "SESSION_EXPIRED":
		// Unless it is ours, the session is that of a member that has forwarded the request.
		return effect != numbered && failure.MayBeApplied
	case "TOO_MANY_WAITERS", "RANGE_EXHAUSTED", "UPGRADE_PENDING", "WINDOW_EXCEEDED":
		return false
	case "ENOSPC":
		return failure.Code != ErrMemoryFull
	}
	switch failure.status {
	case codes.Unavailable, codes.Unknown, codes.DeadlineExceeded, codes.FailedPrecondition, codes.ResourceExhausted:
		return true
	}
	return false
}

// blamesMember reports whether another member may do better. An overloaded group gets a backoff instead.
func blamesMember(failure *Error) bool {
	if isRejection(failure) {
		return true
	}
	return failure.status != codes.ResourceExhausted && isTransient(failure, numbered)
}

// isRejection reports whether a failure is final if all members agree. They differ during an upgrade,
// and load a changed users file at different times.
func isRejection(failure *Error) bool {
	return failure.status == codes.Unimplemented || failure.Code == ErrLineageMismatch || failure.Code == ErrUnauthenticated
}

// rejections records which addresses cannot serve a request.
type rejections struct {
	last     *Error
	count    int
	rejected map[string]bool
}

// record returns the request's failure once no address is left.
func (all *rejections) record(address string, failure *Error, addresses int) *Error {
	isDenied := all.last != nil && all.last.Code == ErrUnauthenticated
	if isRejection(failure) {
		all.last = failure
		all.count++
		isDenied = failure.Code == ErrUnauthenticated
	} else if !isDenied || failure.Reason != unreachable || address == "" {
		return nil
	}
	if all.rejected == nil {
		all.rejected = map[string]bool{}
	}
	all.rejected[address] = true
	// One address may be a load balancer, behind which a new connection finds another member.
	if len(all.rejected) == addresses && (isDenied || all.count >= 3) {
		return all.last
	}
	return nil
}

// interruption explains why ctx has ended a call.
func (r *route) interruption(ctx context.Context) *Error {
	if context.Cause(ctx) == errClosed {
		return errClosed.withOutcome(false)
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return errCancelled.withOutcome(false)
	}
	if fault, _ := r.tlsFaults.failure(); fault != nil {
		return fault
	}
	if trouble := r.trouble.Load(); trouble != nil {
		return errorf(ErrTimeout, "the call has timed out: %s", trouble.Message)
	}
	return errorf(ErrTimeout, "the call has timed out; allow more time, or check the group's load")
}

// callMetadata supplies the metadata of an attempt. gRPC asks for it before each copy that it sends.
type callMetadata struct {
	view
	authorization string
	copies        atomic.Int32
}

func (m *callMetadata) GetRequestMetadata(context.Context, ...string) (map[string]string, error) {
	m.copies.Add(1)
	values := map[string]string{
		"authorization":     m.authorization,
		"atomic-lineage":    m.lineage,
		"atomic-cluster-id": m.clusterID,
		"atomic-position":   m.position,
	}
	maps.DeleteFunc(values, func(_, value string) bool { return value == "" })
	return values, nil
}

func (*callMetadata) RequireTransportSecurity() bool { return false }
