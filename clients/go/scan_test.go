package norikv

import "testing"

func TestGetsRejectKeysOnly(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		_, err := db.Get(w.Context(), "key", KeysOnly())
		wantCode(w.T, err, ErrInvalidArgument)
		_, err = db.GetMany(w.Context(), []string{"key"}, KeysOnly())
		wantCode(w.T, err, ErrInvalidArgument)
	})
}
