package atomicraft

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"regexp"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"atomicraft.dev/client/go/atomicv1"
)

const (
	defaultLockTTL = 30 * time.Second
	// A long wait consists of short calls, so that it notices a frozen member.
	waitPerCall    = time.Second
	staleGrantsMax = 5
)

var (
	// A shell needs no quotes for such an owner, and no program takes it for a flag.
	ownerPattern = regexp.MustCompile(`^\w[\w.:@/-]{0,127}$`)
	notInHost    = regexp.MustCompile(`^\W|[^\w.-]`)
)

// Lock waits for a lock in order of arrival, also through outages, and renews it until it is released.
// ctx limits only the wait. Do the work under [Lock.Context], and defer [Lock.Release].
// It fails with [ErrLockNotGranted] at the end of [WithWait].
//
// A client has at most 4,096 waiters, and further ones fail with [ErrBusy]. The first 64 for each lock
// are in the group's queue, and the others join it in order as those leave.
//
// Options: [WithTTL] (default: 30 s), [WithWait], [WithPermits], [WithShared], [WithOwner].
func (c *Client) Lock(ctx context.Context, name string, options ...Option) (*Lock, error) {
	o, failure := optionsOf(options, "WithTTL", "WithWait", "WithPermits", "WithShared", "WithOwner")
	if failure != nil {
		return nil, failure
	}
	owner := cmp.Or(o.owner, processOwner())
	if o.owner != "" && !ownerPattern.MatchString(owner) || strings.Contains(owner, ":/") {
		return nil, errorf(ErrInvalidArgument, `the owner is not valid; use 1 to 128 ASCII letters, digits or `+
			`the characters _ . : @ / -, without ":/", and start with a letter, a digit or _`)
	}
	kind := patient
	if o.wait != nil && *o.wait <= 0 {
		kind = ordinary
	}
	if failure := c.enter(ctx, kind); failure != nil {
		return nil, failure
	}
	defer c.leave()
	w := &lockWait{client: c, limit: Forever, startedAt: time.Now(), message: &atomicv1.LockRequest{
		Name:    name,
		Token:   owner + ":" + rand.Text(),
		Ttl:     cmp.Or(o.ttl, durationpb.New(defaultLockTTL)),
		Permits: o.permits,
		Shared:  o.shared,
	}}
	if o.wait != nil {
		w.limit = min(max(0, *o.wait), Forever)
	}
	lock, failure := w.run(ctx)
	if failure == nil {
		return lock, nil
	}
	if w.try != nil && !c.writes.leave(w.try) {
		w.try = nil
	}
	if w.try != nil || w.needsUnlock {
		failure = failure.withOutcome(failure.MayBeApplied || w.try != nil)
		c.cleanUp(w.undo)
	}
	return nil, failure
}

// WithLock runs work under a lock, and takes the options of [Client.Lock]. The context of work ends
// with ctx, and before the lock can have expired. It returns the error of work, or else [ErrLockLost]
// if the lock was lost. That also replaces a cancellation that the loss has caused.
func (c *Client) WithLock(ctx context.Context, name string, work func(ctx context.Context, fence int64) error, options ...Option) (err error) {
	lock, err := c.Lock(ctx, name, options...)
	if err != nil {
		return err
	}
	held, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	defer context.AfterFunc(lock.Context(), func() { cancel(lock.Err()) })()
	defer func() {
		// If the release merely fails, the work was still protected.
		lost := lock.Release(ctx)
		if errors.Is(lost, ErrLockLost) && (err == nil || errors.Is(err, context.Canceled)) {
			err = lost
		}
	}()
	return work(held, lock.Fence)
}

// Unlock breaks the lock that a token holds, even if ctx has ended. It returns false if there is none.
// The holder keeps working until its next renewal.
func (c *Client) Unlock(ctx context.Context, token string) (bool, error) {
	one, failure := unlockCall(token)
	response, err := c.followUp(context.WithoutCancel(ctx), one, failure)
	return response.GetUnlock().GetApplied(), err
}

func unlockCall(token string) (*call, *Error) {
	unlock := &atomicv1.SessionCall_Unlock{Unlock: &atomicv1.UnlockRequest{Token: token}}
	one, failure := newCall(&atomicv1.SessionCall{Request: unlock}, 2)
	if failure == nil {
		one.isRepeatable = true
	}
	return one, failure
}

// A lockWait follows docs/guides/locks.md#writing-your-own-client.
type lockWait struct {
	client    *Client
	message   *atomicv1.LockRequest
	startedAt time.Time
	limit     time.Duration
	// needsUnlock is whether the token may hold the lock or block its queue.
	needsUnlock bool
	// try is the call without a wait that is in progress. Nothing else is sent for the token until it
	// ends, because a resend could otherwise take the lock after its release.
	try                *call
	hasTried           bool
	queue              *waitQueue // Nil until the call waits.
	isAsker, hasWaited bool
}

func (w *lockWait) remaining() time.Duration { return max(0, w.limit-time.Since(w.startedAt)) }

func (w *lockWait) run(ctx context.Context) (*Lock, *Error) {
	name, ttl := w.message.Name, w.message.Ttl.AsDuration()
	defer w.leaveQueue()
	for staleGrants := 0; staleGrants < staleGrantsMax; {
		response, sentAt, failure := w.ask(ctx)
		switch {
		case response.GetAcquired() && elapsed(sentAt) <= ttl/renewalsPerTTL:
			return w.client.hold(w.message, response.GetFence(), sentAt), nil
		case response.GetAcquired():
			// A late grant may have expired. Asking again restarts its TTL, or waits again.
			staleGrants++
		case failure == nil && w.remaining() == 0:
			return nil, errorf(ErrLockNotGranted, "the lock %q was not granted in time: it is taken; wait longer or try again later", name)
		case failure == nil:
		case failure.Code == ErrRangeExhausted && w.remaining() == 0:
			return nil, errorf(ErrLockNotGranted, "the lock %q was not granted in time: %s", name, failure.Message)
		case failure.Code == ErrRangeExhausted:
			sleep(ctx, backoffMax)
		// A client that has never reached a group may have a wrong URL, which waiting would hide.
		case !isOutage(failure) || ctx.Err() != nil || w.remaining() == 0 || w.client.history.view().lineage == "":
			return nil, failure
		}
	}
	return nil, errorf(ErrLockLost, "the group responds too slowly to keep the lock %q with a TTL of %v; use a longer TTL", name, ttl)
}

// ask makes one call. The TTL of a grant cannot have started before sentAt.
func (w *lockWait) ask(ctx context.Context) (_ *atomicv1.LockResponse, sentAt time.Time, failure *Error) {
	c := w.client
	// A try cannot pass this client's own waiters.
	if w.try != nil || w.remaining() == 0 || !w.hasTried && !c.waiters.has(w.message.Name) {
		return w.tryOnce(ctx)
	}
	w.hasTried = true
	if ok, failure := w.takeTurn(ctx); !ok {
		return nil, sentAt, failure
	}
	defer func() { <-c.waits.streams }()
	wait, response := min(w.remaining(), waitPerCall), new(atomicv1.LockResponse)
	ctx, cancel := context.WithTimeout(ctx, wait+c.timeout)
	defer cancel()
	message := proto.CloneOf(w.message)
	failure = c.sendUntilClosed(ctx, &request{
		method:   atomicv1.AtomicService_Lock_FullMethodName,
		message:  message,
		response: response,
		effect:   repeatable,
		route:    c.waits,
		isExempt: true,
		patience: wait + silenceMax,
		onSend:   func() { sentAt, message.Wait = time.Now(), durationpb.New(min(wait, w.remaining())) },
	})
	w.hasWaited = true
	w.needsUnlock = w.needsUnlock || failure == nil || failure.MayBeApplied
	if failure != nil {
		return nil, sentAt, failure
	}
	return response, sentAt, nil
}

// tryOnce asks without a wait, in a shared message. After a timeout, it waits for the same call again.
func (w *lockWait) tryOnce(ctx context.Context) (_ *atomicv1.LockResponse, sentAt time.Time, failure *Error) {
	c := w.client
	if w.try == nil {
		if w.try, failure = newCall(&atomicv1.SessionCall{Request: &atomicv1.SessionCall_Lock{Lock: w.message}}, 2); failure != nil {
			return nil, sentAt, failure
		}
		w.try.isRepeatable, w.try.isFollowed, w.hasTried = true, true, true
		c.writes.submit(w.try)
	}
	ctx, cancel := context.WithTimeout(ctx, c.timeout)
	defer cancel()
	if failure := c.writes.await(ctx, w.try); failure != nil {
		return nil, sentAt, failure
	}
	try := w.endTry()
	return try.response.GetLock(), try.part.sentAt, try.failure
}

func (w *lockWait) endTry() *call {
	try := w.try
	<-try.done
	w.try = nil
	w.needsUnlock = w.needsUnlock || try.response.GetLock().GetAcquired() || try.failure != nil && try.failure.MayBeApplied
	return try
}

// takeTurn waits for a place among the askers, and takes a stream. It has no failure if the wait is over.
func (w *lockWait) takeTurn(ctx context.Context) (ok bool, failure *Error) {
	c := w.client
	if w.queue == nil {
		if w.queue, failure = c.waiters.join(w.message.Name); failure != nil {
			return false, failure
		}
	}
	take := func(places chan<- struct{}) bool {
		select {
		case places <- struct{}{}:
			return true
		case <-time.After(w.remaining()):
		case <-ctx.Done():
			failure = c.waits.interruption(ctx)
		case <-c.open.Done():
			failure = errClosed.withOutcome(false)
		}
		return false
	}
	w.isAsker = w.isAsker || take(w.queue.askers)
	ok = w.isAsker && take(c.waits.streams)
	return ok, failure
}

func (w *lockWait) leaveQueue() {
	if w.isAsker {
		<-w.queue.askers
	}
	if w.queue != nil {
		w.client.waiters.leave(w.message.Name, w.queue)
	}
}

// undo unlocks the token of a wait that has failed.
func (w *lockWait) undo() {
	if w.try != nil {
		w.endTry()
	}
	l := w.client.followUps
	if w.hasWaited {
		l = w.client.waitEnds
	}
	if w.needsUnlock {
		one, _ := unlockCall(w.message.Token)
		_ = l.finish(one)
	}
}

var processOwner = sync.OnceValue(func() string {
	host, _ := os.Hostname()
	return fmt.Sprintf("%.100s:%d", cmp.Or(notInHost.ReplaceAllString(host, "_"), "unknown"), os.Getpid())
})
