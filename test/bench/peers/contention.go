package main

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

// A contentionPlan has the JSON fields of ContentionPlan in systems/go-client.ts.
type contentionPlan struct {
	plan
	// A key of mutexKinds.
	Mutex  string `json:"mutex"`
	HoldMs int64  `json:"holdMs"`
}

// A contentionReport has the JSON fields of ContentionOutcome in systems/go-client.ts.
type contentionReport struct {
	Grants    int     `json:"grants"`
	HandOvers int     `json:"handOvers"`
	WaitsUs   []int64 `json:"waitsUs"`
}

// serveContention lets callers take turns at one lock. Each has its own connection, and the
// connections are spread over the comma-separated addresses.
func serveContention(addresses string) error {
	return serve(func(p contentionPlan) (contentionReport, error) {
		return contend(strings.Split(addresses, ","), p)
	})
}

func contend(addresses []string, p contentionPlan) (contentionReport, error) {
	connect, known := mutexKinds[p.Mutex]
	if !known {
		return contentionReport{}, fmt.Errorf("unknown mutex %q", p.Mutex)
	}
	warmUp := time.Duration(p.WarmUpMs) * time.Millisecond
	duration := time.Duration(p.DurationMs) * time.Millisecond
	ctx, cancel := context.WithTimeout(context.Background(), warmUp+duration+hangGuard)
	defer cancel()
	name := "lock:" + rand.Text()
	mutexes := make([]mutex, p.InFlight)
	for i := range mutexes {
		var err error
		if mutexes[i], err = connect(ctx, addresses[i%len(addresses)], name); err != nil {
			return contentionReport{}, err
		}
	}
	start := time.Now().Add(warmUp)
	slot := contention{start: start, end: start.Add(duration), hold: time.Duration(p.HoldMs) * time.Millisecond}
	failures := make([]error, len(mutexes))
	var running sync.WaitGroup
	for i, m := range mutexes {
		running.Go(func() {
			// Callers that start together would also poll together.
			time.Sleep(pollInterval * time.Duration(i) / time.Duration(len(mutexes)))
			failures[i] = slot.takeTurns(ctx, m)
		})
	}
	running.Wait()
	return slot.report, errors.Join(failures...)
}

// A contention is one slot. Only the caller that has set isHeld uses the fields after it.
type contention struct {
	start, end time.Time
	hold       time.Duration
	isHeld     atomic.Bool
	lastHolder mutex
	report     contentionReport
}

func (c *contention) takeTurns(ctx context.Context, m mutex) error {
	for asked := time.Now(); asked.Before(c.end); asked = time.Now() {
		if err := m.Lock(ctx); err != nil {
			return err
		}
		if c.isHeld.Swap(true) {
			return errors.New("two callers hold the lock")
		}
		c.record(m, asked)
		time.Sleep(c.hold)
		c.isHeld.Store(false)
		if err := m.Unlock(ctx); err != nil {
			return err
		}
	}
	return nil
}

// record includes the waits that end after the slot, because those of starved callers do.
func (c *contention) record(holder mutex, asked time.Time) {
	now := time.Now()
	isHandOver := holder != c.lastHolder
	c.lastHolder = holder
	if now.Before(c.start) {
		return
	}
	c.report.WaitsUs = append(c.report.WaitsUs, now.Sub(asked).Microseconds())
	if now.After(c.end) {
		return
	}
	c.report.Grants++
	if isHandOver {
		c.report.HandOvers++
	}
}
