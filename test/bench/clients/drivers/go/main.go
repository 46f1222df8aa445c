// Command go-driver runs the plans of ../../cells.ts through the Go package, or through go-redis.
// Apart from draw.go, it uses only what the package of 0.8.0 has.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"log"
	"os"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	atomicraft "atomicraft.dev/client/go"
)

const (
	keyStride = 7919
	listedMax = 1000
	noLimit   = 1_000_000_000
	spends    = 10
)

type plan struct {
	URL, Feature                        string
	Steps                               [][]command
	Callers, Keys, FirstKey, DurationMs int
}

type slot struct {
	Calls      int64   `json:"calls"`
	Seconds    float64 `json:"seconds"`
	CPUSeconds float64 `json:"cpuSeconds"`
}

// A call runs a feature at the key with this index, and reports whether its result is right.
type call func(index int) (bool, error)

// drawCall is nil in a build without draw.go.
var drawCall func(client *atomicraft.Client, first, second string) (bool, error)

func main() {
	ours, valkey := connectingOnce(func(url string) (*atomicraft.Client, error) {
		return atomicraft.Connect(url)
	}), connectingOnce(connectValkey)
	plans, slots := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for {
		var p plan
		if err := plans.Decode(&p); errors.Is(err, io.EOF) {
			return
		} else if err != nil {
			log.Fatal(err)
		}
		var selected call
		if len(p.Steps) > 0 {
			selected = valkeyCall(valkey(p.URL), p)
		} else {
			selected = callsOf(ours(p.URL), p.Keys)[p.Feature]
		}
		if err := slots.Encode(run(p, selected)); err != nil {
			log.Fatal(err)
		}
	}
}

// connectingOnce returns a function that keeps one client for each URL.
func connectingOnce[Client any](connect func(url string) (*Client, error)) func(url string) *Client {
	clients := map[string]*Client{}
	return func(url string) *Client {
		if clients[url] == nil {
			client, err := connect(url)
			if err != nil {
				log.Fatal(err)
			}
			clients[url] = client
		}
		return clients[url]
	}
}

func run(p plan, call call) slot {
	var calls atomic.Int64
	var callers sync.WaitGroup
	start, cpuBefore := time.Now(), cpuTime()
	for caller := range p.Callers {
		callers.Go(func() {
			for at := p.FirstKey + caller; ; at += p.Callers {
				if isRight, err := call(at * keyStride % p.Keys); err != nil {
					log.Fatalf("%s: %v", p.Feature, err)
				} else if !isRight {
					log.Fatalf("%s: wrong result", p.Feature)
				}
				calls.Add(1)
				if time.Since(start).Milliseconds() >= int64(p.DurationMs) {
					return
				}
			}
		})
	}
	callers.Wait()
	return slot{calls.Load(), time.Since(start).Seconds(), (cpuTime() - cpuBefore).Seconds()}
}

func cpuTime() time.Duration {
	var usage syscall.Rusage
	if err := syscall.Getrusage(syscall.RUSAGE_SELF, &usage); err != nil {
		log.Fatal(err)
	}
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

// newIDs returns a function that gives another unique ID each time.
func newIDs() func() string {
	prefix := rand.Text()
	var count atomic.Int64
	return func() string { return prefix + strconv.FormatInt(count.Add(1), 10) }
}

func callsOf(client *atomicraft.Client, keys int) map[string]call {
	ctx := context.Background()
	key := func(index int) string { return "key:" + strconv.Itoa(index%keys) }
	transaction := func(length int) call {
		return func(index int) (bool, error) {
			ops := make([]atomicraft.Op, length)
			for i := range ops {
				ops[i] = atomicraft.OpAdd(key(index+i), 1)
			}
			result, err := client.Transaction(ctx, ops)
			return result.Applied, err
		}
	}
	lock := func(name string, isRight func(fence int64) bool) (bool, error) {
		held, err := client.Lock(ctx, name)
		if err != nil {
			return false, err
		}
		return isRight(held.Fence), held.Release(ctx)
	}
	nextID := newIDs()
	var lastFence atomic.Int64
	return map[string]call{
		"add": func(index int) (bool, error) {
			result, err := client.Add(ctx, key(index), 1)
			return result.Applied, err
		},
		"request-id": func(index int) (bool, error) {
			result, err := client.Add(ctx, key(index), 1, atomicraft.WithRequestID(nextID()))
			return result.Applied, err
		},
		"once": func(index int) (bool, error) {
			result, err := client.Add(ctx, key(index), 1, atomicraft.WithOnce(nextID(), time.Hour))
			return !result.Duplicate, err
		},
		"draw":              func(index int) (bool, error) { return drawCall(client, key(index), key(index+1)) },
		"transaction":       transaction(3),
		"large-transaction": transaction(128),
		"reserve": func(index int) (bool, error) {
			holds := []atomicraft.Hold{{Key: key(index), Amount: 2, Max: noLimit}}
			reservation, err := client.Reserve(ctx, holds, time.Minute)
			if err != nil {
				return false, err
			}
			return reservation.Settle(ctx, 1)
		},
		"spend": func(index int) (bool, error) {
			holds := []atomicraft.Hold{{Key: key(index), Amount: spends, Max: noLimit}}
			reservation, err := client.Reserve(ctx, holds, time.Minute)
			for spent := 0; spent < spends && err == nil; spent++ {
				err = reservation.Spend(1)
			}
			if err != nil {
				return false, err
			}
			return true, reservation.Release(ctx)
		},
		"lock": func(index int) (bool, error) {
			return lock("lock:"+strconv.Itoa(index), func(fence int64) bool { return fence > 0 })
		},
		"contended-lock": func(int) (bool, error) {
			return lock("contended", func(fence int64) bool { return lastFence.Swap(fence) < fence })
		},
		"get": func(index int) (bool, error) {
			value, err := client.Get(ctx, key(index))
			return value > 0, err
		},
		"throttle": func(index int) (bool, error) {
			result, err := client.Throttle(ctx, "rate:"+strconv.Itoa(index), 1_000_000, time.Second)
			return result.Applied, err
		},
		"list": func(int) (bool, error) {
			listed := 0
			for _, err := range client.List(ctx, "key:") {
				if err != nil {
					return false, err
				}
				if listed++; listed == listedMax {
					break
				}
			}
			return listed >= min(keys, listedMax), nil
		},
	}
}
