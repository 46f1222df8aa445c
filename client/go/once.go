package atomicraft

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"time"
)

var operationPosition = regexp.MustCompile(`^operations\[(\d+)\]`)

type event struct {
	id  string
	ttl time.Duration
}

// marker returns the first operation of an event's transaction. Every client derives the same key.
func (e *event) marker(ops []Op) Op {
	if e.id == "" || e.ttl < time.Millisecond || e.ttl >= Forever {
		return Op{failure: errorf(ErrInvalidArgument, "WithOnce needs the event's ID, and how long to remember it, from 1 ms to 100 years")}
	}
	if len(ops) == 0 || len(ops) >= operationsMax {
		return Op{failure: errorf(ErrInvalidArgument, "the transaction has %d operations; with WithOnce, use 1 to %d", len(ops), operationsMax-1)}
	}
	keys := make([]string, len(ops))
	for i, op := range ops {
		keys[i] = op.key
	}
	slices.Sort(keys)
	var hashed []byte
	for _, text := range slices.Insert(slices.Compact(keys), 0, e.id) {
		hashed = append(binary.BigEndian.AppendUint32(hashed, uint32(len(text))), text...)
	}
	hash := sha256.Sum256(hashed)
	return OpCreate("once:"+base64.RawURLEncoding.EncodeToString(hash[:16]), 1, WithTTL(e.ttl))
}

// withoutMarker returns the outcome of an event's transaction as its caller has written it.
func withoutMarker(result TransactionResult, failure *Error) (TransactionResult, *Error) {
	switch {
	case failure != nil:
		if match := operationPosition.FindStringSubmatch(failure.Message); match != nil {
			position, _ := strconv.Atoi(match[1])
			subject := fmt.Sprintf("operations[%d]", position-1)
			if position == 0 {
				subject = "the marker of WithOnce"
			}
			failure.Message = subject + failure.Message[len(match[0]):]
		}
	case result.FailedIndex == 0:
		result = TransactionResult{Applied: true, Duplicate: true, FailedIndex: -1}
	default:
		result.FailedIndex, result.Results = max(result.FailedIndex-1, -1), result.Results[1:]
	}
	return result, failure
}
