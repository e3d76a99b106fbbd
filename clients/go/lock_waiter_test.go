package norikv

import (
	"bytes"
	"context"
	"fmt"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// nodeClaim is a claim that a node has yet to respond to.
type nodeClaim struct {
	node   *node
	frame  *norikvpb.OperationFrame
	waiter []byte
}

// nextClaim expects a claim with this lock message, apart from its waiter.
func (w *network) nextClaim(want string) nodeClaim {
	w.Helper()
	n, frame := w.arrival()
	request, lock := new(norikvpb.TxnRequest), parsed(new(norikvpb.LockWait), want)
	w.wantSuccess(proto.Unmarshal(frame.Txns[0], request))
	if lock.Waiter = request.Lock.GetWaiter(); len(lock.Waiter) != waiterIDBytes || !proto.Equal(request.Lock, lock) {
		w.Fatalf("the claim has %v, want %s", request.Lock, want)
	}
	return nodeClaim{n, frame, lock.Waiter}
}

func (c nodeClaim) answer(text string) {
	c.node.answer(c.frame, parsed(new(norikvpb.TxnResponse), text))
}

func (c nodeClaim) queue(ticket int) {
	c.answer(fmt.Sprintf("failure {reason: REASON_CHECK ticket: %d}", ticket))
}

func TestWaiterKeepsItsPlaceThroughErrorsAndLongPolls(t *testing.T) {
	simulate(t, twoNodes, func(w *network) {
		db := w.connect(WithTimeout(time.Second))
		result := start(func() error { _, err := db.Lock(w.Context(), "l"); return err })
		first := w.nextClaim("")
		first.queue(7)
		poll := w.nextClaim("ticket: 7 wait_ms: 2000")
		w.wantNoFrames(pollWaitMax + time.Second/2)
		poll.node.fail(poll.frame, &norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_OUTCOME_UNKNOWN})
		if poll = w.nextClaim("ticket: 7 wait_ms: 2000"); !bytes.Equal(poll.waiter, first.waiter) {
			w.Error("the waiter has changed its ID")
		}
		poll.answer(granted)
		w.wantSuccess(<-result)
	})
}

func TestWaiterStartsOverIfItsLockHasExpiredOnArrival(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		startLock(w.Context(), w.connect().Lock)
		w.nextClaim("").queue(7)
		poll := w.nextClaim("ticket: 7 wait_ms: 750")
		w.refuseReplacements(w.nodes[0])
		time.Sleep(lockTTL)
		poll.answer(granted)
		w.serveTxn(renewal, rejected)
		if bytes.Equal(w.nextClaim("").waiter, poll.waiter) {
			w.Error("the waiter has kept its ID")
		}
	})
}

func TestCloseLetsAWaiterLeaveAndReleaseALateLock(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		result := startLock(w.Context(), db.Lock)
		w.nextClaim("").queue(7)
		poll := w.nextClaim("ticket: 7 wait_ms: 750")
		closed, since := start(db.Close), time.Now()
		wantCode(w.T, (<-result).err, ErrClientClosed)
		w.nextClaim("ticket: 7 leave: true").answer(rejected)
		poll.answer(granted)
		n, frame := w.arrival()
		if frame.Kinds[0] != kindDelete {
			w.Errorf("the frame is %v", frame)
		}
		n.done(frame)
		w.wantSuccess(<-closed)
		w.wantElapsed(since, 0)
	})
}

func TestWaiterLeavesWithATicketThatArrivesAfterItsCancellation(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		ctx, cancel := context.WithCancel(w.Context())
		result, claim := startLock(ctx, w.connect().Lock), w.nextClaim("")
		cancel()
		wantCode(w.T, (<-result).err, ErrCancelled)
		claim.queue(7)
		w.nextClaim("ticket: 7 leave: true").answer(rejected)
		w.wantNoFrames(lockTTL)
	})
}

func TestPollsAreLimitedPerKeyAndBySize(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		join := func(ticket int) {
			startLock(w.Context(), db.Lock)
			w.nextClaim("").queue(ticket)
		}
		join(1)
		first := w.nextClaim("ticket: 1 wait_ms: 750")
		join(2)
		w.nextClaim("ticket: 2 wait_ms: 750")
		join(4)
		join(3)
		w.wantNoFrames(0)
		first.answer(granted)
		w.nextClaim("ticket: 3 wait_ms: 750")

		go db.Lock(w.Context(), "large", LockValue(make([]byte, pollBytesMax)))
		w.nextClaim("").queue(5)
		since := time.Now()
		w.nextClaim("ticket: 5")
		w.wantElapsed(since, claimPauseMax)
	})
}

func TestWaiterFailsWhenItsClusterStaysReplaced(t *testing.T) {
	countWarnings(t)
	simulate(t, oneNode, func(w *network) {
		result, n := startLock(w.Context(), w.connect().Lock), w.nodes[0]
		w.nextClaim("").queue(7)
		w.nextClaim("ticket: 7 wait_ms: 750")
		n.cluster.Store(foreignCluster)
		// The streams of the client and of its lock session.
		n.cut <- struct{}{}
		n.cut <- struct{}{}
		since := time.Now()
		wantCode(w.T, (<-result).err, ErrClusterMismatch)
		if time.Since(since) < clusterGoneAfter {
			w.Errorf("the wait has ended after %v", time.Since(since))
		}
	})
}
