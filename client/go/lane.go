package atomicraft

import (
	"container/list"
	"context"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"atomicraft.dev/client/go/atomicv1"
)

const (
	// These are the limits of SessionCallsRequest. The bytes leave room for its other fields.
	messageCallsMax   = 128
	messageNumbersMax = 1024
	messageBytesMax   = 127 << 10

	operationsMax       = 128
	messagesInFlightMax = 16
	// Apart from its key, an operation is smaller than this. So is the framing of any other call.
	overheadBytes = 128
)

// A lane merges concurrent calls into messages. A lone call is sent at once, and later calls wait for
// its response or until they fill a message.
type lane struct {
	client    *Client
	route     *route
	method    string
	numbering *numbering // Nil for reads.

	// The mutex also covers the lane's calls and messages.
	mutex   sync.Mutex
	queue   list.List
	queued  load
	senders int
	// isUrgent is whether the queue has a call that must not wait for a silent member.
	isUrgent bool
}

// A load is what calls take up in a message.
type load struct{ calls, numbers, bytes int }

func (a load) plus(b load) load {
	return load{a.calls + b.calls, a.numbers + b.numbers, a.bytes + b.bytes}
}

func (a load) minus(b load) load {
	return load{a.calls - b.calls, a.numbers - b.numbers, a.bytes - b.bytes}
}

func (a load) fits() bool {
	return a.calls <= messageCallsMax && a.numbers <= messageNumbersMax && a.bytes <= messageBytesMax
}

func (a load) isFull() bool { return !a.plus(load{1, 1, 1}).fits() }

// A call is what one caller waits for.
type call struct {
	// It is either a plain operation, which shares a batch with others, or a request.
	operation *atomicv1.Operation
	request   *atomicv1.SessionCall
	load      load
	// isRepeatable is whether a copy under new numbers does no harm.
	isRepeatable bool
	// A followed call gets its result even after its caller has left, so that it can be undone.
	isFollowed bool
	// Unless it is 0, patience is how long an attempt may take at first.
	patience time.Duration
	// Unless it is nil, the call is valid only in this epoch.
	onlyIn *int

	entry     *list.Element
	part      *part // Nil while the call is queued.
	hasLeft   bool
	isAwaited bool

	// These are set before done is closed.
	result   *atomicv1.OperationResult
	response *atomicv1.SessionCallResult
	epoch    int
	failure  *Error
	burst    *burst
	done     chan struct{}
}

// newCall rejects a request that would fail a whole message. The server checks the rest.
func newCall(request *atomicv1.SessionCall, numbers int) (*call, *Error) {
	if numbers > operationsMax {
		return nil, errorf(ErrInvalidArgument, "the call is too large; use at most %d operations, or 16 holds or amounts", operationsMax)
	}
	size, failure := sizeOf(request, messageBytesMax-overheadBytes)
	if failure != nil {
		return nil, failure
	}
	return &call{request: request, load: load{1, max(numbers, 1), size + overheadBytes}}, nil
}

func sizeOf(message proto.Message, limit int) (int, *Error) {
	encoded, err := proto.Marshal(message)
	if err != nil || len(encoded) > limit {
		return 0, errorf(ErrInvalidArgument, "a text is not UTF-8, or the arguments exceed %d bytes; shorten or encode them", limit)
	}
	return len(encoded), nil
}

// run waits for the result of a call. If ctx ends first, the other calls of its message go on.
func (l *lane) run(ctx context.Context, one *call) *Error {
	l.submit(one)
	if failure := l.await(ctx, one); failure != nil {
		return failure.withOutcome(l.leave(one))
	}
	return one.failure
}

// finish waits for the result of a call until the group responds, or Close stops waiting.
func (l *lane) finish(one *call) *Error {
	l.submit(one)
	<-one.done
	one.burst.recordAwake()
	return one.failure
}

// submit queues a call. The caller must have entered.
func (l *lane) submit(one *call) {
	one.done = make(chan struct{})
	l.mutex.Lock()
	defer l.mutex.Unlock()
	one.entry, l.queued = l.queue.PushBack(one), l.queued.plus(one.load)
	l.isUrgent = l.isUrgent || one.patience != 0 && one.patience < silenceMax
	if isInBurst := l.client.burst.Load().recordCall(); isInBurst && l.senders == 0 {
		l.senders++
		l.client.running.Go(func() { l.sendAll(l.gather()) })
	} else if m := l.nextMessage(); m != nil {
		l.client.running.Go(func() { l.sendAll(m) })
	}
}

// await returns nil once the call is done, or else why the caller has stopped waiting.
func (l *lane) await(ctx context.Context, one *call) *Error {
	select {
	case <-one.done:
		one.burst.recordAwake()
		return nil
	case <-ctx.Done():
		return l.route.interruption(ctx)
	case <-l.client.open.Done():
		return errClosed
	}
}

// leave gives up on a call, and returns whether it may be applied.
func (l *lane) leave(one *call) bool {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	one.hasLeft = true
	p := one.part
	if p == nil {
		l.dequeue(one)
		return false
	}
	mayBeApplied := p.isInFlight || p.mayBeApplied()
	if !mayBeApplied || !one.isFollowed {
		p.message.stopAwaiting(one)
	}
	return mayBeApplied
}

func (l *lane) dequeue(one *call) {
	l.queue.Remove(one.entry)
	l.queued = l.queued.minus(one.load)
	l.isUrgent = l.isUrgent && l.queued.calls > 0
}

// nextMessage returns the work of a further sender, or nil. It needs the mutex.
func (l *lane) nextMessage() *message {
	// Only a lone sender takes a partial message, so that a burst does not leave many small ones.
	isDue := l.senders == 0 || l.isUrgent || l.queued.isFull()
	if l.queued.calls == 0 || !isDue || l.senders == messagesInFlightMax {
		return nil
	}
	l.senders++
	m := newMessage(l)
	for l.queued.calls > 0 {
		one := l.queue.Front().Value.(*call)
		if !m.add(one) {
			break
		}
		l.dequeue(one)
	}
	return m
}

func (l *lane) sendAll(m *message) {
	for m != nil {
		if m.send(); len(m.parts) > 0 {
			// The calls that the group cannot serve yet must not hold up the lane.
			l.client.running.Go(m.resend)
		}
		m = l.gather()
	}
}

// gather ends a sender's turn, and returns its next message or nil. It first lets the callers of a burst
// join, because they would otherwise form two groups that each wait for the other's round trip.
func (l *lane) gather() *message {
	l.mutex.Lock()
	defer l.mutex.Unlock()
	if !l.queued.isFull() {
		l.mutex.Unlock()
		l.client.burst.Load().wait()
		l.mutex.Lock()
	}
	l.senders--
	return l.nextMessage()
}
