package norikv

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

func TestOnlyNodeGetsCopiesWithBackoffAndItsFirstResultCounts(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		result := w.put(w.connect(WithTimeout(time.Minute)), "key")
		n, first := w.arrival()
		began := time.Now()
		for _, want := range []time.Duration{2, 4, 6, 10, 18, 26} {
			_, retry := w.arrival()
			if late := time.Since(began) - want*time.Second; late < -tick || late > time.Second {
				w.Errorf("a copy arrived after %v, want %d s", time.Since(began), want)
			}
			if retry.Sequences[0] != first.Sequences[0] || retry.AgesMs[0] == 0 {
				w.Errorf("the copy is %v", retry)
			}
		}
		n.done(first)
		w.wantSuccess(<-result)
		time.Sleep(time.Second)
		if streams := n.streams.Load(); streams != 1 {
			w.Errorf("%d streams are still open", streams)
		}
	})
}

func TestRefusedCopyDoesNotMeanThatAWriteWasNotApplied(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		result := w.put(db, "denied")
		w.arrival()
		n, retry := w.arrival()
		n.fail(retry, &norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_PERMISSION_DENIED})
		wantCode(w.T, <-result, ErrOutcomeUnknown)

		result = w.put(db, "without a quorum")
		_, first := w.arrival()
		_, retry = w.arrival()
		n.fail(retry, &norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_QUORUM_UNAVAILABLE})
		w.wantNoFrames(500 * time.Millisecond)
		n.done(first)
		w.wantSuccess(<-result)
	})
}

func TestOperationLeavesANodeThatReportsNoQuorum(t *testing.T) {
	simulate(t, twoNodes, func(w *network) {
		result := w.put(w.connect(), "key")
		isolated, first := w.arrival()
		isolated.respond(first, &norikvpb.ResultFrame{NoQuorum: new(true)})
		synctest.Wait()
		began := time.Now()
		n, retry := w.arrival()
		if n == isolated || time.Since(began) > probeAfter+2*tick {
			w.Errorf("the copy reached %s after %v", n.address, time.Since(began))
		}
		n.done(retry)
		w.wantSuccess(<-result)
	})
}
