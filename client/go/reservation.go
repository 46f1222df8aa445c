package atomicraft

import (
	"cmp"
	"context"
	"crypto/rand"
	"math"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"atomicraft.dev/client/go/atomicv1"
)

// A Hold is an amount to reserve on one key.
type Hold struct {
	Key    string
	Amount int64
	// Max is the highest allowed value of the key, including all held amounts.
	Max int64
	// Unless it is 0, TTL applies to a key that has none yet.
	TTL time.Duration
}

// A Reservation holds amounts until it is settled or expires. It is safe for concurrent use.
type Reservation struct {
	// With the ID, any client of the group can settle or extend the reservation.
	ID string
	// Applied is false if a key would exceed its maximum. Nothing is held then.
	Applied bool
	// FailedIndex is the position of that key, or -1.
	FailedIndex int
	// Values has the value of each key after the call.
	Values []int64

	lease                      *lease
	holds                      []*atomicv1.Hold
	epoch                      int
	hasChosenID, keepsOnExpiry bool

	mutex      sync.Mutex
	usage      *usage  // Nil until Spend is called.
	owed       []int64 // What Release settles without Spend.
	settlement *settlement
}

// Reserve adds amounts to 1 to 16 counters, or to none, for the time ttl. Check Applied, and defer
// [Reservation.Release].
//
// Options: [WithRenew], [WithID], [WithKeepOnExpiry].
func (c *Client) Reserve(ctx context.Context, holds []Hold, ttl time.Duration, options ...Option) (*Reservation, error) {
	o, failure := optionsOf(options, "WithRenew", "WithID", "WithKeepOnExpiry")
	if failure != nil {
		return nil, failure
	}
	if ttl < time.Millisecond {
		return nil, errorf(ErrInvalidArgument, "the ttl is %v; use at least 1 ms, and a unit as in 60*time.Second", ttl)
	}
	r := &Reservation{ID: cmp.Or(o.id, rand.Text()), hasChosenID: o.id != "", keepsOnExpiry: o.keepOnExpiry, owed: make([]int64, len(holds))}
	for _, hold := range holds {
		one := &atomicv1.Hold{Name: hold.Key, Amount: &hold.Amount, Max: &hold.Max}
		if hold.TTL != 0 {
			one.Ttl = durationpb.New(hold.TTL)
		}
		r.holds = append(r.holds, one)
	}
	reserve := &atomicv1.ReserveRequest{ReservationId: r.ID, Ttl: durationpb.New(ttl), KeepOnExpiry: o.keepOnExpiry, Holds: r.holds}
	one, failure := newCall(&atomicv1.SessionCall{Request: &atomicv1.SessionCall_Reserve{Reserve: reserve}}, 1+len(holds))
	if failure == nil {
		failure = c.reserve(ctx, r, one)
	}
	if failure != nil {
		return nil, failure
	}
	response := one.response.GetReserve()
	if response == nil {
		return nil, wrongResponse()
	}
	r.Applied, r.FailedIndex, r.Values = response.GetApplied(), indexOf(response.FailedIndex), response.Values
	r.lease, r.epoch = c.newLease(r.ID, ttl, one.part.sentAt), one.epoch
	if !r.Applied {
		r.lease.stop(r.denial())
	} else if o.renew {
		r.lease.renews = true
		r.lease.watch()
	}
	return r, nil
}

func (c *Client) reserve(ctx context.Context, r *Reservation, one *call) *Error {
	if failure := c.enter(ctx, ordinary); failure != nil {
		return failure
	}
	defer c.leave()
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	// The settlement of an earlier reservation with this ID would end the new one.
	if earlier, ok := c.settling.Load(r.ID); ok {
		select {
		case <-earlier.(*settlement).done:
		case <-ctx.Done():
			return c.calls.interruption(ctx)
		}
	}
	one.isFollowed = !r.hasChosenID
	failure := c.writes.run(ctx, one)
	if failure == nil && r.hasChosenID && one.response.GetReserve().GetApplied() {
		return c.restartTTL(ctx, one)
	}
	// The caller does not know the ID, so it cannot release the amounts.
	if failure != nil && failure.MayBeApplied && one.isFollowed {
		c.cleanUp(func() {
			if <-one.done; one.response.GetReserve().GetApplied() || one.failure != nil && one.failure.MayBeApplied {
				release, _ := settleCall(r.ID, []int64{0}, "")
				release.isRepeatable = true
				if failure := c.followUps.finish(release); failure != nil {
					(&settlement{reservation: r, amounts: r.owed, failure: failure}).reportFailure()
				}
			}
		})
	}
	return failure
}

// restartTTL follows a reserve that may have repeated an older one, whose TTL the lease could not count.
func (c *Client) restartTTL(ctx context.Context, reserved *call) *Error {
	reserve := reserved.request.GetReserve()
	// The grant has shown that the ID is valid.
	one, _ := extendCall(reserve.ReservationId, reserve.Ttl.AsDuration(), "")
	one.isRepeatable = true
	if failure := c.writes.run(ctx, one); failure != nil {
		return failure.withOutcome(true)
	}
	if !one.response.GetExtend().GetApplied() {
		// It has ended already, so its lease must not be trusted.
		reserved.part.sentAt = reserved.part.sentAt.Add(-reserve.Ttl.AsDuration())
	}
	return nil
}

func (r *Reservation) denial() *Error {
	return errorf(ErrReservationLost, "the reservation %q was denied; check Applied before the work", r.ID)
}

// Context ends before the reservation can have expired: after 90 % of the TTL without a renewal by
// [WithRenew]. It also ends if a renewal or a report of usage finds the reservation gone, the client
// is closed, or Applied is false. Its cause is then [ErrReservationLost]. A settlement or release cancels it.
func (r *Reservation) Context() context.Context {
	r.lease.watch()
	return r.lease.held
}

// Err returns [ErrReservationLost] if the reservation was lost before its settlement, and otherwise nil.
// It reads the clock, so it is right even just after the process was paused.
func (r *Reservation) Err() error { return asError(r.lease.err()) }

// Spend records usage as it happens, with one amount for each hold. It does not wait.
// [Reservation.Release] settles the sum, and charges it even if the reservation has expired by then.
// No other caller may settle a reservation on which its holder spends.
//
// The client reports usage to the group once it is a second old. If the process dies, the
// reservation's expiry charges what was reported. A report does not renew the reservation.
//
// It fails with [ErrReservationLost] if the reservation was denied, settled or released, and with
// [ErrInvalidArgument] if it was made with [WithID].
func (r *Reservation) Spend(amounts ...int64) error {
	c := r.lease.client
	r.mutex.Lock()
	defer r.mutex.Unlock()
	switch {
	case !r.Applied:
		return r.denial()
	case c.open.Err() != nil:
		return errClosed.withOutcome(false)
	case r.settlement != nil:
		return errorf(ErrReservationLost, "the reservation %q was settled or released; spend before that", r.ID)
	case r.hasChosenID:
		return errorf(ErrInvalidArgument, "two callers can hold the same ID, and one would lose its usage; to spend, reserve without WithID")
	case len(amounts) != len(r.holds) || slices.Min(amounts) < 0:
		return errorf(ErrInvalidArgument, "the amounts are %v; give one of at least 0 for each of the %d holds", amounts, len(r.holds))
	}
	if r.usage == nil {
		r.usage = newUsage(len(amounts), r.epoch)
		c.unsettled.Store(r, nil)
		c.startReporting()
	}
	if r.usage.unreportedSince.IsZero() {
		r.usage.unreportedSince = time.Now()
	}
	for i, amount := range amounts {
		r.usage.totals[i] += min(amount, math.MaxInt64-r.usage.totals[i])
	}
	return nil
}

// Settle replaces the held amounts and the sum of [Reservation.Spend] with the actual amounts, one for
// all keys or one for each. It returns false if it has charged nothing, because the reservation had
// ended, or had expired without a Spend. After a Spend and the expiry, it charges what exceeds the
// reported usage. It refunds nothing then, and returns false if the expiry has charged more.
//
// ctx limits only the wait: the settlement continues in the background until the group responds.
// With [WithID] it does not, because it could end a later reservation with that ID.
func (r *Reservation) Settle(ctx context.Context, amounts ...int64) (bool, error) {
	// The ID may be that of another caller's reservation.
	if !r.Applied {
		return false, nil
	}
	if len(amounts) == 1 {
		amounts = slices.Repeat(amounts, len(r.holds))
	}
	if len(amounts) != len(r.holds) || slices.Min(amounts) < 0 {
		r.mutex.Lock()
		defer r.mutex.Unlock()
		// The work was done and its cost is not known, so the estimate is the best substitute.
		r.owed = make([]int64, len(r.holds))
		for i, hold := range r.holds {
			r.owed[i] = hold.GetAmount()
		}
		return false, errorf(ErrInvalidArgument, "the amounts are %v; give one of at least 0, or one for each of the %d holds", amounts, len(r.holds))
	}
	return r.end(ctx, slices.Clone(amounts))
}

// Release settles the sum of [Reservation.Spend], or else returns the held amounts, unless the
// reservation was settled. After a failed Settle it settles instead, because the work was done.
// It is sent even if ctx has ended, waits at most for the client's timeout, and then continues as Settle does.
func (r *Reservation) Release(ctx context.Context) error {
	if !r.Applied {
		return nil
	}
	_, err := r.end(context.WithoutCancel(ctx), nil)
	return err
}

// end starts the settlement unless there is one, and waits for it. A release has no amounts.
func (r *Reservation) end(ctx context.Context, amounts []int64) (bool, error) {
	ctx, cancel := r.lease.client.withDeadline(ctx)
	defer cancel()
	_ = r.lease.err()
	r.lease.stop(nil)
	for {
		s, isNew := r.settlementOf(amounts)
		if isNew {
			s.start(ctx)
		}
		if isNew && !s.outlivesCaller() {
			<-s.done
		}
		isCharged, failure := s.wait(ctx)
		if failure != nil && isNew && s.outlivesCaller() {
			s.reportIfPostponed(failure.Message)
		}
		if isNew || !s.canBeRepeated() || ctx.Err() != nil {
			return isCharged && slices.Equal(amounts, s.amounts), asError(failure)
		}
	}
}

func (r *Reservation) settlementOf(amounts []int64) (_ *settlement, isNew bool) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.settlement != nil && !r.settlement.canBeRepeated() {
		return r.settlement, false
	}
	if r.usage != nil {
		r.lease.client.unsettled.Delete(r)
	}
	if amounts != nil {
		r.owed = amounts
	} else if r.usage != nil {
		r.owed = r.usage.totals
	}
	r.settlement = &settlement{reservation: r, amounts: r.owed, isOwed: r.usage != nil, isExplicit: amounts != nil, done: make(chan struct{})}
	return r.settlement, true
}

// Settle replaces the held amounts with the actual ones, one for all keys or one for each, and ends a
// reservation. It returns false if that had expired or ended. Unlike [Reservation.Settle], it ends
// with ctx. Options: [WithRequestID].
func (c *Client) Settle(ctx context.Context, id string, amounts []int64, options ...Option) (bool, error) {
	o, failure := optionsOf(options, "WithRequestID")
	if failure != nil {
		return false, failure
	}
	one, failure := settleCall(id, slices.Clone(amounts), o.requestID)
	response, err := c.followUp(ctx, one, failure)
	return response.GetSettle().GetApplied(), err
}

// Extend lets a reservation expire after ttl from now. It returns false if that had expired or ended.
// [Reservation.Context] does not learn of it.
//
// Options: [WithRequestID].
func (c *Client) Extend(ctx context.Context, id string, ttl time.Duration, options ...Option) (bool, error) {
	o, failure := optionsOf(options, "WithRequestID")
	if failure != nil {
		return false, failure
	}
	one, failure := extendCall(id, ttl, o.requestID)
	response, err := c.followUp(ctx, one, failure)
	return response.GetExtend().GetApplied(), err
}

func extendCall(id string, ttl time.Duration, requestID string) (*call, *Error) {
	extend := &atomicv1.ExtendRequest{ReservationId: id, Ttl: durationpb.New(ttl), RequestId: requestID}
	return newCall(&atomicv1.SessionCall{Request: &atomicv1.SessionCall_Extend{Extend: extend}}, 1)
}

// followUp takes the results of newCall.
func (c *Client) followUp(ctx context.Context, one *call, failure *Error) (*atomicv1.SessionCallResult, error) {
	if failure == nil {
		failure = c.call(ctx, c.followUps, one, patient)
	}
	if failure != nil {
		return nil, failure
	}
	return one.response, nil
}
