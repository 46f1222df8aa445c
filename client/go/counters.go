package atomicraft

import (
	"context"
	"time"

	"atomicraft.dev/client/go/atomicv1"
)

// Add adds delta to a counter. A TTL applies only if the key has none yet, so repeated calls form a
// fixed window. It fails with [ErrOverflow] if the sum is outside int64.
//
// Options: [WithMin], [WithMax], [WithSaturate], [WithTTL], [WithOnce], [WithRequestID].
func (c *Client) Add(ctx context.Context, key string, delta int64, options ...Option) (AddResult, error) {
	op := OpAdd(key, delta, options...)
	if op.once == nil {
		return execute[AddResult](ctx, c, op)
	}
	return transactOne(ctx, c, op, AddResult{Applied: true, Duplicate: true})
}

// Get returns a counter's value, which includes every write that was acknowledged before the call.
func (c *Client) Get(ctx context.Context, key string) (int64, error) {
	result, err := c.Lookup(ctx, key)
	return result.Value, err
}

// Lookup is like [Client.Get], and also returns whether the key exists, and its TTL.
func (c *Client) Lookup(ctx context.Context, key string) (LookupResult, error) {
	return execute[LookupResult](ctx, c, OpGet(key))
}

// Set stores a value, and replaces or clears the key's TTL.
//
// Options: [WithTTL], [WithRequestID].
func (c *Client) Set(ctx context.Context, key string, value int64, options ...Option) error {
	o, failure := optionsOf(options, "WithTTL", "WithRequestID")
	if failure != nil {
		return failure
	}
	ops := []Op{OpExchange(key, value), OpExpire(key, durationOf(o.ttl))}
	if ops[0].failure != nil {
		return ops[0].failure
	}
	_, failure = c.transact(ctx, ops, nil, o.requestID)
	return asError(failure)
}

// Exchange stores a value and returns the previous one. By default, the key keeps its TTL.
//
// Options: [WithTTL], [WithRequestID].
func (c *Client) Exchange(ctx context.Context, key string, value int64, options ...Option) (int64, error) {
	result, err := execute[ChangeResult](ctx, c, OpExchange(key, value, options...))
	return result.OldValue, err
}

// Create stores a value if the key does not exist. Options: [WithTTL], [WithRequestID].
func (c *Client) Create(ctx context.Context, key string, value int64, options ...Option) (ChangeResult, error) {
	return execute[ChangeResult](ctx, c, OpCreate(key, value, options...))
}

// CompareExchange stores newValue if the counter has expectedValue. Options: [WithRequestID].
func (c *Client) CompareExchange(ctx context.Context, key string, expectedValue, newValue int64, options ...Option) (ChangeResult, error) {
	return execute[ChangeResult](ctx, c, OpCompareExchange(key, expectedValue, newValue, options...))
}

// Delete deletes a key. Options: [WithExpectedValue], [WithRequestID].
func (c *Client) Delete(ctx context.Context, key string, options ...Option) (ChangeResult, error) {
	return execute[ChangeResult](ctx, c, OpDelete(key, options...))
}

// Expire sets the TTL of an existing key, or clears it with [Forever]. Options: [WithRequestID].
func (c *Client) Expire(ctx context.Context, key string, ttl time.Duration, options ...Option) (LookupResult, error) {
	return execute[LookupResult](ctx, c, OpExpire(key, ttl, options...))
}

// Throttle takes a token from a bucket that gains count tokens in each period. It does not wait.
//
// Options: [WithCost], [WithBurst], [WithAllowDebt], [WithRequestID].
func (c *Client) Throttle(ctx context.Context, key string, count int64, period time.Duration, options ...Option) (ThrottleResult, error) {
	return execute[ThrottleResult](ctx, c, OpThrottle(key, count, period, options...))
}

// Transaction runs 1 to 128 operations in order, all or nothing. [WithOnce] and each source of a draw
// count as one of them.
//
// Options: [WithOnce], [WithRequestID].
func (c *Client) Transaction(ctx context.Context, ops []Op, options ...Option) (TransactionResult, error) {
	o, failure := optionsOf(options, "WithOnce", "WithRequestID")
	if failure != nil {
		return TransactionResult{FailedIndex: -1}, failure
	}
	for i, op := range ops {
		if op.failure != nil {
			return TransactionResult{FailedIndex: -1}, errorf(op.failure.Code, "ops[%d]: %s", i, op.failure.Message)
		}
		if op.requestID != "" || op.once != nil {
			return TransactionResult{FailedIndex: -1}, errorf(ErrInvalidArgument, "ops[%d] has WithRequestID or WithOnce; give that to the transaction", i)
		}
	}
	result, failure := c.transact(ctx, ops, o.once, o.requestID)
	return result, asError(failure)
}

// transact takes valid operations.
func (c *Client) transact(ctx context.Context, ops []Op, once *event, requestID string) (TransactionResult, *Error) {
	result := TransactionResult{FailedIndex: -1}
	if once != nil {
		first := once.op()
		if first.failure != nil {
			return result, first.failure
		}
		return withoutOnce(c.transact(ctx, append([]Op{first}, ops...), nil, requestID))
	}
	l, operations := c.reads, make([]*atomicv1.Operation, len(ops))
	for i, op := range ops {
		if operations[i] = op.operation; op.operation.GetGet() == nil || requestID != "" {
			l = c.writes
		}
	}
	one, failure := transactionCall(operations, requestID)
	if failure == nil {
		failure = c.call(ctx, l, one, ordinary)
	}
	if failure != nil {
		return result, failure
	}
	response := one.response.GetTransaction()
	if response == nil || len(response.Results) != len(ops) {
		return result, wrongResponse()
	}
	result = TransactionResult{Applied: response.GetApplied(), FailedIndex: indexOf(response.FailedIndex), Results: make([]any, len(ops))}
	for i, each := range response.Results {
		result.Results[i] = resultOf(each)
	}
	return result, nil
}

func transactionCall(operations []*atomicv1.Operation, requestID string) (*call, *Error) {
	transaction := &atomicv1.TransactionRequest{Operations: operations, RequestId: requestID}
	numbers := len(operations)
	for _, operation := range operations {
		numbers += len(operation.GetDraw().GetSources())
	}
	return newCall(&atomicv1.SessionCall{Request: &atomicv1.SessionCall_Transaction{Transaction: transaction}}, numbers)
}

// transactOne runs an operation as a transaction that its caller does not know of.
func transactOne[Result any](ctx context.Context, c *Client, op Op, ofDuplicate Result) (none Result, _ error) {
	if op.failure != nil {
		return none, op.failure
	}
	result, failure := c.transact(ctx, []Op{op}, op.once, op.requestID)
	if failure != nil {
		failure.Message = positionPrefix.ReplaceAllString(failure.Message, "")
		return none, failure
	}
	if result.Duplicate {
		return ofDuplicate, nil
	}
	return resultAs[Result](result.Results[0])
}

func batchOf(operation *atomicv1.Operation, requestID string) *atomicv1.SessionCall {
	batch := &atomicv1.BatchRequest{Operations: []*atomicv1.Operation{operation}, RequestId: requestID}
	return &atomicv1.SessionCall{Request: &atomicv1.SessionCall_Batch{Batch: batch}}
}

func execute[Result any](ctx context.Context, c *Client, op Op) (none Result, _ error) {
	one, failure := op.call()
	if failure != nil {
		return none, failure
	}
	l, kind := c.writes, ordinary
	if op.operation.GetGet() != nil {
		l = c.reads
	} else if throttle := op.operation.GetThrottle(); throttle.GetCost() < 0 || throttle.GetAllowDebt() {
		// A refund and a debt are settlements.
		kind = patient
	}
	if failure := c.call(ctx, l, one, kind); failure != nil {
		return none, failure
	}
	return resultAs[Result](resultOf(one.result))
}

func resultAs[Result any](value any) (Result, error) {
	result, ok := value.(Result)
	if !ok {
		return result, wrongResponse()
	}
	return result, nil
}
