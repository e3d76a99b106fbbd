package norikv

import (
	"context"
	"fmt"
	"slices"
)

const keepNeedsKey = "KeepTTL needs an existing key; create it with a TTL"

// isTxnPut reports whether the row is a put that a frame has no columns for.
func isTxnPut(r row) bool { return r.keepsTTL || r.newExpiryMs > 0 }

// needsTxn reports whether the rows are more than an atomic batch of a frame can hold: plain writes of one shard.
func needsTxn(rows []row) bool {
	return slices.ContainsFunc(rows, func(r row) bool { return isTxnPut(r) || hashTagOf(r.key) != hashTagOf(rows[0].key) })
}

func (c *Client) putAsTxn(ctx context.Context, put row) (Version, error) {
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
		} else if r.keepsTTL && !final.row.keepsTTL {
			// A put that another write replaces still needs its key.
			checks = append(checks, Present(r.key))
		}
	}
	if count := len(checks) + len(replaced) + len(last.list); count > txnOperationsMax {
		return nil, invalid("The batch has %d writes and conditions; "+
			"the limit with several hash tags, KeepTTL or ExpiresAt is %d", count, txnOperationsMax)
	}
	result, err := c.Txn(ctx).If(checks...).Get(replaced...).Then(last.list...).commit()
	if err != nil {
		return nil, err
	}
	if failure := result.Failure; !result.Succeeded {
		code, reason := ErrVersionMismatch, keepNeedsKey
		if failure.Reason == ReasonCheck {
			if check := checks[failure.Index]; check == Absent(check.key) {
				code, reason = ErrAlreadyExists, "The key already exists"
			} else if check != Present(check.key) {
				reason = fmt.Sprintf("The key does not have version %v", check.version)
			}
		}
		message := reason + ". Nothing was written"
		return nil, &Error{Code: code, Message: message, Key: failure.Key, Current: failure.Current}
	}
	results := make([]Result, len(rows))
	for i, r := range rows {
		written, read := result.Writes[last.positions[r.key]], slices.Index(replaced, r.key)
		existed := written.Deleted || (read >= 0 && result.Reads[read].Found)
		results[i] = Result{Version: written.Version, Deleted: r.kind == kindDelete && existed}
	}
	return results, nil
}
