package atomicraft

import (
	"context"
	"iter"

	"atomicraft.dev/client/go/atomicv1"
)

const pageSize = 1000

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
			if !o.spent {
				continue
			}
			counters[i].Spent = counter.GetSpent()
			if kind := counter.GetKind(); counter.Spent == nil && (kind == "counter" || kind == "sequence") {
				failure = errorf(ErrUpgradePending, "a server does not report spent amounts; upgrade all servers to 0.9.0")
			}
		}
		return counters, page.NextPageToken, failure
	})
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
