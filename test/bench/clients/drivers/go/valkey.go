package main

import (
	"context"
	"strconv"

	"github.com/redis/go-redis/v9"
)

// A waiting WAITAOF blocks its connection, so the pool has one for each caller.
const poolSize = 64

// A command has the JSON of ../../valkey-steps.ts.
type command []struct {
	Text   string
	Offset *int
	HasID  bool
}

func connectValkey(url string) (*redis.Client, error) {
	options, err := redis.ParseURL(url)
	if err != nil {
		return nil, err
	}
	options.PoolSize = poolSize
	return redis.NewClient(options), nil
}

// valkeyCall sends each step of the plan as one pipeline.
func valkeyCall(client *redis.Client, p plan) call {
	ctx, nextID := context.Background(), newIDs()
	return func(index int) (bool, error) {
		id := nextID()
		for _, step := range p.Steps {
			pipeline := client.Pipeline()
			for _, each := range step {
				pipeline.Do(ctx, each.words(index, p.Keys, id)...)
			}
			// A null reply is an error too.
			replies, err := pipeline.Exec(ctx)
			if err != nil || replies[0].(*redis.Cmd).Val() == int64(0) {
				return false, err
			}
		}
		return true, nil
	}
}

func (c command) words(index, keys int, id string) []any {
	words := make([]any, len(c))
	for i, word := range c {
		switch {
		case word.Offset != nil:
			words[i] = word.Text + strconv.Itoa((index+*word.Offset)%keys)
		case word.HasID:
			words[i] = word.Text + id
		default:
			words[i] = word.Text
		}
	}
	return words
}
