package norikv

import (
	"context"
	"errors"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

var noQuorum = &norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_QUORUM_UNAVAILABLE}

func TestFrozenNodeIsLeftAndUsedAgainAfterItThaws(t *testing.T) {
	simulate(t, twoNodes, func(w *network) {
		db, frozen := w.connect(), w.nodes[0]
		w.links[0].frozen.Store(true)
		var slowest time.Duration
		for range 10 {
			began := time.Now()
			w.servePuts(db, 1)
			slowest = max(slowest, time.Since(began))
		}
		if slowest < probeAfter+probeWait || slowest > probeAfter+probeWait+2*tick {
			w.Errorf("the slowest put took %v", slowest)
		}
		w.links[0].frozen.Store(false)
		_, stale := w.arrival()
		frozen.done(stale)
		if served := w.servePuts(db, 10); served[frozen] > 0 {
			w.Error("the node was used at once")
		}
		time.Sleep(2 * avoidMin)
		if served := w.servePuts(db, 10); served[frozen] == 0 {
			w.Error("the node is still avoided")
		}
	})
}

func TestFrozenNodeIsDetectedByCallsWithShortDeadlines(t *testing.T) {
	simulate(t, twoNodes, func(w *network) {
		db := w.connect(WithTimeout(20 * time.Millisecond))
		w.links[0].frozen.Store(true)
		for {
			wantCode(w.T, <-w.put(db, "key"), ErrOutcomeUnknown)
			if len(w.nodes[1].frames) == 0 {
				break
			}
			w.arrival()
		}
		time.Sleep(time.Second)
		w.servePuts(db, 10)
	})
}

func TestIdleClientSendsNoProbes(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		w.servePuts(w.connect(), 3)
		time.Sleep(5 * time.Second)
		if probes := w.nodes[0].probes.Load(); probes > 0 {
			w.Errorf("%d probes", probes)
		}
	})
}

func TestOverdueWriteMovesAtDoublingIntervalsAndALateResultCounts(t *testing.T) {
	simulate(t, threeNodes, func(w *network) {
		result := w.put(w.connect(), "key")
		slow, first := w.arrival()
		previous := slow
		for _, want := range []time.Duration{2 * time.Second, 4 * time.Second} {
			began := time.Now()
			n, retry := w.arrival()
			if took := time.Since(began); n == previous || took < want-tick || took > want+2*tick {
				w.Errorf("retried at %s after %v, want another node after %v", n.address, took, want)
			}
			if retry.Sequences[0] != first.Sequences[0] || retry.AgesMs[0] == 0 {
				w.Errorf("the retry is %v", retry)
			}
			previous = n
		}
		slow.done(first)
		w.wantSuccess(<-result)
	})
}

func TestOverdueWriteMayBeAppliedUntilItsNodeRejectsIt(t *testing.T) {
	full := &norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED}
	timeout := &norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_COMMIT_TIMEOUT}
	for late, want := range map[*norikvpb.ErrorDetail]Code{
		nil: ErrOutcomeUnknown, timeout: ErrOutcomeUnknown, full: ErrPermissionDenied,
	} {
		simulate(t, twoNodes, func(w *network) {
			result := w.put(w.connect(), "key")
			slow, first := w.arrival()
			other, second := w.arrival()
			if late != nil {
				slow.fail(first, late)
				synctest.Wait()
			}
			other.fail(second, &norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_PERMISSION_DENIED})
			wantCode(w.T, <-result, want)
		})
	}
}

func TestOverdueAtomicBatchTakesAllResultsFromItsRetry(t *testing.T) {
	simulate(t, twoNodes, func(w *network) {
		db := w.connect()
		result := start(func() error { _, err := db.Batch(w.Context(), Put("a", []byte{}), Delete("{a}")); return err })
		slow, first := w.arrival()
		other, second := w.arrival()
		slow.done(first)
		if synctest.Wait(); len(result) > 0 {
			w.Fatal("the abandoned attempt settled the batch")
		}
		other.done(second)
		w.wantSuccess(<-result)
	})
}

func TestLargeValuesOnASlowLinkAreSentOnce(t *testing.T) {
	simulate(t, twoNodes, func(w *network) {
		db, value := w.connect(), make([]byte, valueBytesMax)
		for _, l := range w.links {
			l.bytesPerSecond.Store(300 << 10)
		}
		result := start(func() error { _, err := db.Put(w.Context(), "key", value); return err })
		n, frame := w.arrival()
		n.done(frame)
		w.wantSuccess(<-result)
		w.wantNoFrames(5 * time.Second)

		result = start(func() error { _, err := db.Get(w.Context(), "key"); return err })
		n, frame = w.arrival()
		n.value(frame, value)
		w.wantSuccess(<-result)
		w.wantNoFrames(5 * time.Second)
	})
}

func TestIsolatedNodeIsAvoidedUntilItIsReady(t *testing.T) {
	simulate(t, threeNodes, func(w *network) {
		db := w.connect()
		result := w.put(db, "key")
		isolated, frame := w.arrival()
		isolated.unready.Store(true)
		isolated.fail(frame, noQuorum)
		other, frame := w.arrival()
		other.done(frame)
		w.wantSuccess(<-result)
		time.Sleep(5 * time.Second)
		if served := w.servePuts(db, 10); served[isolated] > 0 || isolated.probes.Load() > 5 {
			w.Errorf("the node got %d puts and %d probes", served[isolated], isolated.probes.Load())
		}
		isolated.unready.Store(false)
		time.Sleep(2 * avoidMin)
		if served := w.servePuts(db, 10); served[isolated] == 0 {
			w.Error("the node is still avoided")
		}
	})
}

func TestNoQuorumIsFinalOnceEveryReachableNodeHasReportedIt(t *testing.T) {
	simulate(t, threeNodes, func(w *network) {
		db := w.connect()
		w.nodes[2].server.Stop()
		synctest.Wait()
		// The second time, both nodes are already avoided.
		for range 2 {
			result := w.put(db, "key")
			first, frame := w.arrival()
			first.fail(frame, noQuorum)
			second, frame := w.arrival()
			second.fail(frame, noQuorum)
			if wantCode(w.T, <-result, ErrQuorumUnavailable); first == second {
				w.Error("one node was asked twice")
			}
		}
	})
}

func TestLostQuorumIsReportedWithoutAskingNodesThatAreNotReady(t *testing.T) {
	simulate(t, threeNodes, func(w *network) {
		db := w.connect()
		for _, n := range w.nodes {
			n.unready.Store(true)
		}
		result := w.put(db, "key")
		n, frame := w.arrival()
		w.wantNoFrames(4 * time.Second)
		n.fail(frame, noQuorum)
		wantCode(w.T, <-result, ErrQuorumUnavailable)

		result = w.put(db, "key")
		held, _ := w.arrival()
		for _, n := range w.nodes {
			n.unready.Store(n == held)
		}
		n, frame = w.arrival()
		n.done(frame)
		w.wantSuccess(<-result)
	})
}

func TestOverdueAttemptOutlivesAnUnknownOutcomeOfItsRetry(t *testing.T) {
	simulate(t, twoNodes, func(w *network) {
		result := w.put(w.connect(), "key")
		slow, first := w.arrival()
		other, second := w.arrival()
		other.fail(second, &norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_OUTCOME_UNKNOWN})
		synctest.Wait()
		slow.done(first)
		w.wantSuccess(<-result)
	})
}

func TestTransferThatMakesProgressIsNeverOverdue(t *testing.T) {
	simulate(t, twoNodes, func(w *network) {
		db := w.connect(WithTimeout(time.Minute))
		result := w.put(db, "key")
		n, frame := w.arrival()
		for range 50 {
			n.results <- new(norikvpb.ResultFrame)
			w.wantNoFrames(100 * time.Millisecond)
		}
		n.done(frame)
		w.wantSuccess(<-result)

		result = start(func() error { _, err := db.Get(w.Context(), "key"); return err })
		n, frame = w.arrival()
		for _, l := range w.links {
			l.bytesPerSecond.Store(100 << 10)
		}
		n.value(frame, make([]byte, valueBytesMax))
		w.wantSuccess(<-result)
		w.wantNoFrames(time.Second)
	})
}

func TestLargeBatchWaitsInTheClientUntilTheNodeHasRoom(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db, n := w.connect(), w.nodes[0]
		var results []Result
		ended := start(func() (err error) {
			results, err = db.WriteEach(w.Context(), slices.Repeat([]Operation{Delete("key")}, 4096+2*frameRows)...)
			return err
		})
		_, frame := w.arrival()
		n.done(frame)
		<-ended
		counts := map[Code]int{}
		for _, result := range results[frameRows:] {
			counts[result.Err.(*Error).Code]++
		}
		if !maps.Equal(counts, map[Code]int{ErrOutcomeUnknown: 4096, ErrDeadlineExceeded: frameRows}) {
			w.Errorf("the failures are %v", counts)
		}
	})
}

func TestTimeoutWithAllNodesDownIsAlsoUnavailable(t *testing.T) {
	simulate(t, twoNodes, func(w *network) {
		db := w.connect()
		sent := w.put(db, "sent")
		w.arrival()
		for _, n := range w.nodes {
			n.server.Stop()
		}
		synctest.Wait()
		err := <-w.put(db, "unsent")
		wantError(w.T, err, ErrDeadlineExceeded, w.nodes[0].address)
		wantError(w.T, err, ErrUnavailable, w.nodes[1].address)
		if !errors.Is(err, context.DeadlineExceeded) {
			w.Errorf("%v is not context.DeadlineExceeded", err)
		}
		if err := <-sent; !errors.Is(err, ErrOutcomeUnknown) || errors.Is(err, ErrUnavailable) {
			w.Errorf("got %v for the write that was sent", err)
		}
		if db.admission.pending != (load{}) || db.queue.head != nil {
			w.Errorf("%v are still pending", db.admission.pending)
		}
	})
}
