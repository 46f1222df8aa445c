package atomicraft

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/emptypb"

	"atomicraft.dev/client/go/atomicv1"
)

// recovering connects to a fake member that loses the response to the first follow-up. It reports a new
// lineage once it has received recoversAt of them.
func recovering(t *testing.T, recoversAt int32) (*Client, *atomic.Int32) {
	copies := new(atomic.Int32)
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		method, _ := grpc.MethodFromServerStream(stream)
		if method == atomicv1.AtomicService_SessionFollowUps_FullMethodName && copies.Add(1) == 1 {
			return status.Error(codes.Canceled, "lost")
		}
		lineage := "a"
		if copies.Load() >= recoversAt {
			lineage = "a.b"
		}
		if lineage != "a" {
			// A member rejects a write ID of an earlier lineage.
			outcome, _ := proto.Marshal(&atomicv1.OutcomeDetail{Outcome: atomicv1.OutcomeDetail_OUTCOME_NOT_PROPOSED, Reason: "SESSION_EXPIRED"})
			stream.SetTrailer(metadata.Pairs("atomic-lineage", lineage, "atomic-outcome-bin", string(outcome)))
			return status.Error(codes.FailedPrecondition, "")
		}
		return errors.Join(stream.SetHeader(metadata.Pairs("atomic-lineage", lineage)), stream.SendMsg(new(emptypb.Empty)))
	}))
	listener := listen(t)
	go func() { _ = server.Serve(listener) }()
	client, err := Connect("atomicraft://" + listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close(); server.Stop() })
	return client, copies
}

func TestRecoveryFailsWriteInDoubt(t *testing.T) {
	client, copies := recovering(t, 1)
	_, err := client.Extend(t.Context(), "id", time.Second)
	if !errors.Is(err, ErrSessionExpired) || !errors.Is(err, ErrMayBeApplied) || copies.Load() != 2 {
		t.Errorf("got %v after %d copies, want an expired session after 2", err, copies.Load())
	}
}

func TestFollowUpsAreBounded(t *testing.T) {
	client, _ := recovering(t, 9)
	client.pending, client.releases = callsMax, callsMax
	if _, err := client.Unlock(t.Context(), "token"); !errors.Is(err, ErrBusy) {
		t.Errorf("got %v at the limit of calls, want ErrBusy", err)
	}
	r := &Reservation{ID: "id", Applied: true, owed: []int64{0}, lease: client.newLease("id", time.Hour, time.Now())}
	if err := r.Release(t.Context()); !errors.Is(err, ErrBusy) {
		t.Errorf("got %v at the limit of releases, want ErrBusy", err)
	}
}

func TestTimeoutNamesTheFailureOfAMemberThatResponds(t *testing.T) {
	outcome, err := proto.Marshal(&atomicv1.OutcomeDetail{
		Outcome: atomicv1.OutcomeDetail_OUTCOME_NOT_PROPOSED, Status: uint32(codes.Unavailable), Message: "too many voters are down",
	})
	if err != nil {
		t.Fatal(err)
	}
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		stream.SetTrailer(metadata.Pairs("atomic-outcome-bin", string(outcome)))
		return status.Error(codes.Unavailable, "")
	}))
	defer server.Stop()
	var listeners [2]net.Listener
	for at := range listeners {
		if listeners[at], err = net.Listen("tcp", "127.0.0.1:0"); err != nil {
			t.Fatal(err)
		}
	}
	go func() { _ = server.Serve(listeners[0]) }()
	_ = listeners[1].Close()
	client, err := Connect("atomicraft://" + listeners[0].Addr().String() + "," + listeners[1].Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()

	// Two failures are one of each member, so these calls end after each of them.
	for _, failuresMax := range []int{2, 3, 4, 5} {
		ctx, cancel := context.WithCancel(t.Context())
		failures := 0
		_ = client.send(ctx, &request{
			method: atomicv1.AtomicService_Get_FullMethodName, message: new(emptypb.Empty), response: new(emptypb.Empty),
			onFailure: func(*Error) {
				if failures++; failures > failuresMax {
					cancel()
				}
			},
		})
		cancel()
		if failure := client.calls.interruption(t.Context()); !strings.Contains(failure.Message, "too many voters") {
			t.Errorf("got %v after %d failures, want the response of the member", failure, failuresMax)
		}
	}
}

func TestCauseTellsFullMemoryFromAFullDisk(t *testing.T) {
	memory := failureOfDetail(&atomicv1.OutcomeDetail{Reason: "ENOSPC", Cause: new("memoryFull")})
	disk := failureOfDetail(&atomicv1.OutcomeDetail{Reason: "ENOSPC", Message: "it does not fit in the group's memory budget"})
	if memory.Code != ErrMemoryFull || isTransient(memory, numbered) || !isTransient(disk, numbered) {
		t.Errorf("got %s for the memory and %s for the disk", memory.Code, disk.Code)
	}
}

func TestReturnsToAMemberThatConnectsWhileAnotherIsFrozen(t *testing.T) {
	var calls atomic.Int32
	server := grpc.NewServer(grpc.UnknownServiceHandler(func(any, grpc.ServerStream) error {
		if calls.Add(1) == 1 {
			return status.Error(codes.Unavailable, "no leader")
		}
		return status.Error(codes.PermissionDenied, "ends the call")
	}))
	frozen, serving := listen(t), listen(t)
	go func() { _ = server.Serve(serving) }()
	client, err := Connect("atomicraft://" + frozen.Addr().String() + "," + serving.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close(); server.Stop() })
	// The frozen member has two turns.
	ctx, cancel := context.WithTimeout(t.Context(), 3*silenceMax+silenceMax/2)
	defer cancel()
	if _, err := client.Get(ctx, "key"); calls.Load() != 2 {
		t.Errorf("got %v after %d calls, want 2 calls", err, calls.Load())
	}
}

func listen(t *testing.T) net.Listener {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = listener.Close() })
	return listener
}
