package atomicraft_test

import (
	"context"
	"errors"
	"fmt"
	"time"

	atomicraft "atomicraft.dev/client/go"
)

// must keeps the examples short.
func must[Value any](value Value, err error) Value {
	if err != nil {
		panic(err)
	}
	return value
}

func ExampleClient_Add() {
	ctx, client := context.Background(), must(atomicraft.Connect("")) // From ATOMIC_URL.
	defer client.Close()

	// Two logins a minute.
	for range 3 {
		login := must(client.Add(ctx, "logins/ada", 1, atomicraft.WithMax(2), atomicraft.WithTTL(time.Minute)))
		fmt.Println(login.Applied, login.Value)
	}
	// Output:
	// true 1
	// true 2
	// false 2
}

func ExampleWithOnce() {
	ctx, client := context.Background(), must(atomicraft.Connect(""))
	defer client.Close()

	// Each event takes up a key for these three days.
	for _, event := range []string{"order-1", "order-2", "order-1"} {
		must(client.Add(ctx, "orders", 1, atomicraft.WithOnce(event, 72*time.Hour)))
	}
	fmt.Println(must(client.Get(ctx, "orders")))
	// Output: 2
}

func ExampleClient_Throttle() {
	ctx, client := context.Background(), must(atomicraft.Connect(""))
	defer client.Close()

	result := must(client.Throttle(ctx, "mails/ada", 10, time.Hour, atomicraft.WithCost(4)))
	fmt.Println(result.Applied, result.Remaining)
	// Output: true 6
}

func ExampleClient_Transaction() {
	ctx, client := context.Background(), must(atomicraft.Connect(""))
	defer client.Close()

	transfer := must(client.Transaction(ctx, []atomicraft.Op{
		atomicraft.OpAdd("credit/bob", 5),
		atomicraft.OpAdd("credit/ada", -5, atomicraft.WithMin(0)),
	}))
	fmt.Println(transfer.Applied, transfer.FailedIndex, must(client.Get(ctx, "credit/bob")))
	// Output: false 1 0
}

func ExampleClient_Reserve() {
	ctx, client := context.Background(), must(atomicraft.Connect(""))
	defer client.Close()

	estimate := []atomicraft.Hold{{Key: "2027-01/ada", Amount: 800, Max: 1000}}
	reservation := must(client.Reserve(ctx, estimate, time.Minute))
	defer reservation.Release(ctx)
	if reservation.Applied {
		must(reservation.Settle(ctx, 350))
	}
	for counter, err := range client.List(ctx, "2027-01/", atomicraft.WithSpent()) {
		if err != nil {
			panic(err)
		}
		fmt.Println(counter.Name, counter.Spent)
	}
	// Output: 2027-01/ada 350
}

func ExampleReservation_Spend() {
	ctx, client := context.Background(), must(atomicraft.Connect(""))
	defer client.Close()

	stream := func(chunks ...int64) error {
		estimate := []atomicraft.Hold{{Key: "2027-02/ada", Amount: 800, Max: 1000}}
		reservation, err := client.Reserve(ctx, estimate, time.Minute, atomicraft.WithRenew())
		if err != nil {
			return err
		}
		defer reservation.Release(ctx) // Charges the sum, however the stream ends.
		if !reservation.Applied {
			return errors.New("over the quota")
		}
		for _, tokens := range chunks {
			if err := reservation.Spend(tokens); err != nil {
				return err
			}
		}
		return nil
	}
	fmt.Println(stream(200, 150), stream(10), must(client.Get(ctx, "2027-02/ada")))
	// Output: <nil> over the quota 350
}

func ExampleClient_Lock() {
	ctx, client := context.Background(), must(atomicraft.Connect(""))
	defer client.Close()

	lock := must(client.Lock(ctx, "report"))
	defer lock.Release(ctx)
	// Work under lock.Context(), and send lock.Fence with each write.

	_, err := client.Lock(ctx, "report", atomicraft.WithWait(0))
	fmt.Println(errors.Is(err, atomicraft.ErrLockNotGranted))
	// Output: true
}
