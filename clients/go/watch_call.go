package norikv

import (
	"context"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"
)

// watchCall is one Kv.Watch stream. It opens on a goroutine of its own, so that a watcher can wait for two.
type watchCall struct {
	node       *pipeline
	connection *watchConnection
	ctx        context.Context
	end        context.CancelCauseFunc
	// opened is closed when the response headers have arrived, which a node sends with its first response.
	opened chan struct{}
	// settled is closed when reader holds the first response, or err is set.
	settled chan struct{}
	reader  *watchReader
	err     error
}

func (call *watchCall) open(cluster clusterID, request proto.Message) error {
	ctx, err := call.node.client.security.authorize(call.ctx)
	if err != nil {
		return err
	}
	ctx = metadata.AppendToOutgoingContext(ctx, clusterHeader, cluster.String())
	stream, err := call.connection.NewStream(ctx, watchDesc, "/norikv.v1.Kv/Watch")
	if err != nil {
		return err
	}
	// RecvMsg reports why either has failed.
	_ = stream.SendMsg(request)
	_, _ = stream.Header()
	close(call.opened)
	call.reader = readWatch(call.ctx, stream, call.connection.received)
	return call.reader.peek()
}

// endWith makes ctx end the call, until stop is called.
func (call *watchCall) endWith(ctx context.Context) (stop func() bool) {
	return context.AfterFunc(ctx, func() { call.end(context.Cause(ctx)) })
}

// whenSettled returns a channel that is never ready if call is nil.
func (call *watchCall) whenSettled() <-chan struct{} {
	if call == nil {
		return nil
	}
	return call.settled
}

// close ends the stream. failure is why the watcher gives up on it, if it does.
func (call *watchCall) close(failure *Error) {
	call.end(nil)
	retires := context.Cause(call.ctx) == errSilent || failure != nil && (failure.Code == ErrQuorumUnavailable ||
		failure.Code == ErrUnavailable && time.Since(call.connection.openedAt) >= settledAfter)
	call.node.watchPool.release(call.connection, retires)
}

// connect returns a settled call: a new one, or the slow one if that responds first.
func (w *watcher) connect(ctx context.Context) (*watchCall, *Error) {
	select {
	case <-w.slow.whenSettled():
		if slow := w.takeSlow(); slow != nil {
			return slow, nil
		}
	default:
	}
	cluster, failure := w.choose()
	if failure != nil {
		return nil, failure
	}
	connection, failure := w.node.watchPool.acquire(w.node)
	if failure != nil {
		return nil, failure
	}
	call := &watchCall{node: w.node, connection: connection, opened: make(chan struct{}), settled: make(chan struct{})}
	// A call may outlive the watcher that has opened it (watch_start.go).
	call.ctx, call.end = context.WithCancelCause(context.WithoutCancel(ctx))
	defer call.endWith(ctx)()
	request, before := proto.Clone(w.request), connection.received.Load()
	go func() {
		call.err = call.open(cluster, request)
		close(call.settled)
	}()
	return w.await(call, before)
}

// await waits until call or the slow one has settled. before is what its connection had received when it began.
func (w *watcher) await(call *watchCall, before int64) (*watchCall, *Error) {
	// A frozen node must not use up the time for the first batch. One that is only busy may still send something.
	patience := min(connectTimeout, w.client.timeout/3)
	if len(w.client.endpoints) == 1 {
		patience = w.client.timeout / 2
	}
	doublings := min(w.timeouts, doublingsMax)
	opened, opening, silent := call.opened, time.After(patience<<doublings), time.After(w.silence()<<doublings)
	for {
		select {
		case <-call.settled:
			return call, nil
		case <-w.slow.whenSettled():
			if slow := w.takeSlow(); slow != nil {
				call.close(nil)
				return slow, nil
			}
		case <-opened:
			opened, opening, silent = nil, nil, time.After(w.silence()<<doublings)
		case <-opening:
			if call.connection.received.Load() == before {
				return nil, w.leaveSilent(call)
			}
		case <-silent:
			return nil, w.leaveSilent(call)
		}
	}
}

// leaveSilent keeps a call without a response as the slow one, or else closes it.
func (w *watcher) leaveSilent(call *watchCall) *Error {
	w.timeouts++
	call.node.watchPool.retire(call.connection)
	if w.last == nil && w.slow == nil {
		w.slow = call
	} else {
		call.close(nil)
	}
	return call.lost(errSilent)
}

// takeSlow returns the slow call, which has settled. After a transient error it closes the call, and returns nil.
func (w *watcher) takeSlow() *watchCall {
	slow := w.slow
	if slow.err != nil && w.failureOf(slow, slow.err).isTransient() {
		w.closeSlow()
		return nil
	}
	w.slow, w.node = nil, slow.node
	return slow
}

func (w *watcher) closeSlow() {
	if w.slow != nil {
		w.slow.close(nil)
		w.slow = nil
	}
}

func (call *watchCall) lost(reason error) *Error {
	return &Error{Code: ErrUnavailable, Message: "The stream from " + call.node.address + " ended: " + reason.Error()}
}
