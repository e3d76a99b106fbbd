package norikv

import (
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// Kinds of rows in a frame.
const (
	kindGet    = 1
	kindPut    = 2
	kindDelete = 3
	kindScan   = 4
	// The value of such a row is an encoded request.
	kindTxn         = 5
	kindReadOnlyTxn = 6
	// A row of kindPut is sent as one of these if it keeps the TTL, or has an absolute expiry.
	kindPutKeepTTL   = 7
	kindPutExpiresAt = 8
	// These kinds exist only inside a transaction, and never appear in a frame.
	kindIncrement = 128
	kindTouch     = 129
)

// rowOverhead is an upper bound on the encoded size of a row, excluding key and value.
const rowOverhead = 64

// row is one row of a frame and its result.
type row struct {
	kind  byte
	key   string
	value []byte
	// For writes.
	ttlMs      uint64
	keepsTTL   bool
	ifAbsent   bool
	hasVersion bool
	// persists tells the option TTL(NoExpiry) from none.
	persists bool
	// hasExpiry marks the option ExpiresAt, and newExpiryMs is its time, or 0 for none.
	hasExpiry   bool
	newExpiryMs uint64
	ifVersion   Version
	// The result.
	found       bool
	payload     []byte
	version     Version
	expiresAtMs uint64
}

func (r *row) frameKind() byte {
	switch {
	case r.keepsTTL:
		return kindPutKeepTTL
	case r.newExpiryMs > 0:
		return kindPutExpiresAt
	}
	return r.kind
}

func (r *row) isPutOrDelete() bool { return r.kind == kindPut || r.kind == kindDelete }

func (r *row) hasTTLOption() bool { return r.ttlMs > 0 || r.persists }

func (r *row) hasCondition() bool { return r.ifAbsent || r.hasVersion }

// demands is what an encoded request asks of a node.
type demands struct {
	// wait is how long a healthy node may hold it.
	wait time.Duration
	// scan is the request if the operation fetches a page. It is read only to route the first attempt.
	scan *norikvpb.ScanRequest
}

// operation is the unit of sending and retrying: one row, or the rows of an atomic batch.
type operation struct {
	rows []row
	// home is the key that routes an atomic batch.
	home string
	readSettings
	deadline time.Time
	call     *call
	demands

	// Guarded by core.mu while the operation is queued or in flight.

	// sequence numbers writes from 1.
	sequence uint64
	// firstSent is the time of the first attempt. ageMs is the time since then at the latest retry.
	firstSent time.Time
	ageMs     uint32
	// failure is the error of the last attempt, or nil on success.
	failure *Error
	// ambiguous means that an earlier attempt may have been applied.
	ambiguous bool
	settled   bool
	// attempt is the current attempt; its pipeline is nil unless the operation is in flight. left counts the rows
	// without a result.
	attempt
	left int
	// cluster is where the latest attempt went, and progress is the state of its pipeline at that time.
	cluster  clusterID
	progress progress
	// overdue lists earlier attempts that have no result yet. stalls counts the attempts that a responsive node left
	// unanswered.
	overdue []attempt
	stalls  int
	// overloads counts the refusals of overloaded nodes. lackedRoom means that the last attempt ended with
	// ErrResourceExhausted. Another node would only forward its retry to the same leader.
	overloads  int
	lackedRoom bool
	// noQuorum lists the nodes that have reported ErrQuorumUnavailable since the caller queued the operation.
	noQuorum []*pipeline
	// hasRedialed means that it has waited for a new stream after that.
	hasRedialed bool
	// arrival orders the operations of different queues.
	arrival uint64
	// The queue that holds the operation, and its links.
	queue          *queue
	previous, next *operation
}

// attempt identifies the rows of an operation on one stream, by the first of their consecutive IDs.
type attempt struct {
	pipeline *pipeline
	id       uint32
}

// mayBeApplied reports whether an earlier attempt of a write may have taken effect, or still can.
func (o *operation) mayBeApplied() bool { return o.ambiguous || (len(o.overdue) > 0 && o.isWrite()) }

func (o *operation) isWrite() bool { return o.rows[0].isPutOrDelete() || o.rows[0].kind == kindTxn }

// returnsValue reports whether a successful result has an element in the column of values.
func (o *operation) returnsValue() bool { return !o.rows[0].isPutOrDelete() }

// bytes returns the approximate encoded size.
func (o *operation) bytes() int {
	total := 0
	for i := range o.rows {
		total += len(o.rows[i].key) + len(o.rows[i].value) + rowOverhead
	}
	return total
}

// call is the set of operations that one caller waits for.
type call struct {
	operations []*operation
	started    time.Time
	// traceparent is the caller's span in W3C format, or empty.
	traceparent string
	// left counts the unsettled operations. It and the flags are guarded by core.mu.
	left int
	// isAdmitted means that the operations count against the limits.
	isAdmitted bool
	// hasAbandoned means that an attempt was given up, which a pipeline may still be encoding.
	hasAbandoned bool
	// done receives a token when left reaches 0.
	done  chan struct{}
	timer *time.Timer
}

func newCall() *call {
	timer := time.NewTimer(time.Hour)
	timer.Stop()
	return &call{done: make(chan struct{}, 1), timer: timer}
}

// single is a pooled call with one single-row operation, which is the common case.
type single struct {
	*call
	operation operation
	list      [1]*operation
	row       [1]row
}

func (c *core) newSingle(r row) *single {
	s, _ := c.singles.Get().(*single)
	if s == nil {
		s = &single{call: newCall()}
	}
	s.row[0] = r
	s.operation = operation{rows: s.row[:], call: s.call}
	s.list[0] = &s.operation
	s.operations = s.list[:]
	return s
}

// free returns s to the pool. Nothing may refer to it afterwards.
func (c *core) free(s *single) {
	s.row[0] = row{}
	s.operation = operation{}
	c.singles.Put(s)
}

// queue is an intrusive list of operations waiting to be sent.
type queue struct {
	head, tail *operation
	length     int
}

func (q *queue) push(o *operation) {
	o.queue, o.previous, o.next = q, q.tail, nil
	if q.tail == nil {
		q.head = o
	} else {
		q.tail.next = o
	}
	q.tail = o
	q.length++
}

func (q *queue) remove(o *operation) {
	if o.previous == nil {
		q.head = o.next
	} else {
		o.previous.next = o.next
	}
	if o.next == nil {
		q.tail = o.previous
	} else {
		o.next.previous = o.previous
	}
	o.queue, o.previous, o.next = nil, nil, nil
	q.length--
}
