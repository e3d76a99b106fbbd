package norikv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"sync"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// The nodes queue conflicting runs, so a long backoff would only starve the calls that have waited longest.
const (
	immediateReruns = 3
	rerunDelayMax   = 20 * time.Millisecond
)

// conflictNamedFor is how long after a conflict the first runs of a client's calls name it.
const conflictNamedFor = 2 * time.Second

// contention is the key or range on which a run has conflicted. The nodes queue the rerun by it.
type contention struct {
	hint string
	at   time.Time
}

// Transact runs work as one strictly serializable transaction, and commits its writes if it returns no error. It
// returns the result of the run that has committed, or with an error the zero value. So work needs no variable outside
// it, in which an aborted run could leave data. A function without a result returns (any, error).
//
// If something that work has read changes before the commit, work runs again, so it should have no other effects. It
// never sees a mixed state: such a read fails with [ErrConflict], and then work runs again whatever it returns, and
// even if it panics. Otherwise an error or a panic of work writes nothing and reaches the caller unchanged.
//
// One deadline covers all runs. Transact calls work on the caller's goroutine and cannot interrupt it; see
// [Tx.Context]. It commits at most once, and repeats nothing after [ErrOutcomeUnknown]. A commit has up to 1,000 keys
// read, pages scanned, checks and writes in all.
//
// Read and write through tx. While work runs, any call of this client is an [ErrInvalidArgument] if it is made on the
// goroutine of work, or with [Tx.Context]. For a deliberate call, see [Outside].
//
// An iterator or a channel as the result is an [ErrInvalidArgument], because its work would follow the commit.
func (c *Client) Transact[T any](
	ctx context.Context, work func(tx *Tx) (T, error), options ...TransactOption,
) (T, error) {
	var result, zero T
	if work == nil {
		return zero, invalid("The function of Transact is nil")
	}
	err := c.transact(ctx, func(tx *Tx) (err error) {
		result, err = work(tx)
		if t := reflect.TypeOf(result); err == nil && t != nil && (t.Kind() == reflect.Chan || t.PkgPath() == "iter") {
			return tx.use(func() error {
				return invalid("The function of Transact returned the type %v. %s. Consume it inside",
					t, tx.runs.outcome())
			})
		}
		return err
	}, options...)
	if err != nil {
		return zero, err
	}
	return result, nil
}

// TransactOption is [MaxAttempts], [VersionsTo], [Linearizable] or [Lease].
type TransactOption interface{ applyToTransact(*transactCall) error }

func (o AttemptsOption) applyToTransact(call *transactCall) error { return call.limit(o) }

func (o LevelOption) applyToTransact(call *transactCall) error { return call.readAt(o) }

type versionsOption struct{ target *map[string]Version }

// VersionsTo makes a transaction store a new map in target, with the version of each key that it has written. After an
// error, the map is nil.
func VersionsTo(target *map[string]Version) TransactOption { return versionsOption{target} }

func (o versionsOption) applyToTransact(call *transactCall) error {
	if o.target == nil {
		return invalid("The target of VersionsTo is nil; pass the address of a map")
	}
	call.versions, *o.target = o.target, nil
	return nil
}

// transactCall is the state that the runs of one transaction share.
type transactCall struct {
	*reruns
	versions *map[string]Version
	// conflict describes the latest conflict, and conflictKey names its key or range.
	conflict, conflictKey string
}

func (c *Client) transact(ctx context.Context, work func(tx *Tx) error, options ...TransactOption) error {
	if err := c.checkCaller(ctx); err != nil {
		return err
	}
	call := &transactCall{reruns: &reruns{subject: "transaction"}}
	for _, option := range options {
		if option == nil {
			return errNilOption
		}
		if err := option.applyToTransact(call); err != nil {
			return err
		}
	}
	level, err := levelOf(call.levels)
	if err != nil {
		return err
	}
	deadline := c.deadlineOf(ctx)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	// A commit that the deadline interrupts has an unknown outcome, so none starts with less than reserve left.
	reserve, reserveMax := time.Duration(0), time.Until(deadline)/4
	var contended string
	var hasWritten bool
	if latest := c.latestConflict.Load(); latest != nil && time.Since(latest.at) < conflictNamedFor {
		contended = latest.hint
	}
	for ctx.Err() == nil {
		if c.lifetime.Err() != nil {
			return errClosed
		}
		tx := &Tx{client: c, ctx: ctx, scope: newScope(ctx), runs: call.reruns, opening: make(chan struct{}, 1)}
		tx.number, tx.queueKey, tx.hasWritten, tx.level = uint32(call.conflicts+1), contended, hasWritten, level
		tx.functionCtx = context.WithValue(ctx, scopeKey{}, tx.scope)
		err := tx.run(work)
		failure := tx.failure
		var written []WriteResult
		if err == nil && failure == nil && len(tx.writes.list)+len(tx.checks) > 0 {
			sent := time.Now()
			if deadline.Sub(sent) <= reserve {
				return call.givenUp(context.DeadlineExceeded, "")
			}
			written, failure = tx.commit()
			reserve = max(reserve, min(4*time.Since(sent), reserveMax))
		}
		if err == nil {
			err = failure
		}
		if err == nil && call.versions != nil {
			*call.versions = make(map[string]Version, len(written))
			for i, result := range written {
				(*call.versions)[tx.writes.list[i].row.key] = result.Version
			}
		}
		if call.conflict != "" && errors.Is(failure, ErrDeadlineExceeded) && errors.Is(err, failure) {
			timeout := call.givenUp(context.DeadlineExceeded, messageOf(failure))
			timeout.Key = cmp.Or(timeout.Key, keyOf(failure))
			timeout.unreachable = errors.Is(failure, ErrUnavailable)
			return timeout
		}
		if !errors.Is(failure, ErrConflict) {
			return err
		}
		call.conflict, call.conflictKey, contended = messageOf(failure), keyOf(failure), tx.contended
		hasWritten = hasWritten || len(tx.writes.list) > 0
		c.latestConflict.Store(&contention{contended, time.Now()})
		if err := call.countConflict(call.conflict, call.conflictKey); err != nil {
			return err
		}
		if doublings := call.conflicts - immediateReruns; doublings > 0 {
			_ = c.sleep(ctx, rand.N(min(time.Millisecond<<min(doublings, 20), rerunDelayMax)))
		}
	}
	return call.givenUp(ctx.Err(), "")
}

// givenUp returns the error for the end of the context. lastRequest is the message of a request that it has ended.
func (call *transactCall) givenUp(cause error, lastRequest string) *Error {
	where := "the transaction did not commit. "
	if call.conflict != "" {
		where += fmt.Sprintf("%s (conflicts: %d). ", call.conflict, call.conflicts)
	}
	if lastRequest != "" {
		where += lastRequest + ". "
	}
	return contextError(cause, where+call.outcome()).withKeys(call.conflictKey)
}

// Tx is one run of the function of [Client.Transact]. It is safe for concurrent use, but the function must wait for its
// goroutines: any use after it has returned is an [ErrInvalidArgument].
//
// Writes are buffered until the function returns. Reads see the puts and deletes that were made before they began.
//
// After a failed request, a refused read or an invalid write, all methods return that error and the run cannot commit.
// It is therefore safe to ignore the result of a write.
type Tx struct {
	client *Client
	runs   *reruns
	scope  *scope
	// functionCtx is ctx with the scope.
	ctx, functionCtx context.Context
	// opening holds a token while a request may open the view. It guards view, which never changes once it is set.
	opening chan struct{}
	view    []byte
	// number counts the runs from 1, and queueKey names the latest conflict. The request that opens the view has both.
	number   uint32
	queueKey string
	// hasWritten is whether an earlier run has made a write. That request has it too.
	hasWritten bool
	// level is in every request, because a view does not remember it.
	level norikvpb.Consistency

	// mu guards the other fields. Once hasEnded is set, only the commit changes any.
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
	// valueBytes is the size of the values in writes.
	valueBytes int
	// touched has the keys whose touch or KeepTTL another write has replaced. They must still exist at the commit.
	touched []string
	// isWrittenSinceCheck has the checked keys, and whether a put, delete or increment follows the latest check.
	isWrittenSinceCheck map[string]bool
	// rejection is the first check, increment or KeepTTL that has failed against the function's own writes.
	rejection *Error
	// contended names the key or range of the request that has failed the run, or of the commit's conflict.
	contended string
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

func (k *keyed[T]) has(key string) bool {
	_, ok := k.positions[key]
	return ok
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

// Context returns the context of the Transact call, with the deadline of the transaction. While the function runs, its
// client refuses calls with this context, also on other goroutines.
func (tx *Tx) Context() context.Context { return tx.functionCtx }

func (tx *Tx) run(work func(*Tx) error) (err error) {
	defer func() {
		tx.mu.Lock()
		defer tx.mu.Unlock()
		tx.hasEnded = true
		if tx.failure == nil && tx.inFlight > 0 {
			// A commit would lack the writes that follow those reads.
			tx.failure = invalid("The function of Transact returned while a goroutine was reading. %s. "+
				"Wait for all goroutines inside the function", tx.runs.outcome())
		}
		if errors.Is(tx.failure, ErrConflict) {
			// A panic may stem from the failed read. Any other will recur in the next run.
			_ = recover()
		}
	}()
	tx.scope.run(tx.client.core, func() { err = work(tx) })
	return err
}

// use calls access with the lock held, unless the run has ended or failed.
func (tx *Tx) use(access func() error) error {
	tx.mu.Lock()
	defer tx.mu.Unlock()
	if tx.hasEnded {
		return invalid("The Tx was used after its transaction ended, so this call had no effect. The other " +
			"writes may have been committed, unless Transact fails too. Finish all uses inside the function")
	}
	if tx.failure != nil {
		return tx.failure
	}
	return access()
}

func (tx *Tx) commit() ([]WriteResult, error) {
	keys := len(tx.reads.list) + len(tx.checks) + len(tx.touched)
	if keys+len(tx.pages)+len(tx.writes.list) > txnOperationsMax {
		return nil, invalid("The transaction has %d keys read or checked, %d pages scanned and %d writes; the limit "+
			"is %d in all. %s", keys, len(tx.pages), len(tx.writes.list), txnOperationsMax, tx.runs.outcome())
	}
	if tx.rejection != nil {
		if _, err := tx.submit(nil); err != nil {
			return nil, err
		}
		message := tx.rejection.Message + ". " + tx.runs.outcome()
		return nil, &Error{Code: tx.rejection.Code, Message: message, Key: tx.rejection.Key}
	}
	return tx.submit(tx.writes.list)
}

func (tx *Tx) submit(writes []Operation) ([]WriteResult, error) {
	txn := tx.client.txnAt(tx.ctx, tx.level).Then(writes...)
	for _, read := range tx.reads.list {
		if read.Found {
			txn.If(HasVersion(read.Key, read.Version))
		} else {
			txn.If(Absent(read.Key))
		}
	}
	// The function's own checks are last: one that stems from an outdated read must cause a rerun, not an error.
	txn.If(tx.checks...)
	for _, key := range tx.touched {
		txn.If(Present(key))
	}
	txn.request.View = tx.view
	for _, page := range tx.pages {
		txn.request.Unchanged = append(txn.request.Unchanged, page.covered)
	}
	result, err := txn.commit()
	if err != nil || result.Succeeded {
		return result.Writes, err
	}
	return nil, tx.explain(txn, result.Failure)
}

// explain describes the rejection of txn, whose first checks stem from reads.
func (tx *Tx) explain(txn *Txn, failure TxnFailure) error {
	code, reason := ErrVersionMismatch, "The check of a key does not hold"
	switch own := failure.Index - len(tx.reads.list); {
	case failure.Reason == reasonChanged:
		tx.contended = tx.pages[failure.Index].hint
		return &Error{Code: ErrConflict, Key: tx.contended,
			Message: "Conflict on a range: The range or a leader has changed, or the run exceeded its limit of 10 s"}
	case failure.Reason == ReasonBounds:
		return txn.outOfBounds(failure, tx.runs.outcome())
	case failure.Reason == ReasonAbsent || own >= len(tx.checks):
		reason = "The key does not exist. A touch or " + keepNeedsKey
	case own < 0:
		tx.contended = failure.Key
		return &Error{Code: ErrConflict, Message: "Conflict on a key", Key: failure.Key}
	case tx.checks[own].kind == norikvpb.TxnCheck_KIND_ABSENT:
		code = ErrAlreadyExists
	}
	message := reason + ". " + tx.runs.outcome()
	return &Error{Code: code, Message: message, Key: failure.Key, Current: failure.Current}
}
