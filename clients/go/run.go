package norikv

import (
	"context"
	"math/rand/v2"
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
	var late <-chan time.Time
	deadline, bounded := ctx.Deadline()
	if !bounded {
		deadline = time.Now().Add(c.timeout)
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
		if delay > 0 {
			pause := time.NewTimer(delay)
			select {
			case <-pause.C:
			case <-ctx.Done():
				pause.Stop()
			}
		}
	}
	k.operations = operations
	c.finish(operations)
}

// submit queues the operations of a call.
func (c *Client) submit(k *call, deadline time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	k.left = len(k.operations)
	if c.closed {
		for _, o := range k.operations {
			o.failure = errClosed
		}
		k.left = 0
		k.done <- struct{}{}
		return
	}
	for _, o := range k.operations {
		if o.sequence == 0 && o.isWrite() {
			o.sequence = c.identity.next()
		}
		o.deadline, o.settled, o.failure = deadline, false, nil
		c.queue.push(o)
		c.queued.Add(1)
	}
	c.signal()
	if c.refused {
		for _, p := range c.pipelines {
			select {
			case p.hurry <- struct{}{}:
			default:
			}
		}
	}
}

func (c *Client) dequeue(o *operation) {
	c.queue.remove(o)
	c.queued.Add(-1)
}

// signal wakes a pipeline.
func (c *Client) signal() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// settle records the outcome of an attempt, and appends its call to completed if that has no unsettled operations left.
// The caller holds c.mu, and must notify the completed calls after releasing it.
func (c *Client) settle(o *operation, failure *Error, completed []*call) []*call {
	o.settled, o.pipeline, o.failure = true, nil, failure
	if failure != nil && failure.Code == commitTimeout {
		o.ambiguous = true
	}
	if failure == nil && o.sequence > 0 {
		c.identity.resolve(o.sequence)
		o.sequence = 0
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
func (c *Client) withdraw(k *call, cause error) {
	sent := map[*pipeline]bool{}
	c.mu.Lock()
	isComplete := k.left == 0
	for _, o := range k.operations {
		if o.settled {
			continue
		}
		o.settled = true
		where := "waiting to be sent"
		switch {
		case o.pipeline != nil:
			where = "sent to " + o.pipeline.address + ", no response"
			sent[o.pipeline] = true
			o.pipeline.abandon(o)
			o.ambiguous = o.isWrite()
		default:
			c.dequeue(o)
			if reasons := c.reasons(); reasons != "" {
				where = "no node is reachable (" + reasons + ")"
			}
		}
		o.failure = contextError(cause, where)
	}
	c.mu.Unlock()
	if isComplete {
		<-k.done
	}
	// Wait for any encoding in progress, because the caller may modify its value as soon as the call returns.
	for p := range sent {
		p.encoding.Lock()
		p.encoding.Unlock() //nolint:staticcheck // only waits
	}
}

// abandon replaces the in-flight rows of an operation with markers.
func (p *pipeline) abandon(o *operation) {
	mark := abandonedRead
	if o.isWrite() {
		mark = abandonedWrite
	}
	for i := range o.rows {
		if id := o.id + uint32(i); p.sent[id] == o {
			p.sent[id] = mark
		}
	}
	o.pipeline = nil
}

// retryable returns the operations that can be retried before the deadline, and the delay before the retry.
func (c *Client) retryable(operations []*operation, attempt int, deadline time.Time) ([]*operation, time.Duration) {
	var again []*operation
	var longest time.Duration
	for _, o := range operations {
		if o.failure == nil || o.failure.final {
			continue
		}
		delay := o.failure.RetryAfter
		switch o.failure.Code {
		// After ErrUnauthenticated for one operation, its stream is about to end. The next one may have a new token.
		case ErrNotLeader, ErrUnavailable, commitTimeout, ErrDeadlineExceeded, ErrUnauthenticated:
			if delay == 0 {
				delay = backoffOf(attempt, retryMin, retryMax)
			}
		case ErrQuorumUnavailable, ErrResourceExhausted:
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

// finish resolves the sequences of failed writes, and reports ErrOutcomeUnknown for those that may have been applied.
func (c *Client) finish(operations []*operation) {
	for _, o := range operations {
		if o.failure == nil {
			continue
		}
		if o.sequence > 0 {
			c.mu.Lock()
			c.identity.resolve(o.sequence)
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
