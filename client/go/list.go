package atomicraft

import (
	"cmp"
	"context"
	"iter"
	"slices"
	"sync"

	"atomicraft.dev/client/go/atomicv1"
)

const (
	pageSize = 1000
	// A report describes this many counters at a time, and each at most this often.
	describersMax, descriptionsMax = 16, 8
)

// A Counter is a key in a list.
type Counter struct {
	*atomicv1.Counter
	// Spent is the value without the amounts that reservations hold. It is set only with [WithSpent],
	// and is 0 for a key that is neither a counter nor a sequence, such as a lock or a rate.
	Spent int64
}

// List returns the keys that start with prefix, in no particular order. A key that exists during the
// whole scan is returned at least once. An error ends the sequence.
//
// Options: [WithSpent].
func (c *Client) List(ctx context.Context, prefix string, options ...Option) iter.Seq2[*Counter, error] {
	return pages(func(token string) ([]*Counter, string, *Error) {
		o, failure := optionsOf(options, "WithSpent")
		if failure != nil {
			return nil, "", failure
		}
		page := new(atomicv1.ListResponse)
		failure = c.unary(ctx, &request{
			method:   atomicv1.AtomicService_List_FullMethodName,
			message:  &atomicv1.ListRequest{Prefix: prefix, PageToken: token, PageSize: pageSize},
			response: page,
		})
		counters := make([]*Counter, len(page.Counters))
		for i, counter := range page.Counters {
			counters[i] = &Counter{Counter: counter}
		}
		if o.spent && failure == nil {
			failure = c.setSpent(ctx, counters)
		}
		return counters, page.NextPageToken, failure
	})
}

func (c *Client) setSpent(ctx context.Context, counters []*Counter) *Error {
	var held []*Counter
	for _, counter := range counters {
		if counter.GetKind() == "sequence" {
			counter.Spent = counter.GetValue()
		}
		if cmp.Or(counter.GetKind(), "counter") != "counter" {
			continue
		}
		if counter.HasHolds == nil {
			return errorf(ErrUpgradePending, "the leader does not say which counters have holds; upgrade the members to version 0.8.0 or newer")
		}
		if counter.Spent = counter.GetValue(); counter.GetHasHolds() {
			held = append(held, counter)
		}
	}
	for some := range slices.Chunk(held, describersMax) {
		var describers sync.WaitGroup
		failures := make([]*Error, len(some))
		for i, counter := range some {
			describers.Go(func() { failures[i] = c.subtractHolds(ctx, counter) })
		}
		describers.Wait()
		if failure := cmp.Or(failures...); failure != nil {
			return failure
		}
	}
	return nil
}

// subtractHolds takes the value and the held amount from the same moment.
func (c *Client) subtractHolds(ctx context.Context, counter *Counter) *Error {
	for failures := range descriptionsMax {
		found, failure := c.describe(ctx, counter.Name)
		if failure != nil {
			return failure
		}
		if found.Kind != "counter" {
			// The counter is gone.
			counter.Value, counter.Spent = new(int64(0)), 0
			return nil
		}
		if found.Held != nil {
			counter.Value, counter.Spent = new(found.GetValue()), found.GetValue()-found.GetHeld()
			return nil
		}
		sleep(ctx, backoff(failures))
	}
	return errorf(ErrBusy, "the holds of %q change too fast to be summed; try again later", counter.Name)
}

// Reservations is like [Client.List], for the reservations and held locks whose ID starts with prefix.
//
// Options: [WithKey].
func (c *Client) Reservations(ctx context.Context, prefix string, options ...Option) iter.Seq2[*atomicv1.Reservation, error] {
	return pages(func(token string) ([]*atomicv1.Reservation, string, *Error) {
		o, failure := optionsOf(options, "WithKey")
		if failure != nil {
			return nil, "", failure
		}
		page := new(atomicv1.ListReservationsResponse)
		failure = c.unary(ctx, &request{
			method:   atomicv1.AtomicService_ListReservations_FullMethodName,
			message:  &atomicv1.ListReservationsRequest{Prefix: prefix, Name: o.key, PageToken: token, PageSize: pageSize},
			response: page,
		})
		return page.Reservations, page.NextPageToken, failure
	})
}

// Describe explains a key of any kind, with its holders and waiters.
func (c *Client) Describe(ctx context.Context, key string) (*atomicv1.DescribeResponse, error) {
	response, failure := c.describe(ctx, key)
	return response, asError(failure)
}

func (c *Client) describe(ctx context.Context, key string) (*atomicv1.DescribeResponse, *Error) {
	response := new(atomicv1.DescribeResponse)
	if failure := c.unary(ctx, &request{
		method:   atomicv1.AtomicService_Describe_FullMethodName,
		message:  &atomicv1.DescribeRequest{Name: key},
		response: response,
	}); failure != nil {
		return nil, failure
	}
	return response, nil
}

func pages[Item any](fetch func(token string) ([]*Item, string, *Error)) iter.Seq2[*Item, error] {
	return func(yield func(*Item, error) bool) {
		for token := ""; ; {
			items, next, failure := fetch(token)
			if failure != nil {
				yield(nil, failure)
				return
			}
			for _, item := range items {
				if !yield(item, nil) {
					return
				}
			}
			if token = next; token == "" {
				return
			}
		}
	}
}
