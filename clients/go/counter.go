package norikv

import (
	"context"
	"fmt"
	"time"
)

// IncrementOption is [Min], [Max] or [TTL].
type IncrementOption interface{ applyToIncrement(*Operation) error }

type boundOption struct {
	isMax bool
	bound int64
}

func (o boundOption) applyToIncrement(increment *Operation) error {
	name, target := "Min", &increment.min
	if o.isMax {
		name, target = "Max", &increment.max
	}
	if *target != nil && **target != o.bound {
		return invalid("%s is given with both %d and %d; pass only one", name, **target, o.bound)
	}
	*target = &o.bound
	return nil
}

// Min rejects an increment whose result would be below the bound.
func Min(bound int64) IncrementOption { return boundOption{bound: bound} }

// Max rejects an increment whose result would be above the bound.
func Max(bound int64) IncrementOption { return boundOption{isMax: true, bound: bound} }

// Increment returns an increment for [Txn.Then]. See [Client.Increment].
func Increment(key string, by int64, options ...IncrementOption) Operation {
	increment := Operation{row: row{kind: kindIncrement, key: key}, by: by, err: checkKey(key)}
	for _, option := range options {
		if option == nil {
			increment.err = errNilOption
		} else if err := option.applyToIncrement(&increment); err != nil {
			increment.err = err
		}
	}
	if increment.min != nil && increment.max != nil && *increment.min > *increment.max {
		increment.err = invalid("Min is %d, which is above Max, %d", *increment.min, *increment.max)
	}
	return increment
}

// Increment adds to a counter and returns its new value. A counter is stored as decimal text, and an absent key counts
// as 0.
//
// It fails with [ErrOutOfRange] if the result would overflow or be outside [Min] and [Max], and with [ErrNotANumber] if
// the key holds anything else. If a counter at its bound expires, [Error.RetryAfter] is the time until then.
func (c *Client) Increment(ctx context.Context, key string, by int64, options ...IncrementOption) (int64, error) {
	value, _, err := c.IncrementWithExpiry(ctx, key, by, options...)
	return value, err
}

// IncrementWithExpiry is like [Client.Increment], and also returns when the counter expires, or zero if it does not.
func (c *Client) IncrementWithExpiry(
	ctx context.Context, key string, by int64, options ...IncrementOption,
) (int64, time.Time, error) {
	increment := Increment(key, by, options...)
	if increment.err != nil {
		return 0, time.Time{}, increment.err
	}
	txn := c.Txn(ctx).Then(increment)
	result, err := txn.Commit()
	if err != nil {
		return 0, time.Time{}, err
	}
	if !result.Succeeded {
		return 0, txn.counterExpiry, txn.outOfBounds(result.Failure, "Nothing was written")
	}
	return result.Writes[0].Value, result.Writes[0].ExpiresAt, nil
}

func (t *Txn) outOfBounds(failure TxnFailure, outcome string) *Error {
	by := t.request.Writes[failure.Index].By
	message := fmt.Sprintf("Adding %d would take the counter outside its bounds. %s", by, outcome)
	err := &Error{Code: ErrOutOfRange, Message: message, Key: failure.Key, Current: failure.Current, ExpiresAt: t.counterExpiry}
	if !err.ExpiresAt.IsZero() {
		err.RetryAfter = max(time.Millisecond, time.Until(err.ExpiresAt))
	}
	return err
}
