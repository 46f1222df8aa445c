package atomicraft

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"time"

	"atomicraft.dev/client/go/atomicv1"
)

// The position in a batch means nothing to the caller of one operation.
var positionPrefix = regexp.MustCompile(`^operations\[\d+\]\.((\w+\.)?name or id: )?`)

// A message is the calls that share a gRPC call, with all their attempts. Only its sender changes it,
// apart from awaited. Its methods need the lane's mutex, except for send, resend and number.
type message struct {
	lane     *lane
	load     load
	patience time.Duration
	parts    []*part // Those without a result.
	plain    *part
	awaited  int
	burst    *burst
	// ctx ends when no call is awaited, or Close stops waiting.
	ctx    context.Context
	cancel context.CancelFunc
	// The parts keep their numbers for as long as the session lasts.
	session *session
	first   uint64
}

// A part is one SessionCall: a request, or the batch of all plain operations.
type part struct {
	message  *message
	calls    []*call
	sequence uint64
	// sentAt is the start of the first attempt. A resend returns the stored result and restarts no TTL.
	sentAt time.Time
	// These are false for reads. An attempt that has ended may be applied: under the present numbers
	// if isInDoubt, and in a lost session if isRepeated.
	isInFlight, isInDoubt, isRepeated bool
	// isShortened is whether operations were taken out after an attempt.
	isShortened bool
}

func (p *part) mayBeApplied() bool { return p.isInDoubt || p.isRepeated }

func newMessage(l *lane) *message {
	m := &message{lane: l, patience: silenceMax}
	m.ctx, m.cancel = context.WithCancel(l.client.lingering)
	return m
}

// add returns false if the call does not fit.
func (m *message) add(one *call) bool {
	if !m.load.plus(one.load).fits() {
		return false
	}
	p := m.plain
	if p == nil || one.operation == nil {
		p = &part{message: m}
		m.parts = append(m.parts, p)
	}
	if one.operation != nil {
		m.plain = p
	}
	p.calls, one.part, one.isAwaited = append(p.calls, one), p, true
	m.load, m.patience = m.load.plus(one.load), min(m.patience, cmp.Or(one.patience, silenceMax))
	m.awaited++
	return true
}

func (m *message) stopAwaiting(one *call) {
	if one.isAwaited {
		one.isAwaited = false
		if m.awaited--; m.awaited == 0 {
			m.cancel()
		}
	}
}

func (m *message) resend() {
	for failures := 0; len(m.parts) > 0; failures++ {
		sleep(m.ctx, backoff(failures))
		m.send()
	}
}

// send ends with the first response or final failure. It leaves the parts that need a further attempt.
func (m *message) send() {
	l := m.lane
	// SessionFollowUps has the same encoding.
	sent, response := new(atomicv1.SessionCallsRequest), new(atomicv1.SessionCallsResponse)
	r := &request{method: l.method, message: sent, response: response, route: l.route, isExempt: true, patience: m.patience}
	r.onSend = func() {
		l.mutex.Lock()
		defer l.mutex.Unlock()
		m.fill(sent)
	}
	r.onFailure = func(failure *Error) {
		l.mutex.Lock()
		defer l.mutex.Unlock()
		for _, p := range m.parts {
			m.recordFailure(p, failure)
		}
		m.prune()
	}
	failure := m.number()
	if failure == nil {
		if m.session != nil {
			r.effect, r.epoch = numbered, m.session.epoch
		}
		failure = l.client.send(m.ctx, r)
	}
	if failure == nil && len(response.Results) != len(m.parts) {
		failure = wrongResponse()
		r.onFailure(failure)
	}

	l.mutex.Lock()
	defer l.mutex.Unlock()
	if m.awaited > 1 {
		m.burst = newBurst(m.awaited)
		l.client.burst.Store(m.burst)
	}
	for i, p := range m.parts {
		if failure == nil {
			m.receive(p, response.Results[i], r.epoch)
		} else {
			m.giveUp(p, failure)
		}
	}
	if m.session != nil && m.session.isExpired.Load() {
		m.leaveSession()
	}
	if m.prune(); len(m.parts) == 0 && m.session != nil {
		m.session.release(m.first)
	}
}

// number gives the parts their numbers, unless they have or need none.
func (m *message) number() (failure *Error) {
	if m.lane.numbering == nil || m.session != nil {
		return nil
	}
	if m.session, m.first, failure = m.lane.numbering.take(m.ctx, m.load.numbers, m.patience); failure != nil {
		return failure
	}
	next := m.first
	for _, p := range m.parts {
		p.sequence = next
		for _, one := range p.calls {
			next += uint64(one.load.numbers)
		}
	}
	return nil
}

// fill writes the next attempt.
func (m *message) fill(sent *atomicv1.SessionCallsRequest) {
	m.prune()
	now := time.Now()
	sent.Calls = make([]*atomicv1.SessionCall, len(m.parts))
	for i, p := range m.parts {
		request := p.calls[0].request
		if request == nil {
			batch := &atomicv1.BatchRequest{Operations: make([]*atomicv1.Operation, len(p.calls))}
			for at, one := range p.calls {
				batch.Operations[at] = one.operation
			}
			request = &atomicv1.SessionCall{Request: &atomicv1.SessionCall_Batch{Batch: batch}}
		}
		request.Sequence, sent.Calls[i] = p.sequence, request
		if p.isInFlight = m.session != nil; p.sentAt.IsZero() {
			p.sentAt = now
		}
	}
	if m.session != nil {
		sent.SessionId, sent.LowestPending = m.session.id, m.session.lowestPending()
	}
}

// prune takes out the parts that have ended, and the calls that must no longer be sent.
func (m *message) prune() {
	m.parts = slices.DeleteFunc(m.parts, func(p *part) bool {
		// A part in doubt is resent unchanged or not at all. The others of its message may be resent for hours.
		isFixed := p.isInDoubt && slices.ContainsFunc(p.calls, func(one *call) bool { return one.isAwaited })
		p.calls = slices.DeleteFunc(p.calls, func(one *call) bool {
			switch {
			case isFixed:
				return false
			// A caller that has left was told whether its write may be applied.
			case one.hasLeft:
				m.end(one, errCancelled.withOutcome(p.mayBeApplied()))
			case one.onlyIn != nil && m.session != nil && *one.onlyIn != m.session.epoch:
				m.end(one, recovered(m.lane.client.history.view().lineage))
			default:
				return false
			}
			p.isShortened = !p.sentAt.IsZero()
			return true
		})
		return len(p.calls) == 0
	})
}

func (m *message) receive(p *part, result *atomicv1.SessionCallResult, epoch int) {
	if detail := result.GetFailure(); detail != nil {
		failure := failureOfDetail(detail)
		m.lane.route.trouble.Store(failure)
		if m.recordFailure(p, failure); !isTransient(failure, numbered) {
			m.giveUp(p, failure)
		}
		return
	}
	if detail := result.GetRejection(); detail != nil {
		p.isInFlight, p.isInDoubt = false, false
		m.fail(p, failureOfDetail(detail))
		return
	}
	results := result.GetBatch().GetResults()
	if result.Response == nil || (p == m.plain || p.calls[0].request.GetBatch() != nil) && len(results) != len(p.calls) {
		p.isInDoubt = p.isInFlight
		m.fail(p, wrongResponse())
		return
	}
	for i, one := range p.calls {
		var failure *Error
		if one.response, one.epoch = result, epoch; results != nil {
			one.result = results[i]
		}
		if detail := one.result.GetFailure(); detail != nil {
			failure = failureOfDetail(detail)
			failure.Message = positionPrefix.ReplaceAllString(detail.Message, "")
		}
		m.end(one, failure)
	}
	p.calls = nil
}

// recordFailure ends an attempt.
func (m *message) recordFailure(p *part, failure *Error) {
	p.isInFlight, p.isInDoubt = false, p.isInDoubt || p.isInFlight && failure.MayBeApplied
	// The table of request IDs frees space too slowly for a retry.
	if failure.Reason == "ENOSPC" && hasRequestID(p.calls[0].request) {
		m.fail(p, failure)
	}
}

// giveUp handles a failure that a resend with the same numbers would repeat.
func (m *message) giveUp(p *part, failure *Error) {
	switch {
	case failure.Code == ErrSessionExpired && m.session != nil:
		m.session.isExpired.Store(true)
		// The group would not recognize a write in doubt under other numbers, and could apply it again.
		if p.isInDoubt && len(p.calls) > 0 && !p.calls[0].isRepeatable {
			m.fail(p, failure)
		}
	case failure.Code == ErrInvalidArgument && p.isShortened && m.session != nil:
		// The session rejects numbers that it has applied with other operations.
		p.isInDoubt = true
		m.fail(p, errorf(ErrRejected, "a proxy has delivered the write twice, and its result is lost; check the counter"))
	default:
		m.fail(p, failure)
	}
}

// leaveSession prepares the remaining parts for new numbers.
func (m *message) leaveSession() {
	for _, p := range m.parts {
		m.giveUp(p, errorf(ErrSessionExpired, "the group has lost the session, and with it the result of this write; check the counter"))
		if len(p.calls) > 0 {
			p.isRepeated, p.isInDoubt, p.isShortened = p.mayBeApplied(), false, false
		}
	}
	m.session.release(m.first)
	m.session = nil
}

func (m *message) fail(p *part, failure *Error) {
	for _, one := range p.calls {
		m.end(one, failure.withOutcome(p.mayBeApplied()))
	}
	p.calls = nil
}

func (m *message) end(one *call, failure *Error) {
	one.failure, one.burst = failure, m.burst
	m.stopAwaiting(one)
	close(one.done)
}

func hasRequestID(call *atomicv1.SessionCall) bool {
	return cmp.Or(call.GetBatch().GetRequestId(), call.GetTransaction().GetRequestId(),
		call.GetSettle().GetRequestId(), call.GetExtend().GetRequestId()) != ""
}

func wrongResponse() *Error {
	return errorf(ErrRejected, "the server's results do not match the calls; check the address").withOutcome(true)
}
