package atomicraft

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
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

	// chargedKeys are the positions of the keys that a late charge has left nothing to add to. They are
	// set if it fails for another key.
	chargedKeys atomic.Pointer[[]int]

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
	exceeded  fate = "exceeded"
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
	if r.hasChosenID {
		c.settling.Store(r.ID, s)
	}
	// Without these, the expiry would have the same effect.
	hasStake := r.keepsOnExpiry || s.hasAmounts()
	if hasStake {
		c.owed.Add(1)
	}
	go func() {
		defer c.leaveRelease()
		defer close(s.done)
		if hasStake {
			defer c.owed.Add(-1)
		}
		if r.hasChosenID {
			defer c.settling.CompareAndDelete(r.ID, s)
		}
		if s.failure = s.run(ctx); s.failure != nil {
			s.reportFailure()
		}
	}()
}

func (s *settlement) outlivesCaller() bool { return !s.reservation.hasChosenID }

// hasAmounts is whether the settlement or the recorded usage charges anything.
func (s *settlement) hasAmounts() bool {
	return slices.Max(slices.Concat(s.amounts, s.reservation.usageNow().assumed)) > 0
}

func (s *settlement) run(ctx context.Context) (failure *Error) {
	r, c := s.reservation, s.reservation.lease.client
	one, _ := settleCall(r.ID, s.amounts, "")
	one.isRepeatable = !r.hasChosenID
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
	// Only the result of the last report tells what the expiry has charged.
	if reported := r.usageNow().reported; reported != nil {
		<-reported
	}
	switch {
	case !r.keepsOnExpiry && !s.hasAmounts():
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
		s.isCharged, failure = s.chargeLate()
	}
	return failure
}

// chargeLate adds to each key what the expiry has not charged, and takes a report in doubt as recorded.
// Each key succeeds or fails alone. It refunds nothing, and returns false if the expiry has charged more.
func (s *settlement) chargeLate() (isCharged bool, failure *Error) {
	r, usage := s.reservation, s.reservation.usageNow()
	adds, excess := make([]*call, len(r.holds)), make([]int64, len(r.holds))
	for i, hold := range r.holds {
		rest := s.amounts[i] - usage.assumed[i]
		if r.keepsOnExpiry {
			rest = min(rest, s.amounts[i]-hold.GetAmount())
		}
		if rest > 0 {
			add := &atomicv1.AddRequest{Name: hold.Name, Delta: &rest, Ttl: hold.Ttl}
			operation := &atomicv1.Operation{Request: &atomicv1.Operation_Add{Add: add}}
			adds[i] = &call{operation: operation, load: load{1, 1, len(hold.Name) + overheadBytes}, onlyIn: &r.epoch}
			r.lease.client.writes.submit(adds[i])
		} else if s.isExplicit {
			// Otherwise this is a release, whose holder has asked for the estimate to stay.
			excess[i] = -rest
		}
	}
	var charged []int
	for i, add := range adds {
		if add != nil {
			<-add.done
		}
		if add == nil || add.failure == nil {
			charged = append(charged, i)
		} else if failure == nil || add.failure.MayBeApplied {
			failure = add.failure
		}
	}
	if failure != nil {
		s.chargedKeys.Store(&charged)
		return false, failure
	}
	if !slices.Equal(usage.recorded, usage.assumed) {
		s.report(inDoubt, "a report has lost its result, and the client takes its totals as charged")
	}
	if slices.Max(excess) > 0 {
		s.report(exceeded, fmt.Sprintf("the expiry has charged %v more, and nothing is refunded", excess))
	}
	return slices.Max(excess) == 0, nil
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
	var amounts, estimates, recorded, assumed []int64
	usage, charged := s.reservation.usageNow(), *cmp.Or(s.chargedKeys.Load(), new([]int))
	for i, hold := range s.reservation.holds {
		if slices.Contains(charged, i) {
			continue
		}
		keys, amounts = append(keys, hold.Name), append(amounts, s.amounts[i])
		estimates = append(estimates, hold.GetAmount())
		if s.isOwed {
			recorded, assumed = append(recorded, usage.recorded[i]), append(assumed, usage.assumed[i])
		}
	}
	attributes := []any{"id", s.reservation.ID, "keys", keys, "amounts", amounts}
	if s.isOwed {
		attributes = append(attributes, "recorded", recorded)
	}
	if !slices.Equal(recorded, assumed) {
		attributes = append(attributes, "recordedAtMost", assumed)
	}
	if s.reservation.keepsOnExpiry {
		attributes = append(attributes, "kept", estimates)
	}
	// The remedy for a new call does not apply to a settlement.
	cause = strings.TrimSuffix(positionPrefix.ReplaceAllString(cause, ""), "; create a new one")
	slog.Warn("atomicraft: settlement "+string(fate), append(attributes, "cause", cause)...)
}

func settleCall(id string, amounts []int64, requestID string) (*call, *Error) {
	settle := &atomicv1.SettleRequest{ReservationId: id, Amounts: amounts, RequestId: requestID}
	return newCall(&atomicv1.SessionCall{Request: &atomicv1.SessionCall_Settle{Settle: settle}}, 1+len(amounts))
}
