package atomicraft

import (
	"time"

	"google.golang.org/protobuf/types/known/durationpb"

	"atomicraft.dev/client/go/atomicv1"
)

// Forever is the TTL of a key that does not expire, and the wait for a cost above the burst.
// It is longer than any other duration in a result, and does not overflow when it is rounded up.
const Forever = 250 * 365 * 24 * time.Hour

// AddResult is the state of a counter after an add.
type AddResult struct {
	// Applied is false if the sum would be outside the bounds; nothing has changed then.
	Applied bool
	Value   int64
	// Added is the change of the value. It is set only with [WithSaturate].
	Added  int64
	Exists bool
	TTL    time.Duration
	// Duplicate is true if [WithOnce] has found the event counted. Only Applied is set then.
	Duplicate bool
}

// LookupResult is the state of a counter.
type LookupResult struct {
	Value  int64
	Exists bool
	TTL    time.Duration
}

// ChangeResult is the state of a counter before a write.
type ChangeResult struct {
	// Applied is false if the condition of the write has failed; nothing has changed then.
	Applied  bool
	OldValue int64
	Existed  bool
}

// ThrottleResult is the state of a token bucket after a call.
type ThrottleResult struct {
	// Applied is false if the bucket holds less than the cost; nothing has changed then.
	Applied   bool
	Remaining int64
	// RetryAfter is the time until the same call can succeed, and ResetAfter until the bucket is full.
	// RetryAfter is [Forever] if the cost is above the burst.
	RetryAfter, ResetAfter time.Duration
}

// RetryAfterSeconds rounds RetryAfter up, as for the header Retry-After. If the cost is above the
// burst, no wait helps, and canSucceed is false.
func (r ThrottleResult) RetryAfterSeconds() (seconds int64, canSucceed bool) {
	if r.RetryAfter >= Forever {
		return 0, false
	}
	return int64((r.RetryAfter + time.Second - 1) / time.Second), true
}

// TransactionResult is the result of [Client.Transaction].
type TransactionResult struct {
	// Applied is false if a bound or condition has failed; nothing has changed then.
	Applied bool
	// FailedIndex is the position of the operation that has failed, or -1.
	FailedIndex int
	// Results has a value for each operation, of the type that its constructor names.
	Results []any
	// Duplicate is true if [WithOnce] has found the event counted. Applied is true then, and Results is empty.
	Duplicate bool
}

func resultOf(result *atomicv1.OperationResult) any {
	switch response := result.GetResponse().(type) {
	case *atomicv1.OperationResult_Add:
		r := response.Add
		return AddResult{r.GetApplied(), r.GetValue(), r.GetAdded(), r.GetExists(), durationOf(r.GetTtl()), false}
	case *atomicv1.OperationResult_Draw:
		r := response.Draw
		return DrawResult{r.GetApplied(), r.GetAmounts(), r.GetValues(), false}
	case *atomicv1.OperationResult_Get:
		r := response.Get
		return LookupResult{r.GetValue(), r.GetExists(), durationOf(r.GetTtl())}
	case *atomicv1.OperationResult_Expire:
		r := response.Expire
		return LookupResult{r.GetValue(), r.GetExists(), durationOf(r.GetTtl())}
	case *atomicv1.OperationResult_Exchange:
		r := response.Exchange
		return ChangeResult{r.GetApplied(), r.GetOldValue(), r.GetExisted()}
	case *atomicv1.OperationResult_CompareExchange:
		r := response.CompareExchange
		return ChangeResult{r.GetExchanged(), r.GetOldValue(), r.GetExisted()}
	case *atomicv1.OperationResult_Delete:
		r := response.Delete
		return ChangeResult{r.GetApplied(), r.GetOldValue(), r.GetExisted()}
	case *atomicv1.OperationResult_Throttle:
		r := response.Throttle
		return ThrottleResult{r.GetApplied(), r.GetRemaining(), durationOf(r.GetRetryAfter()), r.GetResetAfter().AsDuration()}
	}
	return nil
}

func durationOf(duration *durationpb.Duration) time.Duration {
	if duration == nil {
		return Forever
	}
	return duration.AsDuration()
}

func indexOf(failed *uint32) int {
	if failed == nil {
		return -1
	}
	return int(*failed)
}
