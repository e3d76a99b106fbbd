package norikv

import (
	"context"
	"fmt"
)

// KeepTTL makes a put keep the key's expiry, as an update does. A new key gets none. It excludes [TTL], and
// [Client.Atomic] refuses it.
func KeepTTL() PutOption {
	return putOption(func(r *row) error {
		r.keepsTTL = true
		return nil
	})
}

func keepsTTL(r row) bool { return r.keepsTTL }

// putKeepingTTL sends the put as a transaction, with its condition as the check.
func (c *Client) putKeepingTTL(ctx context.Context, put row) (Version, error) {
	txn := c.Txn(ctx).Then(Put(put.key, put.value, KeepTTL()))
	if put.ifAbsent {
		txn.If(Absent(put.key))
	} else if put.hasVersion {
		txn.If(HasVersion(put.key, put.ifVersion))
	}
	result, err := txn.Commit()
	if err != nil {
		return Version{}, err
	}
	if result.Succeeded {
		return result.Writes[0].Version, nil
	}
	code, state := ErrAlreadyExists, "already exists"
	if put.hasVersion {
		code, state = ErrVersionMismatch, fmt.Sprintf("does not have version %v", put.ifVersion)
	}
	message := fmt.Sprintf("The key %s %s. Nothing was written", quoted(put.key), state)
	return Version{}, &Error{Code: code, Message: message, Current: result.Failure.Current}
}
