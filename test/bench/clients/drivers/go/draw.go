package main

import (
	"context"

	atomicraft "atomicraft.dev/client/go"
)

func init() {
	drawCall = func(client *atomicraft.Client, first, second string) (bool, error) {
		sources := []atomicraft.Source{atomicraft.From(first, atomicraft.WithMax(1)), atomicraft.From(second)}
		result, err := client.Draw(context.Background(), sources, 1)
		return result.Applied, err
	}
}
