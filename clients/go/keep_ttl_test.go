package norikv

import "testing"

func TestKeepTTLIsRefusedWhereItCannotApply(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db, ctx := w.connect(), w.Context()
		_, err := db.Put(ctx, "k", nil, KeepTTL(), TTL(lockTTL))
		wantError(w.T, err, ErrInvalidArgument, "mutually exclusive")
		_, err = db.Atomic(ctx, Put("k", nil, KeepTTL()))
		wantError(w.T, err, ErrInvalidArgument, "use Txn")
		_, err = db.Batch(ctx, Put("k", nil, KeepTTL()))
		wantError(w.T, err, ErrInvalidArgument, "use Txn")
		_, err = db.Increment(ctx, "k", 1, KeepTTL())
		wantError(w.T, err, ErrInvalidArgument, "always keeps")
		// The fake node reports txnRevision.
		_, err = db.Put(ctx, "k", nil, KeepTTL())
		wantError(w.T, err, ErrUnimplemented, "KeepTTL")
		w.wantNoFrames(0)
	})
}
