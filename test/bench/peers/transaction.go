package main

import "slices"

// transaction returns a workload that sends a fixed-window limiter's transaction in one write, on a
// random one of keyCount keys. As for the script, some keys are deleted first.
func transaction(connection respConnection, keyCount int) (respWorkload, error) {
	multi, exec := encodeCommand("MULTI"), encodeCommand("EXEC")
	workload := onRandomKey("rate-window:", keyCount, func(key string) []byte {
		return slices.Concat(multi, encodeCommand("INCR", key), encodeCommand("PEXPIRE", key, windowMs, "NX"), exec)
	})
	workload.readReply = respConnection.readCommitted
	return workload, connection.delete(workload.keys[:keyCount/newWindowsOneIn])
}

func (c respConnection) readCommitted() error {
	if err := c.readExactly("+OK\r\n+QUEUED\r\n+QUEUED\r\n*2\r\n"); err != nil {
		return err
	}
	if err := c.readPositive(":"); err != nil {
		return err
	}
	// Whether PEXPIRE has started a window.
	_, err := c.readNumber(':')
	return err
}
