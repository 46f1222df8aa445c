// Package atomicraft is the client of Atomicraft, a replicated service of linearizable 64-bit counters.
//
// Create one [Client] with [Connect], and share it. It merges concurrent calls into messages, and
// retries them through failovers, so that every write counts once.
//
// A call ends at the deadline of its context, or after 10 s if that has none. Once the client has reached
// no leader for longer than that, and for 5 s, the call fails at once. Settlements, releases, renewals and
// waits for locks keep trying. A lost lock and a settlement in trouble are logged with [log/slog].
// A client keeps up to 65,536 postponed settlements, and drops further ones.
//
// Every error is an [*Error]: use [errors.Is] with a [Code] for the cause, and with [ErrMayBeApplied]
// for the outcome.
//
// A key has 1 to 512 bytes of UTF-8, and an absent key reads as 0. The group rounds durations up to
// whole milliseconds.
//
// [Client.List] and [Client.Describe] return Protobuf messages of the package atomicv1, whose optional
// fields are pointers. Read them with getters such as GetValue.
package atomicraft

//go:generate ./generate.sh

import (
	"cmp"
	"context"
	"crypto/tls"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"atomicraft.dev/client/go/atomicv1"
)

const (
	defaultTimeout = 10 * time.Second
	// callsMax limits the calls in progress, and separately the releases.
	callsMax = 65_536
	// closeGrace is how long Close waits for releases without usage, and then for the end of the sessions.
	closeGrace = time.Second
	// The members reject larger messages without saying which argument is too long.
	unaryBytesMax = 16 << 10
)

var (
	errClosed    = errorf(ErrClosed, "the client was closed; create a new one")
	errCancelled = errorf(ErrCancelled, "the caller has cancelled the call")
)

// A Client calls one group. It is safe for concurrent use.
type Client struct {
	timeout time.Duration
	history *history
	// Waits for locks have their own connection, so that they cannot use up the streams of other calls.
	calls, waits *route
	// Follow-ups extend or end what a caller holds, so new work must not delay them or fill their window.
	// The unlock of a waiter uses the connection of the wait, so that it cannot overtake it.
	reads, writes, followUps, waitEnds *lane
	burst                              atomic.Pointer[burst] // The latest, on any lane.
	outage                             outage
	waiters                            waiters
	leases                             sync.Map     // The keys are those that are watched.
	unsettled                          sync.Map     // The keys are the reservations that have spent, and have no settlement yet.
	settling                           sync.Map     // The settlement in progress for each ID that a caller has chosen.
	owed                               atomic.Int64 // The settlements in progress that would lose usage if they were dropped.
	reportsRejected                    sync.Once

	// open ends when Close begins, and lingering when Close stops waiting for releases.
	open, lingering         context.Context
	endCalls, stopLingering context.CancelCauseFunc
	closed                  sync.Once
	running                 sync.WaitGroup // All calls and goroutines.
	mutex                   sync.Mutex
	pending, releases       int
	isReporting             bool // Whether keepReporting runs.
}

// A ClientOption configures [Connect].
type ClientOption func(*clientOptions)

type clientOptions struct {
	timeout time.Duration
	tls     *tls.Config
}

// WithTimeout sets how long a call may take, including retries, if its context has no deadline.
func WithTimeout(timeout time.Duration) ClientOption {
	return func(o *clientOptions) { o.timeout = timeout }
}

// WithTLS connects with TLS and this configuration, as for a client certificate. The URL's
// parameters ca and serverNames replace its CAs and its check of the name. Its own RootCAs and
// ServerName take precedence over ca-data and the environment.
func WithTLS(config *tls.Config) ClientOption {
	return func(o *clientOptions) { o.tls = config }
}

// Connect returns a client, which connects at its first call. The URL has one of these forms, and
// defaults to the environment variable ATOMIC_URL if it is empty:
//
//	atomicraft://[USER:PASSWORD@]HOST:PORT[,HOST:PORT...]
//	atomicrafts://[USER:PASSWORD@]HOST:PORT[,HOST:PORT...][?ca=FILE&serverNames=NAMES]
//
// The defaults of ca and serverNames are ATOMIC_TLS_CA_FILE and ATOMIC_TLS_SERVER_NAMES. Without a CA
// file, the client trusts the certificates in the parameter ca-data, or else the system's CAs.
//
// Percent-encode the password. Give the addresses of all members, or that of a load balancer.
// It fails only with [ErrInvalidArgument], and never quotes the URL.
func Connect(url string, options ...ClientOption) (*Client, error) {
	o := clientOptions{timeout: defaultTimeout}
	for _, option := range options {
		option(&o)
	}
	if o.timeout <= 0 {
		return nil, errorf(ErrInvalidArgument, "the timeout is %v; use a positive one", o.timeout)
	}
	if url = cmp.Or(url, os.Getenv("ATOMIC_URL")); url == "" {
		return nil, errorf(ErrInvalidArgument, "no server is given; pass a URL or set ATOMIC_URL, as in %s", urlForm)
	}
	a, err := parseURL(url)
	if err != nil {
		return nil, errorf(ErrInvalidArgument, "the URL is not valid: %v", err)
	}
	a.tls = cmp.Or(o.tls, a.tls)
	if a.addEnvironment(url); a.tls != nil {
		if _, err := a.tlsConfig(a.addresses[0]); err != nil {
			return nil, errorf(ErrInvalidArgument, "%v", err)
		}
	}
	faults := newTLSFaults(a)
	c := &Client{timeout: o.timeout, history: newHistory(), calls: newRoute(a, faults), waits: newRoute(a, faults)}
	c.outage.client, c.waiters.queues = c, map[string]*waitQueue{}
	const calls, followUps = atomicv1.AtomicService_SessionCalls_FullMethodName, atomicv1.AtomicService_SessionFollowUps_FullMethodName
	c.reads = &lane{client: c, route: c.calls, method: calls}
	c.writes = &lane{client: c, route: c.calls, method: calls, numbering: newNumbering(c)}
	c.followUps = &lane{client: c, route: c.calls, method: followUps, numbering: newNumbering(c)}
	c.waitEnds = &lane{client: c, route: c.waits, method: followUps, numbering: c.followUps.numbering}
	c.open, c.endCalls = context.WithCancelCause(context.Background())
	c.lingering, c.stopLingering = context.WithCancelCause(context.Background())
	return c, nil
}

// Close fails the calls in progress with [ErrClosed], and releases the sessions, the connections and
// all goroutines. Held locks are lost and left to expire, because their work may still be running.
// It settles what [Reservation.Spend] has recorded, waits for unsettled usage until the client's timeout,
// and logs what is lost. Without such usage, it takes at most about 2 s. It is safe to repeat, and returns nil.
func (c *Client) Close() error {
	c.closed.Do(func() {
		for r := range c.unsettled.Range {
			if s, isNew := r.(*Reservation).settlementOf(nil); isNew {
				s.start(c.open)
			}
		}
		c.mutex.Lock()
		c.endCalls(errClosed)
		c.mutex.Unlock()
		for held := range c.leases.Range {
			held.(*lease).lose(lossClosed)
		}
		patience := closeGrace
		if c.owed.Load() > 0 {
			// This outlasts a failover.
			patience = max(patience, c.timeout)
		}
		grace := time.AfterFunc(patience, func() { c.stopLingering(errClosed) })
		c.running.Wait()
		grace.Stop()
		ctx, cancel := context.WithTimeout(context.Background(), closeGrace)
		defer cancel()
		c.running.Go(func() { c.writes.numbering.close(ctx) })
		c.followUps.numbering.close(ctx)
		c.running.Wait()
		c.calls.close()
		c.waits.close()
	})
	return nil
}

// An admission says which limits apply to a call.
type admission int

const (
	ordinary admission = iota // It fails at once in a known outage.
	patient                   // It is sent in an outage too.
	release                   // It has its own limit, and is sent even if its context has ended.
	exempt                    // It is a renewal, of which each lease has one at a time.
)

// enter admits a call, which must then leave. A release calls leaveRelease instead.
func (c *Client) enter(ctx context.Context, kind admission) *Error {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	count := &c.pending
	if kind == release {
		count = &c.releases
	}
	switch {
	case c.open.Err() != nil:
		return errClosed.withOutcome(false)
	case ctx.Err() != nil && kind != release:
		return c.calls.interruption(ctx).withOutcome(false)
	case *count >= callsMax && kind != exempt:
		return errorf(ErrBusy, "%d calls are in progress; limit their number, or try again later", callsMax)
	case kind == ordinary:
		if failure := c.outage.rejection(ctx); failure != nil {
			return failure
		}
	}
	*count++
	c.running.Add(1)
	return nil
}

func (c *Client) leave() { c.uncount(&c.pending) }

func (c *Client) leaveRelease() { c.uncount(&c.releases) }

func (c *Client) uncount(count *int) {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	*count--
	c.running.Done()
}

func (c *Client) withDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if _, ok := ctx.Deadline(); ok {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, c.timeout)
}

// call runs a call that shares a message.
func (c *Client) call(ctx context.Context, l *lane, one *call, kind admission) *Error {
	if failure := c.enter(ctx, kind); failure != nil {
		return failure
	}
	defer c.leave()
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	return l.run(ctx, one)
}

// unary runs a call that has a method of its own.
func (c *Client) unary(ctx context.Context, r *request) *Error {
	if failure := c.enter(ctx, ordinary); failure != nil {
		return failure
	}
	defer c.leave()
	return c.sendUntilClosed(ctx, r)
}

func (c *Client) sendUntilClosed(ctx context.Context, r *request) *Error {
	if _, failure := sizeOf(r.message, unaryBytesMax); failure != nil {
		return failure
	}
	ctx, cancel := c.withDeadline(ctx)
	defer cancel()
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	defer context.AfterFunc(c.open, func() { end(errClosed) })()
	return c.send(ctx, r)
}

// cleanUp releases what a failed call may have left behind. The caller must have entered. It waits
// only briefly, and continues in the background, where it counts as a call in progress.
func (c *Client) cleanUp(undo func()) {
	c.mutex.Lock()
	c.pending++
	c.running.Add(1)
	c.mutex.Unlock()
	waiting, stop := context.WithCancel(context.Background())
	go func() {
		defer c.leave()
		defer stop()
		undo()
	}()
	sleep(waiting, backoffMax)
}
