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
		decode := func(text string, target any) error { return Entry{Key: key, Value: []byte(text)}.DecodeJSON(target) }
		failure := func(_ any, err error) error { return err }
		for i, err := range []error{
			decode(`secret`, new(any)), decode(`{"secret": 777777}`, new(map[string]int8)),
			decode(`"secret"`, new(time.Time)), PutJSON(key, json.RawMessage("secret")).err,
			failure(db.Get(ctx, key)), failure(db.Lock(ctx, key, LockValue(make([]byte, valueBytesMax+1)))),
			failure(db.Batch(ctx, Delete("a"), Put(key, make([]byte, valueBytesMax+1)))), failure(NewKeyFormat("a", KeyText).Parse(key)),
			db.Transact(ctx, func(tx *Tx) error { tx.Delete(key); return tx.Touch(key, time.Hour) }),
		} {
			if keyOf(err) != key {
				w.Errorf("error %d has the key %q: %v", i, keyOf(err), err)
			}
			wantNoSecret(w.T, err)
		}
		wantNoSecret(w.T, failure(db.Count(ctx, Range{Prefix: key, Start: "a" + key})))
		wantNoSecret(w.T, failure(NewKeyFormat("a", KeyInteger).Key(key)))
		if _, ok := errors.AsType[*json.SyntaxError](decode(`secret`, new(any))); !ok {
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
