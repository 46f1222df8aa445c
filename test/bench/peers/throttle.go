package main

import (
	"errors"
	"strconv"
	"time"
)

const (
	// No bucket regains a token during a run, so that the total can be checked.
	tokenInterval = 24 * time.Hour
	// Enough that every call is allowed, and therefore writes.
	maxBurst = "30000"
	// The capacity, what remains, and the seconds until a retry and until the bucket is full.
	throttleDetails = 4
)

// throttle returns a workload that calls CL.THROTTLE on a random one of keyCount keys. As for the
// script, some keys are deleted first.
func throttle(connection respConnection, keyCount int) (respWorkload, error) {
	period := strconv.Itoa(int(tokenInterval.Seconds()))
	workload := onRandomKey("rate-token:", keyCount, func(key string) []byte {
		return encodeCommand("CL.THROTTLE", key, maxBurst, "1", period)
	})
	// A key holds the group time at which its bucket is full, and a new group's time starts at 0.
	workload.unit = tokenInterval.Nanoseconds()
	workload.readReply = respConnection.readAllowed
	return workload, connection.delete(workload.keys[:keyCount/newWindowsOneIn])
}

func (c respConnection) readAllowed() error {
	if err := c.readPositive("*"); err != nil {
		return err
	}
	limited, err := c.readNumber(':')
	for i := 0; i < throttleDetails && err == nil; i++ {
		_, err = c.readNumber(':')
	}
	if err == nil && limited != 0 {
		return errors.New("CL.THROTTLE limited a call; raise maxBurst")
	}
	return err
}
