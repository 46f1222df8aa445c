package main

import "fmt"

const (
	textKey   = "lock-owner"
	textValue = "worker-7f9c2ba4e88f827d"
)

// getText stores a text with a TTL, as a lock library does, and returns a workload that reads it.
func getText(connection respConnection) (respWorkload, error) {
	request := encodeCommand("GET", textKey)
	reply := fmt.Sprintf("$%d\r\n%s\r\n", len(textValue), textValue)
	workload := respWorkload{
		request:        func() []byte { return request },
		changesNothing: true,
		readReply:      func(c respConnection) error { return c.readExactly(reply) },
	}
	if err := connection.send(encodeCommand("SET", textKey, textValue, "PX", windowMs)); err != nil {
		return workload, err
	}
	return workload, connection.readExactly("+OK\r\n")
}
