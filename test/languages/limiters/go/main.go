// An application for each Go limiter. ../applications.ts describes the requests.
package main

import (
	"context"
	"log"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/go-redis/redis_rate/v10"
	"github.com/redis/go-redis/v9"
	"github.com/ulule/limiter/v3"
	redisstore "github.com/ulule/limiter/v3/drivers/store/redis"
)

type allowFunc func(ctx context.Context, key string, limit int, period time.Duration) (bool, error)

func ulule(client *redis.Client) allowFunc {
	store, err := redisstore.NewStore(client)
	if err != nil {
		log.Fatal(err)
	}
	return func(ctx context.Context, key string, limit int, period time.Duration) (bool, error) {
		result, err := limiter.New(store, limiter.Rate{Limit: int64(limit), Period: period}).Get(ctx, key)
		return !result.Reached, err
	}
}

// redisRate is a token bucket that holds `limit` requests and regains one per window.
func redisRate(client *redis.Client) allowFunc {
	buckets := redis_rate.NewLimiter(client)
	return func(ctx context.Context, key string, limit int, period time.Duration) (bool, error) {
		result, err := buckets.Allow(ctx, key, redis_rate.Limit{Rate: 1, Burst: limit, Period: period})
		return err == nil && result.Allowed > 0, err
	}
}

func main() {
	library, redisPort, port := os.Args[1], os.Args[2], os.Args[3]
	libraries := map[string]func(*redis.Client) allowFunc{"ulule": ulule, "redis_rate": redisRate}
	allow := libraries[library](redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + redisPort}))
	http.HandleFunc("/", func(response http.ResponseWriter, request *http.Request) {
		limit, _ := strconv.Atoi(request.FormValue("limit"))
		period, _ := time.ParseDuration(request.FormValue("seconds") + "s")
		isAllowed, err := allow(request.Context(), request.FormValue("key"), limit, period)
		if err != nil {
			log.Print(err)
			response.WriteHeader(http.StatusInternalServerError)
		} else if !isAllowed {
			response.WriteHeader(http.StatusTooManyRequests)
		}
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:"+port, nil))
}
