// An application for ulule/limiter. ../applications.ts describes the requests.
package main

import (
	"log"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/ulule/limiter/v3"
	redisstore "github.com/ulule/limiter/v3/drivers/store/redis"
)

func main() {
	redisPort, port := os.Args[1], os.Args[2]
	store, err := redisstore.NewStore(redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + redisPort}))
	if err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("/", func(response http.ResponseWriter, request *http.Request) {
		limit, _ := strconv.ParseInt(request.FormValue("limit"), 10, 64)
		period, _ := time.ParseDuration(request.FormValue("seconds") + "s")
		rate := limiter.Rate{Limit: limit, Period: period}
		result, err := limiter.New(store, rate).Get(request.Context(), request.FormValue("key"))
		if err != nil {
			log.Print(err)
			response.WriteHeader(http.StatusInternalServerError)
		} else if result.Reached {
			response.WriteHeader(http.StatusTooManyRequests)
		}
	})
	log.Fatal(http.ListenAndServe("127.0.0.1:"+port, nil))
}
