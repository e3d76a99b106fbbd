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

// run brings operations to an end: done, or with a failure that is the caller's to handle.
//
//	queued → sent → answered ──────────────────────────────▶ done, or failed for good
//	  ▲              │ the node, or the way to it, has failed
//	  └── a moment ──┘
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
		k.operations, delay = c.repeatable(k.operations, attempt, deadline)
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
	c.conclude(operations)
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
}

func (c *Client) dequeue(o *operation) {
	c.queue.remove(o)
	c.queued.Add(-1)
}

// signal wakes a lane.
func (c *Client) signal() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// settle says what came of an attempt. It returns calls that are over, to be told without the lock that the caller holds.
func (c *Client) settle(o *operation, failure *Error, over []*call) []*call {
	o.settled, o.lane, o.failure = true, nil, failure
	if failure != nil && failure.Code == commitTimeout {
		o.doubtful = true
	}
	if failure == nil && o.sequence > 0 {
		c.identity.resolve(o.sequence)
		o.sequence = 0
	}
	o.call.left--
	if o.call.left > 0 {
		return over
	}
	return append(over, o.call)
}

func tell(over []*call) {
	for _, k := range over {
		k.done <- struct{}{}
	}
}

// withdraw takes back what is not settled, since its time is up.
func (c *Client) withdraw(k *call, cause error) {
	sent := map[*lane]bool{}
	c.mu.Lock()
	isOver := k.left == 0
	for _, o := range k.operations {
		if o.settled {
			continue
		}
		o.settled = true
		where := "waiting to be sent"
		switch {
		case o.lane != nil:
			where = "sent to " + o.lane.address + ", no answer"
			sent[o.lane] = true
			o.lane.forget(o)
			o.doubtful = o.isWrite()
		default:
			c.dequeue(o)
			if reasons := c.reasons(); reasons != "" {
				where = "no node can be reached (" + reasons + ")"
			}
		}
		o.failure = ended(cause, where)
	}
	c.mu.Unlock()
	if isOver {
		<-k.done
	}
	// The caller may change the value, or use it for something else, as soon as the call returns.
	for lane := range sent {
		lane.encoding.Lock()
		lane.encoding.Unlock() //nolint:staticcheck // only waits
	}
}

// forget leaves a mark for each row that will be answered.
func (l *lane) forget(o *operation) {
	mark := forgottenRead
	if o.isWrite() {
		mark = forgottenWrite
	}
	for i := range o.rows {
		if id := o.id + uint32(i); l.sent[id] == o {
			l.sent[id] = mark
		}
	}
	o.lane = nil
}

// repeatable gives those operations that can be tried again in time, and how long to wait before.
func (c *Client) repeatable(operations []*operation, attempt int, deadline time.Time) ([]*operation, time.Duration) {
	var again []*operation
	var longest time.Duration
	for _, o := range operations {
		if o.failure == nil {
			continue
		}
		delay := o.failure.RetryAfter
		switch o.failure.Code {
		case ErrNotLeader, ErrUnavailable, commitTimeout, ErrDeadlineExceeded:
			if delay == 0 {
				delay = backoffOf(attempt, retryMin, retryMax)
			}
		case ErrQuorumUnavailable, ErrResourceExhausted:
			// This attempt was not done, but an earlier one may have been: only another can tell.
			if delay == 0 && o.doubtful {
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

// conclude gives up what has failed, and tells the truth about writes that may have been applied.
func (c *Client) conclude(operations []*operation) {
	for _, o := range operations {
		if o.failure == nil {
			continue
		}
		if o.sequence > 0 {
			c.mu.Lock()
			c.identity.resolve(o.sequence)
			c.mu.Unlock()
		}
		if o.doubtful && !o.failure.Code.isVerdict() {
			o.failure = &Error{
				Code:    ErrOutcomeUnknown,
				Message: "The write may or may not have been applied. " + o.failure.Message,
				cause:   o.failure.cause,
			}
		}
	}
}

// backoffOf doubles with each failure, less a random half. The first retry is at once.
func backoffOf(failures int, shortest, longest time.Duration) time.Duration {
	if failures == 0 {
		return 0
	}
	delay := min(longest, shortest<<min(failures-1, 20))
	return delay/2 + rand.N(delay/2)
}
