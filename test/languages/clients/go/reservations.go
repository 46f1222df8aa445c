package main

import (
	"context"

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
	return client.Reserve(ctx, holds, milliseconds(r.TTLMs))
}

func replyOf(applied bool) reply {
	if applied {
		return reply{}
	}
	return reply{"rejected": true}
}
