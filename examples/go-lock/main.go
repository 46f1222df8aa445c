// Waits for a lock with go-redis, renews it, and stops if it is lost; see docs/guides/locks.md.
//
//	go run . [SECONDS OF WORK]
package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	waitMs     = 2000 // It must be shorter than the client's ReadTimeout.
	retryDelay = 200 * time.Millisecond
)

var errLockLost = errors.New("the lock was lost")

// withLock runs work under a lock. The context of work ends before the lock can expire.
func withLock(ctx context.Context, client *redis.Client, name string, ttl time.Duration,
	work func(ctx context.Context, fence int64) error) error {
	// All attempts have one token, which keeps its rank and finds a grant whose reply was lost.
	token := rand.Text()
	// This also leaves the queue. If it fails, the lock expires.
	defer client.Do(context.WithoutCancel(ctx), "ATOMIC.UNLOCK", token)

	for ctx.Err() == nil {
		sentAt := time.Now() // The TTL cannot start earlier.
		fence, err := client.Do(ctx, "ATOMIC.LOCK", name, token, ttl.Milliseconds(), "WAIT", waitMs).Int64()
		switch {
		case err == nil && time.Since(sentAt) < ttl/3:
			held, lose := context.WithCancelCause(ctx)
			defer lose(nil)
			go renew(held, client, token, ttl, sentAt, func() { lose(errLockLost) })
			return cmp.Or(work(held, fence), context.Cause(held))
		case err == nil || errors.Is(err, redis.Nil):
			// Repeating the command also renews a grant that has taken long to arrive.
		case isOutage(err):
			sleep(ctx, retryDelay)
		default:
			return err
		}
	}
	return ctx.Err()
}

func renew(ctx context.Context, client *redis.Client, token string, ttl time.Duration,
	renewedAt time.Time, lose func()) {
	// The timer also fires while a renewal hangs.
	expiry := time.AfterFunc(ttl*9/10-time.Since(renewedAt), lose)
	defer expiry.Stop()
	for sleep(ctx, max(retryDelay, ttl/3-time.Since(renewedAt))) == nil {
		sentAt := time.Now()
		isHeld, err := client.Do(ctx, "ATOMIC.EXTEND", token, ttl.Milliseconds()).Bool()
		if isHeld {
			renewedAt = sentAt
			expiry.Reset(ttl*9/10 - time.Since(renewedAt))
		} else if err == nil {
			lose()
		}
	}
}

func isOutage(err error) bool {
	var reply redis.Error
	if errors.As(err, &reply) {
		return redis.HasErrorPrefix(err, "not applied") || redis.HasErrorPrefix(err, "outcome unknown")
	}
	return !errors.Is(err, redis.ErrClosed)
}

func sleep(ctx context.Context, duration time.Duration) error {
	select {
	case <-ctx.Done():
	case <-time.After(duration):
	}
	return context.Cause(ctx)
}

func run() error {
	flag.Parse()
	options, urlErr := redis.ParseURL(cmp.Or(os.Getenv("REDIS_URL"), "redis://127.0.0.1:6379"))
	ttl, ttlErr := time.ParseDuration(cmp.Or(os.Getenv("LOCK_TTL_MS"), "30000") + "ms")
	duration, durationErr := time.ParseDuration(cmp.Or(flag.Arg(0), "5") + "s")
	if err := errors.Join(urlErr, ttlErr, durationErr); err != nil {
		return err
	}
	client := redis.NewClient(options)
	defer client.Close()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	// A wrong URL would otherwise look like an outage, which the wait outlasts.
	if err := client.Ping(ctx).Err(); err != nil {
		return err
	}
	return withLock(ctx, client, "report", ttl, func(ctx context.Context, fence int64) error {
		fmt.Println("holding", fence)
		return sleep(ctx, duration) // The work. Send the fence with each write.
	})
}

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}
