package main

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/tls"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"
)

const (
	sharedKey      = "page-views"
	keysPerCommand = 1_000
)

var (
	incrCommand = encodeCommand("INCR", sharedKey)
	// Waits without a timeout until the primary and one replica have synced the write.
	waitCommand = encodeCommand("WAITAOF", "1", "1", "0")
)

// A respWorkload consists of requests that each add one unit to one of its keys, or that all
// change nothing.
type respWorkload struct {
	keys           []string
	request        func() []byte
	unit           int64
	changesNothing bool
	// Reads one reply, and fails unless it is the expected one.
	readReply func(respConnection) error
	// If set, a call sends the requests of these workloads instead, each after the last one's reply.
	stepsByCaller [][]respWorkload
}

var plainIncr = respWorkload{
	keys:      []string{sharedKey},
	request:   func() []byte { return incrCommand },
	unit:      1,
	readReply: func(c respConnection) error { return c.readPositive(":") },
}

func pipelinedIncr(length int) respWorkload {
	// A key of its own always holds a whole number of units.
	key := sharedKey + "-by-" + strconv.Itoa(length)
	request, prefixes := bytes.Repeat(encodeCommand("INCR", key), length), strings.Repeat(":", length)
	return respWorkload{
		keys:      []string{key},
		request:   func() []byte { return request },
		unit:      int64(length),
		readReply: func(c respConnection) error { return c.readPositive(prefixes) },
	}
}

// randomIncr creates keyCount keys, and returns a workload that increments a random one.
func randomIncr(connection respConnection, keyCount int) (respWorkload, error) {
	incr := func(key string) []byte { return encodeCommand("INCR", key) }
	workload := onRandomKey("counter:", keyCount, incr)
	workload.readReply = plainIncr.readReply
	for keys := range slices.Chunk(workload.keys, keysPerCommand) {
		var pipeline []byte
		for _, key := range keys {
			pipeline = append(pipeline, incr(key)...)
		}
		if err := connection.send(pipeline); err != nil {
			return workload, err
		}
		if err := connection.readPositive(strings.Repeat(":", len(keys))); err != nil {
			return workload, err
		}
	}
	return workload, nil
}

// A respPlan has the JSON fields of IncrPlan in systems/go-client.ts.
type respPlan struct {
	plan
	// How WAITAOF follows each INCR: "none", "pipelined" or "apart" (after the reply to INCR).
	Wait string `json:"wait"`
	// What each call sends; see workloadOf.
	Request string `json:"request"`
	// The position of the first connection's address, in a circle.
	FirstMember int `json:"firstMember"`
	// The number of keys of "random-incr", "transaction", "script" and "throttle".
	Keys int `json:"keys"`
	// If positive, each call is a pipeline of this many INCR.
	Pipeline int `json:"pipeline"`
}

// serveResp increments keys over the Redis protocol. Each caller has its own connection, and the
// connections are spread over the comma-separated addresses.
func serveResp(addresses string) error {
	pool := respPool{}
	return serve(func(p respPlan) (countingReport, error) {
		return runResp(pool, strings.Split(addresses, ","), p)
	})
}

// A respPool keeps the connections to each address, because opening them takes longer than a slot.
type respPool map[string][]respConnection

// connection returns the one with this number, and opens the missing ones up to it.
func (pool respPool) connection(address string, number int) (respConnection, error) {
	for len(pool[address]) <= number {
		socket, err := tls.DialWithDialer(&net.Dialer{Timeout: hangGuard}, "tcp", address, nil)
		if err != nil {
			return respConnection{}, err
		}
		c := respConnection{socket, bufio.NewReader(socket)}
		if err := socket.SetDeadline(time.Now().Add(hangGuard)); err != nil {
			return c, err
		}
		if err := c.send(encodeCommand("AUTH", password)); err != nil {
			return c, err
		}
		if err := c.readExactly("+OK\r\n"); err != nil {
			return c, err
		}
		pool[address] = append(pool[address], c)
	}
	return pool[address][number], nil
}

func runResp(pool respPool, addresses []string, p respPlan) (countingReport, error) {
	if p.Wait != "none" && p.Wait != "pipelined" && p.Wait != "apart" {
		return countingReport{}, fmt.Errorf("unknown wait mode %q", p.Wait)
	}
	deadline := time.Now().Add(time.Duration(p.WarmUpMs+p.DurationMs)*time.Millisecond + hangGuard)
	connections := make([]respConnection, p.InFlight)
	for i := range connections {
		c, err := pool.connection(addresses[(p.FirstMember+i)%len(addresses)], i/len(addresses))
		if err != nil {
			return countingReport{}, err
		}
		if err := c.socket.SetDeadline(deadline); err != nil {
			return countingReport{}, err
		}
		connections[i] = c
	}
	workload, err := workloadOf(p, connections)
	if err != nil {
		return countingReport{}, err
	}
	// The first WAITAOF is the most likely to stall, which would take much of a short slot from Valkey.
	// The calls in flight then count although most of their time does not, so every system starts so.
	p.fromFirstReply = p.PerSecond == 0
	increment := func(caller int64) error {
		if workload.stepsByCaller == nil {
			return connections[caller].increment(workload, p.Wait)
		}
		for _, step := range workload.stepsByCaller[caller] {
			if err := connections[caller].increment(step, p.Wait); err != nil {
				return err
			}
		}
		return nil
	}
	total := func() (int64, error) { return connections[0].sum(workload) }
	if workload.changesNothing {
		return measureCounting(p.plan, 0, increment, total)
	}
	return measureCounting(p.plan, 1, increment, total)
}

// workloadOf returns the workload of a plan, after it has prepared the keys.
func workloadOf(p respPlan, connections []respConnection) (respWorkload, error) {
	switch p.Request {
	case "", "incr":
		if p.Pipeline > 0 {
			return pipelinedIncr(p.Pipeline), nil
		}
		return plainIncr, nil
	case "random-incr":
		return randomIncr(connections[0], p.Keys)
	case "transaction":
		return transaction(connections[0], p.Keys)
	case "script":
		return fixedWindow(connections, p.Keys)
	case "lock":
		return locks(connections)
	case "throttle":
		return throttle(connections[0], p.Keys)
	case "get":
		return onFullKey(connections[0], encodeCommand("GET", fullKey), "$1\r\n1\r\n")
	case "rejected":
		return onFullKey(connections[0], encodeCommand("INCREX", fullKey, "UBOUND", "1"), "*2\r\n:1\r\n:0\r\n")
	default:
		return respWorkload{}, fmt.Errorf("unknown request %q", p.Request)
	}
}

type respConnection struct {
	socket  net.Conn
	replies *bufio.Reader
}

func (c respConnection) send(request []byte) error {
	_, err := c.socket.Write(request)
	return err
}

// sum adds up the whole units in the keys of a workload. An absent key counts as 0.
func (c respConnection) sum(w respWorkload) (sum int64, err error) {
	for some := range slices.Chunk(w.keys, keysPerCommand) {
		if err := c.send(encodeCommand(append([]string{"MGET"}, some...)...)); err != nil {
			return 0, err
		}
		if _, err := c.readNumber('*'); err != nil {
			return 0, err
		}
		for range some {
			text, err := c.readBulk()
			if err != nil {
				return 0, err
			}
			value, err := strconv.ParseInt(cmp.Or(text, "0"), 10, 64)
			if err != nil {
				return 0, err
			}
			sum += value / w.unit
		}
	}
	return sum, nil
}

func (c respConnection) increment(w respWorkload, wait string) error {
	request := w.request()
	if wait == "pipelined" {
		request = slices.Concat(request, waitCommand)
	}
	if err := c.send(request); err != nil {
		return err
	}
	if err := w.readReply(c); err != nil || wait == "none" {
		return err
	}
	if wait == "apart" {
		if err := c.send(waitCommand); err != nil {
			return err
		}
	}
	// The array's length, then the numbers of local and replica acknowledgements.
	return c.readPositive("*::")
}

// readExactly reads as many lines as expected has, and fails unless they are equal.
func (c respConnection) readExactly(expected string) error {
	for part := range strings.Lines(expected) {
		line, err := c.replies.ReadSlice('\n')
		if err != nil {
			return err
		}
		if string(line) != part {
			return fmt.Errorf("expected the reply %q, got %q", part, line)
		}
	}
	return nil
}

// readPositive reads one line with a positive number for each of the prefixes.
func (c respConnection) readPositive(prefixes string) error {
	for _, prefix := range []byte(prefixes) {
		number, err := c.readNumber(prefix)
		if err != nil {
			return err
		}
		if number < 1 {
			return fmt.Errorf("expected a positive count, TTL or number of synced copies, got %d", number)
		}
	}
	return nil
}

// readBulk reads a bulk string without line breaks. It returns "" for a null.
func (c respConnection) readBulk() (string, error) {
	length, err := c.readNumber('$')
	if err != nil || length < 0 {
		return "", err
	}
	line, err := c.replies.ReadString('\n')
	return strings.TrimSpace(line), err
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
