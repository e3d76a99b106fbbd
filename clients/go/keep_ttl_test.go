package norikv

import "testing"

func TestKeepTTLIsRefusedWhereItCannotApply(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db, ctx := w.connect(), w.Context()
		_, err := db.Put(ctx, "k", []byte{}, KeepTTL(), TTL(lockTTL))
		wantError(w.T, err, ErrInvalidArgument, "mutually exclusive")
		_, err = db.Increment(ctx, "k", 1, KeepTTL())
		wantError(w.T, err, ErrInvalidArgument, "always keeps")
		w.wantNoFrames(0)
	})
}
