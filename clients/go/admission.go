package norikv

import "fmt"

// WithPendingOperationsMax limits the number of unsettled operations. Further calls wait for room until their deadline.
// A batch or multi-key get may exceed the limit by its own size. The default is 65,536.
func WithPendingOperationsMax(count int) Option {
	return func(s *settings) { s.limits.operations = count }
}

// WithPendingBytesMax limits the keys and values of unsettled operations, like [WithPendingOperationsMax]. The default
// is 64 MiB.
func WithPendingBytesMax(bytes int) Option { return func(s *settings) { s.limits.bytes = bytes } }

// load is a number of operations, and the size of their keys and values.
type load struct{ operations, bytes int }

var defaultLimits = load{operations: 1 << 16, bytes: 64 << 20}

func (l load) String() string {
	return fmt.Sprintf("%d operations and %d bytes", l.operations, l.bytes)
}

func (o *operation) payloadBytes() int { return o.bytes() - len(o.rows)*rowOverhead }

// admission bounds the unsettled operations. It admits whole calls in order of arrival, so that small ones cannot
// starve a large one. core.mu guards it.
type admission struct {
	limits, pending load
	// staleGets counts the pending operations that any replica may serve.
	staleGets int
	// waiting holds the first operation of each call that has no room yet.
	waiting queue
}

// hasRoom also accepts an operation above the byte limit if it would be the only one.
func (a *admission) hasRoom(o *operation) bool {
	return a.pending.operations == 0 ||
		(a.pending.operations < a.limits.operations && a.pending.bytes+o.payloadBytes() <= a.limits.bytes)
}

func (a *admission) describe() string {
	return fmt.Sprintf("waiting for room, with %v pending. "+
		"Make fewer concurrent calls, or raise WithPendingOperationsMax or WithPendingBytesMax", a.pending)
}

// admit starts the waiting calls that have room. The caller holds c.mu.
func (c *core) admit() {
	a := &c.admission
	for first := a.waiting.head; first != nil && a.hasRoom(first); first = a.waiting.head {
		a.waiting.remove(first)
		for _, o := range first.call.operations {
			a.pending.operations += len(o.rows)
			a.pending.bytes += o.payloadBytes()
			if o.isStale() {
				a.staleGets++
			}
		}
		first.call.isAdmitted = true
		c.start(first.call)
	}
}

// release frees the room and the sequence of an operation that will not be sent again. The caller holds c.mu.
func (c *core) release(o *operation) {
	if o.sequence > 0 {
		c.identity.resolve(o.sequence)
	}
	c.admission.pending.operations -= len(o.rows)
	c.admission.pending.bytes -= o.payloadBytes()
	if o.isStale() {
		c.admission.staleGets--
	}
	c.admit()
}
