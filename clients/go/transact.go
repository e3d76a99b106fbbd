package norikv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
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

// Transact runs work as one strictly serializable transaction, and commits its writes if it returns nil.
//
// If something that work has read changes before the commit, work runs again, so it should have no other effects. It
// never sees a mixed state: such a read fails with [ErrConflict], and then work runs again whatever it returns, and
// even if it panics. Otherwise an error or a panic of work writes nothing and reaches the caller unchanged.
//
// One deadline covers all runs. Transact calls work on the caller's goroutine and cannot interrupt it; see
// [Tx.Context]. It commits at most once, and repeats nothing after [ErrOutcomeUnknown]. A commit has up to 1,000 keys
// read, pages scanned, checks and writes in all.
//
// Read through tx: a read through the client is protected only if work then puts or deletes that key. One
// between two writes of its key through tx would lose an update, and is an [ErrInvalidArgument].
//
// Write through tx. If work changes what it has read through the client instead, each run applies that write again and
// conflicts with it, so the second such conflict is an [ErrInvalidArgument].
func (c *Client) Transact(ctx context.Context, work func(tx *Tx) error) error {
	return c.TransactWithOptions(ctx, work)
}

// Transact is like [Client.TransactWithOptions], and returns the result of the run that has committed. With an error,
// it returns the zero value. So work needs no variable outside it, in which an aborted run could leave data.
//
// An iterator or a channel as the result is an [ErrInvalidArgument], because its work would follow the commit.
func Transact[T any](
	ctx context.Context, c *Client, work func(tx *Tx) (T, error), options ...TransactOption,
) (T, error) {
	var result, zero T
	if work == nil {
		return zero, errNilFunction
	}
	err := c.TransactWithOptions(ctx, func(tx *Tx) (err error) {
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

var errNilFunction = invalid("The function of Transact is nil")

// TransactOption is [MaxAttempts], [VersionsTo], [Linearizable] or [Lease].
type TransactOption interface{ applyToTransact(*transactCall) error }

func (o AttemptsOption) applyToTransact(call *transactCall) error { return call.limit(o) }

func (o ReadOption) applyToTransact(call *transactCall) error {
	call.readOptions = append(call.readOptions, o)
	return nil
}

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
	versions    *map[string]Version
	readOptions []ReadOption
	// conflict describes the latest conflict.
	conflict string
}

// TransactWithOptions is [Client.Transact] with options.
func (c *Client) TransactWithOptions(ctx context.Context, work func(tx *Tx) error, options ...TransactOption) error {
	if work == nil {
		return errNilFunction
	}
	const remedy = "Write through tx, and pass tx to helpers instead of nesting Transact"
	call := &transactCall{reruns: newReruns(ctx, c.core, "transaction", remedy)}
	defer call.end()
	c.transactCount.Add(1)
	defer c.transactCount.Add(-1)
	for _, option := range options {
		if option == nil {
			return errNilOption
		}
		if err := option.applyToTransact(call); err != nil {
			return err
		}
	}
	level, err := txnLevelOf(call.readOptions)
	if err != nil {
		return err
	}
	deadline := c.deadlineOf(ctx)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	functionCtx := context.WithValue(ctx, rerunsKey{}, call.reruns)
	// A commit that the deadline interrupts has an unknown outcome, so none starts with less than reserve left.
	reserve, reserveMax := time.Duration(0), time.Until(deadline)/4
	var contended string
	if latest := c.latestConflict.Load(); latest != nil && time.Since(latest.at) < conflictNamedFor {
		contended = latest.hint
	}
	for ctx.Err() == nil {
		if c.lifetime.Err() != nil {
			return errClosed
		}
		tx := &Tx{client: c, ctx: ctx, functionCtx: functionCtx, runs: call.reruns, opening: make(chan struct{}, 1)}
		tx.number, tx.queueKey, tx.level = uint32(call.conflicts+1), contended, level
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
		if err == nil {
			tx.reportReads()
		}
		if err == nil && call.versions != nil {
			*call.versions = make(map[string]Version, len(written))
			for i, result := range written {
				(*call.versions)[tx.writes.list[i].row.key] = result.Version
			}
		}
		if call.conflict != "" && errors.Is(failure, ErrDeadlineExceeded) && errors.Is(err, failure) {
			timeout := call.givenUp(context.DeadlineExceeded, messageOf(failure))
			timeout.unreachable = errors.Is(failure, ErrUnavailable)
			return timeout
		}
		if !errors.Is(failure, ErrConflict) {
			return err
		}
		call.conflict, contended = messageOf(failure), tx.contended
		c.latestConflict.Store(&contention{contended, time.Now()})
		if err := call.countConflict(call.conflict, tx.hasRead); err != nil {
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
	return contextError(cause, where+call.outcome())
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
	// Writes with functionCtx count as the function's own. The commit, which uses ctx, does not.
	ctx, functionCtx context.Context
	// opening holds a token while a request may open the view. It guards view, which never changes once it is set.
	opening chan struct{}
	view    []byte
	// number counts the runs from 1, and queueKey names the latest conflict. The request that opens the view has both.
	number   uint32
	queueKey string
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
	// touched has the keys whose touch another write has replaced. They must still exist at the commit.
	touched []string
	// isWrittenSinceCheck has the checked keys, and whether a put, delete or increment follows the latest check.
	isWrittenSinceCheck map[string]bool
	// rejection is the first check or increment that has failed against the function's own writes, or a lost update.
	rejection *Error
	// isInFailedRead reports whether the request that has failed the run asked for a key.
	isInFailedRead func(key string) bool
	// contended names the key or range of that request, or of the commit's conflict.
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

// Context returns the context of the Transact call, with the deadline of the transaction. On other goroutines, it also
// identifies the function's writes through the client.
func (tx *Tx) Context() context.Context { return tx.functionCtx }

func (tx *Tx) run(work func(*Tx) error) (err error) {
	defer func() {
		tx.mu.Lock()
		defer tx.mu.Unlock()
		tx.hasEnded = true
		tx.runs.targets.endRun()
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
	tx.runs.call(func() { err = work(tx) })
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

// hasRead reports whether a write since the first read makes the ended run conflict. A touch keeps the version.
func (tx *Tx) hasRead(write writtenKey) bool {
	if _, wasRead := tx.reads.get(write.key); wasRead && !write.isTouch {
		return true
	}
	return (tx.isInFailedRead != nil && tx.isInFailedRead(write.key)) ||
		slices.ContainsFunc(tx.pages, func(page coveredPage) bool { return isCovered(page.covered, write.key) })
}

// reportReads attributes the keys that the run has got and not written to the function that has made this call.
func (tx *Tx) reportReads() {
	// The count includes this call.
	if len(tx.reads.list) > 0 && tx.client.transactCount.Load() > 1 {
		if reads := readsOf(tx.reads.list, tx.writes.has); len(reads) > 0 {
			tx.client.trackReads(tx.ctx, tx.runs.readFrom.Load(), func() []clientRead { return reads })
		}
	}
}

func (tx *Tx) commit() ([]WriteResult, error) {
	throughClient, lost := tx.runs.checkReads(&tx.writes)
	tx.rejection = cmp.Or(tx.rejection, lost)
	var added []Check
	for _, read := range throughClient {
		if seen, ok := tx.reads.get(read.key); !ok || seen.Version != read.version {
			added = append(added, read.check())
		}
	}
	keys := len(tx.reads.list) + len(added) + len(tx.checks) + len(tx.touched)
	if keys+len(tx.pages)+len(tx.writes.list) > txnOperationsMax {
		return nil, invalid("The transaction has %d keys read or checked, %d pages scanned and %d writes; the limit "+
			"is %d in all. %s", keys, len(tx.pages), len(tx.writes.list), txnOperationsMax, tx.runs.outcome())
	}
	if tx.rejection != nil {
		if _, err := tx.submit(added, nil); err != nil {
			return nil, err
		}
		message := tx.rejection.Message + ". " + tx.runs.outcome()
		return nil, &Error{Code: tx.rejection.Code, Message: message, Key: tx.rejection.Key}
	}
	return tx.submit(added, tx.writes.list)
}

func (tx *Tx) submit(added []Check, writes []Operation) ([]WriteResult, error) {
	txn := tx.client.txnAt(tx.ctx, tx.level).Then(writes...)
	for _, read := range tx.reads.list {
		if read.Found {
			txn.If(HasVersion(read.Key, read.Version))
		} else {
			txn.If(Absent(read.Key))
		}
	}
	txn.If(added...)
	// The function's own checks are last: one that stems from an outdated read must cause a rerun, not an error.
	txn.If(tx.checks...)
	for _, key := range tx.touched {
		txn.If(Present(key))
	}
	txn.request.View = tx.view
	for _, page := range tx.pages {
		txn.request.Unchanged = append(txn.request.Unchanged, page.covered)
	}
	result, err := txn.Commit()
	if err != nil || result.Succeeded {
		return result.Writes, err
	}
	return nil, tx.explain(txn, result.Failure, len(tx.reads.list)+len(added))
}

// explain describes the rejection of txn, whose first readCount checks stem from reads.
func (tx *Tx) explain(txn *Txn, failure TxnFailure, readCount int) error {
	code, format := ErrVersionMismatch, "The check of key %s does not hold. %s"
	switch own := failure.Index - readCount; {
	case failure.Reason == reasonChanged:
		tx.contended = tx.pages[failure.Index].hint
		return &Error{Code: ErrConflict, Message: "Conflict on " + tx.pages[failure.Index].keys.text() +
			": The range or a leader has changed, or the run exceeded its limit of 10 s"}
	case failure.Reason == ReasonBounds:
		return txn.outOfBounds(failure, tx.runs.outcome())
	case failure.Reason == ReasonAbsent || own >= len(tx.checks):
		format = "The touched key %s does not exist. %s"
	case own < 0:
		tx.contended = failure.Key
		return &Error{Code: ErrConflict, Message: "Conflict on key " + quoted(failure.Key)}
	case tx.checks[own].kind == norikvpb.TxnCheck_KIND_ABSENT:
		code = ErrAlreadyExists
	}
	message := fmt.Sprintf(format, quoted(failure.Key), tx.runs.outcome())
	return &Error{Code: code, Message: message, Key: failure.Key, Current: failure.Current}
}
