package norikv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// DeletePrefixOption is [AllowEmptyPrefix].
type DeletePrefixOption struct{ allowsEmpty bool }

// AllowEmptyPrefix lets [Client.DeletePrefix] accept the empty prefix, which deletes all keys.
func AllowEmptyPrefix() DeletePrefixOption { return DeletePrefixOption{allowsEmpty: true} }

// DeletePrefix deletes the keys with a prefix, and returns how many it has deleted. It needs a write grant for the
// whole prefix. The empty prefix is an [ErrInvalidArgument] without [AllowEmptyPrefix].
//
// It deletes exactly the keys that the prefix had at one instant, so a key that is written later stays. Up to 1,000 keys
// are deleted atomically, and more in steps. Watchers see each deletion. If ctx has no deadline, the client's timeout
// applies to each step.
//
// The count is also valid with an error. With [ErrOutcomeUnknown], up to 10,000 more keys may be gone. Call DeletePrefix
// again to delete the remaining keys.
func (c *Client) DeletePrefix(ctx context.Context, prefix string, options ...DeletePrefixOption) (int64, error) {
	if err := c.checkCaller(ctx); err != nil {
		return 0, err
	}
	if prefix == "" && !slices.Contains(options, AllowEmptyPrefix()) {
		return 0, invalid("The prefix is empty; to delete all keys, pass norikv.AllowEmptyPrefix()")
	}
	return c.deleteKeys(ctx, "DeletePrefix", Range{Prefix: prefix, All: prefix == ""})
}

// DeleteRange is like [Client.DeletePrefix], for the keys that a scan of the range would yield. The range needs a
// bound, so that one that is empty by mistake does not delete the whole prefix. It takes no Limit or Reverse. A
// [KeyFormat.Range] without a prefix needs both bounds.
func (c *Client) DeleteRange(ctx context.Context, keys Range) (int64, error) {
	if err := c.checkCaller(ctx); err != nil {
		return 0, err
	}
	if keys.Start+keys.After+keys.End == "" || keys.Limit != 0 || keys.Reverse {
		return 0, invalid("DeleteRange needs a bound, and takes no Limit or Reverse. For a whole prefix, use DeletePrefix")
	}
	if keys.isOpen {
		return 0, invalid("The range of a key format without a fixed name may hold other keys, and nothing was " +
			"deleted. Give the format a fixed name, or give both bounds")
	}
	return c.deleteKeys(ctx, "DeleteRange", keys)
}

func (c *Client) deleteKeys(ctx context.Context, method string, keys Range) (int64, error) {
	s, err := newScan[ReadOption](keys, nil)
	if err != nil {
		return 0, err
	}
	remove := &norikvpb.DeleteRange{
		Prefix: s.request.Prefix, Start: s.request.Start, StartExclusive: s.request.StartExclusive, End: s.request.End,
	}
	request := &norikvpb.TxnRequest{DeleteRange: remove}
	for deleted := int64(0); ; {
		response := new(norikvpb.TxnResponse)
		err := c.exchange(ctx, kindTxn, cmp.Or(keys.Prefix, noKey), demands{}, request, response)
		if err == nil && response.Failure != nil {
			err = errTxnResponse
		}
		if err != nil {
			return deleted, afterDeleting(method, deleted, err)
		}
		deleted, remove.Step = deleted+int64(response.Deleted), response.NextStep
		if len(remove.Step) == 0 {
			return deleted, nil
		}
	}
}

// afterDeleting adds the count to the message, for callers that only log the error.
func afterDeleting(method string, deleted int64, err error) error {
	failure, ok := errors.AsType[*Error](err)
	if !ok {
		return err
	}
	copied, bound := *failure, ""
	if failure.Code == ErrOutcomeUnknown {
		bound = "at least "
	}
	copied.Message = fmt.Sprintf("%s stopped after deleting %s%d of the keys: %s",
		method, bound, deleted, failure.Message)
	return &copied
}
