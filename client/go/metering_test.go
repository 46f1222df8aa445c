package atomicraft_test

import (
	"context"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	atomicraft "atomicraft.dev/client/go"
	"atomicraft.dev/client/go/atomicv1"
)

const shortTTL = 50 * time.Millisecond

// reserve holds 1,000 on the key that has the name of the test.
func reserve(t *testing.T, client *atomicraft.Client, ttl time.Duration, options ...atomicraft.Option) *atomicraft.Reservation {
	holds := []atomicraft.Hold{{Key: t.Name(), Amount: 1000, Max: math.MaxInt64, TTL: time.Hour}}
	return must(client.Reserve(t.Context(), holds, ttl, options...))
}

func untilExpired(t *testing.T) {
	client := connect(t, address)
	until(t, "the reservation expires", func() bool {
		// Unlike a read, a write makes the group end what has expired.
		must(client.Add(t.Context(), "clock", 1))
		return must(client.Describe(t.Context(), t.Name())).HolderCount == 0
	})
}

func expectLog(t *testing.T, reservation *atomicraft.Reservation, texts ...string) {
	t.Helper()
	lines := logged.about(reservation.ID)
	for _, text := range texts {
		if !strings.Contains(lines, text) {
			t.Errorf("the log lacks %q: %s", text, lines)
		}
	}
}

func TestReleaseSettlesWhatWasSpent(t *testing.T) {
	client := connect(t, address)
	ctx, cancel := context.WithCancel(t.Context())
	holds := []atomicraft.Hold{{Key: t.Name(), Amount: 50, Max: 50}, {Key: t.Name() + "/slots", Amount: 1, Max: 1}}
	reservation, denied := must(client.Reserve(ctx, holds, time.Hour)), must(client.Reserve(ctx, holds, time.Hour))
	expectError(t, denied.Spend(1, 0), atomicraft.ErrReservationLost, false)
	expectError(t, context.Cause(denied.Context()), atomicraft.ErrReservationLost, false)
	for _, amounts := range [][]int64{nil, {1}, {1, -1}, {1, 1, 1}} {
		expectError(t, reservation.Spend(amounts...), atomicraft.ErrInvalidArgument, false)
	}
	expect(t, reservation.Spend(30, 0), nil)
	expect(t, reservation.Spend(40, 0), nil)
	cancel()
	expect(t, reservation.Release(ctx), nil)
	expect(t, reservation.Release(ctx), nil)
	expect(t, reservation.Err(), nil)
	expectError(t, reservation.Spend(1, 0), atomicraft.ErrReservationLost, false)
	expect(t, must(client.Get(t.Context(), holds[0].Key)), 70)
	expect(t, must(client.Get(t.Context(), holds[1].Key)), 0)
	expect(t, logged.about(t.Name()), "")
}

func TestSettleReplacesTheSumAndCloseSettlesIt(t *testing.T) {
	ctx, client := t.Context(), connect(t, address)
	settled, invalid, open := reserve(t, client, time.Hour), reserve(t, client, time.Hour), reserve(t, client, time.Hour)
	expect(t, settled.Spend(500), nil)
	expect(t, must(settled.Settle(ctx, 1)), true)
	expect(t, must(settled.Settle(ctx, 1)), true)
	expect(t, must(settled.Settle(ctx, 2)), false)
	_, err := invalid.Settle(ctx, -1)
	expectError(t, err, atomicraft.ErrInvalidArgument, false)
	expect(t, invalid.Release(ctx), nil)
	expect(t, open.Spend(20), nil)
	expect(t, client.Close(), nil)
	expectError(t, open.Spend(1), atomicraft.ErrClosed, false)
	expect(t, open.Release(ctx), nil)
	expect(t, must(connect(t, address).Get(ctx, t.Name())), 1+1000+20)
}

func TestSettlementAfterTheExpiry(t *testing.T) {
	for name, c := range map[string]struct {
		spends, keeps  bool
		used, expected int64
	}{
		"spent":          {true, false, 100, 100},
		"not spent":      {false, false, 100, 0},
		"above the kept": {true, true, 1200, 1200},
		"below the kept": {true, true, 100, 1000},
		"only the spent": {true, true, 1, 1000},
	} {
		t.Run(name, func(t *testing.T) {
			client := connect(t, address)
			var options []atomicraft.Option
			if c.keeps {
				options = append(options, atomicraft.WithKeepOnExpiry())
			}
			reservation := reserve(t, client, shortTTL, options...)
			<-reservation.Context().Done()
			untilExpired(t)
			if c.spends {
				expect(t, reservation.Spend(1), nil)
			}
			isExceeded := c.keeps && c.used < c.expected
			expect(t, must(reservation.Settle(t.Context(), c.used)), c.spends && !isExceeded)
			expect(t, reservation.Release(t.Context()), nil)
			counter := must(client.Lookup(t.Context(), t.Name()))
			expect(t, counter.Value, c.expected)
			expect(t, counter.TTL <= time.Hour, c.spends)
			expect(t, strings.Contains(logged.about(reservation.ID), "exceeded"), isExceeded)
			expect(t, logged.about(reservation.ID) != "", isExceeded)
		})
	}
}

func TestLostRepliesNeverChargeTwice(t *testing.T) {
	direct := must(grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials())))
	defer direct.Close()
	for name, c := range map[string]struct {
		method           string
		expires, evicts  bool
		expected         int64
		isReportedUnsure bool
	}{
		"settlement":               {"SessionFollowUps", false, false, 100, false},
		"settlement, evicted":      {"SessionFollowUps", false, true, 100, false},
		"late settlement":          {"SessionFollowUps", true, false, 100, false},
		"late settlement, evicted": {"SessionFollowUps", true, true, 0, true},
		"late charge":              {"SessionCalls", true, false, 100, false},
		"late charge, evicted":     {"SessionCalls", true, true, 100, true},
	} {
		t.Run(name, func(t *testing.T) {
			var losesNext atomic.Bool
			client := connect(t, relay(t, func(method string, calls *atomicv1.SessionCallsRequest, forward func() error) error {
				if err := forward(); err != nil || method != c.method || !losesNext.Swap(false) {
					return err
				}
				if c.evicts {
					must(atomicv1.NewAtomicServiceClient(direct).CloseSession(t.Context(), &atomicv1.CloseSessionRequest{SessionId: calls.SessionId}))
				}
				return errLost
			}))
			reservation := reserve(t, client, map[bool]time.Duration{true: shortTTL, false: time.Hour}[c.expires])
			expect(t, reservation.Spend(100), nil)
			if c.expires {
				untilExpired(t)
			}
			losesNext.Store(true)
			for range 2 {
				expect(t, reservation.Release(t.Context()) != nil, c.isReportedUnsure)
			}
			expect(t, losesNext.Load(), false)
			expect(t, must(client.Get(t.Context(), t.Name())), c.expected)
			expect(t, strings.Contains(logged.about(reservation.ID), "in doubt"), c.isReportedUnsure)
		})
	}
}

func TestLateChargeAddsWhatNoReportHasRecorded(t *testing.T) {
	t.Parallel()
	direct := must(grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials())))
	t.Cleanup(func() { _ = direct.Close() })
	for name, c := range map[string]struct {
		losesReply, evicts bool
		cost, expected     int64
		log                string
	}{
		"answered":            {false, false, 2500, 2500, ""},
		"lost reply":          {true, false, 2500, 2500, ""},
		"lost reply, evicted": {true, true, 2500, 2500, "in doubt"},
		"lower":               {false, false, 300, 2000, "charged [1700] more"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var session atomic.Uint64 // That of the first report.
			var isDown atomic.Bool
			client := connect(t, relay(t, func(method string, calls *atomicv1.SessionCallsRequest, forward func() error) error {
				if method != "SessionFollowUps" {
					return forward()
				}
				if isDown.Load() {
					return errLost
				}
				err := forward()
				if err == nil && session.Load() == 0 {
					isDown.Store(c.losesReply)
					session.Store(calls.SessionId)
				}
				if isDown.Load() {
					return errLost
				}
				return err
			}))
			reservation := reserve(t, client, 3*time.Second)
			expect(t, reservation.Spend(2000), nil)
			until(t, "the usage is reported", func() bool { return session.Load() != 0 })
			// A resend now finds the reservation gone, so only the stored result can tell what was recorded.
			untilExpired(t)
			expect(t, must(client.Get(t.Context(), t.Name())), 2000)
			if c.evicts {
				must(atomicv1.NewAtomicServiceClient(direct).CloseSession(t.Context(), &atomicv1.CloseSessionRequest{SessionId: session.Load()}))
			}
			isDown.Store(false)
			expect(t, must(reservation.Settle(t.Context(), c.cost)), c.cost == c.expected)
			expect(t, must(client.Get(t.Context(), t.Name())), c.expected)
			expect(t, logged.about(reservation.ID) == "", c.log == "")
			expectLog(t, reservation, c.log)
		})
	}
}

func TestDelayedFormatLeavesNoReportInDoubt(t *testing.T) {
	t.Parallel()
	var reports atomic.Int32
	client := connect(t, relay(t, func(method string, calls *atomicv1.SessionCallsRequest, forward func() error) error {
		if method != "SessionFollowUps" || calls.Calls[0].GetReportUsage() == nil {
			return forward()
		}
		if reports.Add(1) == 1 {
			return errLost
		}
		return errFormatDelayed
	}))
	reservation := reserve(t, client, shortTTL)
	expect(t, reservation.Spend(2000), nil)
	until(t, "the report is resent", func() bool { return reports.Load() > 1 })
	untilExpired(t)
	expect(t, reservation.Release(t.Context()), nil)
	expect(t, must(client.Get(t.Context(), t.Name())), 2000)
	expect(t, logged.about(reservation.ID), "")
}

func TestRenewalOutlastsTheTTLAndReportsALoss(t *testing.T) {
	t.Parallel()
	ctx, client := t.Context(), connect(t, address)
	const ttl = 3 * time.Second
	reservation := reserve(t, client, ttl, atomicraft.WithRenew())
	expect(t, reservation.Spend(100), nil)
	time.Sleep(ttl + ttl/10)
	expect(t, reservation.Err(), nil)
	expect(t, must(client.Settle(ctx, reservation.ID, []int64{7})), true)
	<-reservation.Context().Done()
	expectError(t, reservation.Err(), atomicraft.ErrReservationLost, true)
	// It has not expired, although its TTL is over by now.
	time.Sleep(ttl)
	expect(t, reservation.Release(ctx), nil)
	expect(t, must(client.Get(ctx, t.Name())), 7)
	expectLog(t, reservation, "in doubt", "[100]")
}

func TestChosenIDCannotSpendAndDelaysItsNextReservation(t *testing.T) {
	var isDown atomic.Bool
	var refused atomic.Int32
	client := connect(t, relay(t, func(method string, calls *atomicv1.SessionCallsRequest, forward func() error) error {
		if method == "SessionFollowUps" && isDown.Load() {
			if amounts := calls.Calls[0].GetSettle().GetAmounts(); slices.Contains(amounts, 70) {
				refused.Add(1)
			}
			return errLost
		}
		return forward()
	}))
	briefly := func() context.Context {
		ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
		t.Cleanup(cancel)
		return ctx
	}
	id := atomicraft.WithID("chosen-id")
	isDown.Store(true)
	unspent := reserve(t, client, time.Hour, id)
	_, err := unspent.Settle(briefly(), 5)
	expect(t, err != nil, true)
	expectLog(t, unspent, "[5]")

	again := reserve(t, client, time.Hour, id)
	expectError(t, again.Spend(1), atomicraft.ErrInvalidArgument, false)
	before := refused.Load()
	go func() { _, _ = again.Settle(t.Context(), 70) }()
	until(t, "the settlement is sent", func() bool { return refused.Load() > before })
	_, err = client.Reserve(briefly(), []atomicraft.Hold{{Key: t.Name(), Amount: 1, Max: 1}}, time.Hour, id)
	expectError(t, err, atomicraft.ErrTimeout, false)
	isDown.Store(false)
	expect(t, reserve(t, client, time.Hour, id).Values[0], 1070)
}

func TestCloseLogsWhatItCannotRelease(t *testing.T) {
	t.Parallel()
	client, isDown := switchable(t)
	reservation, lock := reserve(t, client, time.Hour), must(client.Lock(t.Context(), t.Name()+"/lock"))
	expect(t, reservation.Spend(42), nil)
	isDown.Store(true)
	expect(t, client.Close(), nil)
	expectLog(t, reservation, "dropped", t.Name(), "amounts=[42] recorded=[0]")
	expect(t, strings.Contains(logged.about(lock.Name), "lost"), true)
}

func TestOnceCountsAnEventOnceWhateverItsKeys(t *testing.T) {
	ctx, client := t.Context(), connect(t, address)
	once := atomicraft.WithOnce("evt_1", time.Hour)
	var ops []atomicraft.Op
	for _, key := range []string{"b", "a", "7", "é", "a"} {
		ops = append(ops, atomicraft.OpAdd(key, 1))
	}
	first, repeat := must(client.Transaction(ctx, ops, once)), must(client.Transaction(ctx, ops, once))
	expect(t, [4]any{first.Applied, first.Duplicate, first.FailedIndex, len(first.Results)}, [4]any{true, false, -1, 5})
	expect(t, [4]any{repeat.Applied, repeat.Duplicate, repeat.FailedIndex, len(repeat.Results)}, [4]any{true, true, -1, 0})
	expect(t, must(client.Get(ctx, "a")), 2)
	_, err := client.Add(ctx, t.Name(), 5, once)
	expectError(t, err, atomicraft.ErrAlreadyCounted, false)

	once = atomicraft.WithOnce("evt_2", time.Hour)
	bounded := []atomicraft.Op{atomicraft.OpAdd(t.Name(), 5, atomicraft.WithMax(1))}
	expect(t, must(client.Transaction(ctx, bounded, once)).FailedIndex, 0)
	expect(t, must(client.Add(ctx, t.Name(), 5, atomicraft.WithMax(1), once)).Applied, false)
	expect(t, must(client.Add(ctx, t.Name(), 5, once)).Value, 5)
	expect(t, must(client.Add(ctx, t.Name(), 5, once)), atomicraft.AddResult{Applied: true, Duplicate: true})

	_, err = client.Transaction(ctx, []atomicraft.Op{atomicraft.OpAdd("", 1)}, once)
	expect(t, strings.Contains(err.Error(), "operations[0]"), true)
	for _, invalid := range []atomicraft.Option{atomicraft.WithOnce("", time.Hour), atomicraft.WithOnce("id", 0), atomicraft.WithOnce("id", 3600)} {
		_, err = client.Add(ctx, t.Name(), 1, invalid)
		expectError(t, err, atomicraft.ErrInvalidArgument, false)
	}
	_, err = client.Transaction(ctx, []atomicraft.Op{atomicraft.OpAdd("a", 1, once)})
	expectError(t, err, atomicraft.ErrInvalidArgument, false)
}

func TestDrawTakesFromItsSourcesInOrder(t *testing.T) {
	ctx, client, once := t.Context(), connect(t, address), atomicraft.WithOnce(t.Name(), time.Hour)
	plan, credit, overage := t.Name()+"/plan", t.Name()+"/credit", t.Name()+"/overage"
	must(client.Add(ctx, credit, 30))
	sources := []atomicraft.Source{
		atomicraft.From(plan, atomicraft.WithMax(10), atomicraft.WithTTL(time.Hour)),
		atomicraft.From(credit, atomicraft.WithMin(0)),
		atomicraft.From(overage),
	}
	ops := []atomicraft.Op{atomicraft.OpAdd(overage, 1), atomicraft.OpDraw(sources[:2], 41)}
	expect(t, must(client.Transaction(ctx, ops)).FailedIndex, 1)
	drawn := must(client.Draw(ctx, sources, 45, once))
	expect(t, [2][3]int64{[3]int64(drawn.Amounts), [3]int64(drawn.Values)}, [2][3]int64{{10, 30, 5}, {10, 0, 5}})
	expect(t, must(client.Draw(ctx, sources, 45, once)).Duplicate, true)
	expect(t, must(client.Lookup(ctx, plan)).TTL <= time.Hour, true)
	// The next call's sequence numbers follow those of the sources.
	expect(t, must(client.Add(ctx, overage, 1)).Value, 6)
	for _, invalid := range [][]atomicraft.Source{nil, {{}}, {atomicraft.From("\xff")}, {atomicraft.From(plan, once)}} {
		_, err := client.Draw(ctx, invalid, 1)
		expectError(t, err, atomicraft.ErrInvalidArgument, false)
	}
}

func TestReportLeavesOutHeldAmounts(t *testing.T) {
	ctx, client := t.Context(), connect(t, address)
	must(client.Add(ctx, t.Name(), 7))
	must(client.Add(ctx, t.Name()+"/unheld", 3))
	must(client.Lock(ctx, t.Name()+"/lock"))
	reserve(t, client, time.Hour)
	var spent int64
	for counter, err := range client.List(ctx, t.Name(), atomicraft.WithSpent()) {
		spent += must(counter, err).Spent
	}
	expect(t, spent, 10)
}

func TestCostAboveTheBurstHasNoRetryTime(t *testing.T) {
	client := connect(t, address)
	throttle := func(cost int64) atomicraft.ThrottleResult {
		return must(client.Throttle(t.Context(), t.Name(), 1, time.Hour, atomicraft.WithCost(cost)))
	}
	never := throttle(2)
	_, canSucceed := never.RetryAfterSeconds()
	expect(t, canSucceed, false)
	expect(t, never.RetryAfter, atomicraft.Forever)
	expect(t, (never.RetryAfter+time.Hour-1)/time.Hour > 0, true)
	throttle(1)
	seconds, canSucceed := throttle(1).RetryAfterSeconds()
	expect(t, canSucceed && seconds > 3000 && seconds <= 3600, true)
}

func TestReleaseLogsTheAmountsOfAFailedSettleThatHaveExpired(t *testing.T) {
	reservation := reserve(t, connect(t, address), shortTTL)
	_, err := reservation.Settle(t.Context(), -1)
	expectError(t, err, atomicraft.ErrInvalidArgument, false)
	untilExpired(t)
	expect(t, reservation.Release(t.Context()), nil)
	expectLog(t, reservation, "dropped", "[1000]")
}

func TestUsageOfAReservationThatAnotherCallerHasEndedIsLogged(t *testing.T) {
	client := connect(t, address)
	holder := reserve(t, client, time.Hour)
	expect(t, must(client.Settle(t.Context(), holder.ID, []int64{4})), true)
	expect(t, holder.Spend(9), nil)
	expect(t, holder.Release(t.Context()), nil)
	expect(t, must(client.Get(t.Context(), t.Name())), 4)
	expectLog(t, holder, "in doubt", "[9]")
}

func TestErrorsUseTheCallersTerms(t *testing.T) {
	ctx, client := t.Context(), connect(t, address)
	_, err := client.Reserve(ctx, []atomicraft.Hold{{Key: t.Name(), Amount: 1, Max: 1}}, 60)
	expectError(t, err, atomicraft.ErrInvalidArgument, false)
	must(client.Throttle(ctx, t.Name(), 1, time.Hour))
	for _, options := range [][]atomicraft.Option{nil, {atomicraft.WithRequestID("terms")}, {atomicraft.WithOnce("terms", time.Hour)}} {
		if _, err = client.Add(ctx, t.Name(), 1, options...); strings.Contains(err.Error(), "name or id") {
			t.Error(err)
		}
	}
}

func TestAbandonedSettlementIsNotResentWithOthers(t *testing.T) {
	var isDown, wasResent atomic.Bool
	var attempts atomic.Int64
	busy, free := make(chan struct{}), make(chan struct{})
	client := connect(t, relay(t, func(method string, calls *atomicv1.SessionCallsRequest, forward func() error) error {
		switch {
		case method != "SessionFollowUps":
		case attempts.Add(1) == 1:
			// The next calls queue behind this one, and share a message.
			close(busy)
			<-free
		case isDown.Load():
			return errLost
		case strings.Contains(calls.String(), "reused-id"):
			wasResent.Store(true)
		}
		return forward()
	}))
	first, other := reserve(t, client, time.Hour), reserve(t, client, time.Hour)
	chosen := reserve(t, client, time.Hour, atomicraft.WithID("reused-id"))
	isDown.Store(true)
	ctx, cancel := context.WithCancel(t.Context())
	var patient, abandoned sync.WaitGroup
	patient.Go(func() { expect(t, first.Release(t.Context()), nil) })
	<-busy
	patient.Go(func() { expect(t, other.Release(t.Context()), nil) })
	abandoned.Go(func() { _, _ = chosen.Settle(ctx, 0) })
	time.Sleep(100 * time.Millisecond)
	close(free)
	until(t, "the message has failed", func() bool { return attempts.Load() > 2 })
	cancel()
	abandoned.Wait()
	seen := attempts.Load()
	until(t, "the attempt in flight has ended", func() bool { return attempts.Load() > seen+1 })
	isDown.Store(false)
	patient.Wait()
	expect(t, wasResent.Load(), false)
}

func TestRepeatedReserveRestartsTheTTLThatItsContextCounts(t *testing.T) {
	ctx, client := t.Context(), connect(t, address)
	id := atomicraft.WithID("repeated-id")
	reserve(t, client, time.Hour, id)
	must(client.Extend(ctx, "repeated-id", time.Minute))
	reserve(t, client, time.Hour, id)
	found := 0
	for reservation, err := range client.Reservations(ctx, "repeated-id") {
		expect(t, must(reservation, err).GetTtl().AsDuration() > 2*time.Minute, true)
		found++
	}
	expect(t, found, 1)
}
