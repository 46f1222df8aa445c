// Sends the commands of test/languages/commands/expected-replies.ts with go-redis.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"os"

	"github.com/redis/go-redis/v9"
)

func main() {
	ctx := context.Background()
	client := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + os.Args[1]})
	defer client.Close()
	reply(client.IncrBy(ctx, "budget", 90).Result())
	replies := []any{
		reply(client.Do(ctx, "ATOMIC.RESERVE", "job", 60000, "RELEASE", "budget", 50, 100).Int64Slice()),
		reply(client.Do(ctx, "CL.THROTTLE", "rate", 9, 100, 3600).Int64Slice()),
		reply(client.Do(ctx, "ATOMIC.LOCK", "report", "ada", 60000).Int64()),
		reply(client.Do(ctx, "ATOMIC.LOCK", "report", "bob", 60000).Int64()),
		reply(client.Do(ctx, "ATOMIC.UNLOCK", "ada").Int64()),
	}
	if err := json.NewEncoder(os.Stdout).Encode(replies); err != nil {
		log.Fatal(err)
	}
}

func reply(value any, err error) any {
	if errors.Is(err, redis.Nil) {
		return nil
	}
	if err != nil {
		log.Fatal(err)
	}
	return value
}
