package main

import (
	"context"
	"time"

	atomicraft "atomicraft.dev/client/go"
)

func handleReservation(ctx context.Context, r request) (reply, error) {
	if r.Op == "reserve" {
		reservation, err := reserve(ctx, r)
		if err != nil {
			return nil, err
		}
		reservations.Store(r.ID, reservation)
		return replyOf(reservation.Applied), nil
	}
	stored, _ := reservations.Load(r.Reservation)
	reservation := stored.(*atomicraft.Reservation)
	if r.Op == "spend" {
		return reply{}, reservation.Spend(r.Amount)
	}
	if r.Op == "settle" {
		applied, err := reservation.Settle(ctx, r.Amount)
		return replyOf(applied), err
	}
	reservations.Delete(r.Reservation)
	// As in the other clients, a release does not fail.
	_ = reservation.Release(ctx)
	return reply{}, nil
}

func reserve(ctx context.Context, r request) (*atomicraft.Reservation, error) {
	holds := []atomicraft.Hold{{Key: r.Key, Amount: r.Amount, Max: *r.Max}}
	if r.ChosenID != "" {
		return client.Reserve(ctx, holds, milliseconds(r.TTLMs), atomicraft.WithID(r.ChosenID))
	}
	if r.Renew {
		return client.Reserve(ctx, holds, milliseconds(r.TTLMs), atomicraft.WithRenew())
	}
	return client.Reserve(ctx, holds, milliseconds(r.TTLMs))
}

func stream(ctx context.Context, r request) error {
	ctx, hangUp := context.WithCancel(ctx)
	defer hangUp()
	reservation, err := reserve(ctx, r)
	if err != nil {
		return err
	}
	defer reservation.Release(ctx)
	for _, chunk := range r.Chunks {
		if err := reservation.Spend(chunk); err != nil {
			return err
		}
		time.Sleep(milliseconds(r.PauseMs))
	}
	if r.HangsUp {
		hangUp()
	}
	return nil
}

func report(ctx context.Context, prefix string) (int64, error) {
	var sum int64
	for counter, err := range client.List(ctx, prefix, atomicraft.WithSpent()) {
		if err != nil {
			return 0, err
		}
		sum += counter.Spent
	}
	return sum, nil
}

func replyOf(applied bool) reply {
	if applied {
		return reply{}
	}
	return reply{"rejected": true}
}
