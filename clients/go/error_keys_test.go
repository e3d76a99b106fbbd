package norikv

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestErrorsHaveTheirKeyButQuoteNoKeyOrValue(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		const key = "secret"
		db, ctx := w.connect(), w.Context()
		entry := func(text string) Entry { return Entry{Key: key, Value: []byte(text)} }
		for i, err := range []error{
			errorOf(entry(`secret`).DecodeJSON[any]()), errorOf(entry(`{"secret": 777777}`).DecodeJSON[map[string]int8]()),
			errorOf(entry(`"secret"`).DecodeJSON[time.Time]()), PutJSON(key, json.RawMessage("secret")).err,
			errorOf(db.Get(ctx, key)), errorOf(db.Lock(ctx, key, LockValue(make([]byte, valueBytesMax+1)))),
			errorOf(db.Batch(ctx, Delete("a"), Put(key, make([]byte, valueBytesMax+1)))), errorOf(NewKeyFormat("a", KeyText).Parse(key)),
			db.transact(ctx, func(tx *Tx) error { tx.Delete(key); return tx.Touch(key, time.Hour) }),
		} {
			if keyOf(err) != key {
				w.Errorf("error %d has the key %q: %v", i, keyOf(err), err)
			}
			wantNoSecret(w.T, err)
		}
		wantNoSecret(w.T, errorOf(db.Count(ctx, Range{Prefix: key, Start: "a" + key})))
		wantNoSecret(w.T, errorOf(NewKeyFormat("a", KeyInteger).Key(key)))
		if _, ok := errors.AsType[*json.SyntaxError](errorOf(entry(`secret`).DecodeJSON[any]())); !ok {
			w.Error("errors.As does not reach the error of the json package")
		}
	})
}

func wantNoSecret(t *testing.T, err error) {
	t.Helper()
	if err == nil {
		t.Error("the call has succeeded")
	}
	for ; err != nil; err = errors.Unwrap(err) {
		text := fmt.Sprintf("%+v", err)
		if strings.Contains(text, "secret") || strings.Contains(text, "777777") || strings.Contains(text, "'s'") {
			t.Errorf("got %s", text)
		}
	}
}
