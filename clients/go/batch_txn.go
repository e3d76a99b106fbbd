package norikv

import (
	"context"
	"fmt"
	"slices"
)

// KeepTTL makes a put keep the key's expiry, as an update does. A new key gets none. It excludes [TTL].
func KeepTTL() PutOption {
	return putOption(func(r *row) error {
		r.keepsTTL = true
		return nil
	})
}

func keepsTTL(r row) bool { return r.keepsTTL }

// needsTxn reports whether the rows are more than an atomic batch of a frame can hold: one shard, and no KeepTTL.
func needsTxn(rows []row) bool {
	return slices.ContainsFunc(rows, func(r row) bool { return r.keepsTTL || hashTagOf(r.key) != hashTagOf(rows[0].key) })
}

func (c *Client) putKeepingTTL(ctx context.Context, put row) (Version, error) {
	results, err := c.writeAsTxn(ctx, []row{put})
	if err != nil {
		return Version{}, err
	}
	return results[0].Version, nil
}

// writeAsTxn sends puts and deletes as a transaction, with their conditions as its checks. As in any batch, the last
// write of a key counts, and conditions and Deleted refer to the state before.
func (c *Client) writeAsTxn(ctx context.Context, rows []row) ([]Result, error) {
	var checks []Check
	var last keyed[Operation]
	for _, r := range rows {
		if r.ifAbsent {
			checks = append(checks, Absent(r.key))
		} else if r.hasVersion {
			checks = append(checks, HasVersion(r.key, r.ifVersion))
		}
		r.ifAbsent, r.hasVersion = false, false
		last.set(r.key, Operation{row: r})
	}
	// Only a read shows whether a delete that a put replaces would have found its key.
	var replaced []string
	for _, r := range rows {
		if final, _ := last.get(r.key); r.kind == kindDelete && final.row.kind == kindPut {
			replaced = append(replaced, r.key)
		}
	}
	if count := len(checks) + len(replaced) + len(last.list); count > txnOperationsMax {
		return nil, invalid("The batch has %d writes and conditions; the limit with several hash tags or KeepTTL is %d",
			count, txnOperationsMax)
	}
	result, err := c.Txn(ctx).If(checks...).Get(replaced...).Then(last.list...).commit()
	if err != nil {
		return nil, err
	}
	if !result.Succeeded {
		check := checks[result.Failure.Index]
		code, state := ErrAlreadyExists, "already exists"
		if check != Absent(check.key) {
			code, state = ErrVersionMismatch, fmt.Sprintf("does not have version %v", check.version)
		}
		message := fmt.Sprintf("The key %s %s. Nothing was written", quoted(check.key), state)
		return nil, &Error{Code: code, Message: message, Key: check.key, Current: result.Failure.Current}
	}
	results := make([]Result, len(rows))
	for i, r := range rows {
		written, read := result.Writes[last.positions[r.key]], slices.Index(replaced, r.key)
		existed := written.Deleted || (read >= 0 && result.Reads[read].Found)
		results[i] = Result{Version: written.Version, Deleted: r.kind == kindDelete && existed}
	}
	return results, nil
}
