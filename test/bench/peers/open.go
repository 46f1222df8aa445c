package main

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"atomicraft.dev/client/go/atomicv1"
)

// The most operations that a Batch may have.
const batchMax = 128

// An openPlan has the JSON fields of OpenPlan in systems/open-load.ts.
type openPlan struct {
	Operation     string `json:"operation"`
	PerSecond     int64  `json:"perSecond"`
	InFlight      int    `json:"inFlight"`
	DurationMs    int64  `json:"durationMs"`
	DeadlineMs    int64  `json:"deadlineMs"`
	Connections   int    `json:"connections"`
	ServiceConfig string `json:"serviceConfig"`
	TLSPath       string `json:"tlsPath"`
	Login         string `json:"login"`
	// Instead of running a load, read which writes of the previous one were counted.
	Tally bool `json:"tally"`
}

type openReport struct {
	Calls              int            `json:"calls"`
	Codes              map[string]int `json:"codes"`
	SuccessesPerSecond float64        `json:"successesPerSecond"`
	SuccessesBySecond  []int          `json:"successesBySecond"`
}

// An openLoad keeps the connections and the endings of its last run for the tally.
// Each write has its own key, which shows later whether it was counted.
type openLoad struct {
	callers  []atomicClient
	firstKey int64
	// The status of each call, by its distance from firstKey.
	endings map[int64]codes.Code
}

func serveOpen(addresses string) error {
	var load openLoad
	defer load.close()
	return serve(func(p openPlan) (any, error) {
		if p.Tally {
			return load.tally()
		}
		if err := load.open(strings.Split(addresses, ","), p); err != nil {
			return nil, err
		}
		return load.run(p), nil
	})
}

// open completes a call on each new connection, so that no handshake or login is part of the load.
func (load *openLoad) open(addresses []string, p openPlan) (err error) {
	load.close()
	var security *tls.Config
	if p.TLSPath != "" {
		if security, err = loadTLS(p.TLSPath); err != nil {
			return err
		}
	}
	for i := range p.Connections {
		c, err := connectOpen(addresses[i%len(addresses)], security, p)
		if err != nil {
			return err
		}
		load.callers = append(load.callers, c)
		if _, err := readPatiently(c, keyRange{size: 1}); err != nil {
			return err
		}
	}
	return nil
}

func (load *openLoad) run(p openPlan) openReport {
	start := time.Now()
	duration := time.Duration(p.DurationMs) * time.Millisecond
	// No other run or process has used these keys, because none makes a call every nanosecond.
	load.firstKey, load.endings = start.UnixNano(), map[int64]codes.Code{}
	r := openReport{Codes: map[string]int{}, SuccessesBySecond: make([]int, (p.DurationMs+999)/1000)}
	var recording sync.Mutex
	send := func(number int64) {
		began := time.Since(start)
		ctx, cancel := context.WithTimeout(context.Background(), time.Duration(p.DeadlineMs)*time.Millisecond)
		defer cancel()
		code := status.Code(load.callers[number%int64(len(load.callers))].send(ctx, p.Operation, load.firstKey+number))
		recording.Lock()
		defer recording.Unlock()
		load.endings[number] = code
		r.Calls++
		r.Codes[code.String()]++
		if code == codes.OK {
			r.SuccessesBySecond[min(int(began/time.Second), len(r.SuccessesBySecond)-1)]++
		}
	}
	var running sync.WaitGroup
	var next atomic.Int64
	for range p.InFlight {
		running.Go(func() {
			for time.Since(start) < duration {
				send(next.Add(1) - 1)
			}
		})
	}
	for number := range p.PerSecond * p.DurationMs / 1000 {
		time.Sleep(time.Until(start.Add(time.Duration(number) * time.Second / time.Duration(p.PerSecond))))
		running.Go(func() { send(number) })
	}
	running.Wait()
	if p.InFlight > 0 {
		duration = time.Since(start)
	}
	r.SuccessesPerSecond = float64(r.Codes[codes.OK.String()]) / duration.Seconds()
	return r
}

// tally returns the number of counted calls for each status. A server may still be working on calls
// that have expired, so it reads until the total stays the same.
func (load *openLoad) tally() (map[string]int, error) {
	size := int64(len(load.endings))
	for previous := -1; ; time.Sleep(100 * time.Millisecond) {
		counted, total := map[string]int{}, 0
		for first := int64(0); first < size; first += batchMax {
			values, err := readPatiently(load.callers[0], keyRange{load.firstKey + first, min(batchMax, size-first)})
			if err != nil {
				return nil, err
			}
			for i, value := range values {
				if value != 0 {
					counted[load.endings[first+int64(i)].String()]++
					total++
				}
			}
		}
		if total == previous {
			return counted, nil
		}
		previous = total
	}
}

// readPatiently retries, because the group may still be overloaded or without a leader.
func readPatiently(c atomicClient, keys keyRange) ([]int64, error) {
	ctx, cancel := context.WithTimeout(context.Background(), hangGuard)
	defer cancel()
	for {
		values, err := c.values(ctx, keys)
		if err == nil || ctx.Err() != nil {
			return values, err
		}
		time.Sleep(100 * time.Millisecond)
	}
}

func (load *openLoad) close() {
	for _, c := range load.callers {
		_ = c.close()
	}
	load.callers = nil
}

func connectOpen(address string, security *tls.Config, p openPlan) (atomicClient, error) {
	var options []grpc.DialOption
	if p.ServiceConfig != "" {
		options = append(options, grpc.WithDefaultServiceConfig(p.ServiceConfig))
	}
	if p.Login != "" {
		header := "Basic " + base64.StdEncoding.EncodeToString([]byte(p.Login))
		options = append(options, grpc.WithUnaryInterceptor(
			func(ctx context.Context, method string, request, response any, c *grpc.ClientConn, invoke grpc.UnaryInvoker, o ...grpc.CallOption) error {
				return invoke(metadata.AppendToOutgoingContext(ctx, "authorization", header), method, request, response, c, o...)
			}))
	}
	return dialAtomic(address, security, options...)
}

func (c atomicClient) send(ctx context.Context, operation string, key int64) (err error) {
	add := &atomicv1.AddRequest{Id: &key}
	switch operation {
	case "add":
		_, err = c.service.Add(ctx, add)
	case "add-with-id":
		add.RequestId = fmt.Sprintf("open-load-%d", key)
		_, err = c.service.Add(ctx, add)
	case "batch":
		one := &atomicv1.Operation{Request: &atomicv1.Operation_Add{Add: add}}
		_, err = c.batch(ctx, slices.Repeat([]*atomicv1.Operation{one}, batchMax))
	default:
		panic("unknown operation " + operation)
	}
	return err
}

// batch fails if any operation has failed, with a status that promises nothing about the others.
func (c atomicClient) batch(ctx context.Context, operations []*atomicv1.Operation) ([]*atomicv1.OperationResult, error) {
	response, err := c.service.Batch(ctx, &atomicv1.BatchRequest{Operations: operations})
	for _, result := range response.GetResults() {
		if failure := result.GetFailure(); failure != nil {
			return nil, status.Error(codes.Unknown, failure.String())
		}
	}
	return response.GetResults(), err
}

func (c atomicClient) values(ctx context.Context, keys keyRange) ([]int64, error) {
	results, err := c.batch(ctx, getsOf(keys))
	values := make([]int64, len(results))
	for i, result := range results {
		values[i] = result.GetGet().GetValue()
	}
	return values, err
}
