package main

import (
	"bufio"
	"net"
	"slices"
	"sync/atomic"
	"time"
)

const stallCheckInterval = 5 * time.Millisecond

// Each new WAITAOF makes the primary ask its replicas again. This one waits for a millisecond.
var askReplicas = slices.Concat(encodeCommand("INCR", "stall-guard"), encodeCommand("WAITAOF", "1", "1", "1"))

// A stallGuard ends the stalls of Valkey 9.1.0, in which all callers wait in WAITAOF for up to a
// second. In short slots, they would make Valkey look slower than it is under steady traffic.
type stallGuard struct {
	// The callers set it after each call.
	hasProgress atomic.Bool
}

// start watches the progress from a connection of its own, until the caller calls stop.
func (g *stallGuard) start(address string, deadline time.Time) (stop func(), err error) {
	socket, err := net.Dial("tcp", address)
	if err != nil {
		return nil, err
	}
	if err := socket.SetDeadline(deadline); err != nil {
		_ = socket.Close()
		return nil, err
	}
	var isStopped atomic.Bool
	go func() {
		connection := respConnection{socket, bufio.NewReader(socket)}
		for !isStopped.Load() {
			time.Sleep(stallCheckInterval)
			if !g.hasProgress.Swap(false) && connection.askReplicas() != nil {
				return
			}
		}
	}()
	return func() {
		isStopped.Store(true)
		_ = socket.Close()
	}, nil
}

func (c respConnection) askReplicas() error {
	if err := c.send(askReplicas); err != nil {
		return err
	}
	// The reply to INCR, and an array of two numbers.
	for range 4 {
		if _, err := c.replies.ReadSlice('\n'); err != nil {
			return err
		}
	}
	return nil
}
