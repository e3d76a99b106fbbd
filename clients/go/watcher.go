package norikv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const (
	// A stream is lost after this many progress intervals without a response.
	silentIntervals = 3
	// Consecutive timeouts double that time, at most this often.
	doublingsMax = 6
	// A watch leaves a node without a quorum at once only this often, until it is synced again. Perhaps none has one.
	quickMovesMax = 3
)

var (
	watchDesc = &grpc.StreamDesc{StreamName: "Watch", ServerStreams: true}

	errSilent       = errors.New("no response arrived in time")
	errNoFirstBatch = fmt.Errorf("no first batch: %w", context.DeadlineExceeded)
)

// watcher runs one watch, on the goroutine of its consumer:
//
//  1. Choose a node whose pipeline has verified the cluster ID.
//  2. Open Kv.Watch on a connection from the node's watchPool.
//  3. Receive a response, yield it, and repeat. The watchReader waits while the consumer runs, so HTTP/2 flow control
//     stops the node, and that time does not count as silence.
//  4. After a transient error, report the interruption, back off, and continue at step 1 with another node.
//
// Before the first batch, a silent node may be frozen or only busy, and the deadline leaves no time to start over. So
// the first silent stream stays open beside the later ones, and the watcher continues with whichever responds first.
//
// Invariant: request.Cursor is the Cursor or Resume of the last batch that was yielded, so a new stream neither skips
// nor repeats a change.
type watcher struct {
	client  *core
	request *norikvpb.WatchRequest
	yield   func(WatchBatch, error) bool
	// node is the pipeline of the latest stream's endpoint.
	node *pipeline
	// start is set if the watcher only opens the stream, which it then leaves there.
	start *watchStart
	// slow is the call that stays open although its first response is late, or nil.
	slow *watchCall
	// firstBatch ends the watch unless a batch arrives in time.
	firstBatch *time.Timer
	// last is the last batch that was yielded, without its changes. It is nil before the first.
	last *WatchBatch
	// isConnected means that a response has arrived since the last interruption.
	isConnected bool
	// wasUnauthenticated means that the last attempt was rejected, so this one has fetched the token again.
	wasUnauthenticated bool
	// failures and timeouts are counted since the watch was last synced. On a slow link, each stream may deliver a
	// small response before a large one times out.
	failures, timeouts int
	quickMoves         int
	mismatch           mismatchGrace
}

// run returns the error that ends the watch, or nil if the consumer has left its loop.
func (w *watcher) run(ctx context.Context) error {
	c := w.client
	ctx, end := context.WithCancelCause(ctx)
	defer end(nil)
	defer context.AfterFunc(c.lifetime, func() { end(errClosed) })()
	w.firstBatch = time.AfterFunc(c.timeout, func() { end(errNoFirstBatch) })
	defer w.firstBatch.Stop()
	if w.last != nil {
		w.firstBatch.Stop()
	}
	defer w.closeSlow()
	for {
		failure := w.stream(ctx)
		if failure == nil {
			return nil
		}
		if err := w.ending(ctx, failure); err != nil {
			return err
		}
		isUnauthenticated := failure.Code == ErrUnauthenticated
		isTransient := (w.last != nil && w.mismatch.covers(failure)) || failure.isTransient()
		if !isTransient && (!isUnauthenticated || w.wasUnauthenticated) {
			return failure
		}
		w.wasUnauthenticated = isUnauthenticated
		if w.isConnected {
			w.isConnected = false
			if !w.deliver(WatchBatch{Cursor: w.last.Cursor, Resume: w.last.Resume, Whole: w.last.Whole}) {
				return nil
			}
		}
		w.failures++
		select {
		case <-time.After(max(failure.RetryAfter, backoffOf(w.failures, reconnectMin, reconnectMax))):
		case <-w.slow.whenSettled():
		case <-ctx.Done():
		}
		if err := w.ending(ctx, failure); err != nil {
			return err
		}
	}
}

// ending returns an error if the client is closed or ctx is done. failure is why the last stream has ended.
func (w *watcher) ending(ctx context.Context, failure *Error) *Error {
	switch {
	case w.client.lifetime.Err() != nil:
		return errClosed
	case ctx.Err() == nil:
		return nil
	case context.Cause(ctx) != errNoFirstBatch:
		return contextError(ctx.Err(), "the context of the watch has ended")
	}
	err := contextError(context.DeadlineExceeded, "the watch has received no first batch. "+failure.Message)
	err.unreachable = failure.unreachable
	return err
}

// stream delivers the responses of one stream. It returns why that has ended, or nil if the consumer has left its loop.
func (w *watcher) stream(ctx context.Context) (failure *Error) {
	call, failure := w.connect(ctx)
	if failure != nil {
		return failure
	}
	defer call.endWith(ctx)()
	if w.start != nil && call.err == nil {
		return w.start.keep(call)
	}
	defer func() { call.close(failure) }()
	if call.err != nil {
		return w.failureOf(call, call.err)
	}
	w.closeSlow()
	silence, doublings := w.silence(), min(w.timeouts, doublingsMax)
	timer := time.AfterFunc(silence<<doublings, func() { call.end(errSilent) })
	defer timer.Stop()
	isRegistered := false
	defer w.register(nil)
	var partialSince time.Time
	for {
		timer.Reset(silence << doublings)
		response, err := call.reader.next()
		timer.Stop()
		// gRPC returns buffered responses even after a cancellation.
		if err = cmp.Or(err, ctx.Err(), call.ctx.Err(), w.client.lifetime.Err()); err != nil {
			return w.failureOf(call, err)
		}
		batch, failure := batchOf(response)
		if batch.Synced && !isRegistered {
			isRegistered = true
			w.register(call.end)
		}
		if failure != nil || !w.received(batch) {
			return failure
		}
		if batch.UnreachableGroups == 0 || batch.Cursor == "" {
			partialSince = time.Time{}
		} else if partialSince.IsZero() {
			partialSince = time.Now()
		}
		if response.NoQuorum {
			w.quickMoves++
		} else if batch.Synced {
			w.quickMoves = 0
		}
		// The node may be isolated, while another one reaches all groups.
		staysPartial := !partialSince.IsZero() && time.Since(partialSince) > silence
		if staysPartial || (response.NoQuorum && w.quickMoves <= quickMovesMax) {
			message := fmt.Sprintf("The node at %s cannot reach the watched groups", w.node.address)
			return &Error{Code: ErrQuorumUnavailable, Message: message}
		}
		doublings = min(w.timeouts, doublingsMax)
	}
}

// register lets the node's monitor end the stream if the node is frozen, or with nil stops that. A stream that is not
// synced yet may only be slow, and its initial state may have to start over.
func (w *watcher) register(end context.CancelCauseFunc) {
	w.client.mu.Lock()
	defer w.client.mu.Unlock()
	if end == nil {
		delete(w.node.watches, w)
		return
	}
	w.node.watches[w] = end
}

// choose sets w.node to the node in the best state of health, other than the last one if possible. A watch of one key
// starts at its leader's node, which learns of a change first.
func (w *watcher) choose() (clusterID, *Error) {
	c := w.client
	c.mu.Lock()
	defer c.mu.Unlock()
	start := rand.N(len(c.endpoints))
	if w.node != nil {
		start = slices.Index(c.endpoints, w.node) + 1
	} else if len(w.request.Keys) == 1 && len(w.request.Prefixes) == 0 {
		if leader := c.leaderOf(stringOf(w.request.Keys[0])); leader != nil {
			start = max(0, slices.Index(c.endpoints, cmp.Or(leader.endpoint, leader)))
		}
	}
	var best *pipeline
	for i := range c.endpoints {
		p := c.endpoints[(start+i)%len(c.endpoints)]
		// The node may accept a token that has changed since it rejected the pipeline.
		wasRejected := p.refusal != nil && p.refusal.Code == ErrUnauthenticated && p.reported == c.cluster
		if p.state == disconnected && !wasRejected {
			continue
		}
		if best == nil || (p.state > best.state && (p != w.node || best.state <= silent)) {
			best = p
		}
	}
	if best != nil {
		w.node = best
		return c.cluster, nil
	}
	// A running watch outlasts TLS failures, as it does other connection errors.
	if refusal := c.refusal(); refusal != nil && c.refused && (w.last == nil || refusal.Code != ErrUnavailable) {
		return "", refusal
	}
	return "", &Error{Code: ErrUnavailable, Message: "No node is reachable (" + c.reasons() + ")", unreachable: true}
}

// silence is how long a stream may send nothing, before any doubling.
func (w *watcher) silence() time.Duration {
	return silentIntervals * time.Duration(w.request.ProgressIntervalMs) * time.Millisecond
}

// received delivers a batch unless it says nothing new. It returns false if the consumer has left its loop.
func (w *watcher) received(batch WatchBatch) bool {
	w.isConnected, w.wasUnauthenticated = true, false
	if batch.Synced {
		w.failures, w.timeouts = 0, 0
	}
	if w.last == nil {
		w.firstBatch.Stop()
		w.last = new(WatchBatch)
	} else if len(batch.Changes) == 0 && !batch.Reset && batch.Cursor == w.last.Cursor && batch.Resume == w.last.Resume &&
		batch.Synced == w.last.Synced && batch.UnreachableGroups == w.last.UnreachableGroups && batch.Whole == w.last.Whole {
		return true
	}
	return w.deliver(batch)
}

func (w *watcher) deliver(batch WatchBatch) bool {
	*w.last = batch
	w.last.Changes = nil
	if position := cmp.Or(batch.Cursor, batch.Resume); position != "" || batch.Reset {
		w.request.Cursor = position
	}
	// A consumer that has passed a Resume need not have set Initial.
	w.request.Initial = w.request.Initial || batch.Cursor == ""
	return w.yield(batch, nil)
}

// failureOf converts the error that has ended a stream.
func (w *watcher) failureOf(call *watchCall, err error) *Error {
	if call.ctx.Err() != nil {
		w.timeouts++
		return call.lost(errSilent)
	}
	if failure, ok := errors.AsType[*Error](err); ok {
		return failure
	}
	reported := status.Convert(err)
	if reported.Code() == codes.Unauthenticated {
		return w.client.security.rejected(reported.Message())
	}
	for _, detail := range reported.Details() {
		if detail, ok := detail.(*norikvpb.ErrorDetail); ok {
			return fromDetail(detail)
		}
	}
	switch reported.Code() {
	case codes.Unimplemented:
		message := fmt.Sprintf("%s does not serve Kv.Watch; let any proxy pass it", call.node.address)
		return &Error{Code: ErrUnimplemented, Message: message}
	case codes.PermissionDenied:
		return &Error{Code: ErrPermissionDenied, Message: reported.Message()}
	case codes.InvalidArgument:
		return invalid("%s", reported.Message())
	}
	return call.lost(call.node.reasonOf(call.ctx, err))
}
