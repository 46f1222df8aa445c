package main

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

const sharedKey = "page-views"

var (
	incrCommand = encodeCommand("INCR", sharedKey)
	// Waits without a timeout until the primary and one replica have synced the write.
	waitCommand      = encodeCommand("WAITAOF", "1", "1", "0")
	pipelinedCommand = bytes.Join([][]byte{incrCommand, waitCommand}, nil)
)

// A respPlan has the JSON fields of IncrPlan in systems/go-client.ts.
type respPlan struct {
	plan
	// How WAITAOF follows each INCR: "none", "pipelined" or "apart" (after the reply to INCR).
	Wait string `json:"wait"`
}

// A respReport has the JSON fields of CountingOutcome in systems/closed-loop.ts.
type respReport struct {
	report
	// The counter's increase minus the number of successful calls.
	Discrepancy int64 `json:"discrepancy"`
}

// serveResp increments one key over the Redis protocol. Each caller has its own connection, and the
// connections are spread over the comma-separated addresses.
func serveResp(addresses string) error {
	return serve(func(p respPlan) (respReport, error) {
		return runResp(strings.Split(addresses, ","), p)
	})
}

func runResp(addresses []string, p respPlan) (respReport, error) {
	if p.Wait != "none" && p.Wait != "pipelined" && p.Wait != "apart" {
		return respReport{}, fmt.Errorf("unknown wait mode %q", p.Wait)
	}
	deadline := time.Now().Add(time.Duration(p.DurationMs)*time.Millisecond + hangGuard)
	connections := make([]respConnection, p.InFlight)
	for i := range connections {
		socket, err := net.Dial("tcp", addresses[i%len(addresses)])
		if err != nil {
			return respReport{}, err
		}
		defer func() { _ = socket.Close() }()
		if err := socket.SetDeadline(deadline); err != nil {
			return respReport{}, err
		}
		connections[i] = respConnection{socket, bufio.NewReader(socket)}
	}
	before, err := connections[0].increment("none")
	if err != nil {
		return respReport{}, err
	}
	var succeeded atomic.Int64
	measured := measure(p.plan, func(caller, _ int64) (int64, error) {
		value, err := connections[caller].increment(p.Wait)
		if err == nil {
			succeeded.Add(1)
		}
		return value, err
	})
	after, err := connections[0].increment("none")
	return respReport{measured, after - 1 - before - succeeded.Load()}, err
}

type respConnection struct {
	socket  net.Conn
	replies *bufio.Reader
}

func (c respConnection) increment(wait string) (int64, error) {
	request := incrCommand
	if wait == "pipelined" {
		request = pipelinedCommand
	}
	if _, err := c.socket.Write(request); err != nil {
		return 0, err
	}
	value, err := c.readNumber(':')
	if err != nil || wait == "none" {
		return value, err
	}
	if wait == "apart" {
		if _, err := c.socket.Write(waitCommand); err != nil {
			return 0, err
		}
	}
	// The array's length, then the numbers of local and replica acknowledgements.
	for _, prefix := range []byte("*::") {
		count, err := c.readNumber(prefix)
		if err != nil {
			return 0, err
		}
		if count < 1 {
			return 0, fmt.Errorf("WAITAOF returned before the write was synced")
		}
	}
	return value, nil
}

// readNumber reads a reply line that consists of prefix and an integer.
func (c respConnection) readNumber(prefix byte) (int64, error) {
	line, err := c.replies.ReadSlice('\n')
	if err != nil {
		return 0, err
	}
	if line[0] != prefix {
		return 0, fmt.Errorf("unexpected reply %q", line)
	}
	return strconv.ParseInt(string(bytes.TrimSpace(line[1:])), 10, 64)
}

func encodeCommand(words ...string) []byte {
	encoded := fmt.Appendf(nil, "*%d\r\n", len(words))
	for _, word := range words {
		encoded = fmt.Appendf(encoded, "$%d\r\n%s\r\n", len(word), word)
	}
	return encoded
}
