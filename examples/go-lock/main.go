// Waits for a lock, works under it, and stops if it is lost; see docs/guides/locks.md.
//
//	ATOMIC_URL=atomicraft://127.0.0.1:8300 TASKS=100 WORK_MS=50 go run .
package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strconv"
	"sync"
	"syscall"
	"time"

	atomicraft "atomicraft.dev/client/go"
)

func run() error {
	ttl, ttlErr := time.ParseDuration(cmp.Or(os.Getenv("LOCK_TTL_MS"), "30000") + "ms")
	duration, durationErr := time.ParseDuration(cmp.Or(os.Getenv("WORK_MS"), "5000") + "ms")
	tasks, tasksErr := strconv.Atoi(cmp.Or(os.Getenv("TASKS"), "1"))
	if err := errors.Join(ttlErr, durationErr, tasksErr); err != nil {
		return err
	}
	client, err := atomicraft.Connect(cmp.Or(os.Getenv("ATOMIC_URL"), "atomicraft://127.0.0.1:8300"))
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	// Its context ends before the lock can expire.
	writeReport := func(ctx context.Context, fence int64) error {
		fmt.Println("holding", fence)
		defer fmt.Println("done", fence)
		select {
		case <-time.After(duration): // The work. Send the fence with each write.
			return nil
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	var group sync.WaitGroup
	errs := make([]error, tasks)
	for task := range tasks {
		group.Go(func() { errs[task] = client.WithLock(ctx, "report", writeReport, atomicraft.WithTTL(ttl)) })
	}
	group.Wait()
	if errors.Is(errors.Join(errs...), atomicraft.ErrLockLost) {
		log.Print("the lock was lost, so the report may be incomplete")
	}
	return errors.Join(errs...)
}

func main() {
	if err := run(); err != nil {
		log.Fatal(err)
	}
}
