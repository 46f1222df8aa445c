// Fleet runs many Go clients; ../../fleet.ts describes the protocol.
package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"strconv"
	"time"

	atomicraft "atomicraft.dev/client/go"
)

func main() {
	count, err := strconv.Atoi(os.Args[1])
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("started")
	for number := range count {
		go keepAdding(number)
	}
	select {}
}

func keepAdding(number int) {
	time.Sleep(rand.N(5 * time.Second))
	client, err := atomicraft.Connect("")
	if err != nil {
		log.Fatal(err)
	}
	for {
		if _, err := client.Add(context.Background(), "fleet", 1); err != nil {
			fmt.Println(number, err)
		} else {
			fmt.Println(number)
		}
		time.Sleep(1500*time.Millisecond + rand.N(time.Second))
	}
}
