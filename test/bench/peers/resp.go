package main

import (
	"bufio"
	"bytes"
	"fmt"
	"net"
	"strconv"
	"strings"
	"time"
)

const sharedKey = "page-views"

var (
	getCommand  = encodeCommand("GET", sharedKey)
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

// serveResp increments one key over the Redis protocol. Each caller has its own connection, and the
// connections are spread over the comma-separated addresses.
func serveResp(addresses string) error {
	return serve(func(p respPlan) (countingReport, error) {
		return runResp(strings.Split(addresses, ","), p)
	})
}

func runResp(addresses []string, p respPlan) (countingReport, error) {
	if p.Wait != "none" && p.Wait != "pipelined" && p.Wait != "apart" {
		return countingReport{}, fmt.Errorf("unknown wait mode %q", p.Wait)
	}
	deadline := time.Now().Add(time.Duration(p.DurationMs)*time.Millisecond + hangGuard)
	connections := make([]respConnection, p.InFlight)
	for i := range connections {
		socket, err := net.Dial("tcp", addresses[i%len(addresses)])
		if err != nil {
			return countingReport{}, err
		}
		defer func() { _ = socket.Close() }()
		if err := socket.SetDeadline(deadline); err != nil {
			return countingReport{}, err
		}
		connections[i] = respConnection{socket, bufio.NewReader(socket)}
	}
	// The reads also make the server accept every connection before the measurement starts.
	for _, connection := range connections {
		if _, err := connection.get(); err != nil {
			return countingReport{}, err
		}
	}
	increment := func(caller int64) error { return connections[caller].increment(p.Wait) }
	return measureCounting(p.plan, increment, connections[0].get)
}

type respConnection struct {
	socket  net.Conn
	replies *bufio.Reader
}

// get returns 0 for an absent key.
func (c respConnection) get() (int64, error) {
	if _, err := c.socket.Write(getCommand); err != nil {
		return 0, err
	}
	length, err := c.readNumber('$')
	if err != nil || length < 0 {
		return 0, err
	}
	line, err := c.replies.ReadString('\n')
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(strings.TrimSpace(line), 10, 64)
}

func (c respConnection) increment(wait string) error {
	request := incrCommand
	if wait == "pipelined" {
		request = pipelinedCommand
	}
	if _, err := c.socket.Write(request); err != nil {
		return err
	}
	if _, err := c.readNumber(':'); err != nil || wait == "none" {
		return err
	}
	if wait == "apart" {
		if _, err := c.socket.Write(waitCommand); err != nil {
			return err
		}
	}
	// The array's length, then the numbers of local and replica acknowledgements.
	for _, prefix := range []byte("*::") {
		count, err := c.readNumber(prefix)
		if err != nil {
			return err
		}
		if count < 1 {
			return fmt.Errorf("WAITAOF returned before the write was synced")
		}
	}
	return nil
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
