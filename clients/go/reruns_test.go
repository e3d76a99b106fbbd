package norikv

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// conflictAlways accepts all plain writes and reads, and rejects each commit that has read something.
func (w *network) conflictAlways(result <-chan error) error {
	for n := w.nodes[0]; ; {
		select {
		case err := <-result:
			return err
		case frame := <-n.frames:
			if len(frame.Txns) == 0 {
				n.done(frame)
				continue
			}
			request, response := new(norikvpb.TxnRequest), `writes {}`
			w.wantSuccess(proto.Unmarshal(frame.Txns[0], request))
			if len(request.Writes) == 0 {
				response = foundA
			} else if request.View != nil {
				response = `failure {reason: REASON_CHECK}`
			}
			n.answer(frame, parsed(new(norikvpb.TxnResponse), response))
		}
	}
}

func atDepth(frames int, function func()) {
	if frames == 0 {
		function()
	} else {
		atDepth(frames-1, function)
	}
}

func TestOnlyAFunctionsOwnWritesThroughTheClientEndItsCall(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db, other, ctx := w.connect(), w.connect(), w.Context()
		put := func(db *Client, ctx context.Context) error { _, err := db.Put(ctx, "a", []byte{}); return err }
		for name, each := range map[string]struct {
			isOwn bool
			write func(*Tx)
		}{
			"the outer context": {true, func(*Tx) { put(db, ctx) }},
			"a deep stack":      {true, func(*Tx) { atDepth(300, func() { put(db, ctx) }) }},
			"an atomic batch":   {true, func(*Tx) { db.Atomic(ctx, Put("x", []byte{}), Put("a", []byte{})) }},
			"a batch":           {true, func(*Tx) { db.Batch(ctx, Put("a", []byte{})) }},
			"a nested commit":   {true, func(*Tx) { db.Transact(ctx, func(tx *Tx) error { return tx.Put("a", []byte{}) }) }},
			"a nested function": {true, func(*Tx) { other.Transact(ctx, func(*Tx) error { return put(db, ctx) }) }},
			"a nested panic": {true, func(*Tx) {
				defer func() { recover() }()
				db.Transact(ctx, func(*Tx) error { panic(fmt.Sprint(put(db, ctx))) })
			}},
			"a goroutine with Tx.Context": {true, func(tx *Tx) {
				<-start(func() error { return put(db, tx.Context()) })
			}},
			"a caller with the same context": {false, func(*Tx) { <-start(func() error { return put(db, ctx) }) }},
			"another caller's function": {false, func(*Tx) {
				<-start(func() error { return db.Transact(ctx, func(*Tx) error { return put(db, ctx) }) })
			}},
			"another client": {false, func(tx *Tx) { put(other, tx.Context()) }},
			"another key":    {false, func(*Tx) { db.Put(ctx, "x", []byte{}) }},
			"a touch":        {false, func(*Tx) { db.Touch(ctx, "a", NoExpiry) }},
		} {
			runs := 0
			err := w.conflictAlways(start(func() error {
				return db.TransactWithOptions(ctx, func(tx *Tx) error {
					runs++
					tx.Get("a")
					each.write(tx)
					return tx.Delete("b")
				}, MaxAttempts(3))
			}))
			isOwn := runs == 2 && errors.Is(err, ErrInvalidArgument) && strings.Contains(err.Error(), "were applied")
			if isOwn != each.isOwn || (!isOwn && !errors.Is(err, ErrConflict)) || uncollectedCount.Load() != 0 {
				w.Errorf("%s: %d runs, %d goroutines with writes left, %v", name, runs, uncollectedCount.Load(), err)
			}
		}
	})
}

func TestAWriteBeforeTheFirstReadIsNoOwnConflictButIsReported(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		err := w.conflictAlways(start(func() error {
			return db.TransactWithOptions(w.Context(), func(tx *Tx) error {
				db.Put(w.Context(), "a", []byte{})
				tx.Get("a")
				return tx.Delete("b")
			}, MaxAttempts(3))
		}))
		if !errors.Is(err, ErrConflict) || !strings.Contains(err.Error(), "through the client were applied") {
			w.Errorf("got %v", err)
		}
	})
}

func TestTrackingAllocatesNothingForAnotherCallersWrite(t *testing.T) {
	c, ctx, rows := new(core), t.Context(), []row{{kind: kindPut, key: "a"}}
	entered, done := make(chan bool), make(chan bool)
	defer close(done)
	go new(reruns).call(func() { close(entered); <-done })
	<-entered
	if count := testing.AllocsPerRun(10, func() { c.trackRows(ctx, rows) }); count != 0 {
		t.Errorf("got %v allocations", count)
	}
}
