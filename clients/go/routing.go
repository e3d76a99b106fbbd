package norikv

import "slices"

// The callers of all functions in this file hold core.mu.

// nodeState ranks a pipeline as a destination for operations. Higher is better.
type nodeState int

const (
	disconnected nodeState = iota
	// silent means that the node has not responded to a health check.
	silent
	// unready means that the node's last health check was negative, as it is without a quorum.
	unready
	// avoided means that the node responds, but has had a fault and has not been found ready since.
	avoided
	healthy
)

// rank orders pipelines for operations without a healthy leader. Higher is better. A worker comes after every endpoint
// that responds and is ready. Otherwise an operation might wait for each worker of a failed node in turn.
func (p *pipeline) rank() int {
	if p.isReplaced {
		return 0
	}
	if p.endpoint != nil {
		return 2*int(min(p.state, avoided)) - 1
	}
	return 2 * int(p.state)
}

// setState changes the state of a pipeline, and lets those with the best rank take from the shared queue.
func (p *pipeline) setState(state nodeState) {
	if p.state == state {
		return
	}
	c := p.client
	p.state = state
	if state == disconnected {
		c.moveAll(&p.refused, &c.queue)
	}
	if state <= silent {
		c.moveAll(&p.redirected, &c.queue)
	}
	if state != healthy {
		c.moveAll(&p.led, &c.queue)
	}
	best := 2 * int(silent)
	for _, each := range c.pipelines {
		best = max(best, each.rank())
	}
	for _, each := range c.pipelines {
		each.preferred.Store(each.rank() == best)
		signal(each.wake)
	}
}

func (p *pipeline) takesShared() bool { return p.preferred.Load() && !p.isFull.Load() }

func (p *pipeline) hasRoom() bool {
	return len(p.sent) < unansweredRowsMax && p.backlog < unansweredBytesMax
}

// checkRoom lets a full pipeline take new operations again, after attempts have ended or its stream was lost.
func (p *pipeline) checkRoom() {
	if p.isFull.Load() && p.hasRoom() {
		p.isFull.Store(false)
		signal(p.wake)
	}
}

// route queues an operation for its leader, or else for any node.
func (c *core) route(o *operation) {
	c.arrivals++
	o.arrival = c.arrivals
	if leader := c.leaderFor(o); leader != nil {
		c.enqueue(&leader.led, o)
		signal(leader.wake)
	} else {
		c.enqueue(&c.queue, o)
		signal(c.wake)
	}
}

// next returns the operation that the pipeline should send next, or nil. Its own queue and the shared one are merged in
// order of arrival, so that neither starves the other.
func (p *pipeline) next() *operation {
	if p.redirected.head != nil || p.isFull.Load() {
		return p.redirected.head
	}
	if !p.preferred.Load() {
		return p.led.head
	}
	own, shared := p.led.head, p.client.queue.head
	if own == nil || (shared != nil && shared.arrival < own.arrival) {
		return shared
	}
	return own
}

func (c *core) enqueue(q *queue, o *operation) {
	q.push(o)
	c.queued.Add(1)
}

func (c *core) dequeue(o *operation) {
	o.queue.remove(o)
	c.queued.Add(-1)
}

func (c *core) moveAll(from, to *queue) {
	for o := from.head; o != nil; o = from.head {
		c.dequeue(o)
		c.enqueue(to, o)
	}
}

// detach takes an operation out of its queue, or ends its current attempt.
func (c *core) detach(o *operation) {
	if o.queue != nil {
		c.dequeue(o)
	} else if o.pipeline != nil {
		if o.left > 0 {
			o.abandon(o.attempt)
		}
		o.pipeline.backlog -= o.bytes()
		o.pipeline.checkRoom()
		o.pipeline = nil
	}
}

// alternative returns the best other responsive candidate that is not excluded, or nil.
func (p *pipeline) alternative(candidates, excluded []*pipeline) *pipeline {
	var best *pipeline
	for _, each := range candidates {
		if each == p || each.state <= silent || each.isReplaced || slices.Contains(excluded, each) {
			continue
		}
		if best == nil || each.rank() > best.rank() || (each.rank() == best.rank() && each.backlog < best.backlog) {
			best = each
		}
	}
	return best
}

// redirect moves an in-flight operation to the target. If a single row has no result yet, a late one still counts. The
// attempt of an atomic batch is abandoned, so that all its results come from one node.
func (c *core) redirect(o *operation, target *pipeline) {
	if o.left > 0 && len(o.rows) == 1 {
		o.overdue, o.left = append(o.overdue, o.attempt), 0
		o.call.hasAbandoned = true
	}
	c.detach(o)
	c.enqueue(&target.redirected, o)
	signal(target.wake)
}

// redirectWithoutQuorum handles a node's report that it has no quorum, which may only mean that this node is isolated.
// It returns false if every ready node has reported the same, and neither an earlier attempt nor a new stream is left
// to wait for. The other nodes would hold the operation for seconds first.
func (p *pipeline) redirectWithoutQuorum(o *operation) bool {
	p.avoid(avoided)
	o.noQuorum = append(o.noQuorum, p)
	target := p.alternative(p.client.endpoints, o.noQuorum)
	if target == nil || target.state == unready {
		if !p.client.resumeOverdue(o, false) {
			return p.awaitCandidate(o)
		}
		p.isStalled = true
		p.redialIfLast()
		return true
	}
	p.client.redirect(o, target)
	return true
}

// resumeOverdue waits again for an overdue attempt on a responsive node, if there is one. A node reports an unknown
// outcome for a retry once it has evicted the sequence, but the earlier attempt may still return a result.
func (c *core) resumeOverdue(o *operation, isAmbiguous bool) bool {
	for i, earlier := range o.overdue {
		if earlier.pipeline.state > silent && earlier.pipeline.sent[earlier.id] == o {
			c.detach(o)
			o.overdue = slices.Delete(o.overdue, i, i+1)
			o.attempt, o.left, o.failure, o.ambiguous = earlier, 1, nil, o.ambiguous || isAmbiguous
			earlier.pipeline.track(o, o.bytes())
			return true
		}
	}
	return false
}
