package norikv

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const (
	lockTTL     = 3 * time.Second
	acquisition = `checks {kind: KIND_ABSENT key: "l"} writes {kind: KIND_PUT key: "l" value: "me" ttl_ms: 3000}
		lock {}`
	renewal = `checks {kind: KIND_VERSION key: "l" version {term: 1 index: 5}}
		writes {kind: KIND_TOUCH key: "l" ttl_ms: 3000}`
	granted  = "writes {version {term: 1 index: 5}}"
	rejected = "failure {reason: REASON_CHECK}"
)

type lockResult struct {
	*Lock
	err error
}

func startLock(
	ctx context.Context, acquire func(context.Context, string, ...LockOption) (*Lock, error),
) <-chan lockResult {
	result := make(chan lockResult, 1)
	go func() {
		lock, err := acquire(ctx, "l", LockTTL(lockTTL), LockValue([]byte("me")))
		result <- lockResult{lock, err}
	}()
	return result
}

// hold acquires the lock with a context that ends afterwards.
func (w *network) hold(db *Client) *Lock {
	ctx, cancel := context.WithCancel(w.Context())
	defer cancel()
	result := startLock(ctx, db.Lock)
	w.serveTxn(acquisition, granted)
	got := <-result
	return must(got.Lock, got.err)
}

// wantElapsed allows for the polling interval of arrival.
func (w *network) wantElapsed(since time.Time, want time.Duration) {
	w.Helper()
	if got := time.Since(since); (got - want).Abs() > 10*time.Millisecond {
		w.Errorf("%v have passed, want %v", got, want)
	}
}

func TestLockIsRenewedUntilItIsUnlocked(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		lock, since := w.hold(w.connect()), time.Now()
		for i := range 5 {
			w.serveTxn(renewal, granted)
			w.wantElapsed(since, time.Duration(i+1)*lockTTL/3)
		}
		n, frame := w.arrival()
		n.fail(frame, noQuorum)
		w.serveTxn(renewal, granted)
		w.wantSuccess(lock.Err())

		result := start(lock.Unlock)
		_, frame = w.arrival()
		if frame.Kinds[0] != kindDelete || frame.IfVersionIndexes[0] != float64(lock.Token().Index) {
			w.Errorf("the frame is %v", frame)
		}
		wantCode(w.T, context.Cause(lock.Context()), ErrUnlocked)
		n.fail(frame, &norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_VERSION_MISMATCH})
		w.wantSuccess(<-result)
		w.wantSuccess(lock.Unlock())
		w.wantNoFrames(lockTTL)
	})
}

func TestLockIsLostOnTimeWhileARenewalHangs(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		lock := w.hold(w.connect())
		child, cancel := context.WithCancel(lock.Context())
		defer cancel()
		// The time counts from the request, not from its response.
		n, frame := w.arrival()
		sent := time.Now()
		time.Sleep(lockTTL / 6)
		n.answer(frame, parsed(new(norikvpb.TxnResponse), granted))
		_, frame = w.arrival()
		<-child.Done()
		w.wantElapsed(sent, lockTTL*9/10)
		n.answer(frame, parsed(new(norikvpb.TxnResponse), granted))
		w.wantNoFrames(lockTTL)
		wantCode(w.T, context.Cause(child), ErrLockLost)
	})
}

func TestLockEndsWithARejectedRenewalAPauseOrItsClient(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		lock := w.hold(db)
		w.serveTxn(renewal, rejected)
		synctest.Wait()
		wantError(w.T, lock.Err(), ErrLockLost, "deleted")

		// After a pause, the clock has advanced but no timer has run.
		for _, query := range []func(*Lock) error{(*Lock).Err, func(l *Lock) error { return l.Context().Err() }} {
			lock = w.hold(db)
			synctest.Wait()
			lock.confirmed.Store(&instant{monotonic: time.Now().Add(-lockTTL), wall: time.Now()})
			if query(lock) == nil {
				w.Error("the lock is held after a pause")
			}
		}

		// After a suspend, only the wall clock has advanced.
		lock = w.hold(db)
		synctest.Wait()
		since := time.Now()
		lock.confirmed.Store(&instant{monotonic: since, wall: since.Add(-lockTTL)})
		<-lock.Context().Done()
		w.wantElapsed(since, clockCheckInterval)

		lock = w.hold(db)
		db.Close()
		wantCode(w.T, lock.Err(), ErrClientClosed)
		w.wantNoFrames(lockTTL)
	})
}

func TestTryLockRenewsAfterASlowAcquisition(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		_, err := db.TryLock(w.Context(), "l", LockTTL(1000))
		wantCode(w.T, err, ErrInvalidArgument)
		result := startLock(w.Context(), db.TryLock)
		w.serveTxn(acquisition, rejected)
		wantCode(w.T, (<-result).err, ErrLocked)

		w.refuseReplacements(w.nodes[0])
		result = startLock(w.Context(), db.TryLock)
		time.Sleep(lockTTL - lockTTL/20)
		w.serveTxn(acquisition, granted)
		w.serveTxn(renewal, granted)
		got := <-result
		w.wantSuccess(got.err)
		w.wantSuccess(got.Err())

		// A cancellation during that renewal releases the lock.
		got.end(errUnlocked)
		ctx, cancel := context.WithCancel(w.Context())
		result = startLock(ctx, db.TryLock)
		time.Sleep(lockTTL / 2)
		w.serveTxn(acquisition, granted)
		w.arrival()
		cancel()
		if _, frame := w.arrival(); (<-result).err == nil || frame.Kinds[0] != kindDelete {
			w.Errorf("the frame is %v", frame)
		}
		w.wantNoFrames(lockTTL)
	})
}

func TestAcquisitionThatSucceedsAfterACancellationIsReleased(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		ctx, cancel := context.WithCancel(w.Context())
		result := startLock(ctx, db.Lock)
		n, frame := w.arrival()
		cancel()
		wantCode(w.T, (<-result).err, ErrCancelled)
		n.answer(frame, parsed(new(norikvpb.TxnResponse), granted))
		if n, frame = w.arrival(); frame.Kinds[0] != kindDelete || frame.IfVersionIndexes[0] != 5 {
			w.Errorf("the frame is %v", frame)
		}
		n.done(frame)
		wantCode(w.T, (<-startLock(ctx, db.TryLock)).err, ErrCancelled)
		w.wantNoFrames(lockTTL)
	})
}

func TestWaitForALockEndsWithItsContextOrAPermanentError(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		result := startLock(w.Context(), db.Lock)
		n, frame := w.arrival()
		n.fail(frame, &norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_PERMISSION_DENIED})
		wantCode(w.T, (<-result).err, ErrPermissionDenied)

		ctx, cancel := context.WithTimeout(w.Context(), 3*defaultTimeout)
		defer cancel()
		result, since := startLock(ctx, db.Lock), time.Now()
		w.arrival()
		n.server.Stop()
		wantCode(w.T, (<-result).err, ErrDeadlineExceeded)
		w.wantElapsed(since, 3*defaultTimeout)
	})
}

func TestRenewalsDoNotWaitForTheCallsOfTheApplication(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect(WithPendingOperationsMax(1))
		lock := w.hold(db)
		w.refuseReplacements(w.nodes[0])
		w.put(db, "unanswered")
		w.arrival()
		for range 4 {
			w.serveTxn(renewal, granted)
		}
		w.wantSuccess(lock.Err())
	})
}

// lockChange is a watch response with one change of the lock's key.
func lockChange(kind, index int) string {
	return fmt.Sprintf(`kinds: "\%d" keys: "l" values: "" terms: 1 indexes: %d `, kind, index)
}

func TestHolderLearnsFromItsWatchThatTheKeyIsGone(t *testing.T) {
	for _, last := range []string{lockChange(1, 6), lockChange(2, 6), lockChange(4, 5), "reset: true"} {
		simulate(t, oneNode, func(w *network) {
			lock, stream := w.hold(w.connect()), w.nextWatch()
			stream.send("reset: true")
			stream.send(lockChange(1, 5))
			stream.send(lockChange(4, 4))
			stream.send(lockChange(3, 5) + `cursor: "c1"`)
			synctest.Wait()
			w.wantSuccess(lock.Err())
			stream.send(last + ` cursor: "c2"`)
			synctest.Wait()
			wantError(w.T, lock.Err(), ErrLockLost, "deleted")
		})
	}
}

func TestHolderOutlastsAFailedWatch(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		lock := w.hold(w.connect())
		w.nextWatch().fail(norikvpb.ErrorCode_ERROR_CODE_UNIMPLEMENTED)
		w.serveTxn(renewal, granted)
		w.nextWatch()
		w.wantSuccess(lock.Err())
	})
}
