package atomicraft

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"atomicraft.dev/client/go/atomicv1"
)

// window is how far a batch may be ahead of the lowest pending number; see WriteId.
const window = 8192

// A numbering is a series of sessions, each of which replaces an expired one.
type numbering struct {
	client *Client
	// gate is a mutex for current that a context can give up on.
	gate    chan struct{}
	current *session
}

// A session numbers writes, so that the group recognizes a resent call.
type session struct {
	id        uint64
	epoch     int
	isExpired atomic.Bool
	released  chan struct{} // Wakes the holder of the gate.

	mutex   sync.Mutex
	next    uint64
	pending []uint64 // The first number of each pending message, in ascending order.
}

func newNumbering(c *Client) *numbering {
	return &numbering{client: c, gate: make(chan struct{}, 1)}
}

// take returns the first of count numbers, which the caller must release.
func (n *numbering) take(ctx context.Context, count int, patience time.Duration) (*session, uint64, *Error) {
	c := n.client
	select {
	case n.gate <- struct{}{}:
		defer func() { <-n.gate }()
	case <-ctx.Done():
		return nil, 0, c.calls.interruption(ctx)
	}
	for {
		if n.current == nil || n.current.isExpired.Load() {
			n.current = nil
			response := new(atomicv1.RegisterSessionResponse)
			r := &request{
				method:   atomicv1.AtomicService_RegisterSession_FullMethodName,
				message:  new(atomicv1.RegisterSessionRequest),
				response: response,
				isExempt: true,
				patience: patience,
			}
			if failure := c.send(ctx, r); failure != nil {
				return nil, 0, failure
			}
			n.current = &session{id: response.SessionId, epoch: r.epoch, next: 1, released: make(chan struct{}, 1)}
		}
		if first, ok := n.current.take(uint64(count)); ok {
			return n.current, first, nil
		}
		select {
		case <-n.current.released:
		case <-ctx.Done():
			return nil, 0, c.calls.interruption(ctx)
		}
	}
}

// close must follow the last take. If it fails, the group evicts the session when it needs the room.
func (n *numbering) close(ctx context.Context) {
	if s := n.current; s != nil {
		_ = n.client.send(ctx, &request{
			method:   atomicv1.AtomicService_CloseSession_FullMethodName,
			message:  &atomicv1.CloseSessionRequest{SessionId: s.id},
			response: new(atomicv1.CloseSessionResponse),
			effect:   numbered,
			epoch:    s.epoch,
		})
	}
}

func (s *session) take(count uint64) (first uint64, ok bool) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	if len(s.pending) > 0 && s.next+count-s.pending[0] > window {
		return 0, false
	}
	first = s.next
	s.next += count
	s.pending = append(s.pending, first)
	return first, true
}

func (s *session) lowestPending() uint64 {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	return s.pending[0]
}

// release records that no attempt will use the numbers again.
func (s *session) release(first uint64) {
	s.mutex.Lock()
	defer s.mutex.Unlock()
	s.pending = slices.DeleteFunc(s.pending, func(one uint64) bool { return one == first })
	select {
	case s.released <- struct{}{}:
	default:
	}
}
