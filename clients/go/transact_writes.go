package norikv

import (
	"cmp"
	"regexp"
	"strconv"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// Put buffers a put of a copy of the value. If the key of a [KeepTTL] does not exist, the transaction fails with
// [ErrVersionMismatch].
func (tx *Tx) Put(key string, value []byte, options ...ExpiryOption) error {
	return tx.write(putOf(key, copyOf(value), options))
}

// Delete buffers a delete.
func (tx *Tx) Delete(key string) error { return tx.write(Delete(key)) }

// Increment buffers an increment. It does not read the counter, so it causes no conflict. A result outside [Min] and
// [Max] fails the transaction with [ErrOutOfRange].
func (tx *Tx) Increment(key string, by int64, options ...IncrementOption) error {
	return tx.write(Increment(key, by, options...))
}

// Touch buffers a new expiry. If the key does not exist, the transaction fails with [ErrVersionMismatch].
func (tx *Tx) Touch(key string, ttl time.Duration) error { return tx.write(Touch(key, ttl)) }

// Check adds a condition, such as [Lock.Check]. If it does not hold at a commit without a conflict, the transaction
// fails: with [ErrAlreadyExists] for [Absent], and otherwise with [ErrVersionMismatch].
//
// It sees the stored state, unless the function has put, deleted or incremented the key since its previous check.
func (tx *Tx) Check(check Check) error {
	return tx.use(func() error {
		if err := check.validate(); err != nil {
			tx.failure = invalidPart("check", len(tx.checks), err)
		}
		tx.judge(check)
		return tx.failure
	})
}

// judge decides a check that depends on the function's own write. The nodes see only the state before all writes.
func (tx *Tx) judge(check Check) {
	write, _ := tx.writes.get(check.key)
	followsOwnWrite := tx.isWrittenSinceCheck[check.key]
	if tx.isWrittenSinceCheck == nil {
		tx.isWrittenSinceCheck = map[string]bool{}
	}
	tx.isWrittenSinceCheck[check.key] = false
	holding := norikvpb.TxnCheck_KIND_PRESENT
	if write.row.kind == kindDelete {
		holding = norikvpb.TxnCheck_KIND_ABSENT
	}
	switch {
	case tx.rejection != nil:
		// The call reports the first condition that fails.
	case !followsOwnWrite:
		tx.checks = append(tx.checks, check)
	case check.kind != holding:
		message := "The check of a key does not hold after the transaction's own write"
		tx.rejection = &Error{Code: ErrVersionMismatch, Message: message, Key: check.key}
		if check.kind == norikvpb.TxnCheck_KIND_ABSENT {
			tx.rejection.Code = ErrAlreadyExists
		}
	}
}

func (tx *Tx) write(write Operation) error {
	return tx.use(func() error {
		tx.failure = tx.buffer(write)
		return tx.failure
	})
}

func (tx *Tx) buffer(write Operation) error {
	key := write.row.key
	if write.err != nil {
		return write.err
	}
	merged := write
	first, hasFirst := tx.writes.get(key)
	if first.row.isPutOrDelete() && write.row.kind == kindIncrement {
		merged = tx.incrementOwn(first, write)
	} else if hasFirst {
		var ok bool
		if merged, ok = mergeWrites(first, write); !ok {
			return invalid("A transaction cannot combine these writes of a key. Read first, and write once").withKeys(key)
		}
		if first.row.needsKey() && !merged.row.needsKey() {
			tx.touched = append(tx.touched, key)
		}
		if first.row.kind == kindDelete && write.row.keepsTTL {
			message := "The transaction has deleted the key. " + keepNeedsKey
			tx.rejection = cmp.Or(tx.rejection, &Error{Code: ErrVersionMismatch, Message: message, Key: key})
		}
	}
	if _, isChecked := tx.isWrittenSinceCheck[key]; isChecked && write.row.kind != kindTouch {
		tx.isWrittenSinceCheck[key] = true
	}
	if tx.valueBytes += len(merged.row.value) - len(first.row.value); tx.valueBytes > atomicBytesMax {
		return invalid("The transaction has at least %d bytes; the limit is 2 MiB", tx.valueBytes)
	}
	tx.writes.set(key, merged)
	return nil
}

const keepNeedsKey = "KeepTTL needs an existing key; create it with a TTL"

// needsKey reports whether a node rejects the write for an absent key.
func (r *row) needsKey() bool { return r.kind == kindTouch || r.keepsTTL }

// incrementOwn returns the put that has the effect of a put or delete and the increment that follows it.
func (tx *Tx) incrementOwn(first, increment Operation) Operation {
	value, failure := increment.addTo(first.row.value, first.row.kind == kindPut)
	if failure != nil {
		tx.rejection = cmp.Or(tx.rejection, failure)
		return first
	}
	if first.row.kind == kindDelete {
		first.row.kind, first.row.ttlMs = kindPut, increment.row.ttlMs
	}
	first.row.value = value
	return first
}

var counterText = regexp.MustCompile(`^-?[0-9]{1,20}$`)

// addTo returns the value after an increment, as a node computes it.
func (o Operation) addTo(stored []byte, exists bool) ([]byte, *Error) {
	var before int64
	if exists {
		var err error
		if before, err = strconv.ParseInt(string(stored), 10, 64); err != nil || !counterText.Match(stored) {
			message := "The incremented key does not hold a 64-bit integer"
			return nil, &Error{Code: ErrNotANumber, Message: message, Key: o.row.key}
		}
	}
	after := before + o.by
	if (after < before) != (o.by < 0) || (o.min != nil && after < *o.min) || (o.max != nil && after > *o.max) {
		message := "The increment would take the counter outside its bounds"
		return nil, &Error{Code: ErrOutOfRange, Message: message, Key: o.row.key}
	}
	return strconv.AppendInt(nil, after, 10), nil
}

// mergeWrites returns the write that has the effect of both, if there is one. A commit has one write per key.
func mergeWrites(first, second Operation) (Operation, bool) {
	switch kind := first.row.kind; {
	case second.row.kind == kindIncrement && kind == kindIncrement:
		return addIncrements(first, second)
	case second.row.kind == kindIncrement || first.min != nil || first.max != nil:
		return first, false
	case second.row.kind == kindTouch:
		first.row.ttlMs, first.row.newExpiryMs, first.row.keepsTTL = second.row.ttlMs, 0, false
		return first, kind == kindPut || kind == kindTouch
	case second.row.keepsTTL:
		second.row.ttlMs, second.row.newExpiryMs = first.row.ttlMs, first.row.newExpiryMs
		second.row.keepsTTL = first.row.keepsTTL
		return second, kind != kindIncrement
	}
	return second, true
}

// addIncrements keeps all bounds. Those of the first increment apply to a value that the second then moves.
func addIncrements(first, second Operation) (Operation, bool) {
	fits := true
	moved := func(number int64) int64 {
		sum := number + second.by
		fits = fits && (sum < number) == (second.by < 0)
		return sum
	}
	sum := Operation{row: first.row, by: moved(first.by), min: second.min, max: second.max}
	if first.min != nil {
		if bound := moved(*first.min); sum.min == nil || bound > *sum.min {
			sum.min = &bound
		}
	}
	if first.max != nil {
		if bound := moved(*first.max); sum.max == nil || bound < *sum.max {
			sum.max = &bound
		}
	}
	return sum, fits && (sum.min == nil || sum.max == nil || *sum.min <= *sum.max)
}
