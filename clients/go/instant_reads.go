package norikv

import (
	"context"
	"errors"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const (
	restartsMax = 8
	// A request gives up on the first snapshot after its timeout divided by this.
	firstTimeoutDivisor = 4
)

// restarts decides when a read that has delivered nothing starts again in a new snapshot.
//
// A snapshot is lost with the node that holds it, but a client cannot tell a stopped node from a slow one. Retrying
// until the deadline would leave no time for a new snapshot. So requests get only a part of their timeout, until one
// has exceeded that. Later ones get all of it, so that a slow cluster still completes the read.
type restarts struct {
	count       int
	hasTimedOut bool
}

// limit returns the context for a request in an open snapshot.
func (r *restarts) limit(ctx context.Context, c *Client) (context.Context, context.CancelFunc) {
	if r.hasTimedOut {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, min(time.Until(c.deadlineOf(ctx)), c.timeout)/firstTimeoutDivisor)
}

// allows reports whether to start again. wasOpen is false for the request that opens the snapshot, which had its whole
// timeout.
func (r *restarts) allows(err error, wasOpen bool) bool {
	if errors.Is(err, ErrCompacted) {
		r.count++
		return r.count <= restartsMax
	}
	if !wasOpen || r.hasTimedOut || !isUnresponsive(err) {
		return false
	}
	r.hasTimedOut = true
	return true
}

func isUnresponsive(err error) bool {
	return errors.Is(err, ErrUnavailable) || errors.Is(err, ErrDeadlineExceeded)
}

// scanInstant runs a client's scan or count at one instant. If the snapshot is lost before any entry was delivered, the
// scan starts again. Afterwards it fails, because the remaining entries would be from another instant.
func (c *Client) scanInstant(ctx context.Context, s *scan, take pageFunc) error {
	var restarts restarts
	for {
		wasOpen, err := c.scanNewSnapshot(ctx, s, &restarts, take)
		if err == nil {
			return nil
		}
		if s.lastKey == "" && ctx.Err() == nil && restarts.allows(err, wasOpen) {
			s.count, s.request.Token, s.request.View = 0, nil, nil
			continue
		}
		if errors.Is(err, ErrCompacted) || (wasOpen && isUnresponsive(err)) {
			return s.lost(err)
		}
		return err
	}
}

// scanNewSnapshot opens a snapshot with the first page. The node keeps it only if a further page is needed, so a short
// scan takes one request.
func (c *Client) scanNewSnapshot(
	ctx context.Context, s *scan, restarts *restarts, take pageFunc,
) (wasOpen bool, err error) {
	var snapshot *Snapshot
	var stop context.CancelFunc
	request := s.request
	first := func() (*norikvpb.ScanResponse, error) {
		request.OpenSnapshot, request.LimitIsTotal = true, s.keys.Limit > 0 && int(request.Limit) == s.keys.Limit
		page, err := c.fetchPage(ctx, request)
		request.OpenSnapshot, request.LimitIsTotal = false, false
		if err == nil && len(page.View) > 0 {
			var running context.Context
			running, stop = context.WithCancel(ctx)
			snapshot, request.View = c.newSnapshot(page.View, s.keys.Prefix), page.View
			// The caller does not wait for the close.
			context.AfterFunc(running, func() { snapshot.Close() })
			go snapshot.renew(running, s)
		}
		return page, err
	}
	defer func() {
		if stop != nil {
			stop()
		}
	}()
	err = s.run(take, func() (*norikvpb.ScanResponse, error) {
		switch {
		case len(request.Token) == 0:
			return first()
		case snapshot == nil:
			return nil, &Error{Code: ErrInternal, Message: "The node has opened no snapshot"}
		case s.lastKey == "":
			limited, cancel := restarts.limit(ctx, c)
			defer cancel()
			return snapshot.fetchPage(limited, request)
		}
		return snapshot.fetchPage(ctx, request)
	})
	return snapshot != nil, err
}

// lost adds the last key and the remedy to the error of a page.
func (s *scan) lost(err error) error {
	cause, ok := errors.AsType[*Error](err)
	if !ok {
		return err
	}
	what := "The read lost its snapshot. Try again, or read current data"
	if s.lastKey != "" {
		what = "The scan lost its snapshot. Scan again, or read current data after Error.LastKey"
	}
	lost := *cause
	lost.Message, lost.LastKey = what+" with norikv.NoSnapshot(). Cause: "+cause.Message, s.lastKey
	return &lost
}

// getInstant reads keys at one instant. If one response cannot hold all values, the node opens a snapshot, and closes it
// with the last.
func (c *Client) getInstant(ctx context.Context, keys []string, level norikvpb.Consistency) ([]ReadResult, error) {
	ctx, cancel := context.WithDeadline(ctx, c.deadlineOf(ctx))
	defer cancel()
	var restarts restarts
	for {
		var s *Snapshot
		results, err := readInParts(keys, closeView, func(request *norikvpb.TxnRequest) (*norikvpb.TxnResponse, error) {
			if request.Consistency = level; s != nil {
				limited, cancel := restarts.limit(ctx, c)
				defer cancel()
				request.View = s.view.bytes
				return c.sendToView(limited, request)
			}
			response, err := c.sendToView(ctx, request)
			if view := response.GetView(); len(view) > 0 {
				s = c.newSnapshot(view, "")
			} else if err == nil && len(response.Reads) < len(keys) {
				return nil, errTxnResponse
			}
			return response, err
		})
		if s != nil && err != nil {
			go s.Close()
		} else if s != nil {
			c.snapshots.Delete(s.view)
		}
		if err == nil || ctx.Err() != nil || !restarts.allows(err, s != nil) {
			return results, err
		}
	}
}
