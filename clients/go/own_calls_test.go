package norikv

import (
	"context"
	"errors"
	"reflect"
	"testing"
	"time"
)

func atDepth(frames int, function func()) {
	if frames == 0 {
		function()
	} else {
		atDepth(frames-1, function)
	}
}

func TestEveryCallOfItsOwnClientFailsInAFunctionAndSendsNothing(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db, ctx := w.connect(), w.Context()
		callAll := func() {
			for name, method := range methodsOf(db) {
				if name == "Close" {
					continue
				}
				if err := callWith(ctx, method, -1, reflect.Value{}); err != errOwnCall {
					w.Errorf("%s: %v", name, err)
				}
			}
		}
		w.wantSuccess(db.transact(ctx, func(*Tx) error { callAll(); return nil }))
		result := start(func() error {
			_, err := db.Update(ctx, "a", func(Entry, bool) ([]byte, error) { callAll(); return nil, KeepKey })
			return err
		})
		n, get := w.arrival()
		n.done(get)
		w.wantSuccess(<-result)
		w.wantNoFrames(time.Second)
		if len(n.watches) > 0 {
			w.Error("a watch was sent")
		}
	})
}

func TestOnlyCallsFromAFunctionOfTheSameClientAreRefused(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db, other, ctx := w.connect(), w.connect(), w.Context()
		call := func(db *Client, ctx context.Context) error { _, err := db.GetMany(ctx, nil); return err }
		nested := func(db *Client, ctx context.Context, work func(*Tx) error) func(*Tx) error {
			return func(*Tx) error { return db.transact(ctx, work) }
		}
		var ended context.Context
		_ = db.transact(ctx, func(tx *Tx) error { ended = context.WithoutCancel(tx.Context()); return nil })
		outside := Outside(ctx)
		for name, work := range map[string]func(*Tx) error{
			"the outer context": func(*Tx) error { return call(db, ctx) },
			"a deep stack":      func(*Tx) (err error) { atDepth(300, func() { err = call(db, ctx) }); return err },
			"a goroutine with Tx.Context": func(tx *Tx) error {
				return <-start(func() error { return call(db, tx.Context()) })
			},
			"another client's function":   nested(other, ctx, func(*Tx) error { return call(db, ctx) }),
			"a function within Outside":   nested(db, outside, func(tx *Tx) error { return call(db, tx.Context()) }),
			"the Outside of the function": nested(db, outside, func(*Tx) error { return call(db, outside) }),
		} {
			if err := db.transact(ctx, work); !errors.Is(err, ErrInvalidArgument) {
				w.Errorf("%s: %v", name, err)
			}
		}
		for name, work := range map[string]func(*Tx) error{
			"Outside":               func(*Tx) error { return call(db, outside) },
			"Outside of Tx.Context": func(tx *Tx) error { return call(db, Outside(tx.Context())) },
			"a second Outside":      nested(db, outside, func(*Tx) error { return call(db, Outside(outside)) }),
			"another caller":        func(*Tx) error { return <-start(func() error { return call(db, ctx) }) },
			"an ended function":     func(*Tx) error { return <-start(func() error { return call(db, ended) }) },
			"another client":        func(tx *Tx) error { return call(other, tx.Context()) },
			"another client's function, elsewhere": func(*Tx) error {
				return <-start(func() error { return other.transact(ctx, func(*Tx) error { return call(db, ctx) }) })
			},
		} {
			if err := db.transact(ctx, work); err != nil {
				w.Errorf("%s: %v", name, err)
			}
		}
	})
}

func TestAnotherCallersCheckAllocatesNothing(t *testing.T) {
	c, ctx := &core{number: 5}, t.Context()
	entered, done := make(chan bool), make(chan bool)
	defer close(done)
	go new(scope).run(c, func() { close(entered); <-done })
	<-entered
	if count := testing.AllocsPerRun(10, func() { must(0, c.checkCaller(ctx)) }); count != 0 {
		t.Errorf("got %v allocations", count)
	}
}
