package norikv

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// The nodes let rivals take turns, so a long backoff would only starve the calls that have waited longest.
const (
	immediateReruns = 3
	rerunDelayMax   = 20 * time.Millisecond
)

// Transact runs work as one strictly serializable transaction, and commits its writes if it returns nil.
//
// If something that work has read changes before the commit, work runs again, so it should have no other effects. It
// never sees a mixed state: such a read fails with [ErrConflict], and then work runs again whatever it returns, and
// even if it panics. Otherwise an error or a panic of work writes nothing and reaches the caller unchanged.
//
// One deadline covers all runs. Transact calls work on the caller's goroutine and cannot interrupt it; see
// [Tx.Context]. It commits at most once, and repeats nothing after [ErrOutcomeUnknown]. A commit has up to 1,000 keys
// read, pages scanned, checks and writes in all.
func (c *Client) Transact(ctx context.Context, work func(tx *Tx) error) error {
	if work == nil {
		return invalid("The function of Transact is nil")
	}
	deadline := c.deadlineOf(ctx)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	// A commit that the deadline interrupts has an unknown outcome, so none starts with less than reserve left.
	reserve, reserveMax := time.Duration(0), time.Until(deadline)/4
	var conflict error
	conflicts := 0
	givenUp := func(cause error) error {
		where := "the transaction did not commit, and wrote nothing"
		if conflict != nil {
			where += fmt.Sprintf(". %s (conflicts: %d)", messageOf(conflict), conflicts)
		}
		return contextError(cause, where)
	}
	for ctx.Err() == nil {
		if c.lifetime.Err() != nil {
			return errClosed
		}
		tx := &Tx{client: c, ctx: ctx, opening: make(chan struct{}, 1)}
		err := tx.run(work)
		failure := tx.failure
		if err == nil && failure == nil && len(tx.writes.list)+len(tx.checks) > 0 {
			sent := time.Now()
			if deadline.Sub(sent) <= reserve {
				return givenUp(context.DeadlineExceeded)
			}
			failure = tx.commit()
			reserve = max(reserve, min(4*time.Since(sent), reserveMax))
		}
		if err == nil {
			err = failure
		}
		if conflict != nil && errors.Is(failure, ErrDeadlineExceeded) && errors.Is(err, failure) {
			return givenUp(context.DeadlineExceeded)
		}
		if !errors.Is(failure, ErrConflict) {
			return err
		}
		conflict = failure
		if conflicts++; conflicts > immediateReruns {
			_ = c.sleep(ctx, rand.N(min(time.Millisecond<<min(conflicts-immediateReruns, 20), rerunDelayMax)))
		}
	}
	return givenUp(ctx.Err())
}

// Tx is one run of the function of [Client.Transact]. It is safe for concurrent use, but the function must wait for its
// goroutines: any use after it has returned is an [ErrInvalidArgument].
//
// Writes are buffered until the function returns. Gets see its puts and deletes. Scan and count a range before you
// write in it.
//
// After a failed request or an invalid write, all methods return that error and the run cannot commit. It is therefore
// safe to ignore the result of a write.
type Tx struct {
	client *Client
	ctx    context.Context
	// opening holds a token while a request may open the view. It guards view, which never changes once it is set.
	opening chan struct{}
	view    []byte

	// mu guards the other fields. None of them changes once hasEnded is set.
	mu       sync.Mutex
	hasEnded bool
	// failure is why the run cannot commit. After ErrConflict, another run may.
	failure  error
	inFlight int
	// A read is recorded, and so becomes a condition of the commit, before the function sees its result.
	reads  keyed[ReadResult]
	pages  []coveredPage
	checks []Check
	writes keyed[Operation]
}

// keyed holds one element per key, in the order of insertion.
type keyed[T any] struct {
	list      []T
	positions map[string]int
}

func (k *keyed[T]) get(key string) (element T, ok bool) {
	if at, ok := k.positions[key]; ok {
		return k.list[at], true
	}
	return element, false
}

func (k *keyed[T]) set(key string, element T) {
	if at, ok := k.positions[key]; ok {
		k.list[at] = element
		return
	}
	if k.positions == nil {
		k.positions = map[string]int{}
	}
	k.positions[key], k.list = len(k.list), append(k.list, element)
}

// Context returns the context of the Transact call, with the deadline of the transaction.
func (tx *Tx) Context() context.Context { return tx.ctx }

func (tx *Tx) run(work func(*Tx) error) error {
	defer func() {
		tx.mu.Lock()
		defer tx.mu.Unlock()
		tx.hasEnded = true
		if tx.failure == nil && tx.inFlight > 0 {
			// A commit would lack the writes that follow those reads.
			tx.failure = invalid("The function of Transact returned while a goroutine was reading, so nothing was " +
				"written. Wait for all goroutines inside the function")
		}
		if errors.Is(tx.failure, ErrConflict) {
			// A panic may stem from the failed read. Any other will recur in the next run.
			_ = recover()
		}
	}()
	return work(tx)
}

// use calls access with the lock held, unless the run has ended or failed.
func (tx *Tx) use(access func() error) error {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	if tx.hasEnded {
		return invalid("The Tx was used after its transaction ended; finish all its uses inside the function")
	}
	if tx.failure != nil {
		return tx.failure
	}
	return access()
}

func (tx *Tx) commit() error {
	if keys := len(tx.checks) + len(tx.reads.list); keys+len(tx.pages)+len(tx.writes.list) > txnOperationsMax {
		return invalid("The transaction has %d keys read or checked, %d pages scanned and %d writes; the limit is %d "+
			"in all. Nothing was written", keys, len(tx.pages), len(tx.writes.list), txnOperationsMax)
	}
	txn := tx.client.Txn(tx.ctx).Then(tx.writes.list...)
	for _, read := range tx.reads.list {
		if read.Found {
			txn.If(HasVersion(read.Key, read.Version))
		} else {
			txn.If(Absent(read.Key))
		}
	}
	// The function's own checks are last: one that stems from an outdated read must cause a rerun, not an error.
	txn.If(tx.checks...)
	txn.request.View = tx.view
	for _, page := range tx.pages {
		txn.request.Unchanged = append(txn.request.Unchanged, page.covered)
	}
	result, err := txn.Commit()
	if err != nil || result.Succeeded {
		return err
	}
	return tx.explain(txn, result.Failure)
}

func (tx *Tx) explain(txn *Txn, failure TxnFailure) error {
	code, format := ErrVersionMismatch, "The check of key %q does not hold. Nothing was written"
	switch {
	case failure.Reason == reasonChanged:
		return &Error{Code: ErrConflict, Message: "Conflict on " + tx.pages[failure.Index].keys.text() +
			": The range or a leader has changed, or the run exceeded its limit of 10 s"}
	case failure.Reason == ReasonBounds:
		return txn.outOfBounds(failure)
	case failure.Reason == ReasonAbsent:
		format = "The touched key %q does not exist. Nothing was written"
	case failure.Index < len(tx.reads.list):
		code, format = ErrConflict, "Conflict on key %q"
	case tx.checks[failure.Index-len(tx.reads.list)].kind == norikvpb.TxnCheck_KIND_ABSENT:
		code = ErrAlreadyExists
	}
	return &Error{Code: code, Message: fmt.Sprintf(format, failure.Key), Current: failure.Current}
}
