// Increments a key over TLS. See ../../../certificates/stock-clients.ts for the arguments.
package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"log"
	"os"
	"time"

	"github.com/redis/go-redis/v9"
)

func main() {
	port, host, caFile, password := os.Args[1], os.Args[2], os.Args[3], os.Args[4]
	ca, err := os.ReadFile(caFile)
	if err != nil {
		log.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	client := redis.NewClient(&redis.Options{
		Addr:        "127.0.0.1:" + port,
		Password:    password,
		ReadTimeout: time.Minute,
		TLSConfig:   &tls.Config{ServerName: host, RootCAs: roots},
	})
	value, err := client.Incr(context.Background(), "n").Result()
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(value)
}
