package atomicraft

import (
	"context"
	"math/rand/v2"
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
	next     int // The position of the next address.
	failures int // The links that were left since the last success.
	dialAt   time.Time
}

type link struct {
	*grpc.ClientConn
	address string
	// These belong to the route's mutex.
	users       int
	silentSince time.Time
}

func newRoute(a *access, faults *tlsFaults) *route {
	r := &route{access: a, tlsFaults: faults, streams: make(chan struct{}, streamsMax)}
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
		address := r.access.addresses[r.next]
		connection, err := dial(r.access, address)
		if err != nil {
			r.dialAt = time.Now().Add(backoffMax)
			return nil, err
		}
		r.current = &link{ClientConn: connection, address: address}
		r.next = (r.next + 1) % len(r.access.addresses)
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
		mustLeave = !l.silentSince.IsZero() && time.Since(l.silentSince) > silenceMax
	}
	if failure == nil {
		r.failures = 0
	}
	if mustLeave && l == r.current {
		r.current = nil
		r.dialAt = time.Now().Add(backoff(r.failures))
		r.failures++
		if state := l.GetState(); state == connectivity.TransientFailure {
			r.connecting.Go(func() { r.tlsFaults.check(r.open, l.address) })
		} else if isSilent && state != connectivity.Ready {
			l.users++
			r.connecting.Go(func() { r.adopt(l) })
		}
	}
	r.unlockAndDrop(l)
}

// adopt returns to a link that was slow to connect, unless another one has been faster.
func (r *route) adopt(l *link) {
	failure := l.connect(r.open, connectMax)
	r.mutex.Lock()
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
