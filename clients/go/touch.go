package norikv

import (
	"context"
	"fmt"
	"math"
	"time"
)

// NoExpiry as the TTL of a touch or an update removes the key's expiry.
const NoExpiry time.Duration = math.MaxInt64

// Touch returns a touch for [Txn.Then]. It rejects the transaction if the key does not exist. See [Client.Touch].
func Touch(key string, ttl time.Duration) Operation {
	touch := Operation{row: row{kind: kindTouch, key: key}, err: checkKey(key)}
	if touch.err == nil && ttl != NoExpiry {
		touch.err = TTL(ttl).applyToPut(&touch.row)
	}
	return touch
}

// Touch makes a key expire after ttl, which is positive or [NoExpiry]. The value and the version stay the same. It
// reports whether the key exists.
//
// With [IfVersion], it fails with [ErrVersionMismatch] unless the key has that version.
func (c *Client) Touch(ctx context.Context, key string, ttl time.Duration, options ...VersionOption) (bool, error) {
	touch := Touch(key, ttl)
	if touch.err != nil {
		return false, touch.err
	}
	var condition row
	for _, option := range options {
		if err := option.applyToPut(&condition); err != nil {
			return false, err
		}
	}
	txn := c.Txn(ctx).Then(touch)
	if condition.hasVersion {
		txn.If(HasVersion(key, condition.ifVersion))
	}
	result, err := txn.Commit()
	if result.Failure.Reason == ReasonCheck {
		message := fmt.Sprintf("The key does not have version %v. Its expiry is unchanged", condition.ifVersion)
		return false, &Error{Code: ErrVersionMismatch, Message: message, Key: key, Current: result.Failure.Current}
	}
	return result.Succeeded, err
}
