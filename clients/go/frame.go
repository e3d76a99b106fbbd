package norikv

import (
	"cmp"
	"time"
	"unsafe"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// heldAttemptMax limits an attempt that a healthy node may hold, because only after that can it become overdue. Other
// attempts have all the time of their call, or an overloaded node would refuse them although they could wait.
const heldAttemptMax = 3 * time.Second

// frameWriter encodes operations as the columns of a frame, and reuses its memory for the next frame.
type frameWriter struct{ frame norikvpb.OperationFrame }

// write builds the frame for operations with consecutive IDs.
func (w *frameWriter) write(
	operations []*operation, clientID []byte, floor uint64, now time.Time,
) *norikvpb.OperationFrame {
	f := &w.frame
	f.FirstId = operations[0].id
	f.Kinds, f.Keys, f.Values, f.Txns = f.Kinds[:0], f.Keys[:0], f.Values[:0], f.Txns[:0]
	f.Consistencies, f.MaxStalenessesMs, f.Scans = f.Consistencies[:0], f.MaxStalenessesMs[:0], f.Scans[:0]
	f.TimeoutsMs, f.Sequences, f.AgesMs = f.TimeoutsMs[:0], f.Sequences[:0], f.AgesMs[:0]
	f.TtlRows, f.TtlsMs, f.IfAbsentRows = f.TtlRows[:0], f.TtlsMs[:0], f.IfAbsentRows[:0]
	f.IfVersionRows, f.IfVersionTerms = f.IfVersionRows[:0], f.IfVersionTerms[:0]
	f.IfVersionIndexes = f.IfVersionIndexes[:0]
	f.AtomicStarts, f.AtomicCounts = f.AtomicStarts[:0], f.AtomicCounts[:0]
	f.TraceRows, f.Traceparents = f.TraceRows[:0], f.Traceparents[:0]
	f.ClientId, f.Floor = nil, 0

	bounded, aged := false, false
	for _, o := range operations {
		if len(o.rows) > 1 {
			f.AtomicStarts = append(f.AtomicStarts, uint32(len(f.Kinds)))
			f.AtomicCounts = append(f.AtomicCounts, uint32(len(o.rows)))
		}
		if o.call.traceparent != "" {
			f.TraceRows = append(f.TraceRows, uint32(len(f.Kinds)))
			f.Traceparents = append(f.Traceparents, o.call.traceparent)
		}
		left := o.deadline.Sub(now)
		if o.wait > 0 {
			left = min(left, heldAttemptMax)
		}
		timeout := uint32(min(max(1, left.Milliseconds()), 1<<32-1))
		for i := range o.rows {
			r, at := &o.rows[i], uint32(len(f.Kinds))
			f.Kinds = append(f.Kinds, r.frameKind())
			f.Keys = append(f.Keys, bytesOf(r.key))
			f.TimeoutsMs = append(f.TimeoutsMs, timeout)
			switch r.kind {
			case kindGet:
				f.Consistencies = append(f.Consistencies, byte(o.consistency))
				f.MaxStalenessesMs = append(f.MaxStalenessesMs, o.maxStalenessMs)
				bounded = bounded || o.maxStalenessMs > 0
				continue
			case kindScan:
				f.Scans = append(f.Scans, r.value)
				continue
			case kindReadOnlyTxn:
				f.Txns = append(f.Txns, r.value)
				continue
			case kindTxn:
				f.Txns = append(f.Txns, r.value)
			case kindPut:
				f.Values = append(f.Values, r.value)
			}
			f.Sequences = append(f.Sequences, float64(o.sequence))
			f.AgesMs = append(f.AgesMs, o.ageMs)
			aged = aged || o.ageMs > 0
			if ms := cmp.Or(r.newExpiryMs, r.ttlMs); ms > 0 {
				f.TtlRows = append(f.TtlRows, at)
				f.TtlsMs = append(f.TtlsMs, float64(ms))
			}
			if r.ifAbsent {
				f.IfAbsentRows = append(f.IfAbsentRows, at)
			}
			if r.hasVersion {
				f.IfVersionRows = append(f.IfVersionRows, at)
				f.IfVersionTerms = append(f.IfVersionTerms, float64(r.ifVersion.Term))
				f.IfVersionIndexes = append(f.IfVersionIndexes, float64(r.ifVersion.Index))
			}
		}
	}
	if len(f.Sequences) > 0 {
		f.ClientId, f.Floor = clientID, float64(floor)
	}
	if !bounded {
		f.MaxStalenessesMs = f.MaxStalenessesMs[:0]
	}
	if !aged {
		f.AgesMs = f.AgesMs[:0]
	}
	f.TimeoutsMs = collapseTimeouts(f.TimeoutsMs)
	return f
}

// release drops the references to the callers' keys and values, once the frame is encoded.
func (w *frameWriter) release() {
	clear(w.frame.Keys)
	clear(w.frame.Values)
	clear(w.frame.Scans)
	clear(w.frame.Txns)
}

// sentAt records an attempt. A retry carries its age, from which a node decides whether it may have evicted the first
// attempt's outcome. Age 0 means a first attempt, so a retry has at least 1. gRPC's own retries are disabled because
// they would resend the same bytes.
func (o *operation) sentAt(now time.Time) {
	if o.firstSent.IsZero() {
		o.firstSent = now
		return
	}
	// The wall clock keeps running while the machine is suspended.
	wall := now.Round(0).Sub(o.firstSent.Round(0)).Milliseconds()
	o.ageMs = uint32(min(max(1, now.Sub(o.firstSent).Milliseconds(), wall), 1<<32-1))
}

// collapseTimeouts returns only the shortest timeout if all are nearly equal.
func collapseTimeouts(timeouts []uint32) []uint32 {
	shortest, longest := timeouts[0], timeouts[0]
	for _, each := range timeouts {
		shortest, longest = min(shortest, each), max(longest, each)
	}
	if longest-shortest > shortest/32 {
		return timeouts
	}
	timeouts[0] = shortest
	return timeouts[:1]
}

// bytesOf returns a read-only view of a string.
func bytesOf(text string) []byte { return unsafe.Slice(unsafe.StringData(text), len(text)) }

// stringOf returns a view of bytes that nothing modifies afterwards.
func stringOf(bytes []byte) string { return unsafe.String(unsafe.SliceData(bytes), len(bytes)) }
