package atomicraft

import (
	"log/slog"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"

	"atomicraft.dev/client/go/atomicv1"
)

const (
	// Usage waits for its settlement for reportDelay, so that a short request needs no report.
	reportDelay = time.Second
	reportCheck = 200 * time.Millisecond
	// A group that rejects reports, for example in an older data format, will do so for a while.
	reportPause = 10 * time.Second
)

// A usage is what a holder has spent on each key, and how much of it the group has recorded.
// The mutex of its reservation covers it.
type usage struct {
	totals []int64
	// The group has confirmed recorded. It cannot have more than assumed, so a late charge starts there.
	// Unlike totals, these two are replaced instead of changed.
	recorded, assumed []int64
	// epoch is that in which the group has confirmed recorded.
	epoch int
	// unreportedSince is the time of the oldest Spend that no report has, or zero.
	unreportedSince time.Time
	// isFinal is whether the group has answered that it records nothing more for this reservation.
	isFinal bool
	// reported is closed when the latest report has ended. It is nil before the first.
	reported chan struct{}
}

func newUsage(keys, epoch int) *usage {
	nothing := make([]int64, keys)
	return &usage{totals: slices.Clone(nothing), recorded: nothing, assumed: nothing, epoch: epoch}
}

// A reportPart is the usage of one reservation in a report.
type reportPart struct {
	reservation           *Reservation
	totals, assumedBefore []int64
}

// startReporting makes sure that a goroutine reports the usage of the unsettled reservations.
func (c *Client) startReporting() {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	if !c.isReporting && c.open.Err() == nil {
		c.isReporting = true
		c.running.Go(c.keepReporting)
	}
}

// keepReporting sends usage to the group, so that it outlives the process. One report is in flight
// at a time, and is resent under its numbers until the group responds.
func (c *Client) keepReporting() {
	for pause := reportCheck; ; {
		if sleep(c.open, pause); !c.continueReporting() {
			return
		}
		pause = reportCheck
		// After a lost session, the next report starts a new one. Close leaves the warnings to the settlements.
		if failure := c.reportDueUsage(); failure != nil && failure.Code != ErrSessionExpired && failure.Code != ErrClosed {
			pause = reportPause
			c.reportsRejected.Do(func() {
				slog.Warn("atomicraft: a report of usage has failed, so a process that dies may lose what it has not settled "+
					"(servers record usage from version 0.9.0 and data format 9 on)", "cause", failure.Message)
			})
		}
	}
}

// continueReporting records that the goroutine ends if it has no work.
func (c *Client) continueReporting() bool {
	c.mutex.Lock()
	defer c.mutex.Unlock()
	c.isReporting = false
	for range c.unsettled.Range {
		c.isReporting = c.open.Err() == nil
		break
	}
	return c.isReporting
}

// reportDueUsage sends as many reports as the usage needs, and stops at the first that fails.
func (c *Client) reportDueUsage() *Error {
	dueAt, epoch := time.Now().Add(-reportDelay), c.history.currentEpoch()
	var parts []reportPart
	numbers, reported := 0, make(chan struct{})
	for key := range c.unsettled.Range {
		r := key.(*Reservation)
		if numbers+1+len(r.holds) > messageNumbersMax {
			if failure := c.report(parts, numbers, reported); failure != nil {
				return failure
			}
			parts, numbers, reported = nil, 0, make(chan struct{})
		}
		if part, isDue := r.beginReport(dueAt, epoch, reported); isDue {
			parts, numbers = append(parts, part), numbers+1+len(r.holds)
		}
	}
	if len(parts) == 0 {
		return nil
	}
	return c.report(parts, numbers, reported)
}

func (c *Client) report(parts []reportPart, numbers int, reported chan<- struct{}) *Error {
	defer close(reported)
	report := new(atomicv1.ReportUsageRequest)
	for _, part := range parts {
		report.Usages = append(report.Usages, &atomicv1.ReportUsageRequest_Usage{ReservationId: part.reservation.ID, Totals: part.totals})
	}
	request := &atomicv1.SessionCall{Request: &atomicv1.SessionCall_ReportUsage{ReportUsage: report}}
	one := &call{request: request, load: load{1, numbers, proto.Size(request) + overheadBytes}}
	failure := c.followUps.finish(one)
	results := one.response.GetReportUsage().GetResults()
	if failure == nil && len(results) != len(parts) {
		failure = wrongResponse()
	}
	for i, part := range parts {
		switch {
		case failure == nil:
			part.end(results[i], one.epoch)
		case failure.Reason == "UPGRADE_PENDING":
			// A group in an older format has recorded no attempt, not even one that has lost its reply.
			part.end(atomicv1.ReportUsageResponse_RESULT_NOT_RECORDED, one.epoch)
		default:
			part.fail(failure)
		}
	}
	return failure
}

// beginReport takes the usage into a report if the group lacks some that was spent by dueAt.
func (r *Reservation) beginReport(dueAt time.Time, epoch int, reported chan struct{}) (_ reportPart, isDue bool) {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	u := r.usage
	if u.epoch < epoch {
		// A recovery can lose reports that the group had confirmed.
		u.epoch, u.recorded, u.unreportedSince = epoch, make([]int64, len(u.totals)), dueAt
	}
	if r.settlement != nil || u.isFinal || u.unreportedSince.After(dueAt) || slices.Equal(u.totals, u.recorded) {
		return reportPart{}, false
	}
	part := reportPart{r, slices.Clone(u.totals), u.assumed}
	u.assumed, u.unreportedSince, u.reported = part.totals, time.Time{}, reported
	return part, true
}

func (p reportPart) fail(failure *Error) {
	r := p.reservation
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if !failure.MayBeApplied {
		r.usage.assumed = p.assumedBefore
	}
}

func (p reportPart) end(result atomicv1.ReportUsageResponse_Result, epoch int) {
	r, u := p.reservation, p.reservation.usage
	r.mutex.Lock()
	defer r.mutex.Unlock()
	switch result {
	case atomicv1.ReportUsageResponse_RESULT_RECORDED:
		u.recorded, u.epoch = p.totals, epoch
	case atomicv1.ReportUsageResponse_RESULT_GONE:
		u.assumed, u.isFinal = p.assumedBefore, true
		// The holder's own settlement can overtake a report.
		if r.settlement == nil {
			r.lease.foundGone()
		}
	default:
		// The reservation has no room for usage, so no earlier report was recorded either.
		u.assumed, u.isFinal = u.recorded, true
	}
}

// usageNow returns a copy of the usage, which is empty before the first Spend.
func (r *Reservation) usageNow() usage {
	r.mutex.Lock()
	defer r.mutex.Unlock()
	if r.usage == nil {
		return usage{}
	}
	return *r.usage
}
