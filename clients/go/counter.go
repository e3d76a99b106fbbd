package norikv

import (
	"context"
	"fmt"
)

type incrementOption func(*Operation)

func (o incrementOption) applyToIncrement(increment *Operation) error {
	o(increment)
	return nil
}

// Min rejects an increment whose result would be below the bound.
func Min(bound int64) IncrementOption { return incrementOption(func(o *Operation) { o.min = &bound }) }

// Max rejects an increment whose result would be above the bound.
func Max(bound int64) IncrementOption { return incrementOption(func(o *Operation) { o.max = &bound }) }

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
	if increment.row.hasCondition() {
		increment.err = invalid("IfAbsent and IfVersion do not apply to an increment; use a check in a transaction")
	} else if increment.row.keepsTTL {
		increment.err = invalid("KeepTTL does not apply to an increment, which always keeps the expiry")
	} else if increment.min != nil && increment.max != nil && *increment.min > *increment.max {
		increment.err = invalid("Min is %d, which is above Max, %d", *increment.min, *increment.max)
	}
	return increment
}

// Increment adds to a counter and returns its new value. A counter is stored as decimal text, and an absent key counts
// as 0.
//
// It fails with [ErrOutOfRange] if the result would overflow or be outside [Min] and [Max], and with [ErrNotANumber] if
// the key holds anything else.
func (c *Client) Increment(ctx context.Context, key string, by int64, options ...IncrementOption) (int64, error) {
	increment := Increment(key, by, options...)
	if increment.err != nil {
		return 0, increment.err
	}
	result, err := c.Txn(ctx).Then(increment).Commit()
	if err != nil {
		return 0, err
	}
	if !result.Succeeded {
		message := fmt.Sprintf("Adding %d to %q would take it outside its bounds. Nothing was written", by, key)
		return 0, &Error{Code: ErrOutOfRange, Message: message, Current: result.Failure.Current}
	}
	return result.Writes[0].Value, nil
}
