// Counts a page view and applies a rate limit, with stock gRPC.
//
//	go generate ./...   # requires buf
//	go run . 127.0.0.1:8300
package main

//go:generate buf generate
//go:generate cp ../../proto/service-config.json .

import (
	"context"
	"crypto/rand"
	_ "embed"
	"fmt"
	"log"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	atomicv1 "atomicraft.dev/examples/go/gen/atomic/v1"
)

//go:embed service-config.json
var serviceConfig string

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: go run . HOST:PORT")
	}
	connection, err := grpc.NewClient(os.Args[1],
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultServiceConfig(serviceConfig),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 5 * time.Second}),
	)
	if err != nil {
		log.Fatal(err)
	}
	defer connection.Close()
	counters := atomicv1.NewAtomicServiceClient(connection)
	ctx := context.Background()

	// The request ID makes the retries of the service config safe. Use a new one for each write.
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
}
