package norikv

import (
	"time"
)

// Put buffers a put of a copy of the value. The options are [TTL] and [KeepTTL].
func (tx *Tx) Put(key string, value []byte, options ...PutOption) error {
	return tx.write(Put(key, append([]byte{}, value...), options...))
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
func (tx *Tx) Check(check Check) error {
	return tx.use(func() error {
		if err := check.validate(); err != nil {
			tx.failure = invalid("check %d: %s", len(tx.checks), messageOf(err))
		}
		tx.checks = append(tx.checks, check)
		return tx.failure
	})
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
	if write.row.hasCondition() {
		return invalid("IfAbsent and IfVersion do not apply in a transaction; read the key, or use Tx.Check")
	}
	if first, ok := tx.writes.get(key); ok {
		if write, ok = mergeWrites(first, write); !ok {
			return invalid("The transaction cannot combine its two writes of key %q. Read first, and write once", key)
		}
		if first.row.kind == kindTouch && write.row.kind != kindTouch {
			tx.touched = append(tx.touched, key)
		}
	}
	tx.writes.set(key, write)
	return nil
}

// mergeWrites returns the write that has the effect of both, if there is one. A commit has one write per key.
func mergeWrites(first, second Operation) (Operation, bool) {
	switch kind := first.row.kind; {
	case second.row.kind == kindIncrement && kind == kindIncrement:
		return addIncrements(first, second)
	case second.row.kind == kindIncrement || first.min != nil || first.max != nil:
		return first, false
	case second.row.kind == kindTouch:
		first.row.ttlMs, first.row.keepsTTL = second.row.ttlMs, false
		return first, kind == kindPut || kind == kindTouch
	case second.row.keepsTTL:
		second.row.ttlMs, second.row.keepsTTL = first.row.ttlMs, first.row.keepsTTL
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
