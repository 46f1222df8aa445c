package atomicraft

import (
	"context"
	"log/slog"
	"sync"
	"time"
)

const (
	renewalsPerTTL = 3
	// Timers stop while the machine is suspended, so a holder reads the clock this often.
	clockCheck = time.Second

	lossExpiring = "it was not renewed in time, and is about to expire; use a longer TTL to outlast outages"
	lossEnded    = "it has expired, or another caller has ended it"
	lossClosed   = "the client was closed, and cannot renew or release it"
)

// A lease tells the holder of a lock or reservation for how long it can rely on it, and renews it.
type lease struct {
	client *Client
	id     string
	ttl    time.Duration
	renews bool
	// lock is the name of the lock, or empty for a reservation.
	lock string
	held context.Context
	end  context.CancelCauseFunc

	mutex sync.Mutex
	// confirmedAt is the first attempt of the last call that has set the TTL.
	confirmedAt time.Time
	timer       *time.Timer // Nil until the lease is watched.
	isRenewing  bool
	// isBroken is whether a renewal or a report has found the lease gone before it can have expired.
	isBroken bool
}

func (c *Client) newLease(id string, ttl time.Duration, sentAt time.Time) *lease {
	l := &lease{client: c, id: id, ttl: ttl, confirmedAt: sentAt}
	l.held, l.end = context.WithCancelCause(context.Background())
	return l
}

// watch starts the timer, which a reservation needs only for its renewal or its context.
func (l *lease) watch() {
	l.mutex.Lock()
	if l.timer == nil && l.held.Err() == nil {
		l.client.leases.Store(l, nil)
		l.timer = time.AfterFunc(l.untilTick(), l.tick)
	}
	l.mutex.Unlock()
	_ = l.err()
}

// err reads the clock, and returns the loss if there is one.
func (l *lease) err() *Error {
	if l.client.open.Err() != nil {
		l.lose(lossClosed)
	} else if l.canHaveExpired() {
		l.lose(lossExpiring)
	}
	loss, _ := context.Cause(l.held).(*Error)
	return loss
}

func (l *lease) canHaveExpired() bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	return !l.isBroken && l.trustedFor() <= 0
}

// trustedFor returns how much longer the lease lasts for certain. It needs the mutex.
// The margin is for a late timer, and for a leader whose clock runs fast and is rounded to 1 ms.
func (l *lease) trustedFor() time.Duration {
	return l.ttl - l.ttl/10 - time.Millisecond - elapsed(l.confirmedAt)
}

// untilRenewal needs the mutex.
func (l *lease) untilRenewal() time.Duration {
	if !l.renews || l.isRenewing {
		return Forever
	}
	return l.ttl/renewalsPerTTL - elapsed(l.confirmedAt)
}

func (l *lease) untilTick() time.Duration { return min(l.trustedFor(), l.untilRenewal(), clockCheck) }

// tick sets the timer before it renews, because the renewal may hang.
func (l *lease) tick() {
	_ = l.err()
	l.mutex.Lock()
	isDue := l.untilRenewal() <= 0
	l.isRenewing = l.isRenewing || isDue
	l.schedule()
	l.mutex.Unlock()
	if isDue && l.client.enter(l.held, exempt) == nil {
		defer l.client.leave()
		l.renew()
	}
}

func (l *lease) schedule() {
	if l.held.Err() == nil {
		l.timer.Reset(l.untilTick())
	}
}

func (l *lease) renew() {
	// The grant has shown that the ID is valid.
	one, _ := extendCall(l.id, l.ttl, "")
	one.isRepeatable = true
	// This leaves time to try another member if one is frozen.
	one.patience = max(l.ttl/5, backoffMax)
	failure := l.client.followUps.run(l.held, one)
	_ = l.err()
	isGone := failure == nil && !one.response.GetExtend().GetApplied()

	l.mutex.Lock()
	left := l.trustedFor()
	if failure == nil && !isGone {
		l.confirmedAt = one.part.sentAt
	}
	l.mutex.Unlock()
	if isGone {
		l.foundGone()
	} else if failure != nil {
		sleep(l.held, left/4)
	}
	l.mutex.Lock()
	defer l.mutex.Unlock()
	l.isRenewing = false
	l.schedule()
}

// foundGone records that the group no longer has the lease.
func (l *lease) foundGone() {
	l.mutex.Lock()
	l.isBroken = l.isBroken || l.trustedFor() > 0 && l.held.Err() == nil
	l.mutex.Unlock()
	l.lose(lossEnded)
}

func (l *lease) lose(cause string) {
	if l.held.Err() != nil {
		return
	}
	if loss := l.loss(cause); l.stop(loss) {
		l.report(loss)
	}
}

// loss says "may be applied", because the holder's work has started and may not be safe to repeat.
func (l *lease) loss(cause string) *Error {
	if l.lock != "" {
		return errorf(ErrLockLost, "the lock %q was lost: %s", l.lock, cause).withOutcome(true)
	}
	return errorf(ErrReservationLost, "the reservation %q was lost: %s", l.id, cause).withOutcome(true)
}

// report leaves a reservation to its settlement, which knows whether any usage is lost.
func (l *lease) report(loss *Error) {
	if l.lock != "" {
		slog.Warn("atomicraft: lock lost", "name", l.lock, "token", l.id, "cause", loss.Message)
	}
}

// stop ends the context and the renewal, and returns false if they had ended. A release has no cause.
func (l *lease) stop(cause error) bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	wasHeld := l.held.Err() == nil
	l.end(cause)
	if l.timer != nil {
		l.timer.Stop()
		l.client.leases.Delete(l)
	}
	return wasHeld
}

// elapsed uses the clock that has advanced more. The monotonic clock stops while the machine is
// suspended, and the wall clock can be set back.
func elapsed(since time.Time) time.Duration {
	now := time.Now()
	return max(now.Sub(since), now.Round(0).Sub(since.Round(0)))
}
