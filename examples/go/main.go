// Counts a page view, applies a rate limit and sends a batch, with stock gRPC.
//
//	go generate ./...   # requires buf
//	go run . 127.0.0.1:8300
//	ATOMIC_URL=atomicraft://shop:PASSWORD@HOST:PORT go run .
package main

//go:generate buf generate

import (
	"context"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"time"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"atomicraft.dev/examples/go/connection"
	atomicv1 "atomicraft.dev/examples/go/gen/atomic/v1"
)

func main() {
	target := os.Getenv("ATOMIC_URL")
	if len(os.Args) == 2 {
		target = os.Args[1]
	}
	if target == "" {
		log.Fatal("usage: go run . HOST:PORT, or set ATOMIC_URL")
	}
	channel, err := connection.Open(target, connection.Retries()...)
	if err != nil {
		log.Fatal(err)
	}
	defer channel.Close()
	counters := atomicv1.NewAtomicServiceClient(channel)
	ctx := context.Background()

	// The request ID makes retries safe. Use a new one for each write.
	views, err := counters.Add(ctx, &atomicv1.AddRequest{Name: "page-views", RequestId: rand.Text()})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("page views:", views.GetValue())

	// At most two logins in ten minutes.
	for range 3 {
		login, err := counters.Add(ctx, &atomicv1.AddRequest{
			Name:      "logins/gopher",
			Max:       proto.Int64(2),
			Ttl:       durationpb.New(10 * time.Minute),
			RequestId: rand.Text(),
		})
		if err != nil {
			log.Fatal(err)
		}
		fmt.Println("login allowed:", login.GetApplied())
	}

	// One call for up to 128 independent operations, with one request ID for all of them.
	buttons := []string{"like", "share", "like"}
	batch := &atomicv1.BatchRequest{RequestId: rand.Text()}
	for _, button := range buttons {
		add := &atomicv1.AddRequest{Name: "clicks/gopher/" + button}
		batch.Operations = append(batch.Operations, &atomicv1.Operation{Request: &atomicv1.Operation_Add{Add: add}})
	}
	clicks, err := counters.Batch(ctx, batch)
	if err != nil {
		log.Fatal(err)
	}
	for i, result := range clicks.GetResults() {
		// An operation can fail although the call has succeeded.
		if failure := result.GetFailure(); failure != nil {
			fmt.Println(buttons[i], "failed:", failure.GetMessage())
		} else {
			fmt.Println(buttons[i], "clicks:", result.GetAdd().GetValue())
		}
	}
}
