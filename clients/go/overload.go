package norikv

import "time"

const (
	// An overloaded node requests at least this delay.
	overloadDelay    = 500 * time.Millisecond
	overloadDelayMax = 4 * time.Second

	copiesMax        = 1000
	successesPerCopy = 10

	// The estimate is the least response time within about this long, so that one slow operation does not raise it.
	estimatePeriod = 100 * time.Millisecond
	// After so long without a result, the estimate says nothing about the present.
	estimateValid = 2 * time.Second
	// A node refuses an operation that has waited, and has less than this left.
	nodeMargin = 250 * time.Millisecond
)

// copyBudget keeps an overloaded leader from getting all its overdue operations a second time. core.mu guards it.
type copyBudget struct{ owedSuccesses int }

func (b *copyBudget) take() bool {
	if b.owedSuccesses > (copiesMax-1)*successesPerCopy {
		return false
	}
	b.owedSuccesses += successesPerCopy
	return true
}

// earn records a success. A copy that returns first was useful and costs nothing, so all operations can leave a stalled
// node.
func (b *copyBudget) earn(isCopy bool) {
	if isCopy {
		b.owedSuccesses -= successesPerCopy
	} else {
		b.owedSuccesses--
	}
	b.owedSuccesses = max(0, b.owedSuccesses)
}

// responseTime keeps a stream under backpressure from sending operations that would only time out.
//
// If callers submit more than a node completes, the queue grows until each operation leaves it just before its
// deadline. The node would then spend its time on requests that no caller awaits.
type responseTime struct {
	estimate, least time.Duration
	// resumed is when results resumed after a pause.
	periodStart, last, resumed time.Time
}

// observe records a success.
func (r *responseTime) observe(sent, now time.Time) {
	if now.Sub(r.last) >= estimateValid {
		*r = responseTime{resumed: now}
	}
	r.last = now
	// What has waited out a stall or an election does not show how long the next operation takes.
	if sent.Before(r.resumed) {
		return
	}
	if took := now.Sub(sent); r.least == 0 || took < r.least {
		r.least = took
	}
	if now.Sub(r.periodStart) >= estimatePeriod {
		r.estimate, r.least, r.periodStart = r.least, 0, now
	}
}

// isTooLate is false for an operation with three quarters of its time left, which keeps the estimate current.
func (r *responseTime) isTooLate(o *operation, now time.Time) bool {
	waited := now.Sub(o.call.started)
	needed := min(waited/2, nodeMargin)
	if now.Sub(r.last) < estimateValid {
		needed += r.estimate * 5 / 4
	}
	return o.deadline.Sub(now) < min(3*waited, needed)
}
