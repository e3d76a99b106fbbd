package norikv

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
)

// AttemptsOption is an option of transactions and updates. See [MaxAttempts].
type AttemptsOption struct{ count int }

// MaxAttempts limits how often the function of a transaction or an update runs. A conflict of the last run fails the
// call with [ErrConflict]. By default only the deadline limits the runs.
func MaxAttempts(count int) AttemptsOption { return AttemptsOption{count} }

func (o AttemptsOption) applyToPut(*row) error {
	return invalid("MaxAttempts is an option of Update and of transactions; a plain write has no function to rerun")
}

func (o AttemptsOption) applyToIncrement(*Operation) error { return o.applyToPut(nil) }

// reruns decides whether one call of Transact or Update may run its function again. clients/views.md has the rules.
//
// A function that changes its own reads through the client would conflict in every run, and apply its write each time.
// Such a write is attributed to the call in two ways:
//
//   - Its context derives from [Tx.Context].
//   - It is made on the function's goroutine, with any context. Go names a goroutine only in a stack trace, which is
//     slow. So a write first looks for [enterFunction] among its callers, and only then files itself under its
//     goroutine. A function that ends identifies its goroutine only if such a write exists.
type reruns struct {
	client *core
	// outer is the call from whose Tx.Context this one has its context.
	outer           *reruns
	subject, remedy string
	maxAttempts     int
	conflicts       int
	hasOwnConflict  bool
	// readFrom is the value of writeClock when the current run began to read.
	readFrom atomic.Int64
	targets  jsonTargets

	mu     sync.Mutex
	writes []*ownWrite
	// counted is the number of writes that precede the first own conflict. A slow one must not count twice.
	counted  int
	hasEnded bool
	// reads has what the current run has read through the client.
	reads []clientRead
}

type rerunsKey struct{}

// ownWrite is a request with writes that a function has made through a client, or else the reads of an ended request.
type ownWrite struct {
	client    *core
	startedAt int64
	// enclosing counts the functions on its goroutine that have yet to collect it.
	enclosing int
	reads     []clientRead

	mu sync.Mutex
	// keys is what it has changed, or may have.
	keys      []writtenKey
	endedAt   int64
	isCertain bool
}

type writtenKey struct {
	key     string
	isTouch bool
}

var (
	// writeClock orders the starts and ends of own writes, functions and reads.
	writeClock atomic.Int64
	// functionCount is the number of running functions, of all clients.
	functionCount atomic.Int64
	// uncollected holds the own writes of running functions by goroutine. Only that goroutine uses a list.
	uncollected      sync.Map
	uncollectedCount atomic.Int64
)

func newReruns(ctx context.Context, c *core, subject, remedy string) *reruns {
	outer, _ := ctx.Value(rerunsKey{}).(*reruns)
	return &reruns{client: c, outer: outer, subject: subject, remedy: remedy}
}

func (r *reruns) limit(option AttemptsOption) error {
	if r.maxAttempts = option.count; option.count < 1 {
		return invalid("MaxAttempts is %d; it must be at least 1", option.count)
	}
	return nil
}

func (r *reruns) end() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.hasEnded, r.writes, r.reads = true, nil, nil
}

// call runs the function once, and then collects the writes that it has made on this goroutine.
func (r *reruns) call(function func()) {
	r.mu.Lock()
	r.reads = nil
	r.mu.Unlock()
	startedAt := writeClock.Load()
	functionCount.Add(1)
	r.targets.beginRun()
	defer func() {
		functionCount.Add(-1)
		if uncollectedCount.Load() > 0 && writeClock.Load() > startedAt {
			r.collect(startedAt)
		}
	}()
	enterFunction(function)
}

func (r *reruns) collect(since int64) {
	goroutine := goroutineName()
	filed, ok := uncollected.Load(goroutine)
	if !ok {
		return
	}
	writes := filed.(*[]*ownWrite)
	*writes = slices.DeleteFunc(*writes, func(write *ownWrite) bool {
		if write.startedAt > since {
			r.add(write)
			write.enclosing--
		}
		return write.enclosing == 0
	})
	if len(*writes) == 0 {
		uncollected.Delete(goroutine)
		uncollectedCount.Add(-1)
	}
}

func (r *reruns) add(write *ownWrite) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case write.client != r.client || r.hasEnded:
	case len(write.reads) > 0:
		r.reads = append(r.reads, write.reads...)
	default:
		r.writes = append(r.writes, write)
	}
}

// startReading notes that a run begins to read, and will see the writes that have ended.
func (r *reruns) startReading() { r.readFrom.Store(writeClock.Load()) }

// countConflict returns an error if the call must end. hasRead reports whether a write affects the run.
func (r *reruns) countConflict(conflict string, hasRead func(writtenKey) bool) error {
	r.conflicts++
	if key, ok := r.takeOwnConflict(hasRead); ok {
		if r.hasOwnConflict {
			return invalid("The %s has twice conflicted with its function's own write of key %s through the client. "+
				"Those writes %s, but the %[1]s was not. %[4]s", r.subject, quoted(key), r.applied(), r.remedy)
		}
		r.hasOwnConflict = true
	}
	if r.conflicts == r.maxAttempts {
		message := fmt.Sprintf("%s, and MaxAttempts is %d. %s", conflict, r.maxAttempts, r.outcome())
		return &Error{Code: ErrConflict, Message: message}
	}
	return nil
}

func (r *reruns) takeOwnConflict(hasRead func(writtenKey) bool) (string, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, write := range r.writes[r.counted:] {
		keys, endedAt, _ := write.state()
		if endedAt != 0 && endedAt <= r.readFrom.Load() {
			continue
		}
		if at := slices.IndexFunc(keys, hasRead); at >= 0 {
			r.counted = len(r.writes)
			return keys[at].key, true
		}
	}
	return "", false
}

// applied describes the function's writes through the client. It is empty if none is known.
func (r *reruns) applied() (text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, write := range r.writes {
		if keys, _, isCertain := write.state(); !isCertain {
			return "were applied, or may have been"
		} else if len(keys) > 0 {
			text = "were applied"
		}
	}
	return text
}

// outcome says what a failed call has written. Another goroutine or client may have written for it unnoticed.
func (r *reruns) outcome() string {
	text := "The " + r.subject + " was not applied"
	if applied := r.applied(); applied != "" {
		text += ", but its function's writes through the client " + applied
	} else if r.conflicts > 0 {
		text += "; any writes of its function through the client were"
	}
	return text
}

// trackWrite attributes a request that is about to start to the functions that make it. It returns nil, without calling
// keys, if there are none.
func (c *core) trackWrite(ctx context.Context, keys func() []writtenKey) *ownWrite {
	return c.track(ctx, func(write *ownWrite) { write.keys = keys() })
}

func (c *core) track(ctx context.Context, describe func(*ownWrite)) *ownWrite {
	owner, _ := ctx.Value(rerunsKey{}).(*reruns)
	enclosing := enclosingFunctions()
	if owner == nil && enclosing == 0 {
		return nil
	}
	write := &ownWrite{client: c, startedAt: writeClock.Add(1), enclosing: enclosing}
	if describe(write); len(write.keys)+len(write.reads) == 0 {
		return nil
	}
	for ; owner != nil; owner = owner.outer {
		owner.add(write)
	}
	if enclosing > 0 {
		filed, exists := uncollected.LoadOrStore(goroutineName(), new([]*ownWrite))
		if !exists {
			uncollectedCount.Add(1)
		}
		writes := filed.(*[]*ownWrite)
		*writes = append(*writes, write)
	}
	return write
}

// trackRows is trackWrite for puts and deletes.
func (c *core) trackRows(ctx context.Context, rows []row) *ownWrite {
	return c.trackWrite(ctx, func() []writtenKey {
		keys := make([]writtenKey, len(rows))
		for i := range rows {
			keys[i].key = rows[i].key
		}
		return keys
	})
}

// end keeps the keys that were changed, or may have been. outcome returns the result of the write at a position.
func (w *ownWrite) end(outcome func(at int) (hasChanged bool, err error)) {
	if w == nil {
		return
	}
	var changed []writtenKey
	isCertain := true
	for at, key := range w.keys {
		hasChanged, err := outcome(at)
		isUnknown := errors.Is(err, ErrOutcomeUnknown) || errors.Is(err, ErrInternal)
		if isUnknown || (hasChanged && err == nil) {
			changed, isCertain = append(changed, key), isCertain && !isUnknown
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.keys, w.endedAt, w.isCertain = changed, writeClock.Add(1), isCertain
}

func (w *ownWrite) state() (keys []writtenKey, endedAt int64, isCertain bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.keys, w.endedAt, w.isCertain
}

// enterFunction marks the stack of a goroutine that runs the function of a transaction or an update.
//
//go:noinline
func enterFunction(function func()) { function() }

var functionMark = func() uintptr {
	var caller [1]uintptr
	enterFunction(func() { runtime.Callers(2, caller[:]) })
	return caller[0]
}()

// enclosingFunctions counts the functions of transactions and updates that are running on this goroutine.
func enclosingFunctions() (count int) {
	if functionCount.Load() == 0 {
		return 0
	}
	var callers [128]uintptr
	for skip, found := 2, len(callers); found == len(callers); skip += found {
		found = runtime.Callers(skip, callers[:])
		for _, caller := range callers[:found] {
			if caller == functionMark {
				count++
			}
		}
	}
	return count
}

// goroutineName returns the number with which a stack trace begins, as in "goroutine 7 [running]:".
func goroutineName() string {
	var trace [40]byte
	return string(bytes.Fields(trace[:runtime.Stack(trace[:], false)])[1])
}
