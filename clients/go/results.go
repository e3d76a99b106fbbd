package norikv

import (
	"errors"
	"slices"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// Markers for abandoned rows. Their results still arrive, and the kind determines whether a result has a value.
var (
	abandonedWithValue    = &operation{rows: []row{{kind: kindGet}}}
	abandonedWithoutValue = &operation{rows: []row{{kind: kindPut}}}
)

var errMalformed = errors.New("the node sent a malformed result frame")

// read delivers the results of a frame to their operations.
func (p *pipeline) read(frame *norikvpb.ResultFrame) error {
	values, failures := frame.Values, frame.Errors
	expiryRows, expiries := frame.ExpiryRows, frame.ExpiriesMs
	if len(frame.Statuses) != len(frame.Ids) || len(frame.Indexes) != len(frame.Ids) ||
		(len(frame.Terms) != 0 && len(frame.Terms) != len(frame.Ids)) || len(expiryRows) != len(expiries) {
		return errMalformed
	}
	c, now := p.client, time.Now()
	var completed []*call
	c.mu.Lock()
	// Deferred, so that completed calls are notified even if the frame is malformed.
	defer func() {
		p.checkRoom()
		c.mu.Unlock()
		notify(completed)
	}()
	p.hasNewFrame = true
	if frame.Role != nil {
		p.role = *frame.Role
	}
	if frame.NoQuorum != nil {
		p.noteQuorum(*frame.NoQuorum)
	} else if len(frame.Ids) == 0 && frame.Role == nil && frame.UpgradeOffer == nil {
		// The node reports that an upload is making progress.
		p.transferredAt = p.clock
	}
	for i, id := range frame.Ids {
		o := p.sent[id]
		if o == nil {
			return errMalformed
		}
		var failure *Error
		var value []byte
		status := frame.Statuses[i]
		switch {
		case status > 1:
			if len(failures) == 0 {
				return errMalformed
			}
			failure, failures = fromDetail(failures[0]), failures[1:]
		case status == 0 && o.returnsValue():
			if len(values) == 0 {
				return errMalformed
			}
			value, values = values[0], values[1:]
		}
		var expiresAtMs uint64
		if len(expiryRows) > 0 && expiryRows[0] == uint32(i) {
			expiresAtMs, expiryRows, expiries = uint64(expiries[0]), expiryRows[1:], expiries[1:]
		}
		delete(p.sent, id)
		p.noteResult(o, failure)
		if o == abandonedWithValue || o == abandonedWithoutValue {
			continue
		}
		at := id - o.id
		isLate := o.pipeline != p || at >= uint32(len(o.rows))
		if isLate {
			if at = 0; !o.endOverdue(attempt{p, id}, failure) {
				continue
			}
			o.failure = nil
		} else {
			o.left--
		}
		if failure != nil {
			o.failure = failure
		} else {
			term := uint64(frame.Term)
			if len(frame.Terms) > 0 {
				term = uint64(frame.Terms[i])
			}
			r := &o.rows[at]
			r.found, r.payload, r.version = status == 0, value, Version{term, uint64(frame.Indexes[i])}
			r.expiresAtMs = expiresAtMs
		}
		if !isLate && o.left > 0 {
			continue
		}
		if o.failure == nil {
			c.copies.earn(o.stalls > 0 && !isLate)
			if o.ageMs == 0 && o.wait == 0 {
				p.responseTime.observe(o.firstSent, now)
			}
		}
		switch {
		case o.failure != nil && o.failure.Code == ErrQuorumUnavailable && p.redirectWithoutQuorum(o):
		case o.failure != nil && o.failure.Code == ErrOutcomeUnknown && !isLate && c.resumeOverdue(o, true):
		default:
			completed = c.settle(o, o.failure, completed)
		}
	}
	return nil
}

// endOverdue records the late result of an overdue attempt, and reports whether that settles the operation.
func (o *operation) endOverdue(late attempt, failure *Error) bool {
	o.overdue = slices.DeleteFunc(o.overdue, func(each attempt) bool { return each == late })
	if failure == nil || failure.Code.isDefinitive() {
		return true
	}
	if failure.Code == commitTimeout || failure.Code == ErrInternal {
		o.ambiguous = o.isWrite()
	}
	return false
}

// abandon discards the results of an attempt that are still to come. The caller holds core.mu.
func (o *operation) abandon(a attempt) {
	mark := abandonedWithoutValue
	if o.returnsValue() {
		mark = abandonedWithValue
	}
	o.ambiguous = o.ambiguous || o.isWrite()
	for i := range o.rows {
		if id := a.id + uint32(i); a.pipeline.sent[id] == o {
			a.pipeline.sent[id] = mark
		}
	}
	o.call.hasAbandoned = true
}
