package norikv

import (
	"context"
	"runtime"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

func TestCallsWaitForRoomInOrder(t *testing.T) {
	for _, limit := range []Option{WithPendingOperationsMax(1), WithPendingBytesMax(4)} {
		simulate(t, oneNode, func(w *network) {
			db := w.connect(limit)
			batch := start(func() error {
				_, err := db.WriteEach(w.Context(), Put("one", []byte{}), Put("two", []byte{}))
				return err
			})
			n, frame := w.arrival()

			ctx, cancel := context.WithTimeout(w.Context(), time.Second)
			defer cancel()
			_, err := db.Put(ctx, "late", []byte{})
			wantError(w.T, err, ErrDeadlineExceeded, "waiting for room")

			results := []<-chan error{batch}
			keys := []string{"above the byte limit", "k"}
			for _, key := range keys {
				results = append(results, w.put(db, key))
				synctest.Wait()
			}
			for _, key := range keys {
				w.wantNoFrames(0)
				n.done(frame)
				if _, frame = w.arrival(); len(frame.Keys) != 1 || string(frame.Keys[0]) != key {
					w.Fatalf("got %q, want %q", frame.Keys, key)
				}
			}
			n.done(frame)
			for _, result := range results {
				w.wantSuccess(<-result)
			}
		})
	}
}

func TestCloseEndsCallsThatWaitForRoomOrForARetry(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect(WithPendingOperationsMax(1))
		results := []<-chan error{w.put(db, "retried")}
		n, frame := w.arrival()
		n.fail(frame, &norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED, RetryAfterMs: 5000})
		results = append(results, w.put(db, "a"), w.put(db, "b"))
		synctest.Wait()
		closed := time.Now()
		db.Close()
		for _, result := range results {
			wantCode(w.T, <-result, ErrClientClosed)
		}
		if took := time.Since(closed); took > 0 {
			w.Errorf("the calls ended after %v", took)
		}
	})
}

func TestCancelledCallSendsNothingMore(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		ctx, cancel := context.WithCancel(w.Context())
		put := func() error { _, err := db.Put(ctx, "key", []byte{}); return err }
		result := start(put)
		n, frame := w.arrival()
		n.fail(frame, &norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_UNAVAILABLE, RetryAfterMs: 1000})
		synctest.Wait()
		cancel()
		wantCode(w.T, <-result, ErrCancelled)
		wantError(w.T, put(), ErrCancelled, "nothing was sent")
		w.wantNoFrames(2 * time.Second)
	})
}

func TestEndedWriteDoesNotRetainItsValue(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db, value := w.connect(), make([]byte, 100_000)
		reference := weak.Make(&value[0])
		_, err := db.Put(w.Context(), "key", value)
		wantCode(w.T, err, ErrOutcomeUnknown)
		if runtime.GC(); reference.Value() != nil {
			w.Error("the value is still reachable")
		}
	})
}
