package atomicraft

import (
	"cmp"
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"atomicraft.dev/client/go/atomicv1"
)

const (
	// streamLife is how long a member accepts further messages in a SessionCallStream.
	streamLife = 100 * time.Millisecond
	// A stream costs more than one call, so it is opened only this soon after a response.
	streamGapMax = 10 * time.Millisecond
)

// callStreams lets the SessionCalls of a busy link share gRPC calls, which saves the member a quarter
// of its time.
type callStreams struct {
	mutex       sync.Mutex
	idle        map[*callStream]bool
	respondedAt time.Time
	isUnknown   bool // Whether the member, or a proxy, lacks the method.
}

// A callStream has one message in flight at most.
type callStream struct {
	grpc.BidiStreamingClient[atomicv1.SessionCallStreamRequest, atomicv1.SessionCallStreamResponse]
	sent             *callMetadata
	cancel           context.CancelFunc
	endsAt, deadline time.Time
}

// call makes one attempt of SessionCalls, whose ctx must have a deadline.
func (all *callStreams) call(ctx context.Context, l *link, r *request, sent *callMetadata) ending {
	deadline, _ := ctx.Deadline()
	s, isBusy := all.take(sent.origin, deadline)
	if s == nil && isBusy {
		var err error
		if s, err = all.open(ctx, l, sent, deadline); err != nil {
			return ending{err: err, copies: sent.copies.Load()}
		}
	}
	if s == nil {
		return all.record(ctx, nil, l.callOnce(ctx, r, sent))
	}
	ended := all.record(ctx, s, s.exchange(ctx, r, sent.position))
	if lacksMethod(ended) && ended.copies == 1 {
		return l.callOnce(ctx, r, &callMetadata{view: sent.view, authorization: sent.authorization})
	}
	return ended
}

// lacksMethod reports whether a stream was rejected for its method. A proxy may deny those that it does not know.
func lacksMethod(ended ending) bool {
	code := status.Code(ended.err)
	return (code == codes.Unimplemented || code == codes.PermissionDenied) &&
		len(ended.header) == 0 && len(ended.trailer["atomic-outcome-bin"]) == 0
}

// take returns a stream that suits an attempt, or else whether a new one is worthwhile.
func (all *callStreams) take(seen origin, deadline time.Time) (_ *callStream, isBusy bool) {
	all.mutex.Lock()
	defer all.mutex.Unlock()
	for s := range all.idle {
		if s.sent.origin == seen && time.Until(s.endsAt) > 0 && !deadline.After(s.deadline) {
			delete(all.idle, s)
			return s, true
		}
	}
	return nil, !all.isUnknown && time.Since(all.respondedAt) < streamGapMax
}

func (all *callStreams) open(ctx context.Context, l *link, sent *callMetadata, deadline time.Time) (*callStream, error) {
	s := &callStream{sent: sent, endsAt: time.Now().Add(streamLife), deadline: deadline.Add(streamLife)}
	// The stream outlives this attempt.
	lasting, cancel := context.WithDeadline(context.Background(), s.deadline)
	defer context.AfterFunc(ctx, cancel)()
	stream, err := atomicv1.NewAtomicServiceClient(l).SessionCallStream(lasting, grpc.PerRPCCredentials(sent))
	if err != nil {
		cancel()
		return nil, cmp.Or(ctx.Err(), err)
	}
	s.BidiStreamingClient, s.cancel = stream, cancel
	time.AfterFunc(time.Until(s.endsAt), func() {
		all.mutex.Lock()
		defer all.mutex.Unlock()
		if all.idle[s] {
			delete(all.idle, s)
			go s.close()
		}
	})
	return s, nil
}

// record notes how an attempt has ended, and keeps or closes its stream, if it had one.
func (all *callStreams) record(ctx context.Context, s *callStream, ended ending) ending {
	all.mutex.Lock()
	defer all.mutex.Unlock()
	all.isUnknown = all.isUnknown || s != nil && lacksMethod(ended)
	if ended.err == nil {
		all.respondedAt = time.Now()
	}
	switch {
	case s == nil:
	// If ctx has ended just after the response, it may have cancelled the stream.
	case ended.err == nil && ctx.Err() == nil && time.Until(s.endsAt) > 0:
		all.idle[s] = true
	default:
		go s.close()
	}
	return ended
}

func (s *callStream) exchange(ctx context.Context, r *request, position string) ending {
	defer context.AfterFunc(ctx, s.cancel)()
	calls := r.message.(*atomicv1.SessionCallsRequest)
	// Recv has the cause if this fails.
	_ = s.Send(&atomicv1.SessionCallStreamRequest{
		Calls: calls.Calls, SessionId: calls.SessionId, LowestPending: calls.LowestPending, Position: position,
	})
	response, err := s.Recv()
	// gRPC resends only the first message of a stream by itself.
	copies := s.sent.copies.Swap(1)
	if err != nil {
		header, _ := s.Header()
		return ending{err: cmp.Or(ctx.Err(), err), header: header, trailer: s.Trailer(), copies: copies}
	}
	r.response.(*atomicv1.SessionCallsResponse).Results = response.Results
	return ending{header: metadata.New(response.Metadata), copies: copies}
}

// close waits for the status, because a proxy would count a cancelled stream as an error.
func (s *callStream) close() {
	defer s.cancel()
	_ = s.CloseSend()
	_, _ = s.Recv()
}
