// The driver of the Go package for the scenarios in the parent folder. It handles each JSON line of
// its input concurrently, and writes one line for each.
package main

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"os"
	"sync"
	"time"

	atomicraft "atomicraft.dev/client/go"
)

type request struct {
	ID, Lock, Reservation, Amount                int64
	Op, Key, Name, RequestID, Once               string
	ChosenID                                     string
	Renew, HangsUp, Saturate                     bool
	Chunks                                       []int64
	Delta, Min, Max                              *int64
	TimeoutMs, TTLMs, WaitMs, OnceTTLMs, PauseMs *int64
}

type reply = map[string]any

var (
	client       *atomicraft.Client
	locks        sync.Map // By the ID of their request.
	reservations sync.Map // The same.
	output       sync.Mutex
)

func main() {
	var err error
	if client, err = atomicraft.Connect(os.Args[len(os.Args)-1]); err != nil {
		log.Fatal(err)
	}
	var running sync.WaitGroup
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		var r request
		if err := json.Unmarshal(lines.Bytes(), &r); err != nil {
			log.Fatal(err)
		}
		running.Go(func() { serve(r) })
	}
	_ = client.Close()
	running.Wait()
}

func serve(r request) {
	ctx := context.Background()
	if r.TimeoutMs != nil {
		limited, cancel := context.WithTimeout(ctx, milliseconds(r.TimeoutMs))
		defer cancel()
		ctx = limited
	}
	result, lock, err := handle(ctx, r)
	if failure, ok := errors.AsType[*atomicraft.Error](err); ok {
		result = reply{"error": reply{"code": failure.Code, "mayBeApplied": failure.MayBeApplied, "message": err.Error()}}
	} else if err != nil {
		log.Fatal(err)
	}
	result["id"] = r.ID
	write(result)
	if lock != nil {
		<-lock.Context().Done()
		if lock.Err() != nil {
			write(reply{"lost": r.ID})
		}
	}
}

func handle(ctx context.Context, r request) (reply, *atomicraft.Lock, error) {
	var options []atomicraft.Option
	if r.RequestID != "" {
		options = append(options, atomicraft.WithRequestID(r.RequestID))
	}
	if r.Once != "" {
		options = append(options, atomicraft.WithOnce(r.Once, milliseconds(r.OnceTTLMs)))
	}
	if r.Saturate {
		options = append(options, atomicraft.WithSaturate())
	}
	if r.Min != nil {
		options = append(options, atomicraft.WithMin(*r.Min))
	}
	if r.Max != nil {
		options = append(options, atomicraft.WithMax(*r.Max))
	}
	if r.TTLMs != nil {
		options = append(options, atomicraft.WithTTL(milliseconds(r.TTLMs)))
	}
	if r.WaitMs != nil {
		options = append(options, atomicraft.WithWait(milliseconds(r.WaitMs)))
	}
	switch r.Op {
	case "add":
		if r.Delta == nil {
			r.Delta = new(int64(1))
		}
		result, err := client.Add(ctx, r.Key, *r.Delta, options...)
		if result.Duplicate {
			return reply{"duplicate": true}, nil, err
		}
		if !result.Applied {
			return reply{"value": result.Value, "rejected": true}, nil, err
		}
		return reply{"value": result.Value}, nil, err
	case "get":
		value, err := client.Get(ctx, r.Key)
		return reply{"value": value}, nil, err
	case "transaction":
		adds := []atomicraft.Op{atomicraft.OpAdd(r.Key, 1), atomicraft.OpAdd(r.Key+"/twin", 1)}
		result, err := client.Transaction(ctx, adds)
		if err != nil {
			return nil, nil, err
		}
		return reply{"value": result.Results[0].(atomicraft.AddResult).Value}, nil, nil
	case "stream":
		return reply{}, nil, stream(ctx, r)
	case "report":
		sum, err := report(ctx, r.Key)
		return reply{"value": sum}, nil, err
	case "reserve", "spend", "settle", "release":
		result, err := handleReservation(ctx, r)
		return result, nil, err
	case "lock":
		lock, err := client.Lock(ctx, r.Name, options...)
		if errors.Is(err, atomicraft.ErrLockNotGranted) {
			return reply{"acquired": false}, nil, nil
		} else if err != nil {
			return nil, nil, err
		}
		locks.Store(r.ID, lock)
		return reply{"fence": lock.Fence}, lock, nil
	case "unlock":
		if lock, ok := locks.LoadAndDelete(r.Lock); ok {
			// As in the JavaScript client, a release does not fail.
			if errors.Is(lock.(*atomicraft.Lock).Release(ctx), atomicraft.ErrLockLost) {
				return reply{"wasLost": true}, nil, nil
			}
		}
		return reply{}, nil, nil
	}
	return nil, nil, fmt.Errorf("unknown op %q", r.Op)
}

func milliseconds(count *int64) time.Duration { return time.Duration(*count) * time.Millisecond }

func write(line reply) {
	output.Lock()
	defer output.Unlock()
	if err := json.NewEncoder(os.Stdout).Encode(line); err != nil {
		log.Fatal(err)
	}
}
