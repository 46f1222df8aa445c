package atomicraft

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	grpcbackoff "google.golang.org/grpc/backoff"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/emptypb"
)

const (
	// A member allows 1,000 streams on a connection. The rest are for exempt requests.
	streamsMax = 768
	// windowBytes is how much a member may send ahead of the client's acknowledgement.
	windowBytes = 4 << 20
	// silenceMax is how long a member may take to accept a connection, or to respond at first.
	silenceMax = 2 * time.Second
	// connectMax is how long a connection may take while the route tries others.
	connectMax = 20 * time.Second
	backoffMin = 2 * time.Millisecond
	backoffMax = 200 * time.Millisecond
	// A member that is slow may be silent for this many times as long as its responses take.
	slownessFactor = 4
	// A lone address may be a load balancer, so this many connections to it may be under way.
	loneDialsMax = 4
)

// A route sends calls to one member until that fails, and then connects to the next address. A new
// connection has no grown reconnection delay, and lets a load balancer choose another member.
type route struct {
	access    *access
	tlsFaults *tlsFaults
	streams   chan struct{}
	// trouble is why the last attempt failed, for the message of a timeout.
	trouble atomic.Pointer[Error]
	// These are for the links that were left while they were connecting, and for the checks of TLS.
	open       context.Context
	end        context.CancelFunc
	connecting sync.WaitGroup

	mutex    sync.Mutex
	current  *link
	turns    []string // The addresses, in the order in which they are dialed.
	next     int      // The position of the next address.
	failures int      // The links that were left since the last success.
	dialAt   time.Time
	// expected is the least that the next link's responses are assumed to take, until it has had one.
	expected time.Duration
	// slow has the links that were left while they were connecting, and what ends the wait for each.
	slow map[*link]context.CancelFunc
	// connected has the addresses whose latest link had connected before it was left.
	connected map[string]bool
}

type link struct {
	*grpc.ClientConn
	address  string
	dialedAt time.Time
	expected time.Duration
	streams  callStreams
	// These belong to the route's mutex.
	users       int
	silentSince time.Time
	// These are the durations of the latest response, and of the faster of the latest two, because
	// one response that has waited for an election does not make a member slow. Connecting counts as one.
	latest, usual atomic.Int64
}

func (l *link) recordDuration(duration time.Duration) {
	latest := int64(duration)
	l.usual.Store(min(latest, cmp.Or(l.latest.Swap(latest), latest)))
}

// patience is how long the member may be silent. Leaving a slow one would add a handshake to the group's load.
func (l *link) patience() time.Duration {
	return min(max(silenceMax, slownessFactor*time.Duration(l.usual.Load())), slownessFactor*silenceMax)
}

func newRoute(a *access, faults *tlsFaults) *route {
	r := &route{access: a, tlsFaults: faults, streams: make(chan struct{}, streamsMax)}
	r.slow, r.connected = map[*link]context.CancelFunc{}, map[string]bool{}
	// The clients that lose the first member spread over the others.
	r.turns = slices.Clone(a.addresses)
	others := r.turns[1:]
	rand.Shuffle(len(others), func(i, j int) { others[i], others[j] = others[j], others[i] })
	r.open, r.end = context.WithCancel(context.Background())
	return r
}

// acquire returns the current link, which the caller must release.
func (r *route) acquire(ctx context.Context) (*link, error) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	for r.current == nil {
		if delay := time.Until(r.dialAt); delay > 0 {
			r.mutex.Unlock()
			sleep(ctx, delay)
			r.mutex.Lock()
			if ctx.Err() != nil {
				return nil, ctx.Err()
			}
			continue
		}
		address := r.turns[r.next]
		delete(r.connected, address)
		connection, err := dial(r.access, address)
		if err != nil {
			r.dialAt = time.Now().Add(backoffMax)
			return nil, err
		}
		r.current = &link{ClientConn: connection, address: address, dialedAt: time.Now(), expected: r.expected}
		r.current.streams.idle = map[*callStream]bool{}
		r.next = (r.next + 1) % len(r.turns)
	}
	if r.current.silentSince.IsZero() {
		r.current.silentSince = time.Now()
	}
	r.current.users++
	return r.current, nil
}

// release records how an attempt has ended, and leaves the member if it has caused the failure.
func (r *route) release(l *link, failure *Error, callerLeft bool) {
	r.mutex.Lock()
	isSilent := failure != nil && failure.Reason == unreachable
	mustLeave := failure != nil && blamesMember(failure)
	if !isSilent {
		l.silentSince = time.Time{}
		r.tlsFaults.recordResponse()
	} else if callerLeft {
		// Callers with short deadlines must find a frozen member too.
		mustLeave = !l.silentSince.IsZero() && time.Since(l.silentSince) > l.patience()
	}
	if failure == nil {
		r.failures, r.expected = 0, 0
		// A member skips the handshake of a caller that has left its queue.
		for _, giveUp := range r.slow {
			giveUp()
		}
	}
	if mustLeave && l == r.current && !r.mustAwait(l) {
		r.current = nil
		if l.latest.Load() != 0 {
			r.connected[l.address] = true
		}
		// The slower a member was, the wider its clients spread their next connections.
		spread := min(time.Duration(l.usual.Load()), silenceMax)
		r.dialAt = time.Now().Add(backoff(r.failures) + rand.N(spread+1))
		r.failures++
		if state := l.GetState(); state == connectivity.TransientFailure {
			r.connecting.Go(func() { r.tlsFaults.check(r.open, l.address) })
		} else if isSilent && state != connectivity.Ready {
			l.users++
			ctx, giveUp := context.WithCancel(r.open)
			r.slow[l] = giveUp
			r.connecting.Go(func() { r.adopt(ctx, l) })
		} else if isSilent {
			// A frozen member completes no connection. If the next one is silent too, the group is slow.
			r.expected = 2 * l.patience() / slownessFactor
		}
	}
	r.unlockAndDrop(l)
}

// mustAwait reports whether it is too early for another connection, because as many are under way as
// there are addresses. They may all go to one frozen member, so any address that connects gets its turn.
func (r *route) mustAwait(l *link) bool {
	dialsMax := len(r.turns)
	if dialsMax == 1 {
		dialsMax = loneDialsMax
	}
	return l.GetState() == connectivity.Connecting && len(r.slow)+1 >= dialsMax && len(r.connected) == 0 &&
		time.Since(l.dialedAt) < 2*silenceMax+rand.N(2*silenceMax)
}

// adopt returns to a link that was slow to connect, unless another one has been faster.
func (r *route) adopt(ctx context.Context, l *link) {
	failure := l.connect(ctx, connectMax)
	r.mutex.Lock()
	r.slow[l]()
	delete(r.slow, l)
	if slower := r.current; failure == nil && (slower == nil || slower.GetState() != connectivity.Ready) {
		r.current, l.silentSince = l, time.Time{}
		if slower != nil {
			// Closing it wakes the attempts that wait for it.
			defer slower.Close()
		}
	}
	r.unlockAndDrop(l)
}

// unlockAndDrop ends one use of a link, and releases the mutex.
func (r *route) unlockAndDrop(l *link) {
	l.users--
	isUnused := l.users == 0 && l != r.current
	r.mutex.Unlock()
	if isUnused {
		_ = l.Close()
	}
}

// close must follow the last release.
func (r *route) close() {
	r.end()
	r.connecting.Wait()
	if r.current != nil {
		_ = r.current.Close()
	}
}

func dial(a *access, address string) (*grpc.ClientConn, error) {
	transport := insecure.NewCredentials()
	if a.tls != nil {
		config, err := a.tlsConfig(address)
		if err != nil {
			return nil, err
		}
		transport = credentials.NewTLS(config)
	}
	return grpc.NewClient("dns:///"+address,
		grpc.WithTransportCredentials(transport),
		grpc.WithNoProxy(),
		grpc.WithDisableRetry(),
		grpc.WithDisableServiceConfig(),
		// To size its windows itself, gRPC would answer every response with a ping.
		grpc.WithStaticStreamWindowSize(windowBytes),
		grpc.WithStaticConnWindowSize(windowBytes),
		// A name may resolve to several members, of which the first may be frozen.
		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig":[{"pick_first":{"shuffleAddressList":true}}]}`),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: grpcbackoff.DefaultConfig, MinConnectTimeout: connectMax}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 4 * time.Second}),
	)
}

// connect waits for the connection, so that a write is not in doubt while there is none.
func (l *link) connect(ctx context.Context, patience time.Duration) *Error {
	if l.GetState() == connectivity.Ready {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for state := l.GetState(); state != connectivity.Ready; state = l.GetState() {
		if state == connectivity.TransientFailure {
			// gRPC reveals the cause only to a call.
			err := l.Invoke(ctx, "/grpc.health.v1.Health/Check", new(emptypb.Empty), new(emptypb.Empty))
			return noResponse(l.address, status.Convert(err).Message())
		}
		l.Connect()
		if state == connectivity.Shutdown || !l.WaitForStateChange(ctx, state) {
			return noResponse(l.address, "no connection was established")
		}
	}
	if l.latest.Load() == 0 {
		l.recordDuration(max(time.Since(l.dialedAt), l.expected))
	}
	return nil
}

// backoff grows exponentially. Half of it is jitter.
func backoff(failures int) time.Duration {
	ceiling := min(backoffMax, backoffMin<<min(failures, 20))
	return ceiling/2 + rand.N(ceiling/2)
}

func sleep(ctx context.Context, duration time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(duration):
	}
}
