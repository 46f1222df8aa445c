package atomicraft

import (
	"cmp"
	"context"

	"atomicraft.dev/client/go/atomicv1"
)

// A Source is a counter from which [Client.Draw] takes. Make one with [From].
type Source struct {
	source  *atomicv1.Source
	failure *Error
}

// From returns a source that counts up to [WithMax], counts down to [WithMin], or counts up without a
// bound. [WithTTL] applies only if the source gives something, and has no TTL yet.
func From(key string, options ...Option) Source {
	o, failure := optionsOf(options, "WithMin", "WithMax", "WithTTL")
	return Source{&atomicv1.Source{Name: key, Min: o.min, Max: o.max, Ttl: o.ttl}, cmp.Or(checkKey(key), failure)}
}

// DrawResult is the result of [Client.Draw]. Its slices have an element for each source.
type DrawResult struct {
	// Applied is false if the sources together have less than the amount; nothing has changed then.
	Applied bool
	// Amounts is what each source has given, and Values its value afterwards.
	Amounts, Values []int64
	// Duplicate is true if [WithOnce] has found the event counted. Only Applied is set then.
	Duplicate bool
}

// Draw takes an amount from 1 to 16 counters in order, all or nothing. A source that is at or beyond its
// bound gives 0, and is not written. Amounts that reservations hold count as used.
//
// It fails with [ErrInvalidArgument] if a source is a sequence, a rate or a lock, or counts down and has
// open reservations, even if the amount does not reach it. Before data format 9, it fails with
// [ErrUpgradePending].
//
// Options: [WithOnce], [WithRequestID].
func (c *Client) Draw(ctx context.Context, sources []Source, amount int64, options ...Option) (DrawResult, error) {
	return transactOne(ctx, c, OpDraw(sources, amount, options...), DrawResult{Applied: true, Duplicate: true})
}

// OpDraw is [Client.Draw]. Its result is a [DrawResult].
func OpDraw(sources []Source, amount int64, options ...Option) Op {
	o, failure := optionsOf(options, "WithOnce", "WithRequestID")
	draw := &atomicv1.DrawRequest{Amount: &amount}
	for i, each := range sources {
		if each.failure != nil {
			failure = errorf(each.failure.Code, "sources[%d]: %s", i, each.failure.Message)
		}
		draw.Sources = append(draw.Sources, each.source)
	}
	return newOp("", o, failure, &atomicv1.Operation{Request: &atomicv1.Operation_Draw{Draw: draw}})
}
