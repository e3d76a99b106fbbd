package norikv

import (
	"context"
	"math/rand/v2"
	"runtime"
	"time"
)

const (
	retryMin = 10 * time.Millisecond
	retryMax = time.Second
)

// run sends and retries the operations of a call until each has succeeded or failed permanently.
//
//	queued → sent → result ──────────────▶ success or permanent error
//	  ▲              │ retryable error or lost stream
//	  └── backoff ───┘
func (c *Client) run(ctx context.Context, k *call) {
	operations := k.operations
	if err := ctx.Err(); err != nil {
		failAll(operations, contextError(err, "nothing was sent"))
		return
	}
	k.traceparent, k.isAdmitted, k.hasAbandoned = traceparentOf(ctx), false, false
	k.started = time.Now()
	var late <-chan time.Time
	deadline, bounded := ctx.Deadline()
	if !bounded {
		deadline = k.started.Add(c.timeout)
		k.timer.Reset(c.timeout)
		defer k.timer.Stop()
		late = k.timer.C
	}
	for attempt := 0; ; attempt++ {
		c.submit(k, deadline)
		var cause error
		select {
		case <-k.done:
		case <-ctx.Done():
			cause = ctx.Err()
		case <-late:
			cause = context.DeadlineExceeded
		}
		if cause != nil {
			c.withdraw(k, cause)
			break
		}
		var delay time.Duration
		k.operations, delay = c.retryable(k.operations, attempt, deadline)
		if len(k.operations) == 0 {
			break
		}
		if err := c.sleep(ctx, delay); err != nil {
			for _, o := range k.operations {
				o.failure = contextError(err, "waiting to retry after: "+o.failure.Message)
			}
			break
		}
	}
	k.operations = operations
	c.finish(k)
	// The garbage collector must not close the client during its last call.
	runtime.KeepAlive(c)
}

// deadlineOf returns the deadline of a call that starts now.
func (c *core) deadlineOf(ctx context.Context) time.Time {
	if deadline, bounded := ctx.Deadline(); bounded {
		return deadline
	}
	return time.Now().Add(c.timeout)
}

// sleep waits for the delay, or until ctx is done or the client is closed. It returns the error of ctx.
func (c *core) sleep(ctx context.Context, delay time.Duration) error {
	if delay > 0 {
		select {
		case <-time.After(delay):
		case <-ctx.Done():
		case <-c.closing:
		}
	}
	return ctx.Err()
}

func failAll(operations []*operation, failure *Error) {
	for _, o := range operations {
		o.failure = failure
	}
}

// submit starts an attempt of the operations of a call, as soon as the limits allow.
func (c *core) submit(k *call, deadline time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k.left = len(k.operations)
	for _, o := range k.operations {
		o.deadline, o.settled, o.failure, o.noQuorum = deadline, false, nil, nil
	}
	if k.isAdmitted {
		c.start(k)
		return
	}
	c.admission.waiting.push(k.operations[0])
	c.admit()
}

// start queues the operations of an admitted call. The caller holds c.mu.
func (c *core) start(k *call) {
	if c.closed {
		for _, o := range k.operations {
			notify(c.settle(o, errClosed, nil))
		}
		return
	}
	for _, o := range k.operations {
		if o.sequence == 0 && o.isWrite() {
			o.sequence = c.identity.next()
		}
		c.route(o)
	}
	if c.refused {
		for _, p := range c.endpoints {
			signal(p.hurry)
		}
	}
}

// signal leaves a token in a channel with room for one.
func signal(tokens chan<- struct{}) {
	select {
	case tokens <- struct{}{}:
	default:
	}
}

// settle takes an operation out of its queue or stream, and records the outcome of its attempt. It appends the call to
// completed if that has no unsettled operations left. The caller holds c.mu, and must notify the completed calls.
func (c *core) settle(o *operation, failure *Error, completed []*call) []*call {
	c.detach(o)
	for _, each := range o.overdue {
		o.abandon(each)
	}
	o.settled, o.failure, o.overdue = true, failure, nil
	if failure == nil {
		c.release(o)
	} else if failure.Code == commitTimeout {
		o.ambiguous = true
	}
	o.call.left--
	if o.call.left > 0 {
		return completed
	}
	return append(completed, o.call)
}

func notify(completed []*call) {
	for _, k := range completed {
		k.done <- struct{}{}
	}
}

// withdraw fails the unsettled operations of a call whose context or timeout has ended.
func (c *core) withdraw(k *call, cause error) {
	c.mu.Lock()
	if k.left == 0 {
		c.mu.Unlock()
		<-k.done
		return
	}
	defer c.mu.Unlock()
	unsent := contextError(cause, "waiting to be sent")
	if reasons := c.reasons(); reasons != "" {
		unsent = contextError(cause, "no node is reachable ("+reasons+")")
		unsent.unreachable = unsent.Code == ErrDeadlineExceeded
	} else if !k.isAdmitted {
		unsent = contextError(cause, c.admission.describe())
	}
	if !k.isAdmitted {
		c.admission.waiting.remove(k.operations[0])
		failAll(k.operations, unsent)
		c.admit()
		return
	}
	for _, o := range k.operations {
		if o.pipeline != nil {
			c.settle(o, contextError(cause, "sent to "+o.pipeline.address+", no response"), nil)
		} else if !o.settled {
			c.settle(o, unsent, nil)
		}
	}
}

// retryable returns the operations that can be retried before the deadline, and the delay before the retry. It follows
// the table "Retries" in the README of norikv-protocol.
func (c *core) retryable(operations []*operation, attempt int, deadline time.Time) ([]*operation, time.Duration) {
	var again []*operation
	var longest time.Duration
	// Drawn once, because the longest of many random delays would always be the same.
	jitter := rand.Float64()
	for _, o := range operations {
		if o.failure == nil || o.failure.final {
			continue
		}
		delay := o.failure.RetryAfter
		if o.lackedRoom = o.failure.Code == ErrResourceExhausted; o.lackedRoom {
			delay += time.Duration(jitter * float64(delay) / 5)
			if o.failure.RetryAfter >= overloadDelay {
				least := min(overloadDelay<<min(o.overloads, 20), overloadDelayMax/2)
				o.overloads++
				// The backoff leaves half of the time for the retry.
				delay = max(delay, min(least+time.Duration(jitter*float64(least)), time.Until(deadline)/2))
			}
		}
		switch o.failure.Code {
		// After ErrUnauthenticated for one operation, its stream is about to end. The next one may have a new token.
		case ErrNotLeader, ErrUnavailable, commitTimeout, ErrDeadlineExceeded, ErrUnauthenticated:
			if delay == 0 {
				delay = backoffOf(attempt, retryMin, retryMax)
			}
		case ErrQuorumUnavailable, ErrResourceExhausted, ErrCancelled:
			// This attempt was not applied, but an earlier one may have been. Only a retry reveals the outcome.
			if delay == 0 && o.ambiguous {
				delay = backoffOf(attempt+1, retryMin, retryMax)
			}
			if delay == 0 {
				continue
			}
		default:
			continue
		}
		if time.Until(deadline) > delay {
			again = append(again, o)
			longest = max(longest, delay)
		}
	}
	return again, longest
}

// finish releases the failed operations of a call, and reports ErrOutcomeUnknown for writes that may have been applied.
func (c *core) finish(k *call) {
	if k.hasAbandoned {
		// Wait for any encoding in progress, because the caller may modify its value as soon as the call returns.
		c.mu.Lock()
		pipelines := c.pipelines
		c.mu.Unlock()
		for _, p := range pipelines {
			p.encoding.Lock()
			p.encoding.Unlock() //nolint:staticcheck // only waits
		}
	}
	for _, o := range k.operations {
		if o.failure == nil {
			continue
		}
		if k.isAdmitted {
			c.mu.Lock()
			c.release(o)
			c.mu.Unlock()
		}
		if o.ambiguous && !o.failure.Code.isDefinitive() {
			o.failure = &Error{
				Code:    ErrOutcomeUnknown,
				Message: "The write may or may not have been applied. " + o.failure.Message,
				cause:   o.failure.cause,
			}
		}
	}
}

// backoffOf doubles with each failure, and jitter removes up to half. The first retry is immediate.
func backoffOf(failures int, shortest, longest time.Duration) time.Duration {
	if failures == 0 {
		return 0
	}
	delay := min(longest, shortest<<min(failures-1, 20))
	return delay/2 + rand.N(delay/2)
}
