package atomicraft_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	atomicraft "atomicraft.dev/client/go"
	"atomicraft.dev/client/go/atomicv1"
)

var errLost = status.Error(codes.Unavailable, "lost")

func TestCallsOfEveryKindShareMessagesAndCountOnce(t *testing.T) {
	var messages atomic.Int64
	ctx, client := t.Context(), connect(t, relay(t, func(method string, _ *atomicv1.SessionCallsRequest, forward func() error) error {
		if !strings.Contains(method, "Session") {
			t.Errorf("the client has called %s", method)
		}
		if err := forward(); err != nil || messages.Add(1)%3 != 0 {
			return err
		}
		return errLost
	}))
	var group sync.WaitGroup
	for i := range 100 {
		name := fmt.Sprint(t.Name(), i)
		group.Go(func() { must(client.Add(ctx, t.Name(), 1)) })
		group.Go(func() { must(client.Add(ctx, t.Name(), 1, atomicraft.WithRequestID(name))) })
		group.Go(func() { must(client.Transaction(ctx, []atomicraft.Op{atomicraft.OpAdd(t.Name(), 1)})) })
		group.Go(func() { expect(t, must(reserve(t, client, time.Hour).Settle(ctx, 1)), true) })
		group.Go(func() { expect(t, must(client.Lock(ctx, name)).Release(ctx), nil) })
		group.Go(func() {
			_, err := client.Reserve(ctx, []atomicraft.Hold{{Key: []string{"", "\xff"}[i%2], Amount: 1}}, time.Hour)
			expectError(t, err, atomicraft.ErrInvalidArgument, false)
		})
	}
	group.Wait()
	expect(t, must(client.Get(ctx, t.Name())), 400)
	expect(t, messages.Load() < 400, true)
	expect(t, logged.about(t.Name()), "")
}

func TestLargeTransactionsFitTheirMessagesAndTheWindow(t *testing.T) {
	client := connect(t, address)
	for _, key := range []string{"short", strings.Repeat("k", 512)} {
		ops := slices.Repeat([]atomicraft.Op{atomicraft.OpAdd(key, 1)}, 2000)
		var group sync.WaitGroup
		for range 80 {
			group.Go(func() { must(client.Transaction(t.Context(), ops[:128])) })
		}
		for _, count := range []int{0, 129, 2000} {
			_, err := client.Transaction(t.Context(), ops[:count])
			expectError(t, err, atomicraft.ErrInvalidArgument, false)
		}
		group.Wait()
		expect(t, must(client.Get(t.Context(), key)), 80*128)
	}
}

func TestReleaseDoesNotOvertakeACancelledCall(t *testing.T) {
	for name, take := range map[string]func(context.Context, *atomicraft.Client, string) error{
		"lock": func(ctx context.Context, client *atomicraft.Client, key string) error {
			_, err := client.Lock(ctx, key, atomicraft.WithTTL(time.Hour))
			return err
		},
		"reserve": func(ctx context.Context, client *atomicraft.Client, key string) error {
			_, err := client.Reserve(ctx, []atomicraft.Hold{{Key: key, Amount: 1, Max: 1}}, time.Hour)
			return err
		},
	} {
		ctx, cancel := context.WithCancel(t.Context())
		hasLeft, isReleased := make(chan struct{}), new(atomic.Bool)
		var isTaken atomic.Bool
		client := connect(t, relay(t, func(method string, _ *atomicv1.SessionCallsRequest, forward func() error) error {
			switch method {
			case "SessionCalls":
				cancel()
				<-hasLeft
				defer isTaken.Store(true)
			case "SessionFollowUps":
				expect(t, isTaken.Load(), true)
				defer isReleased.Store(true)
			}
			return forward()
		}))
		key := t.Name() + name
		expectError(t, take(ctx, client, key), atomicraft.ErrCancelled, true)
		close(hasLeft)
		until(t, "it is released", isReleased.Load)
		expect(t, must(client.Describe(t.Context(), key)).HolderCount, 0)
	}
}

func TestReplayedReservationIsNotTrustedAfterItsTTL(t *testing.T) {
	var attempts atomic.Int64
	client := connect(t, proxy(t, func() error {
		if attempts.Add(1) > 1 {
			return nil
		}
		untilExpired(t)
		return errLost
	}))
	reservation := reserve(t, client, shortTTL)
	expect(t, reservation.Applied, true)
	expectError(t, reservation.Err(), atomicraft.ErrReservationLost, true)
}

func TestWaitersAreLimitedAndLeaveRoomForOtherLocks(t *testing.T) {
	client := connect(t, address)
	held, other := must(client.Lock(t.Context(), t.Name())), must(client.Lock(t.Context(), t.Name()+"/other"))
	ctx, cancel := context.WithCancel(t.Context())
	var group sync.WaitGroup
	var busy, granted atomic.Int64
	wait := func(name string, count int) {
		for range count {
			group.Go(func() {
				if lock, err := client.Lock(ctx, name); errors.Is(err, atomicraft.ErrBusy) {
					busy.Add(1)
				} else if err == nil {
					granted.Add(1)
					expect(t, lock.Release(ctx), nil)
				}
			})
		}
	}
	waiters := func(name string) uint32 { return must(client.Describe(t.Context(), name)).WaiterCount }
	wait(other.Name, 100)
	wait(held.Name, 1)
	until(t, "they wait", func() bool { return waiters(other.Name) == 64 && waiters(held.Name) == 1 })
	wait(held.Name, 5000)
	until(t, "the surplus has failed", func() bool { return busy.Load() == 5101-4096 })
	expect(t, must(client.Lock(ctx, t.Name()+"/free")).Release(ctx), nil)
	expect(t, other.Release(ctx), nil)
	until(t, "the other lock's waiters had their turns", func() bool { return granted.Load() == 100 })
	_, err := client.Lock(ctx, held.Name, atomicraft.WithWait(time.Millisecond))
	expectError(t, err, atomicraft.ErrLockNotGranted, false)
	cancel()
	group.Wait()
	until(t, "no waiter is left", func() bool { return waiters(held.Name) == 0 })
}

func TestConnectsAlthoughTheHandshakeIsSlow(t *testing.T) {
	t.Parallel()
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	defer listener.Close()
	go func() {
		for front, err := listener.Accept(); err == nil; front, err = listener.Accept() {
			go func() {
				defer front.Close()
				time.Sleep(5 * time.Second)
				if back, err := net.Dial("tcp", address); err == nil {
					defer back.Close()
					go func() { _, _ = io.Copy(front, back) }()
					_, _ = io.Copy(back, front)
				}
			}()
		}
	}()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	expect(t, must(connect(t, listener.Addr().String()).Add(ctx, t.Name(), 1)).Value, 1)
}

// switchable returns a client whose calls fail while the flag is set.
func switchable(t *testing.T) (*atomicraft.Client, *atomic.Bool) {
	isDown := new(atomic.Bool)
	return connect(t, relay(t, func(_ string, _ *atomicv1.SessionCallsRequest, forward func() error) error {
		if isDown.Load() {
			return errLost
		}
		return forward()
	})), isDown
}

func TestLongOutageFailsNewCallsAtOnceButLosesNoRelease(t *testing.T) {
	t.Parallel()
	client, isDown := switchable(t)
	reservation, lock := reserve(t, client, time.Hour), must(client.Lock(t.Context(), t.Name()+"/lock", atomicraft.WithTTL(time.Hour)))
	isDown.Store(true)
	var group sync.WaitGroup
	group.Go(func() { expect(t, must(client.Lock(t.Context(), lock.Name)).Release(t.Context()), nil) })
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	_, err := reservation.Settle(ctx, 700)
	expectError(t, err, atomicraft.ErrTimeout, true)
	until(t, "calls are not sent", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		_, err = client.Get(ctx, t.Name())
		return strings.Contains(err.Error(), "was not sent")
	})
	expectError(t, err, atomicraft.ErrTimeout, false)
	expectLog(t, reservation, "postponed", t.Name(), "[700]")
	group.Go(func() { _ = lock.Release(ctx) })
	isDown.Store(false)
	group.Wait()
	until(t, "it is charged", func() bool { return must(client.Get(t.Context(), t.Name())) == 700 })
}

func TestFollowUpsGetThroughAnOverload(t *testing.T) {
	for name, overload := range map[string]func(over <-chan struct{}) error{
		"rejected": func(<-chan struct{}) error { return errOverloaded },
		"delayed":  func(over <-chan struct{}) error { <-over; return errOverloaded },
	} {
		t.Run(name, func(t *testing.T) {
			var isOverloaded atomic.Bool
			var messages atomic.Int64
			over := make(chan struct{})
			client := connect(t, relay(t, func(method string, _ *atomicv1.SessionCallsRequest, forward func() error) error {
				if method == "SessionCalls" && isOverloaded.Load() {
					messages.Add(1)
					return overload(over)
				}
				return forward()
			}))
			settled, released := reserve(t, client, time.Hour), reserve(t, client, time.Hour)
			lock, broken := must(client.Lock(t.Context(), t.Name()+"/lock")), must(client.Lock(t.Context(), t.Name()+"/broken"))
			isOverloaded.Store(true)
			ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
			defer cancel()
			// These fill the session's window, and all the messages that a lane may have in flight.
			const transactions = 150
			adds := slices.Repeat([]atomicraft.Op{atomicraft.OpAdd(t.Name()+"/load", 1)}, 128)
			var load sync.WaitGroup
			for range transactions {
				load.Go(func() { expect(t, must(client.Transaction(ctx, adds)).Applied, true) })
			}
			until(t, "the writes pile up", func() bool { return messages.Load() >= 8 })

			expect(t, must(client.Extend(ctx, settled.ID, time.Hour)), true)
			expect(t, must(settled.Settle(ctx, 700)), true)
			expect(t, released.Release(ctx), nil)
			expect(t, lock.Release(ctx), nil)
			expect(t, must(client.Unlock(ctx, broken.Token)), true)
			observer := connect(t, address)
			expect(t, must(observer.Get(ctx, t.Name())), 700)
			expect(t, must(observer.Describe(ctx, lock.Name)).HolderCount, 0)
			expect(t, must(observer.Get(ctx, t.Name()+"/load")), 0)

			isOverloaded.Store(false)
			close(over)
			load.Wait()
			expect(t, must(observer.Get(ctx, t.Name()+"/load")), transactions*128)
		})
	}
}
