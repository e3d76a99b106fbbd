package norikv

import "testing"

func TestKeepTTLIsRefusedWhereItCannotApply(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db, ctx := w.connect(), w.Context()
		_, err := db.Put(ctx, "k", []byte{}, KeepTTL(), TTL(lockTTL))
		wantError(w.T, err, ErrInvalidArgument, "mutually exclusive")
		_, err = db.Atomic(ctx, Put("k", []byte{}, KeepTTL()))
		wantError(w.T, err, ErrInvalidArgument, "use Txn")
		_, err = db.Increment(ctx, "k", 1, KeepTTL())
		wantError(w.T, err, ErrInvalidArgument, "always keeps")
		// The fake node reports txnRevision.
		_, err = db.Put(ctx, "k", []byte{}, KeepTTL())
		wantError(w.T, err, ErrUnimplemented, "KeepTTL")
		go func() { w.nodes[0].done(<-w.nodes[0].frames) }()
		results, err := db.Batch(ctx, Put("k", []byte{}, KeepTTL()), Put("plain", []byte{}))
		wantError(w.T, err, ErrUnimplemented, "1 of 2 operations failed; operation 0")
		if results[1] != (Result{Version: Version{1, 7}}) {
			w.Errorf("the results are %v", results)
		}
		w.wantNoFrames(0)
	})
}
