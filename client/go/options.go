package atomicraft

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/types/known/durationpb"
)

// An Option modifies a call. Each call lists the options that it takes, and rejects others with
// [ErrInvalidArgument].
type Option struct {
	name  string
	apply func(*options)
}

type options struct {
	min, max, expected, cost, burst                         *int64
	permits                                                 *uint32
	ttl                                                     *durationpb.Duration
	wait                                                    *time.Duration
	requestID, id, owner, key                               string
	once                                                    *event
	saturate, allowDebt, keepOnExpiry, shared, renew, spent bool
}

// WithRequestID makes it safe to repeat a write after an error. The ID has 1 to 64 bytes. A call with the
// same ID returns the first result, but only within the group's request window, which is 2 minutes by
// default. For an event that may be delivered again, use [WithOnce].
func WithRequestID(id string) Option {
	if id == "" {
		return Option{name: "an empty request ID"}
	}
	return Option{"WithRequestID", func(o *options) { o.requestID = id }}
}

// WithOnce counts an event once. Its ID must be unique in the keyspace. For the time ttl, a call with the
// same ID changes nothing. If it has the same keys, its result has Applied and Duplicate set, and no
// values. Otherwise it fails with [ErrAlreadyCounted]. A write that a bound rejects is not remembered.
//
// Each event takes up a key for that time: three events a second for seven days fill the default
// cluster. A new event fails with [ErrMemoryFull] once less than a tenth of the keyspace's memory is
// free, and no event is forgotten early.
func WithOnce(id string, ttl time.Duration) Option {
	return Option{"WithOnce", func(o *options) { o.once = &event{id, ttl} }}
}

// WithMin sets the lowest value that an add may leave, or to which a [Source] counts down.
func WithMin(value int64) Option { return Option{"WithMin", func(o *options) { o.min = &value }} }

// WithMax sets the highest value that an add may leave, or to which a [Source] counts up.
func WithMax(value int64) Option { return Option{"WithMax", func(o *options) { o.max = &value }} }

// WithSaturate makes an add stop at its bound, instead of changing nothing. A value that is already
// beyond a bound only moves back, and by no more than the delta.
func WithSaturate() Option { return Option{"WithSaturate", func(o *options) { o.saturate = true }} }

// WithTTL sets the time until a key expires, or for which a lock outlives a dead holder.
func WithTTL(ttl time.Duration) Option {
	return Option{"WithTTL", func(o *options) { o.ttl = durationpb.New(ttl) }}
}

// WithExpectedValue deletes a key only if it has this value.
func WithExpectedValue(value int64) Option {
	return Option{"WithExpectedValue", func(o *options) { o.expected = &value }}
}

// WithCost sets the tokens to take. 0 only reads, and a negative cost refunds. Default: 1.
func WithCost(tokens int64) Option { return Option{"WithCost", func(o *options) { o.cost = &tokens }} }

// WithBurst sets the capacity of a bucket. Default: the count of its rate.
func WithBurst(tokens int64) Option {
	return Option{"WithBurst", func(o *options) { o.burst = &tokens }}
}

// WithAllowDebt takes the cost even if the bucket holds less.
func WithAllowDebt() Option { return Option{"WithAllowDebt", func(o *options) { o.allowDebt = true }} }

// WithID sets the ID of a reservation, in 1 to 512 bytes. Default: a random one.
// Repeating the call for a live reservation adds nothing, and restarts its TTL.
func WithID(id string) Option { return Option{"WithID", func(o *options) { o.id = id }} }

// WithKeepOnExpiry keeps the amounts of an expired reservation in the counters.
func WithKeepOnExpiry() Option {
	return Option{"WithKeepOnExpiry", func(o *options) { o.keepOnExpiry = true }}
}

// WithRenew extends a reservation after each third of its TTL, until it is settled, released or lost.
func WithRenew() Option { return Option{"WithRenew", func(o *options) { o.renew = true }} }

// WithSpent sets [Counter.Spent] in a list.
func WithSpent() Option { return Option{"WithSpent", func(o *options) { o.spent = true }} }

// WithKey lists only the reservations on this key, or the holders of this lock.
func WithKey(key string) Option { return Option{"WithKey", func(o *options) { o.key = key }} }

// WithWait limits the wait for a lock. 0 tries once. Default: until the context ends.
func WithWait(wait time.Duration) Option {
	return Option{"WithWait", func(o *options) { o.wait = &wait }}
}

// WithPermits makes a lock a semaphore with this many holders. The lock does not store the
// number: each caller waits until there are fewer holders than its own, and 1 excludes all others.
func WithPermits(holders uint32) Option {
	return Option{"WithPermits", func(o *options) { o.permits = &holders }}
}

// WithShared admits other shared holders of a lock, but no exclusive one.
func WithShared() Option { return Option{"WithShared", func(o *options) { o.shared = true }} }

// WithOwner names the holder in a lock's token. Default: HOST:PID.
func WithOwner(owner string) Option { return Option{"WithOwner", func(o *options) { o.owner = owner }} }

func optionsOf(given []Option, allowed ...string) (o options, failure *Error) {
	for _, option := range given {
		if !slices.Contains(allowed, option.name) {
			return o, errorf(ErrInvalidArgument, "this call does not take %s; its options are: %s",
				cmp.Or(option.name, "a zero Option"), strings.Join(allowed, ", "))
		}
		option.apply(&o)
	}
	return o, nil
}
