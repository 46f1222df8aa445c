package atomicraft

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"time"

	"atomicraft.dev/client/go/atomicv1"
)

// A settlement ends a reservation. It outlives its caller, unless it could end a later one with the same ID.
type settlement struct {
	reservation *Reservation
	amounts     []int64
	// isOwed is whether the amounts are charged even after the expiry.
	isOwed bool
	// isExplicit is whether a caller of Settle has started it, who learns the result unless it leaves.
	isExplicit bool
	startedAt  time.Time

	// These are set before done is closed.
	isCharged bool
	failure   *Error
	done      chan struct{}
}

// A fate is what the log says about a settlement.
type fate string

const (
	postponed fate = "postponed"
	dropped   fate = "dropped"
	rejected  fate = "rejected"
	inDoubt   fate = "in doubt"
)

// start sends the settlement. ctx limits it only if it cannot continue in the background.
func (s *settlement) start(ctx context.Context) {
	r, c := s.reservation, s.reservation.lease.client
	s.startedAt = time.Now()
	if s.failure = c.enter(ctx, release); s.failure != nil {
		s.reportFailure()
		close(s.done)
		return
	}
	var earlier any
	if r.hasChosenID {
		earlier, _ = c.settling.Swap(r.ID, s)
	}
	go func() {
		defer c.leaveRelease()
		defer close(s.done)
		if r.hasChosenID {
			defer c.settling.CompareAndDelete(r.ID, s)
		}
		if earlier != nil && s.isOwed {
			<-earlier.(*settlement).done
		}
		if s.failure = s.run(ctx); s.failure != nil {
			s.reportFailure()
		}
	}()
}

func (s *settlement) outlivesCaller() bool { return s.isOwed || !s.reservation.hasChosenID }

func (s *settlement) run(ctx context.Context) (failure *Error) {
	r, c := s.reservation, s.reservation.lease.client
	one, _ := settleCall(r.ID, s.amounts, "")
	one.isRepeatable = !r.hasChosenID
	if r.hasChosenID && s.isOwed {
		// The group would take the settlement for a repeat if another holder of the ID has settled equal
		// amounts. An extension succeeds only while the reservation exists.
		check, _ := extendCall(r.ID, r.lease.ttl, "")
		check.isRepeatable = true
		if failure := c.followUps.finish(check); failure != nil {
			return failure.withOutcome(false)
		}
		if !check.response.GetExtend().GetApplied() {
			return s.withoutReservation(ctx, check.epoch, false)
		}
	}
	if s.outlivesCaller() {
		failure = c.followUps.finish(one)
	} else {
		failure = c.followUps.run(ctx, one)
	}
	if failure != nil {
		return failure
	}
	if s.isCharged = one.response.GetSettle().GetApplied(); s.isCharged {
		return nil
	}
	return s.withoutReservation(ctx, one.epoch, one.part.isRepeated)
}

// withoutReservation continues after the group has reported, in that epoch, that the reservation is gone.
func (s *settlement) withoutReservation(ctx context.Context, epoch int, mayBeCharged bool) (failure *Error) {
	r := s.reservation
	switch {
	case !r.keepsOnExpiry && slices.Max(s.amounts) == 0:
		// There was nothing to charge, and nothing is held.
		s.isCharged = s.isOwed
	case mayBeCharged || s.isOwed && epoch != r.epoch:
		return errorf(ErrSessionExpired, "the reservation has ended, and the group has lost the session or was "+
			"recovered, so it is not known what was charged; check the counters").withOutcome(true)
	case !s.isOwed && s.isExplicit && ctx.Err() == nil:
	case !s.isOwed:
		s.report(dropped, "the reservation had expired or ended, so this settlement has charged nothing")
	case !r.lease.canHaveExpired():
		s.report(inDoubt, "another caller has ended the reservation, and may have charged other amounts")
	default:
		failure = s.chargeLate()
		s.isCharged = failure == nil
	}
	return failure
}

// chargeLate adds the usage of a reservation that has expired.
func (s *settlement) chargeLate() *Error {
	r := s.reservation
	var adds []*atomicv1.Operation
	for i, hold := range r.holds {
		amount := s.amounts[i]
		if r.keepsOnExpiry {
			amount -= hold.GetAmount()
		}
		if amount > 0 {
			add := &atomicv1.AddRequest{Name: hold.Name, Delta: &amount, Ttl: hold.Ttl}
			adds = append(adds, &atomicv1.Operation{Request: &atomicv1.Operation_Add{Add: add}})
		}
	}
	if len(adds) == 0 {
		return nil
	}
	one, _ := transactionCall(adds, "")
	one.onlyIn = &r.epoch
	return r.lease.client.writes.finish(one)
}

// wait returns the result, or fails when ctx ends.
func (s *settlement) wait(ctx context.Context) (bool, *Error) {
	select {
	case <-s.done:
	case <-ctx.Done():
	}
	if s.isDone() {
		return s.isCharged, s.failure
	}
	failure := s.reservation.lease.client.calls.interruption(ctx).withOutcome(true)
	if s.outlivesCaller() {
		failure.Message += "; the settlement continues in the background"
	}
	return false, failure
}

// canBeRepeated is false after Spend, because the failure may be that of a late charge that has counted.
func (s *settlement) canBeRepeated() bool { return s.isDone() && s.failure != nil && !s.isOwed }

func (s *settlement) isDone() bool {
	select {
	case <-s.done:
		return true
	default:
		return false
	}
}

// reportIfPostponed says nothing if the caller has merely hung up on a group that responds.
func (s *settlement) reportIfPostponed(cause string) {
	time.AfterFunc(silenceMax-time.Since(s.startedAt), func() {
		if !s.isDone() {
			s.report(postponed, cause)
		}
	})
}

func (s *settlement) reportFailure() {
	switch failure := s.failure; {
	case failure.MayBeApplied:
		s.report(inDoubt, failure.Message)
	case slices.Contains([]Code{ErrClosed, ErrBusy, ErrTimeout, ErrTLSFailed, ErrCancelled, ErrSessionExpired}, failure.Code):
		s.report(dropped, failure.Message)
	default:
		s.report(rejected, failure.Message)
	}
}

func (s *settlement) report(fate fate, cause string) {
	var keys []string
	for _, hold := range s.reservation.holds {
		keys = append(keys, hold.Name)
	}
	// The remedy for a new call does not apply to a settlement.
	cause = strings.TrimSuffix(positionPrefix.ReplaceAllString(cause, ""), "; create a new one")
	slog.Warn("atomicraft: settlement "+string(fate), "id", s.reservation.ID, "keys", keys, "amounts", s.amounts, "cause", cause)
}

func settleCall(id string, amounts []int64, requestID string) (*call, *Error) {
	settle := &atomicv1.SettleRequest{ReservationId: id, Amounts: amounts, RequestId: requestID}
	return newCall(&atomicv1.SessionCall{Request: &atomicv1.SessionCall_Settle{Settle: settle}}, 1+len(amounts))
}
