// An application for redsync. ../applications.ts describes the requests.
package main

import (
	"errors"
	"log"
	"net/http"
	"os"
	"sync"
	"time"

	"github.com/go-redsync/redsync/v4"
	"github.com/go-redsync/redsync/v4/redis/goredis/v9"
	"github.com/redis/go-redis/v9"
)

func main() {
	redisPort, port := os.Args[1], os.Args[2]
	locks := redsync.New(goredis.NewPool(redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + redisPort})))
	var held sync.Map
	heldFor := func(request *http.Request) *redsync.Mutex {
		mutex, _ := held.Load(request.FormValue("key"))
		return mutex.(*redsync.Mutex)
	}
	handle("/acquire", func(request *http.Request) (bool, error) {
		expiry, _ := time.ParseDuration(request.FormValue("seconds") + "s")
		mutex := locks.NewMutex(request.FormValue("key"), redsync.WithExpiry(expiry))
		if err := mutex.TryLock(); err != nil {
			return false, err
		}
		held.Store(mutex.Name(), mutex)
		return true, nil
	})
	handle("/extend", func(request *http.Request) (bool, error) { return heldFor(request).Extend() })
	handle("/release", func(request *http.Request) (bool, error) { return heldFor(request).Unlock() })
	log.Fatal(http.ListenAndServe("127.0.0.1:"+port, nil))
}

func handle(path string, action func(*http.Request) (bool, error)) {
	http.HandleFunc(path, func(response http.ResponseWriter, request *http.Request) {
		succeeded, err := action(request)
		var failure *redsync.RedisError
		if errors.As(err, &failure) {
			log.Print(err)
			response.WriteHeader(http.StatusInternalServerError)
		} else if !succeeded {
			response.WriteHeader(http.StatusConflict)
		}
	})
}
