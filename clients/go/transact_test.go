package norikv

import (
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const (
	openAndGetA = `open_view: VIEW_KIND_TRANSACTION reads: "a"`
	foundA      = `view: "v" reads {found: true value: "1" version {term: 1 index: 2}}`
	checkA      = `view: "v" checks {kind: KIND_VERSION key: "a" version {term: 1 index: 2}} `
	conflict    = norikvpb.ErrorCode_ERROR_CODE_CONFLICT
)

var errPanicked = errors.New("panicked")

func (w *network) transact(work func(*Tx) error) <-chan error {
	db := w.connect()
	return start(func() (err error) {
		defer func() {
			if value := recover(); value != nil {
				err = fmt.Errorf("%w: %v", errPanicked, value)
			}
		}()
		_, err = db.Transact(w.Context(), func(tx *Tx) (any, error) { return nil, work(tx) })
		return err
	})
}

func (w *network) failNext(code norikvpb.ErrorCode) {
	n, frame := w.arrival()
	n.fail(frame, &norikvpb.ErrorDetail{Code: code})
}

func TestARerunDecodesWithoutTheAbortedRunsData(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		var roles map[string]int
		result := w.transact(func(tx *Tx) (err error) {
			roles, err = tx.GetJSON[map[string]int]("a")
			return errors.Join(err, tx.Delete("z"))
		})
		w.serveTxn(openAndGetA, `view: "v" reads {found: true value: '{"bob": 1}' version {term: 1 index: 2}}`)
		w.failNext(conflict)
		w.serveTxn(openAndGetA, `view: "v" reads {found: true value: '{"ann": 1}' version {term: 1 index: 3}}`)
		w.serveTxn("", `writes {}`)
		if w.wantSuccess(<-result); !maps.Equal(roles, map[string]int{"ann": 1}) {
			w.Errorf("got %v", roles)
		}
	})
}

func TestTransactNamesTheLatestConflictWhenItOpensAView(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		call := func() <-chan error {
			return start(func() error {
				return db.transact(w.Context(), func(tx *Tx) error {
					_, _ = tx.Get("a")
					_, _ = tx.Get("b")
					return nil
				})
			})
		}
		finish := func(result <-chan error, hints string) {
			w.serveTxn(openAndGetA+hints, foundA)
			w.serveTxn(`view: "v" reads: "b"`, `reads {}`)
			w.wantSuccess(<-result)
		}
		result := call()
		w.serveTxn(openAndGetA+` run: 1`, foundA)
		w.failNext(conflict)
		finish(result, ` run: 2 contended: "b"`)
		finish(call(), ` run: 1 contended: "b"`)
		time.Sleep(conflictNamedFor)
		finish(call(), ` run: 1`)
	})
}

func TestTransactTellsTheNodeOnceARunHasWritten(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		result := start(func() error {
			return db.transact(w.Context(), func(tx *Tx) error {
				_, _ = tx.Get("a")
				return tx.Delete("b")
			})
		})
		w.serveTxn(openAndGetA+` run: 1`, foundA)
		w.failNext(conflict)
		w.serveTxn(openAndGetA+` run: 2 has_written: true`, foundA)
		w.serveTxn("", `writes {}`)
		w.wantSuccess(<-result)
	})
}

func TestTransactRerunsAPanicOnlyAfterAConflict(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		result := w.transact(func(tx *Tx) error {
			tx.Delete("b")
			entry, _ := tx.Get("a")
			panic(string(entry.Value[0]))
		})
		w.failNext(conflict)
		w.serveTxn(openAndGetA, foundA)
		if err := <-result; fmt.Sprint(err) != "panicked: 1" {
			w.Errorf("got %v", err)
		}
		w.wantNoFrames(time.Second)
	})
}

func TestGoroutinesOfATransactionShareOneView(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		result := w.transact(func(tx *Tx) error {
			other := start(func() error { time.Sleep(time.Millisecond); tx.Get("b"); return tx.Delete("b") })
			must(tx.Get("a"))
			return <-other
		})
		n, open := w.arrival()
		w.wantNoFrames(100 * time.Millisecond)
		n.answer(open, parsed(new(norikvpb.TxnResponse), foundA))
		w.serveTxn(`view: "v" reads: "b"`, `reads {}`)
		w.serveTxn(checkA+`checks {kind: KIND_ABSENT key: "b"} writes {kind: KIND_DELETE key: "b"}`, `writes {}`)
		w.wantSuccess(<-result)
	})
}

func TestTransactDoesNotCommitWhileAGoroutineReads(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		var late <-chan error
		wantCode(w.T, <-w.transact(func(tx *Tx) error {
			late = start(func() error { tx.Get("a"); return tx.Delete("a") })
			synctest.Wait()
			return tx.Delete("b")
		}), ErrInvalidArgument)
		wantCode(w.T, <-late, ErrInvalidArgument)
		w.serveTxn(openAndGetA, foundA)
		w.wantNoFrames(time.Second)
	})
}

func TestTxCopiesValuesAndEndsWithItsFunction(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		var leaked *Tx
		result := w.transact(func(tx *Tx) error {
			leaked = tx
			clear(must(tx.Get("a")).Value)
			value := must(tx.Get("a")).Value
			tx.Put("b", value)
			clear(value)
			clear(must(tx.Get("b")).Value)
			return nil
		})
		w.serveTxn(openAndGetA, foundA)
		w.serveTxn(checkA+`writes {kind: KIND_PUT key: "b" value: "1"}`, `writes {}`)
		w.wantSuccess(<-result)
		_, err := leaked.Get("a")
		wantCode(w.T, err, ErrInvalidArgument)
		wantCode(w.T, leaked.Delete("a"), ErrInvalidArgument)
	})
}

func TestAnIgnoredInvalidReadOrWriteFailsTheTransaction(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		for _, write := range []func(*Tx){
			func(tx *Tx) { tx.Put("", []byte{}) },
			func(tx *Tx) { tx.Put("a", []byte{}, TTL(0)) },
			func(tx *Tx) { tx.PutJSON("a", math.NaN()) },
			func(tx *Tx) { tx.Check(Check{}) },
			func(tx *Tx) { tx.Touch("a", time.Hour); tx.Increment("a", 1) },
			func(tx *Tx) { tx.Get("") },
			func(tx *Tx) { tx.GetWithExpiry("") },
			func(tx *Tx) { tx.Increment("a", 1); tx.GetMany([]string{"a"}) },
			func(tx *Tx) { tx.Count(Range{Limit: -1}) },
			func(tx *Tx) { tx.Page(Range{All: true}, strings.Repeat("c", cursorBytesMax+1)) },
			func(tx *Tx) {
				tx.Increment("a", 1)
				for range tx.Scan(Range{All: true}) {
				}
			},
		} {
			result := w.transact(func(tx *Tx) error { write(tx); tx.Delete("b"); return nil })
			wantCode(w.T, <-result, ErrInvalidArgument)
		}
		w.wantNoFrames(time.Second)
	})
}

func TestTransactDoesNotRerunAfterAConflictOfARetriedCommit(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		result := w.transact(func(tx *Tx) error { return tx.Increment("a", 1) })
		w.failNext(norikvpb.ErrorCode_ERROR_CODE_COMMIT_TIMEOUT)
		w.failNext(conflict)
		w.wantNoFrames(time.Second)
		wantCode(w.T, <-result, ErrOutcomeUnknown)
	})
}

func TestTransactSendsNoCommitThatItsDeadlineWouldInterrupt(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		result := w.transact(func(tx *Tx) error {
			tx.Get("a")
			time.Sleep(4 * time.Second)
			return tx.Delete("a")
		})
		w.serveTxn(openAndGetA, foundA)
		n, commit := w.arrival()
		time.Sleep(time.Second)
		n.answer(commit, parsed(new(norikvpb.TxnResponse), `failure {reason: REASON_CHECK}`))
		w.serveTxn(openAndGetA, foundA)
		if err := <-result; !errors.Is(err, ErrDeadlineExceeded) || keyOf(err) != "a" {
			w.Errorf("got %v", err)
		}
		w.wantNoFrames(time.Second)
	})
}

func TestTransactReturnsOnlyTheResultOfACommittedRun(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		var versions map[string]Version
		work := func(tx *Tx) (string, error) { return string(must(tx.Get("a")).Value), tx.Delete("b") }
		result := returning(w, "1", func() (string, error) {
			return db.Transact(w.Context(), work, VersionsTo(&versions))
		})
		w.serveTxn(openAndGetA, foundA)
		w.serveTxn("", `writes {version {term: 1 index: 3}}`)
		w.wantSuccess(<-result)
		if !reflect.DeepEqual(versions, map[string]Version{"b": {1, 3}}) {
			w.Errorf("got %v", versions)
		}
		result = start(func() error {
			value, err := db.Transact(w.Context(), work, VersionsTo(&versions), MaxAttempts(1))
			if value != "" || versions != nil {
				w.Errorf("got %q and %v with an error", value, versions)
			}
			return err
		})
		w.serveTxn(openAndGetA, foundA)
		w.failNext(conflict)
		wantCode(w.T, <-result, ErrConflict)
		_, err := db.Transact(w.Context(), func(tx *Tx) (any, error) { return tx.Scan(Range{All: true}), tx.Delete("b") })
		wantCode(w.T, err, ErrInvalidArgument)
		w.wantNoFrames(time.Second)
	})
}

func TestATimeoutAfterAConflictKeepsTheCauseOfTheRead(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		result := w.transact(func(tx *Tx) error { _, err := tx.Get("a"); return err })
		w.failNext(conflict)
		if err := <-result; !regexp.MustCompile(`Conflict on a key.*no response`).MatchString(fmt.Sprint(err)) {
			w.Errorf("got %v", err)
		}
	})
}

func TestAScanSendsTheWrittenKeysOfItsRangeAndFillsInTheirValues(t *testing.T) {
	buffered := []Operation{
		Put("a", nil), Put("b", []byte("new"), ExpiresAt(time.UnixMilli(7))), Delete("c"), Touch("d", NoExpiry),
		Put("e", []byte("kept"), KeepTTL()), Increment("g", 1),
	}
	const keys = `start: "a" start_exclusive: true end: "g" with_expiry: true`
	request := parsed(new(norikvpb.ScanRequest), keys)
	own := must(newOverlay(request, buffered))
	if !proto.Equal(request, parsed(new(norikvpb.ScanRequest), keys+` added_keys: ["b", "e"] removed_keys: "c"`)) {
		t.Errorf("the scan is %v", request)
	}
	const stored = ` value: "old" version {term: 1} expires_at_ms: 9}`
	page := parsed(new(norikvpb.ScanResponse),
		`entries {key: "b"} entries {key: "d"`+stored+` entries {key: "e"`+stored+` entries {key: "f"`+stored)
	want := parsed(new(norikvpb.ScanResponse), `entries {key: "b" value: "new" expires_at_ms: 7}
		entries {key: "d" value: "old" version {term: 1} expires_at_ms: 0}
		entries {key: "e" value: "kept" expires_at_ms: 9} entries {key: "f"`+stored)
	if own.apply(page); !proto.Equal(page, want) {
		t.Errorf("the page is %v", page)
	}
}

func TestTwoWritesOfAKeyMergeOrAreRefused(t *testing.T) {
	value, hour, refused := []byte("new"), TTL(time.Hour), Operation{}
	keep, touch, add := Put("k", value, KeepTTL()), Touch("k", time.Hour), Increment("k", 1)
	for i, each := range [][3]Operation{
		{Put("k", []byte{}, hour), keep, Put("k", value, hour)},
		{keep, keep, keep},
		{keep, touch, Put("k", value, hour)},
		{touch, keep, Put("k", value, hour)},
		{Delete("k"), keep, Put("k", value)},
		{Touch("k", NoExpiry), touch, touch},
		{Increment("k", -3, hour), add, Increment("k", -2, hour)},
		{add, Delete("k"), Delete("k")},
		{Delete("k"), touch, refused},
		{add, keep, refused},
		{add, touch, refused},
		{keep, add, refused},
		{Increment("k", 1, Max(5)), Delete("k"), refused},
		{add, Increment("k", 1, Min(0)), Increment("k", 2, Min(0))},
		{Increment("k", -1, Min(0), Max(9)), Increment("k", 3, Min(1), Max(10)), Increment("k", 2, Min(3), Max(10))},
		{Increment("k", 1, Min(0), Max(5)), Increment("k", -2, Min(0), Max(9)), Increment("k", -1, Min(0), Max(3))},
		{Increment("k", 1, Min(5)), Increment("k", 1, Max(5)), refused},
		{Increment("k", 1, Min(math.MaxInt64)), add, refused},
		{add, Increment("k", math.MaxInt64), refused},
	} {
		merged, ok := mergeWrites(each[0], each[1])
		if !ok {
			merged = refused
		}
		if !reflect.DeepEqual(merged, each[2]) {
			t.Errorf("pair %d gives %+v", i, merged)
		}
	}
}
