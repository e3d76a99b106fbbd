package norikv

import (
	"slices"
	"testing"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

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
		want(inTx(put, put), keep, `failure {reason: REASON_ABSENT}`)
		const replaced = `checks {kind: KIND_PRESENT key: "k"} writes {kind: KIND_PUT key: "k" value: "1"}`
		want(inTx(put, Touch("k", NoExpiry)), replaced, `failure {reason: REASON_CHECK}`)
		wantCode(w.T, inTx(Delete("k"), put)(), ErrVersionMismatch)
		w.wantNoFrames(0)
	})
}

func TestAnyBatchIsOneFrameAndItsErrorHasTheKeyAtTheWriteIndex(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		for key, index := range map[string]*uint32{"a": new(uint32(0)), "c": new(uint32(2)), "": nil} {
			result := start(func() error {
				return errorOf(db.Batch(w.Context(),
					Delete("a"), Put("b", nil, KeepTTL()), Put("c", nil, ExpiresAt(time.UnixMilli(7)))))
			})
			n, frame := w.arrival()
			if string(frame.Kinds) != "\x03\x07\x08" || !slices.Equal(frame.AtomicCounts, []uint32{3}) ||
				len(frame.Values) != 2 || !slices.Equal(frame.TtlRows, []uint32{2}) || frame.TtlsMs[0] != 7 {
				w.Errorf("the frame is %v", frame)
			}
			detail := &norikvpb.ErrorDetail{
				Code: norikvpb.ErrorCode_ERROR_CODE_VERSION_MISMATCH, Message: "(write 1)", WriteIndex: index,
			}
			n.respond(frame, &norikvpb.ResultFrame{
				Ids: []uint32{frame.FirstId, frame.FirstId + 1, frame.FirstId + 2}, Statuses: []byte{2, 2, 2},
				Indexes: make([]float64, 3), Errors: []*norikvpb.ErrorDetail{detail, detail, detail},
			})
			if err := <-result; keyOf(err) != key {
				w.Errorf("%v has the key %q, want %q", err, keyOf(err), key)
			}
		}
	})
}

func TestARangeDeleteSendsEachStepAsANewWriteAndCountsUpToAnError(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		var deleted int64
		result := start(func() (err error) {
			deleted, err = db.DeleteRange(w.Context(), Range{Prefix: "k", After: "k1", End: "k9"})
			return err
		})
		const keys = `delete_range {prefix: "k" start: "k1" start_exclusive: true end: "k9"`
		first := w.serveTxn(keys+`}`, `next_step: "1"`)
		second := w.serveTxn(keys+` step: "1"}`, `deleted: 3 next_step: "2"`)
		if second.Sequences[0] != first.Sequences[0]+1 {
			w.Errorf("the frames are %v and %v", first, second)
		}
		w.failNext(norikvpb.ErrorCode_ERROR_CODE_OUTCOME_UNKNOWN)
		if wantError(w.T, <-result, ErrOutcomeUnknown, "at least 3"); deleted != 3 {
			w.Errorf("the count is %d", deleted)
		}
	})
}
