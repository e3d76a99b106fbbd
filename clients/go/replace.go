package norikv

import (
	"context"
	"errors"
	"slices"
	"time"
)

// This file replaces the stream to an endpoint without ending it first. The endpoint may lead to several nodes, or the
// connection may be dead although its node is not. See "Replacing a connection" in docs/sdks/failures.md.
//
//  1. redial starts a second pipeline to the same address, the candidate.
//  2. The candidate takes the endpoint's place once its stream is open, unless its node is not ready or the old stream
//     has recovered. It gets a copy of each unanswered operation.
//  3. The results of the old stream still count. Its monitor ends it when none is awaited.
//
// Unless noted, callers hold core.mu.

const (
	// A stream is stalled when it has owed a result for this long, and at most as long again for uploads.
	stallAfter = 2 * time.Second
	// The time between two refusals counts towards a stall if it is shorter than this.
	refusalGapMax = 1500 * time.Millisecond
	// A candidate is abandoned when the next is due, so it gets redialMin and the round trips of a handshake.
	redialMin           = time.Second
	handshakeRoundTrips = 8
	redialMax           = 8 * time.Second
	redialReset         = 5 * time.Second
)

var (
	errReplaced = errors.New("a new connection has replaced it")
	errUnready  = errors.New("the node is not ready")
)

// replacement is the part that a pipeline plays in replacing a stream.
type replacement struct {
	// replaces is set while this pipeline is the candidate of another, and candidate on that other.
	replaces, candidate *pipeline
	// cancel ends a candidate.
	cancel     context.CancelFunc
	isReplaced bool
	redials    redialBackoff
	// refused holds the operations that no node had a quorum for, while they wait for the candidate.
	refused queue
	// owed is how long a result has been due since the last one. Health checks do not count: a proxy may send them to
	// other nodes.
	owed      time.Duration
	isStalled bool
	refusedAt time.Time
	// hasOwed means that a result has been due since the last redial without operations.
	hasOwed bool
	// needsQuorum means that stale reads prove nothing, because another operation has been sent since the last result.
	needsQuorum bool
}

// redialBackoff spaces the candidates of one endpoint. Each waits as long as all earlier ones have, up to redialMax.
// It starts over when none has been wanted for redialReset.
type redialBackoff struct{ wanted, first, due time.Time }

func (b *redialBackoff) take(now time.Time, shortest time.Duration) bool {
	if now.Sub(b.wanted) > redialReset {
		b.first, b.due = now, now
	}
	if b.wanted = now; now.Before(b.due) {
		return false
	}
	b.due = now.Add(max(shortest, min(now.Sub(b.first), redialMax)))
	return true
}

// noteResult records whether a result shows that the node serves operations.
func (p *pipeline) noteResult(o *operation, failure *Error) {
	if failure != nil && failure.Code.isRefusal() {
		now := time.Now()
		if gap := now.Sub(p.refusedAt); gap < refusalGapMax {
			p.owed += gap
		}
		p.refusedAt, p.isStalled = now, p.isStalled || p.owed >= stallAfter
		p.redialIfLast()
	} else if !p.needsQuorum || !o.isStale() {
		p.owed, p.isStalled, p.needsQuorum, p.refusedAt = 0, false, false, time.Time{}
	}
}

// isRefusal reports whether the code says nothing about an operation, only that this node cannot serve it now.
func (c Code) isRefusal() bool {
	return c == ErrUnavailable || c == ErrNotLeader || c == ErrQuorumUnavailable || c == commitTimeout ||
		c == ErrDeadlineExceeded || c == ErrCancelled
}

// checkProgress runs at each tick. It redials for a stream that is silent or stalled, and ends a replaced one.
func (m *monitor) checkProgress() {
	if m.isReplaced {
		for _, o := range m.sent {
			if o != abandonedWithValue && o != abandonedWithoutValue {
				return
			}
		}
		m.end(errReplaced)
		return
	}
	if m.transferredAt > 0 && m.clock-m.transferredAt <= tick {
		m.owed, m.isStalled = 0, false
	}
	transfer := min(time.Duration(m.backlog)*(time.Second/slowLinkBytesPerSecond), stallAfter)
	for _, o := range m.sent {
		waited := m.clock - o.progress.clock
		if o.pipeline != m.pipeline || (waited <= o.wait && m.state != silent) {
			continue
		}
		m.owed, m.hasOwed = m.owed+tick, true
		m.isStalled = m.isStalled || m.owed >= stallAfter+transfer
		if m.state == silent && m.unanswered >= probeWait+transfer-tick {
			m.redial()
		} else {
			m.redialIfLast()
		}
		return
	}
	if m.isStalled && m.hasOwed && m.backlog == 0 {
		m.hasOwed = false
		m.redial()
	}
}

// redialIfLast redials for a stalled stream, unless another endpoint can take its operations. They go there first,
// because a stalled node may accept a new stream too.
func (p *pipeline) redialIfLast() {
	isAlternative := func(each *pipeline) bool { return each.state > unready && !each.isStalled }
	if p.isStalled && !slices.ContainsFunc(p.client.endpoints, isAlternative) {
		p.redial()
	}
}

// redial starts a candidate, unless the backoff forbids it.
func (p *pipeline) redial() {
	c := p.client
	if p.endpoint != nil || p.isReplaced || p.state == disconnected ||
		!p.redials.take(time.Now(), redialMin+handshakeRoundTrips*p.roundTrip) {
		return
	}
	next, err := newPipeline(c, p.address, nil)
	if err != nil {
		// Only invalid options fail, and Connect has ruled them out.
		return
	}
	if p.candidate != nil {
		p.candidate.cancel()
	}
	ctx, cancel := context.WithCancel(c.running)
	next.replaces, next.cancel, next.reportFirstAttempt, next.warned = p, cancel, func() {}, p.warned
	next.watchPool, next.watches = p.watchPool, p.watches
	p.candidate = next
	c.stopped.Go(func() { next.run(ctx) })
}

// checkCandidate returns an error if this is a candidate whose node is not ready. Any node that responds is better
// than a silent one. ready is the stream's readyHeader. The caller does not hold core.mu.
func (p *pipeline) checkCandidate(ready []string) error {
	p.client.mu.Lock()
	old := p.replaces
	isSilent := old != nil && old.state == silent
	p.client.mu.Unlock()
	if old == nil {
		return nil
	}
	if isSilent {
		// If this is the same node, which has resumed, the monitor of the old stream notices that meanwhile.
		time.Sleep(tick)
		return nil
	}
	if len(ready) > 0 && ready[0] == "false" {
		return errUnready
	}
	return nil
}

// takeOver puts a candidate in the place of its pipeline. It returns false if that is no longer wanted.
func (p *pipeline) takeOver() bool {
	c, old := p.client, p.replaces
	if old.candidate != p || old.state == disconnected || (old.state != silent && !old.isStalled) {
		return false
	}
	p.replaces, p.redials = nil, old.redials
	old.candidate, old.isReplaced, old.claims, old.leadsMost = nil, true, nil, false
	c.endpoints[slices.Index(c.endpoints, old)] = p
	c.pipelines = append(c.pipelines, p)
	for _, waiting := range []*queue{&old.refused, &old.redirected, &old.led} {
		c.moveAll(waiting, &p.redirected)
	}
	for _, former := range c.pipelines {
		if !former.isReplaced || former.address != p.address {
			continue
		}
		for _, o := range former.sent {
			// An atomic batch gives up its earlier attempt, so on a slow node it must not start over each time.
			if o.pipeline == former && (len(o.rows) == 1 || o.stalls == 0 || former.state == silent) {
				o.stalls++
				c.redirect(o, p)
			}
		}
	}
	p.watchPool.retireAll()
	p.endWatches()
	old.isMonitored = true
	signal(old.busy)
	return true
}

// leave removes a pipeline whose stream has ended, if it is a candidate or has been replaced. It reports whether it
// did. The caller does not hold core.mu.
func (p *pipeline) leave() bool {
	c := p.client
	var completed []*call
	c.mu.Lock()
	old, isOver := p.replaces, p.replaces != nil || p.isReplaced
	if p.isReplaced {
		c.pipelines = slices.DeleteFunc(slices.Clone(c.pipelines), func(each *pipeline) bool { return each == p })
	} else if old != nil && old.candidate == p {
		old.candidate, old.warned = nil, p.warned
		for o := old.refused.head; o != nil; o = old.refused.head {
			completed = c.settle(o, o.failure, completed)
		}
	}
	c.mu.Unlock()
	notify(completed)
	if isOver {
		if p.cancel != nil {
			p.cancel()
		}
		p.connection.Close()
	}
	return isOver
}

// awaitCandidate is the last resort of an operation that only one endpoint has refused, because that may also lead to
// another node. It reports whether the operation waits for a new stream.
func (p *pipeline) awaitCandidate(o *operation) bool {
	if o.hasRedialed || len(o.noQuorum) > 1 {
		return false
	}
	p.isStalled = true
	if p.redial(); p.candidate == nil {
		return false
	}
	o.hasRedialed = true
	p.client.detach(o)
	p.client.enqueue(&p.refused, o)
	return true
}
