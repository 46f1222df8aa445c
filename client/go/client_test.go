package atomicraft_test

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"path"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	atomicraft "atomicraft.dev/client/go"
	"atomicraft.dev/client/go/atomicv1"
)

func connect(t *testing.T, addresses string) *atomicraft.Client {
	client := must(atomicraft.Connect("atomicraft://" + addresses))
	t.Cleanup(func() { _ = client.Close() })
	return client
}

func expect[Value comparable](t *testing.T, got, want Value) {
	t.Helper()
	if got != want {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func expectError(t *testing.T, err error, code atomicraft.Code, mayBeApplied bool) {
	t.Helper()
	if !errors.Is(err, code) || errors.Is(err, atomicraft.ErrMayBeApplied) != mayBeApplied {
		t.Errorf("got %v, want %v with MayBeApplied %v", err, code, mayBeApplied)
	}
}

func until(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for start := time.Now(); !holds(); time.Sleep(10 * time.Millisecond) {
		if time.Since(start) > time.Minute {
			t.Fatalf("gave up waiting until %s; these goroutines are running:\n%s", what, stacks())
		}
	}
}

func stacks() string {
	text := make([]byte, 1<<22)
	return string(text[:runtime.Stack(text, true)])
}

// proxy forwards calls to the server. After each successful SessionCalls, intercept may fail the call.
func proxy(t *testing.T, intercept func() error) string {
	return relay(t, func(method string, _ *atomicv1.SessionCallsRequest, forward func() error) error {
		if err := forward(); err != nil || method != "SessionCalls" {
			return err
		}
		return intercept()
	})
}

// These make a relay reject a call as a member does, with its reason.
var (
	errOverloaded    = status.Error(codes.ResourceExhausted, "EBUSY")
	errFormatDelayed = status.Error(codes.FailedPrecondition, "UPGRADE_PENDING")
)

// relay lets handle forward each call to the server, which then runs even if its caller has left.
// A message of SessionCallStream counts as a call of SessionCalls.
func relay(t *testing.T, handle func(method string, calls *atomicv1.SessionCallsRequest, forward func() error) error) string {
	backend := must(grpc.NewClient(address, grpc.WithTransportCredentials(insecure.NewCredentials())))
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(stream)
		name, isStream := path.Base(method), method == atomicv1.AtomicService_SessionCallStream_FullMethodName
		if isStream {
			name = "SessionCalls"
		}
		for {
			var request, response emptypb.Empty // They keep their unknown fields.
			var header, trailer metadata.MD
			err := stream.RecvMsg(&request)
			if err == io.EOF {
				return nil
			}
			calls := new(atomicv1.SessionCallsRequest)
			if strings.HasPrefix(name, "Session") {
				_ = proto.Unmarshal(must(proto.Marshal(&request)), calls)
			}
			if err == nil {
				err = handle(name, calls, func() error {
					ctx := context.WithoutCancel(stream.Context())
					return backend.Invoke(ctx, method, &request, &response, grpc.Header(&header), grpc.Trailer(&trailer))
				})
			}
			if errors.Is(err, errOverloaded) || errors.Is(err, errFormatDelayed) {
				outcome := &atomicv1.OutcomeDetail{
					Outcome: atomicv1.OutcomeDetail_OUTCOME_NOT_PROPOSED, Status: uint32(status.Code(err)), Reason: status.Convert(err).Message(),
				}
				trailer = metadata.Pairs("atomic-outcome-bin", string(must(proto.Marshal(outcome))))
			}
			if err != nil {
				stream.SetTrailer(trailer)
				return err
			}
			if !isStream {
				return errors.Join(stream.SetHeader(header), stream.SendMsg(&response))
			}
			if err := stream.SendMsg(&response); err != nil {
				return err
			}
		}
	}))
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { server.Stop(); _ = backend.Close() })
	return listener.Addr().String()
}

func TestCountsOnceAlthoughResponsesAreLost(t *testing.T) {
	var batches atomic.Int64
	client := connect(t, proxy(t, func() error {
		if batches.Add(1)%3 == 1 {
			return status.Error(codes.Canceled, "lost")
		}
		return nil
	}))
	var group sync.WaitGroup
	var sum atomic.Int64
	for range 500 {
		group.Go(func() {
			for range 4 {
				sum.Add(must(client.Add(t.Context(), t.Name(), 1)).Value)
			}
		})
	}
	group.Wait()
	expect(t, must(client.Get(t.Context(), t.Name())), 2000)
	expect(t, sum.Load(), 2000*2001/2)
	expect(t, batches.Load() < 2000, true)
}

func TestCancellationFailsNoOtherCaller(t *testing.T) {
	var batches atomic.Int64
	cancelled, cancel := context.WithCancel(t.Context())
	var leavers, stayers sync.WaitGroup
	started := make(chan struct{})
	client := connect(t, proxy(t, func() error {
		<-started
		if batches.Add(1) != 2 {
			return nil
		}
		cancel()
		leavers.Wait()
		return status.Error(codes.Unavailable, "lost")
	}))
	var possible atomic.Int64
	for range 50 {
		stayers.Go(func() { must(client.Add(t.Context(), "stayers", 1)) })
		leavers.Go(func() {
			if _, err := client.Add(cancelled, "leavers", 1); err == nil || errors.Is(err, atomicraft.ErrMayBeApplied) {
				possible.Add(1)
			}
		})
	}
	close(started)
	stayers.Wait()
	leavers.Wait()
	direct := connect(t, address)
	expect(t, must(direct.Get(t.Context(), "stayers")), 50)
	expect(t, must(direct.Get(t.Context(), "leavers")) <= possible.Load(), true)
}

func TestInvalidArgumentsFailAlone(t *testing.T) {
	client := connect(t, address)
	var group sync.WaitGroup
	for _, key := range []string{"", "\xff", strings.Repeat("k", 200_000)} {
		for range 10 {
			group.Go(func() { must(client.Add(t.Context(), t.Name(), 1)) })
			group.Go(func() {
				_, err := client.Add(t.Context(), key, 1)
				expectError(t, err, atomicraft.ErrInvalidArgument, false)
				_, err = client.Describe(t.Context(), key)
				expectError(t, err, atomicraft.ErrInvalidArgument, false)
			})
		}
	}
	group.Wait()
	_, err := client.Add(t.Context(), t.Name(), math.MaxInt64)
	expectError(t, err, atomicraft.ErrOverflow, false)
	_, err = client.Add(t.Context(), t.Name(), 1, atomicraft.WithShared())
	expectError(t, err, atomicraft.ErrInvalidArgument, false)
	expect(t, must(client.Get(t.Context(), t.Name())), 30)
}

func TestOperationsWorkInBatchesAndWithRequestIDs(t *testing.T) {
	ctx, client := t.Context(), connect(t, address)
	for _, key := range []string{"batched", "identified"} {
		id := func(step int) []atomicraft.Option {
			if key == "batched" {
				return nil
			}
			return []atomicraft.Option{atomicraft.WithRequestID(fmt.Sprint("step-", step))}
		}
		expect(t, must(client.Create(ctx, key, 1, id(1)...)), atomicraft.ChangeResult{Applied: true})
		expect(t, must(client.Exchange(ctx, key, 2, id(2)...)), 1)
		expect(t, must(client.CompareExchange(ctx, key, 9, 3, id(3)...)), atomicraft.ChangeResult{OldValue: 2, Existed: true})
		expect(t, must(client.Expire(ctx, key, time.Hour, id(4)...)).TTL, time.Hour)
		expect(t, client.Set(ctx, key, 4, id(5)...), nil)
		expect(t, must(client.Lookup(ctx, key)), atomicraft.LookupResult{Value: 4, Exists: true, TTL: atomicraft.Forever})
		expect(t, must(client.Delete(ctx, key, id(6)...)).OldValue, 4)
		expect(t, must(client.Throttle(ctx, key, 5, time.Hour, id(7)...)).Remaining, 4)
	}
}

func TestTimeoutWithoutConnectionIsNotApplied(t *testing.T) {
	client := must(atomicraft.Connect("atomicraft://ada:secret@127.0.0.1:1", atomicraft.WithTimeout(time.Second)))
	defer client.Close()
	_, err := client.Add(t.Context(), "key", 1, atomicraft.WithRequestID("id"))
	expectError(t, err, atomicraft.ErrTimeout, false)
	expect(t, errors.Is(err, context.DeadlineExceeded), true)
	expect(t, strings.Contains(err.Error(), "127.0.0.1:1"), true)
}

func TestLeavesDeadFrozenAndOldMembers(t *testing.T) {
	frozen := must(net.Listen("tcp", "127.0.0.1:0"))
	defer frozen.Close()
	old := proxy(t, func() error { return status.Error(codes.Unimplemented, "no such method") })
	must(connect(t, fmt.Sprintf("127.0.0.1:1,%s,%s,%s", frozen.Addr(), old, address)).Get(t.Context(), "key"))
	_, err := connect(t, old).Get(t.Context(), "key")
	expectError(t, err, atomicraft.ErrUpgradePending, false)
}

func TestIgnoresTheWebProxy(t *testing.T) {
	// This reaches the server too, but is not exempt from the proxy as a loopback address is.
	local := strings.Replace(address, "127.0.0.1", "0.0.0.0", 1)
	expect(t, must(connect(t, local).Add(t.Context(), t.Name(), 1)).Applied, true)

	stock := must(grpc.NewClient(local, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithUserAgent("stock")))
	defer stock.Close()
	stock.Connect()
	first := must(webProxy.Accept())
	defer first.Close()
	request := must(http.ReadRequest(bufio.NewReader(first)))
	expect(t, strings.HasPrefix(request.UserAgent(), "stock"), true)
}

func TestInvalidURLsAreNotQuoted(t *testing.T) {
	for _, url := range []string{
		"http://a:secret@h:1", "atomicraft://secret@h:1", "atomicraft://a:secret/@h:1", "atomicraft://a:secret%@h:1",
		"atomicraft://a:secret", "atomicraft://h:1?secret", "atomicrafts://h:1?secret=1", "atomicrafts://h:1?ca=secret",
	} {
		_, err := atomicraft.Connect(url)
		expectError(t, err, atomicraft.ErrInvalidArgument, false)
		expect(t, strings.Contains(fmt.Sprint(err), "secret"), false)
	}
}

func TestHolderLearnsThatItsLockWasBroken(t *testing.T) {
	client := connect(t, address)
	for _, waitsForLoss := range []bool{true, false} {
		err := client.WithLock(t.Context(), t.Name(), func(ctx context.Context, _ int64) error {
			for holder, err := range client.Reservations(ctx, "", atomicraft.WithKey(t.Name())) {
				must(client.Unlock(ctx, must(holder, err).ReservationId))
			}
			if waitsForLoss {
				<-ctx.Done()
			}
			return ctx.Err()
		}, atomicraft.WithTTL(3*time.Second))
		expectError(t, err, atomicraft.ErrLockLost, true)
	}
}

func TestReleasesAfterCancellation(t *testing.T) {
	client := connect(t, address)
	ctx, cancel := context.WithCancel(t.Context())
	lock := must(client.Lock(ctx, t.Name()))
	cancel()
	expect(t, lock.Release(ctx), nil)
	expect(t, must(client.Describe(t.Context(), t.Name())).HolderCount, 0)
}

func TestCloseEndsCallsAndLeaksNoGoroutine(t *testing.T) {
	client := connect(t, "127.0.0.1:1,"+address)
	must(client.Add(t.Context(), "key", 1))
	lock := must(client.Lock(t.Context(), t.Name()))
	waited := make(chan error)
	go func() {
		_, err := client.Lock(context.Background(), t.Name())
		waited <- err
	}()
	until(t, "it waits", func() bool { return must(client.Describe(t.Context(), t.Name())).WaiterCount == 1 })
	expect(t, client.Close(), nil)
	expect(t, errors.Is(<-waited, atomicraft.ErrClosed), true)
	expectError(t, lock.Err(), atomicraft.ErrLockLost, true)
	_, err := client.Get(t.Context(), "key")
	expectError(t, err, atomicraft.ErrClosed, false)
	until(t, "all goroutines have ended", func() bool {
		running := stacks()
		return !strings.Contains(running, "google.golang.org/grpc") && !strings.Contains(running, "client/go.")
	})
}
