package atomicraft

import (
	"context"
	"errors"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"atomicraft.dev/client/go/atomicv1"
)

// streamingMember responds to empty messages. The lineage and the position of its responses are those of reply.
type streamingMember struct {
	atomicv1.UnimplementedAtomicServiceServer
	reply                 func(*atomicv1.SessionCallStreamRequest) (map[string]string, error)
	calls, streams, ended atomic.Int32
}

func (m *streamingMember) SessionCalls(context.Context, *atomicv1.SessionCallsRequest) (*atomicv1.SessionCallsResponse, error) {
	m.calls.Add(1)
	return new(atomicv1.SessionCallsResponse), nil
}

func (m *streamingMember) SessionCallStream(stream atomicv1.AtomicService_SessionCallStreamServer) error {
	m.streams.Add(1)
	defer m.ended.Add(1)
	for {
		request, err := stream.Recv()
		if err != nil {
			return nil
		}
		values, err := m.reply(request)
		if err != nil {
			return err
		}
		if err := stream.Send(&atomicv1.SessionCallStreamResponse{Metadata: values}); err != nil {
			return err
		}
	}
}

// start returns a function that sends one message.
func (m *streamingMember) start(t *testing.T) func(context.Context) *Error {
	server, listener := grpc.NewServer(), listen(t)
	atomicv1.RegisterAtomicServiceServer(server, m)
	go func() { _ = server.Serve(listener) }()
	client, err := Connect("atomicraft://" + listener.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close(); server.Stop() })
	return func(ctx context.Context) *Error {
		return client.send(ctx, &request{
			method:  atomicv1.AtomicService_SessionCalls_FullMethodName,
			message: new(atomicv1.SessionCallsRequest), response: new(atomicv1.SessionCallsResponse),
		})
	}
}

func sendMany(t *testing.T, send func(context.Context) *Error, messages int, gap time.Duration) {
	for range messages {
		if failure := send(t.Context()); failure != nil {
			t.Fatal(failure)
		}
		time.Sleep(gap)
	}
}

func TestBusyClientSharesStreamsAndSendsItsLatestPosition(t *testing.T) {
	index, position := 0, ""
	member := &streamingMember{reply: func(request *atomicv1.SessionCallStreamRequest) (map[string]string, error) {
		if request.Position != position {
			t.Errorf("got the position %q, want %q", request.Position, position)
		}
		index++
		position = "a:1:" + strconv.Itoa(index)
		return map[string]string{"atomic-lineage": "a", "atomic-position": position}, nil
	}}
	sendMany(t, member.start(t), 500, 0)
	if calls := member.calls.Load() + member.streams.Load(); calls > 250 {
		t.Errorf("got %d gRPC calls for 500 messages", calls)
	}
	// Without its end, the last stream would last until its deadline.
	for start := time.Now(); member.ended.Load() < member.streams.Load(); time.Sleep(time.Millisecond) {
		if time.Since(start) > silenceMax {
			t.Fatal("a stream has stayed open")
		}
	}
}

func TestRareCallsOpenNoStream(t *testing.T) {
	member := new(streamingMember)
	sendMany(t, member.start(t), 5, 2*streamGapMax)
	if member.streams.Load() != 0 {
		t.Errorf("got %d streams", member.streams.Load())
	}
}

func TestMemberWithoutStreamsIsAskedOnce(t *testing.T) {
	// A proxy that allows only the methods that it knows denies the others.
	for _, code := range []codes.Code{codes.Unimplemented, codes.PermissionDenied} {
		member := &streamingMember{reply: func(*atomicv1.SessionCallStreamRequest) (map[string]string, error) {
			return nil, status.Error(code, "")
		}}
		sendMany(t, member.start(t), 100, 0)
		if member.streams.Load() != 1 || member.calls.Load() != 100 {
			t.Errorf("%v: got %d streams and %d calls, want 1 and 100", code, member.streams.Load(), member.calls.Load())
		}
	}
}

func TestCancellationEndsTheWaitInAStream(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	member := &streamingMember{reply: func(*atomicv1.SessionCallStreamRequest) (map[string]string, error) {
		cancel()
		<-t.Context().Done()
		return nil, nil
	}}
	send := member.start(t)
	var failure *Error
	for failure == nil {
		failure = send(ctx)
	}
	if !errors.Is(failure, context.Canceled) {
		t.Errorf("got %v, want a cancellation", failure)
	}
}
