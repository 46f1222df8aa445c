package atomicraft

import (
	"context"
	"sync"
	"time"

	"atomicraft.dev/client/go/atomicv1"
)

const (
	// A shorter time without a leader may be an ordinary failover.
	outageMin = 5 * time.Second
	// The client probes for at least this long after its latest call.
	probing = 30 * time.Second
)

// An outage tracks for how long a client has reached no leader. See client/routing/outage.ts.
type outage struct {
	client *Client

	mutex           sync.Mutex
	since, missedAt time.Time // since is zero while the group responds.
	// Only a probe keeps an outage known, because rejected calls find out nothing.
	isProbing, hasRejected bool
}

// isOutage reports whether a call has failed because it has reached no leader.
func isOutage(failure *Error) bool { return failure.Code == ErrTimeout || failure.Code == ErrTLSFailed }

// record notes how an attempt has ended.
func (o *outage) record(startedAt time.Time, failure *Error) {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	if failure == nil || !blamesMember(failure) || isRejection(failure) {
		o.since = time.Time{}
		return
	}
	if o.since.IsZero() || !o.isProbing && startedAt.Sub(o.missedAt) > silenceMax {
		o.since = startedAt
	}
	o.missedAt = time.Now()
	if !o.isProbing && o.missedAt.Sub(o.since) >= outageMin && o.client.open.Err() == nil {
		o.isProbing = true
		o.client.running.Go(o.probe)
	}
}

// rejection returns the failure of a new call that would probably wait in vain, or nil.
func (o *outage) rejection(ctx context.Context) *Error {
	o.mutex.Lock()
	defer o.mutex.Unlock()
	if !o.isProbing || o.since.IsZero() {
		return nil
	}
	timeout, length := o.client.timeout, time.Since(o.since)
	if deadline, ok := ctx.Deadline(); ok {
		timeout = time.Until(deadline)
	}
	if length <= max(timeout, outageMin) {
		return nil
	}
	o.hasRejected = true
	failure := errorf(ErrTimeout, "the call was not sent, because the client has reached no leader for %v; "+
		"check the servers and the network, and try again later", length.Truncate(time.Second))
	trouble := o.client.calls.trouble.Load()
	if fault, _ := o.client.calls.tlsFaults.failure(); fault != nil {
		failure.Code, trouble = ErrTLSFailed, fault
	}
	if trouble != nil {
		failure.Message += "; the last failure was: " + trouble.Message
	}
	return failure
}

// probe reads in a batch, where a missing permission does not fail the call.
func (o *outage) probe() {
	get := &atomicv1.Operation{Request: &atomicv1.Operation_Get{Get: &atomicv1.GetRequest{Id: new(int64)}}}
	read := batchOf(get, "")
	for isNeeded := true; isNeeded; {
		ctx, cancel := context.WithTimeout(o.client.open, probing)
		failure := o.client.send(ctx, &request{
			method:   atomicv1.AtomicService_SessionCalls_FullMethodName,
			message:  &atomicv1.SessionCallsRequest{Calls: []*atomicv1.SessionCall{read}},
			response: new(atomicv1.SessionCallsResponse),
			isExempt: true,
		})
		cancel()
		o.mutex.Lock()
		isNeeded = failure != nil && isOutage(failure) && o.hasRejected && !o.since.IsZero()
		o.isProbing, o.hasRejected = isNeeded, false
		o.mutex.Unlock()
	}
}
