// Lets a test call go-redis. See ../driver.ts for the protocol.
package main

import (
	"context"
	"encoding/json"
	"flag"
	"log"
	"os"
	"sync"

	"github.com/redis/go-redis/v9"
)

type request struct {
	ID    int
	Mode  string
	Key   string
	Count int
}

type response struct {
	ID     int     `json:"id"`
	Values []int64 `json:"values,omitempty"`
	Error  string  `json:"error,omitempty"`
}

func main() {
	port := flag.String("port", "", "the port on 127.0.0.1")
	noResend := flag.Bool("no-resend", false, "disable retries")
	readTimeout := flag.Duration("read-timeout", 0, "0 selects the default")
	flag.Parse()
	options := &redis.Options{Addr: "127.0.0.1:" + *port, ReadTimeout: *readTimeout}
	if *noResend {
		options.MaxRetries = -1
	}
	client := redis.NewClient(options)
	input, output := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	var outputLock sync.Mutex
	for input.More() {
		var next request
		if err := input.Decode(&next); err != nil {
			log.Fatal(err)
		}
		go func() {
			result := increment(client, next)
			outputLock.Lock()
			defer outputLock.Unlock()
			if err := output.Encode(result); err != nil {
				log.Fatal(err)
			}
		}()
	}
}

func increment(client *redis.Client, call request) response {
	ctx := context.Background()
	var commands []*redis.IntCmd
	send := func(target redis.Cmdable) {
		for range call.Count {
			commands = append(commands, target.Incr(ctx, call.Key))
		}
	}
	queue := func(pipeline redis.Pipeliner) error {
		send(pipeline)
		return nil
	}
	var err error
	switch call.Mode {
	case "pipeline":
		_, err = client.Pipelined(ctx, queue)
	case "transaction":
		_, err = client.TxPipelined(ctx, queue)
	default:
		send(client)
	}
	if err != nil {
		return response{ID: call.ID, Error: err.Error()}
	}
	result := response{ID: call.ID}
	for _, command := range commands {
		if command.Err() != nil {
			return response{ID: call.ID, Error: command.Err().Error()}
		}
		result.Values = append(result.Values, command.Val())
	}
	return result
}
