package atomicraft

import (
	"cmp"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/types/known/durationpb"

	"atomicraft.dev/client/go/atomicv1"
)

const keyBytesMax = 512

// An Op is one operation of a [Client.Transaction]. It takes the options of the method with the same
// name, apart from [WithOnce] and [WithRequestID].
type Op struct {
	operation *atomicv1.Operation
	key       string
	requestID string
	once      *event
	failure   *Error
}

// newOp checks only what could fail a whole batch. The server checks the rest.
func newOp(key string, o options, failure *Error, operation *atomicv1.Operation) Op {
	return Op{operation, key, o.requestID, o.once, cmp.Or(checkKey(key), failure)}
}

func checkKey(key string) *Error {
	if len(key) > keyBytesMax || !utf8.ValidString(key) {
		return errorf(ErrInvalidArgument, "the key is too long or not UTF-8; use 1 to %d bytes of UTF-8", keyBytesMax)
	}
	return nil
}

func (op Op) call() (*call, *Error) {
	if op.failure != nil {
		return nil, op.failure
	}
	if op.requestID != "" {
		return newCall(batchOf(op.operation, op.requestID), 1)
	}
	return &call{operation: op.operation, load: load{1, 1, len(op.key) + overheadBytes}}, nil
}

// OpAdd is [Client.Add]. Its result is an [AddResult].
func OpAdd(key string, delta int64, options ...Option) Op {
	o, failure := optionsOf(options, "WithMin", "WithMax", "WithSaturate", "WithTTL", "WithOnce", "WithRequestID")
	add := &atomicv1.AddRequest{Name: key, Delta: &delta, Min: o.min, Max: o.max, Ttl: o.ttl}
	if o.saturate {
		return newOp(key, o, failure, &atomicv1.Operation{Request: &atomicv1.Operation_SaturatingAdd{SaturatingAdd: add}})
	}
	return newOp(key, o, failure, &atomicv1.Operation{Request: &atomicv1.Operation_Add{Add: add}})
}

// OpGet is [Client.Lookup]. Its result is a [LookupResult].
func OpGet(key string) Op {
	get := &atomicv1.GetRequest{Name: key}
	return newOp(key, options{}, nil, &atomicv1.Operation{Request: &atomicv1.Operation_Get{Get: get}})
}

// OpExchange is [Client.Exchange]. Its result is a [ChangeResult].
func OpExchange(key string, value int64, options ...Option) Op {
	return opExchange(key, value, false, options)
}

// OpCreate is [Client.Create]. Its result is a [ChangeResult].
func OpCreate(key string, value int64, options ...Option) Op {
	return opExchange(key, value, true, options)
}

func opExchange(key string, value int64, ifAbsent bool, options []Option) Op {
	o, failure := optionsOf(options, "WithTTL", "WithRequestID")
	exchange := &atomicv1.ExchangeRequest{Name: key, Value: &value, Ttl: o.ttl, IfAbsent: ifAbsent}
	return newOp(key, o, failure, &atomicv1.Operation{Request: &atomicv1.Operation_Exchange{Exchange: exchange}})
}

// OpCompareExchange is [Client.CompareExchange]. Its result is a [ChangeResult].
func OpCompareExchange(key string, expectedValue, newValue int64, options ...Option) Op {
	o, failure := optionsOf(options, "WithRequestID")
	swap := &atomicv1.CompareExchangeRequest{Name: key, ExpectedValue: &expectedValue, NewValue: &newValue}
	return newOp(key, o, failure, &atomicv1.Operation{Request: &atomicv1.Operation_CompareExchange{CompareExchange: swap}})
}

// OpDelete is [Client.Delete]. Its result is a [ChangeResult].
func OpDelete(key string, options ...Option) Op {
	o, failure := optionsOf(options, "WithExpectedValue", "WithRequestID")
	remove := &atomicv1.DeleteRequest{Name: key, ExpectedValue: o.expected}
	return newOp(key, o, failure, &atomicv1.Operation{Request: &atomicv1.Operation_Delete{Delete: remove}})
}

// OpExpire is [Client.Expire]. Its result is a [LookupResult].
func OpExpire(key string, ttl time.Duration, options ...Option) Op {
	o, failure := optionsOf(options, "WithRequestID")
	expire := &atomicv1.ExpireRequest{Name: key}
	if ttl < Forever {
		expire.Ttl = durationpb.New(ttl)
	}
	return newOp(key, o, failure, &atomicv1.Operation{Request: &atomicv1.Operation_Expire{Expire: expire}})
}

// OpThrottle is [Client.Throttle]. Its result is a [ThrottleResult].
func OpThrottle(key string, count int64, period time.Duration, options ...Option) Op {
	o, failure := optionsOf(options, "WithCost", "WithBurst", "WithAllowDebt", "WithRequestID")
	throttle := &atomicv1.ThrottleRequest{
		Name: key, Count: &count, Period: durationpb.New(period), Cost: o.cost, Burst: o.burst, AllowDebt: o.allowDebt,
	}
	return newOp(key, o, failure, &atomicv1.Operation{Request: &atomicv1.Operation_Throttle{Throttle: throttle}})
}
