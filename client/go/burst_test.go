package atomicraft

import (
	"testing"
	"time"
)

func TestMessageWaitsForCallersThatHaveNotRunYet(t *testing.T) {
	b, hasEnded := newBurst(2), make(chan struct{})
	b.end = time.Now().Add(time.Hour)
	go func() { b.wait(); close(hasEnded) }()
	if b.recordAwake(); !b.recordCall() {
		t.Error("no further call is expected after the first of two")
	}
	select {
	case <-hasEnded:
		t.Fatal("the wait has ended before the second caller has run")
	case <-time.After(100 * burstGap):
	}
	// It does not call again.
	b.recordAwake()
	<-hasEnded
}

func TestMessageWaitsNeitherForeverNorAfterTheLastCall(t *testing.T) {
	abandoned, complete := newBurst(2), newBurst(2)
	abandoned.wait()
	complete.end = time.Now().Add(time.Hour)
	complete.recordCall()
	if complete.recordCall() || abandoned.recordCall() {
		t.Error("a further call is expected after the end of a burst")
	}
	complete.wait()
}
