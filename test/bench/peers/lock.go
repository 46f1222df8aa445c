package main

import (
	"crypto/rand"
	"strconv"
)

// The script with which a typical library releases a lock, unless another holder has it by now.
const releaseScript = `if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[1]) end
return 0`

// locks returns a workload in which each caller takes a lock of its own, and then releases it. The
// keys are new, because a load can end while it holds locks.
func locks(connections []respConnection) (respWorkload, error) {
	digest, err := loadScript(connections, releaseScript)
	steps := make([][]respWorkload, len(connections))
	for caller := range steps {
		token := rand.Text()
		key := "lock:" + token[:8] + ":" + strconv.Itoa(caller)
		steps[caller] = []respWorkload{
			fixedRequest(encodeCommand("SET", key, token, "NX", "PX", "30000"), "+OK\r\n"),
			fixedRequest(encodeCommand("EVALSHA", digest, "1", key, token), ":1\r\n"),
		}
	}
	return respWorkload{changesNothing: true, stepsByCaller: steps}, err
}

func fixedRequest(request []byte, reply string) respWorkload {
	return respWorkload{
		request:   func() []byte { return request },
		readReply: func(c respConnection) error { return c.readExactly(reply) },
	}
}
