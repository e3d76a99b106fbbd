package norikv

import (
	"context"
	"crypto/rand"
	"errors"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const (
	waiterIDBytes = 16
	// How long the leader may hold a poll.
	pollWaitMax = 2 * time.Second
	// The longest pause between two claims of a queued waiter, which keeps its place for a second.
	claimPauseMax = 250 * time.Millisecond
)

// waiter is one call of Lock or TryLock. It follows the protocol in clients/locks.md:
//
//  1. Send a claim. If that succeeds, return the lock.
//  2. After a rejection, which has a ticket, poll: send a claim that the leader holds until it is this waiter's turn.
//  3. When the call ends without the lock, leave the queue and release a late success, in the background.
//
// Invariants:
//
//   - A claim is never aborted. That would leave its outcome unknown, and could block the lock for a TTL.
//   - An ID is not used again after its lock was released, because the leader might return the same token.
type waiter struct {
	lockSettings
	key string
	// client is the application's, and session that of its lockSession.
	client, session *Client
	// id is empty for TryLock, which does not join the queue.
	id []byte
	// ticket is 0 unless the waiter is queued. Only lockSession.setTicket writes it.
	ticket uint64
	// isKnown means that the leader may have a place or the lock for id.
	isKnown bool
	// pending has the outcome of a claim that the caller has not taken, or is nil.
	pending chan claimOutcome
	// advanced signals that the waiter may have to start polling. finished is closed after its last request.
	advanced, finished chan struct{}
}

type claimOutcome struct {
	TxnResult
	ticket uint64
	sent   instant
	err    error
}

func (o claimOutcome) mayBeQueued() bool { return o.ticket != 0 || errors.Is(o.err, ErrOutcomeUnknown) }

// run calls acquire, which is attempt or wait, and cleans up after it.
func (w *waiter) run(ctx context.Context, acquire func(context.Context) (*Lock, error)) (lock *Lock, err error) {
	if err := w.client.checkCaller(ctx); err != nil {
		return nil, err
	}
	locks := &w.client.locks
	if w.session, err = locks.join(w); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(w.client.lifetime, cancel)()
	lock, err = acquire(ctx)
	ticket := w.ticket
	locks.setTicket(w, 0)
	if err == nil {
		locks.finish(w)
		return lock, nil
	}
	go func() {
		w.giveUp(ctx, ticket)
		locks.finish(w)
	}()
	if w.client.lifetime.Err() != nil {
		return nil, errClosed
	}
	return nil, err
}

// wait repeats attempts until one succeeds or fails permanently.
func (w *waiter) wait(ctx context.Context) (*Lock, error) {
	// nil until the cluster has responded.
	var mismatch *mismatchGrace
	for failures, state := 0, "No node has responded"; ; {
		if w.id == nil {
			w.id = make([]byte, waiterIDBytes)
			rand.Read(w.id)
		}
		lock, err := w.attempt(ctx)
		if err == nil {
			return lock, nil
		}
		if failure, ok := errors.AsType[*Error](err); ok && failure.Code == ErrLocked {
			failures, state, err = 0, "Another holder has it", nil
			mismatch = new(mismatchGrace)
		}
		if failure, ok := errors.AsType[*Error](err); ok && ctx.Err() == nil {
			isTransient := (mismatch != nil && mismatch.covers(failure)) || failure.isTransient()
			if !isTransient && failure.Code != ErrOutcomeUnknown {
				return nil, err
			}
			failures, state = failures+1, failure.Message
		}
		if cause := w.client.sleep(ctx, backoffOf(failures, reconnectMin, claimPauseMax)); cause != nil {
			return nil, contextError(cause, "waiting for the lock. "+state).withKeys(w.key)
		}
		if w.pending != nil {
			go w.release(ctx, <-w.pending)
			w.pending = nil
		}
	}
}

// attempt sends one claim. A rejection is an ErrLocked.
func (w *waiter) attempt(ctx context.Context) (*Lock, error) {
	if err := w.startClaim(ctx); err != nil {
		return nil, contextError(err, "nothing was sent")
	}
	var outcome claimOutcome
	select {
	case outcome = <-w.pending:
	case <-ctx.Done():
		return nil, contextError(ctx.Err(), "the request for the lock has no response").withKeys(w.key)
	}
	w.pending, w.isKnown = nil, w.isKnown || outcome.mayBeQueued()
	if outcome.err != nil {
		return nil, outcome.err
	}
	w.client.locks.setTicket(w, outcome.ticket)
	if !outcome.Succeeded {
		return nil, lockedError(w.key, outcome.Failure.Current)
	}
	w.id = nil
	lock := &Lock{client: w.client, session: w.session, key: w.key, ttl: w.ttl, token: outcome.Writes[0].Version}
	if err := lock.start(ctx, outcome.sent); err != nil {
		if !errors.Is(err, ErrLocked) {
			w.pending = make(chan claimOutcome, 1)
			w.pending <- outcome
		}
		return nil, err
	}
	return lock, nil
}

// startClaim waits until the next claim is due, sends it, and sets pending. It returns the error of ctx.
func (w *waiter) startClaim(ctx context.Context) error {
	locks := &w.client.locks
	for w.ticket != 0 && ctx.Err() == nil && !locks.shouldPoll(w) {
		select {
		case <-w.advanced:
		case <-ctx.Done():
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	// Only polls with a reservation use the session, because many large values would delay its renewals.
	via, request := w.client, &norikvpb.LockWait{Waiter: w.id, Ticket: w.ticket}
	if w.ticket != 0 {
		if locks.reservePoll(len(w.value)) {
			via, request.WaitMs = w.session, uint32(min(w.ttl/4, pollWaitMax).Milliseconds())
		} else if err := w.client.sleep(ctx, claimPauseMax); err != nil {
			return err
		}
	}
	pending := make(chan claimOutcome, 1)
	w.pending = pending
	go func() {
		outcome := w.claim(ctx, via, w.value, request)
		if request.WaitMs > 0 {
			locks.releasePoll(len(w.value))
		}
		pending <- outcome
	}()
	return nil
}

// claim puts the key if it is absent. It outlives ctx.
func (w *waiter) claim(ctx context.Context, via *Client, value []byte, request *norikvpb.LockWait) claimOutcome {
	sent := currentInstant()
	ctx, cancel := context.WithDeadline(context.WithoutCancel(ctx), time.Now().Add(via.timeout).Add(waitOf(request)))
	defer cancel()
	txn := via.Txn(ctx).If(Absent(w.key)).Then(Put(w.key, orEmpty(value), TTL(w.ttl)))
	txn.request.Lock = request
	result, err := txn.commit()
	return claimOutcome{result, txn.ticket, sent, err}
}

func waitOf(request *norikvpb.LockWait) time.Duration {
	return time.Duration(request.GetWaitMs()) * time.Millisecond
}

// giveUp undoes the waiter's claims. It ignores errors, because both a place and a lock expire.
func (w *waiter) giveUp(ctx context.Context, ticket uint64) {
	leave := func(ticket uint64) {
		if w.id != nil {
			w.release(ctx, w.claim(ctx, w.session, nil, &norikvpb.LockWait{Waiter: w.id, Ticket: ticket, Leave: true}))
		}
	}
	if w.isKnown {
		leave(ticket)
	}
	if w.pending != nil {
		outcome := <-w.pending
		if w.release(ctx, outcome); outcome.mayBeQueued() {
			leave(outcome.ticket)
		}
	}
}

// release deletes the key if the claim has put it.
func (w *waiter) release(ctx context.Context, outcome claimOutcome) {
	if outcome.Succeeded {
		_, _ = w.session.Delete(context.WithoutCancel(ctx), w.key, IfVersion(outcome.Writes[0].Version))
	}
}

func lockedError(key string, current Version) error {
	return &Error{Code: ErrLocked, Message: "The lock is held", Key: key, Current: current}
}
