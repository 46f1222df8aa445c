package atomicraft_test

import (
	"context"
	"io"
	"net"
	"sync/atomic"
	"testing"
	"time"

	atomicraft "atomicraft.dev/client/go"
	"atomicraft.dev/client/go/atomicv1"
)

// A queueingMember accepts connections and never responds.
type queueingMember struct {
	address          string
	accepted, closed atomic.Int32
}

func newQueueingMember(t *testing.T) *queueingMember {
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { _ = listener.Close() })
	member := &queueingMember{address: listener.Addr().String()}
	go func() {
		for connection, err := listener.Accept(); err == nil; connection, err = listener.Accept() {
			member.accepted.Add(1)
			go func() {
				_, _ = io.Copy(io.Discard, connection)
				_ = connection.Close()
				member.closed.Add(1)
			}()
		}
	}()
	return member
}

func TestKeepsOneConnectionInEachQueue(t *testing.T) {
	t.Parallel()
	first, second := newQueueingMember(t), newQueueingMember(t)
	ctx, cancel := context.WithTimeout(t.Context(), 5500*time.Millisecond)
	defer cancel()
	_, err := connect(t, first.address+","+second.address).Get(ctx, "key")
	expectError(t, err, atomicraft.ErrTimeout, false)
	expect(t, first.accepted.Load(), 1)
	expect(t, first.closed.Load(), 0)
}

func TestLeavesTheQueueOnceAnotherMemberResponds(t *testing.T) {
	t.Parallel()
	slow := newQueueingMember(t)
	must(connect(t, slow.address+","+address).Get(t.Context(), "key"))
	// The connection would otherwise end by its own timeout, after 20 s.
	for deadline := time.Now().Add(10 * time.Second); slow.closed.Load() == 0 && time.Now().Before(deadline); {
		time.Sleep(10 * time.Millisecond)
	}
	expect(t, slow.closed.Load(), 1)
}

func TestWaitsLongerForAMemberThatWasSlow(t *testing.T) {
	t.Parallel()
	var calls atomic.Int32
	client := connect(t, relay(t, func(_ string, _ *atomicv1.SessionCallsRequest, forward func() error) error {
		if calls.Add(1) <= 2 {
			time.Sleep(time.Second)
		} else {
			time.Sleep(2200 * time.Millisecond)
		}
		return forward()
	}))
	for range 3 {
		must(client.Get(t.Context(), "key"))
	}
	expect(t, calls.Load(), 3)
}
