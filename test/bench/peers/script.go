package main

import (
	"math/rand/v2"
	"slices"
	"strconv"
)

// The script of a typical fixed-window rate limiter.
const fixedWindowScript = `local hits = redis.call('INCR', KEYS[1])
if hits == 1 then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return {hits, redis.call('PTTL', KEYS[1])}`

const (
	// A day, because a key that expired during a load would make its total wrong.
	windowMs = "86400000"
	// Instead, one in this many keys is deleted before each load, so that some hits start a window.
	newWindowsOneIn = 10
)

// fixedWindow loads the script over every connection, and returns a workload that calls it with
// EVALSHA on a random one of keyCount keys.
func fixedWindow(connections []respConnection, keyCount int) (respWorkload, error) {
	digest, err := loadScript(connections, fixedWindowScript)
	if err != nil {
		return respWorkload{}, err
	}
	workload := onRandomKey("rate-limit:", keyCount, func(key string) []byte {
		return encodeCommand("EVALSHA", digest, "1", key, windowMs)
	})
	workload.readReply = func(c respConnection) error { return c.readPositive("*::") }
	return workload, connections[0].delete(workload.keys[:keyCount/newWindowsOneIn])
}

// loadScript loads a script over every connection, and returns its digest.
func loadScript(connections []respConnection, source string) (digest string, err error) {
	for _, connection := range connections {
		if err = connection.send(encodeCommand("SCRIPT", "LOAD", source)); err != nil {
			return "", err
		}
		if digest, err = connection.readBulk(); err != nil {
			return "", err
		}
	}
	return digest, nil
}

// onRandomKey returns a workload without readReply, whose requests each take a random key.
func onRandomKey(prefix string, keyCount int, encode func(key string) []byte) respWorkload {
	keys := make([]string, keyCount)
	requests := make([][]byte, keyCount)
	for i := range keys {
		keys[i] = prefix + strconv.Itoa(i)
		requests[i] = encode(keys[i])
	}
	request := func() []byte { return requests[rand.IntN(keyCount)] }
	return respWorkload{keys: keys, request: request, unit: 1}
}

func (c respConnection) delete(keys []string) error {
	for some := range slices.Chunk(keys, keysPerCommand) {
		if err := c.send(encodeCommand(append([]string{"DEL"}, some...)...)); err != nil {
			return err
		}
		if _, err := c.readNumber(':'); err != nil {
			return err
		}
	}
	return nil
}
