// Waits for a lock with go-redis, renews it, and stops if it is lost; see docs/guides/locks.md.
//
//	TASKS=100 WORK_MS=50 go run .
package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	waitMs     = 2000 // It must be shorter than the client's ReadTimeout.
	retryDelay = 200 * time.Millisecond
)

var errLockLost = errors.New("the lock was lost")

// withLock runs work under a lock. The context of work ends before the lock can expire.
//
// A wait occupies a connection of waits. It must be a client of its own, so that waiters cannot
// use up the connections on which client renews and unlocks.
func withLock(ctx context.Context, client, waits *redis.Client, name string, ttl time.Duration,
	work func(ctx context.Context, fence int64) error) error {
	host, _ := os.Hostname()
	// All attempts have one token, which keeps its place and finds a grant whose reply was lost.
	token := fmt.Sprintf("%s:%d:%s", host, os.Getpid(), rand.Text())
	// This also leaves the queue. If it fails, the lock expires.
	defer client.Do(context.WithoutCancel(ctx), "ATOMIC.UNLOCK", token)

	for ctx.Err() == nil {
		sentAt := time.Now() // The TTL cannot start earlier.
		fence, err := waits.Do(ctx, "ATOMIC.LOCK", name, token, ttl.Milliseconds(), "WAIT", waitMs).Int64()
		// A grant that has taken long to arrive may have expired. Asking again renews it.
		for err == nil && time.Since(sentAt) > ttl/3 {
			sentAt = time.Now()
			fence, err = client.Do(ctx, "ATOMIC.LOCK", name, token, ttl.Milliseconds()).Int64()
		}
		switch {
		case err == nil:
			held, lose := context.WithCancelCause(ctx)
			defer lose(nil)
			go renew(held, client, token, ttl, sentAt, func() { lose(errLockLost) })
			return cmp.Or(work(held, fence), context.Cause(held))
		case errors.Is(err, redis.Nil):
			// Ask again at once, to keep the place in the queue.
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
	options, urlErr := redis.ParseURL(cmp.Or(os.Getenv("REDIS_URL"), "redis://127.0.0.1:6379"))
	ttl, ttlErr := time.ParseDuration(cmp.Or(os.Getenv("LOCK_TTL_MS"), "30000") + "ms")
	duration, durationErr := time.ParseDuration(cmp.Or(os.Getenv("WORK_MS"), "5000") + "ms")
	tasks, tasksErr := strconv.Atoi(cmp.Or(os.Getenv("TASKS"), "1"))
	if err := errors.Join(urlErr, ttlErr, durationErr, tasksErr); err != nil {
		return err
	}
	waitOptions := *options
	waitOptions.PoolSize = 500 // A pool opens only the connections that it needs.
	client, waits := redis.NewClient(options), redis.NewClient(&waitOptions)
	defer client.Close()
	defer waits.Close()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	// A wrong URL would otherwise look like an outage, which the wait outlasts.
	if err := client.Ping(ctx).Err(); err != nil {
		return err
	}
	writeReport := func(ctx context.Context, fence int64) error {
		fmt.Println("holding", fence)
		defer fmt.Println("done", fence)
		return sleep(ctx, duration) // The work. Send the fence with each write.
	}
	var group sync.WaitGroup
	errs := make([]error, tasks)
	for task := range tasks {
		group.Go(func() { errs[task] = withLock(ctx, client, waits, "report", ttl, writeReport) })
	}
	group.Wait()
	return errors.Join(errs...)
}

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}
