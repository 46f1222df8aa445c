package atomicraft

import (
	"runtime"
	"sync/atomic"
	"time"
)

const (
	// burstMax limits how long a message waits for the callers of a burst.
	burstMax = 3 * time.Millisecond
	// Once all callers have woken, this long without a call means that the others will not call soon.
	burstGap = 100 * time.Microsecond
)

// A burst is the callers that got their results together, and may all call again at once. A message
// costs the group far more than a call, so the next one waits for them. A nil burst has no callers.
type burst struct {
	end time.Time
	// These count the callers that have not run yet, and those that have not called again.
	asleep, absent atomic.Int64
	awake          chan struct{}
}

func newBurst(callers int) *burst {
	b := &burst{end: time.Now().Add(burstMax), awake: make(chan struct{})}
	b.asleep.Store(int64(callers))
	b.absent.Store(int64(callers))
	return b
}

func (b *burst) isOpen() bool {
	return b != nil && b.absent.Load() > 0 && time.Until(b.end) > 0
}

// recordAwake notes that a caller has seen its result.
func (b *burst) recordAwake() {
	if b != nil && b.asleep.Add(-1) == 0 {
		close(b.awake)
	}
}

// recordCall notes a new call, and returns whether more are expected.
func (b *burst) recordCall() bool { return b.isOpen() && b.absent.Add(-1) > 0 }

// wait returns when no further call is expected.
func (b *burst) wait() {
	if !b.isOpen() {
		return
	}
	// Unlike yielding, blocking lets this thread take over the callers of one that has no processor.
	select {
	case <-b.awake:
	case <-time.After(time.Until(b.end)):
	}
	for calledAt := time.Now(); b.isOpen() && time.Since(calledAt) < burstGap; {
		absent := b.absent.Load()
		// A timer can take a whole millisecond.
		runtime.Gosched()
		if b.absent.Load() < absent {
			calledAt = time.Now()
		}
	}
}
