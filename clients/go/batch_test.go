package norikv

import "testing"

func TestKeepTTLOfAnAbsentKeyIsAVersionMismatch(t *testing.T) {
	const keep = `writes {kind: KIND_PUT_KEEP_TTL key: "k" value: "1"}`
	simulate(t, oneNode, func(w *network) {
		db, ctx, value := w.connect(), w.Context(), []byte("1")
		want := func(call func() error, request, failure string) {
			w.Helper()
			result := start(call)
			w.serveTxn(request, failure)
			err := <-result
			if wantError(w.T, err, ErrVersionMismatch, "needs an existing key"); keyOf(err) != "k" {
				w.Errorf("the key is %q", keyOf(err))
			}
		}
		inTx := func(first, second Operation) func() error {
			return func() error {
				return db.transact(ctx, func(tx *Tx) error { tx.write(first); return tx.write(second) })
			}
		}
		put := Put("k", value, KeepTTL())
		want(func() error { _, err := db.Put(ctx, "k", value, KeepTTL()); return err }, keep, `failure {reason: REASON_ABSENT}`)
		want(inTx(put, put), keep, `failure {reason: REASON_ABSENT}`)
		const replaced = `checks {kind: KIND_PRESENT key: "k"} writes {kind: KIND_PUT key: "k" value: "1"}`
		want(func() error { _, err := db.Batch(ctx, put, Put("k", value)); return err }, replaced, `failure {reason: REASON_CHECK}`)
		want(inTx(put, Touch("k", NoExpiry)), replaced, `failure {reason: REASON_CHECK}`)
		wantCode(w.T, inTx(Delete("k"), put)(), ErrVersionMismatch)
		w.wantNoFrames(0)
	})
}

func TestABatchOfSeveralShardsIsOneTransaction(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		result := start(func() error {
			_, err := db.Batch(w.Context(), Delete("a"), Put("b", []byte("1"), IfAbsent()))
			return err
		})
		w.serveTxn(`checks {kind: KIND_ABSENT key: "b"} writes {kind: KIND_DELETE key: "a"}
			writes {kind: KIND_PUT key: "b" value: "1"}`, `failure {reason: REASON_CHECK}`)
		wantCode(w.T, <-result, ErrAlreadyExists)
	})
}
