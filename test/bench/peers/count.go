package main

import (
	"context"
	"fmt"
	"os"
	"sync"
	"sync/atomic"
)

// A countingReport has the JSON fields of CountingOutcome in systems/closed-loop.ts.
type countingReport struct {
	report
	// The increase of the counters minus what the successful calls have added.
	Discrepancy int64 `json:"discrepancy"`
}

// measureCounting measures calls that each add perCall, and compares their sum with the increase of
// total, which reads the sum of the counters.
func measureCounting(p plan, perCall int64, increment func(caller int64) error, total func() (int64, error)) (countingReport, error) {
	before, err := total()
	if err != nil {
		return countingReport{}, err
	}
	var succeeded atomic.Int64
	var firstFailure sync.Once
	counted := func(caller int64) error {
		err := increment(caller)
		if err == nil {
			succeeded.Add(1)
		} else {
			firstFailure.Do(func() { fmt.Fprintf(os.Stderr, "a call failed: %v\n", err) })
		}
		return err
	}
	var warmUpFailures int64
	if p.WarmUpMs > 0 {
		warmUp := p
		warmUp.DurationMs = p.WarmUpMs
		warmUpFailures = measure(warmUp, counted).Failures
	}
	measured := measure(p, counted)
	measured.Failures += warmUpFailures
	after, err := total()
	return countingReport{measured, after - before - perCall*succeeded.Load()}, err
}

// count increments one counter per caller with "add" or "cas", or reads it with "get".
// The callers are spread over the clients.
func count(clients []client, p plan) (countingReport, error) {
	connections := len(clients)
	if p.Batch > 0 {
		return countInBatches(clients, p)
	}
	values := make([]int64, p.InFlight)
	// The first total also opens every connection before the measurement starts.
	total := func() (sum int64, err error) {
		ctx, cancel := context.WithTimeout(context.Background(), hangGuard)
		defer cancel()
		for key := range values {
			if values[key], err = clients[key%connections].get(ctx, int64(key)); err != nil {
				return 0, err
			}
			sum += values[key]
		}
		return sum, nil
	}
	var perCall int64 = 1
	if p.Operation == "get" {
		perCall = 0
	}
	increment := func(key int64) error {
		held := values[key]
		value, err := call(clients[int(key)%connections], p, key, held)
		if err != nil {
			return err
		}
		values[key] = value
		if value != held+perCall {
			return fmt.Errorf("counter %d went from %d to %d", key, held, value)
		}
		return nil
	}
	return measureCounting(p, perCall, increment, total)
}
