package main

// The key of a limiter that is at its upper bound of 1.
const fullKey = "rate-full"

// onFullKey returns a workload whose request must leave fullKey unchanged and get this reply.
// It writes only if the key is absent, so that later loads add nothing to the server's log.
func onFullKey(connection respConnection, request []byte, reply string) (respWorkload, error) {
	workload := respWorkload{
		keys:           []string{fullKey},
		request:        func() []byte { return request },
		unit:           1,
		changesNothing: true,
		readReply:      func(c respConnection) error { return c.readExactly(reply) },
	}
	value, err := connection.sum(workload)
	if err != nil || value == 1 {
		return workload, err
	}
	if err := connection.send(encodeCommand("SET", fullKey, "1")); err != nil {
		return workload, err
	}
	return workload, connection.readExactly("+OK\r\n")
}
