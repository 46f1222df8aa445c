package atomicraft

import (
	"cmp"
	"context"
	"sync"
	"time"

	"atomicraft.dev/client/go/atomicv1"
)

// A lock ignores the settled amount, but a repeated settlement succeeds only with an equal one.
// An unlock settles 0, so with this amount the holder learns that its lock was broken.
const holderAmount = 1

// A Lock is a held lock, from [Client.Lock]. It is safe for concurrent use.
type Lock struct {
	Name string
	// Token identifies this holder, for [Client.Reservations] and [Client.Unlock].
	Token string
	// Fence is higher than that of every earlier holder. Send it with each write to your storage, and
	// let the storage reject a number below the highest that it has seen.
	Fence int64

	lease   *lease
	release func() error
}

// hold starts the renewal.
func (c *Client) hold(grant *atomicv1.LockRequest, fence int64, sentAt time.Time) *Lock {
	l := &Lock{Name: grant.Name, Token: grant.Token, Fence: fence, lease: c.newLease(grant.Token, grant.Ttl.AsDuration(), sentAt)}
	l.lease.lock, l.lease.renews = grant.Name, true
	l.release = sync.OnceValue(l.settle)
	l.lease.watch()
	return l
}

// Context ends before the lock can have expired: after 90 % of the TTL without a renewal. It also ends
// if a renewal finds the lock gone, or the client is closed. Its cause is then [ErrLockLost].
// A release cancels it.
func (l *Lock) Context() context.Context {
	_ = l.lease.err()
	return l.lease.held
}

// Err returns [ErrLockLost] if the lock was lost before its release, and otherwise nil. It reads the
// clock, so it is right even just after the process was paused.
func (l *Lock) Err() error { return asError(l.lease.err()) }

// Release releases the lock, even if ctx has ended, and waits at most for the client's timeout. It
// returns [ErrLockLost] if the lock was lost. After a timeout, it continues in the background.
// It is safe to repeat.
func (l *Lock) Release(ctx context.Context) error {
	return l.release()
}

func (l *Lock) settle() error {
	c := l.lease.client
	lost := l.lease.err()
	l.lease.stop(nil)
	// A caller gains nothing from waiting for longer than the TTL.
	ctx, cancel := context.WithTimeout(context.Background(), min(c.timeout, max(l.lease.ttl, silenceMax)))
	defer cancel()
	failure := c.enter(ctx, release)
	if failure == nil {
		ended := make(chan *Error, 1)
		go func() {
			defer c.leaveRelease()
			one, _ := settleCall(l.Token, []int64{holderAmount}, "")
			one.isRepeatable = true
			failure := c.followUps.finish(one)
			// After a timeout, the lock may have expired behind its finished work.
			if failure == nil && !one.response.GetSettle().GetApplied() && lost == nil && ctx.Err() == nil {
				failure = l.lease.loss(lossEnded)
				l.lease.report(failure)
			}
			ended <- failure
		}()
		select {
		case failure = <-ended:
		case <-ctx.Done():
			failure = c.calls.interruption(ctx).withOutcome(true)
		}
	}
	return asError(cmp.Or(l.lease.err(), failure))
}
