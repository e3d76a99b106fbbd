package norikv

import (
	"slices"
	"testing"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

func exhausted(retryAfterMs uint32) *norikvpb.ErrorDetail {
	return &norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED, RetryAfterMs: retryAfterMs}
}

func TestOverloadBacksOffAndStaysWithTheLeader(t *testing.T) {
	simulate(t, threeNodes, func(w *network) {
		db, leader := w.connect(WithTimeout(time.Minute)), w.nodes[1]
		publish(w.view(1, 2, 2, 2), w.nodes...)
		result := w.put(db, "key")
		n, frame := w.arrival()
		for _, step := range [][2]int64{{50, 50}, {500, 500}, {500, 1000}, {500, 2000}, {500, 2000}, {50, 50}} {
			began := time.Now()
			n.fail(frame, exhausted(uint32(step[0])))
			n, frame = w.arrival()
			if ms := time.Since(began).Milliseconds(); n != leader || ms < step[1] || ms > 2*step[1] {
				w.Errorf("hint and least delay %v: retried at %s after %d ms", step, n.address, ms)
			}
		}
		n.done(frame)
		w.wantSuccess(<-result)
	})
}

func TestAttemptMayWaitUntilTheDeadlineOfItsCall(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		w.put(w.connect(), "key")
		if _, frame := w.arrival(); frame.TimeoutsMs[0] != 10_000 {
			w.Errorf("the timeout is %v", frame.TimeoutsMs)
		}
	})
}

func TestCopiesOfOverdueOperationsAreBounded(t *testing.T) {
	simulate(t, twoNodes, func(w *network) {
		db := w.connect()
		publish(w.view(1, 1, 1, 1), w.nodes...)
		go db.WriteEach(w.Context(), slices.Repeat([]Operation{Delete("key")}, 1500)...)
		time.Sleep(3 * time.Second)
		copies := 0
		for len(w.nodes[1].frames) > 0 {
			copies += len((<-w.nodes[1].frames).Keys)
		}
		if copies != 1000 {
			w.Errorf("%d copies", copies)
		}
	})
}

func TestQueuedWriteIsSentOnlyIfItCanCompleteInTime(t *testing.T) {
	// Each full stream is answered after its delay. A single stall does not predict the next response.
	for want, delaysMs := range map[Code][]time.Duration{ErrDeadlineExceeded: {800, 800}, ErrOutcomeUnknown: {1600}} {
		simulate(t, oneNode, func(w *network) {
			db, n := w.connect(WithTimeout(2300*time.Millisecond)), w.nodes[0]
			go func() {
				for _, ms := range delaysMs {
					time.Sleep(ms * time.Millisecond)
					for range unansweredRowsMax / frameRows {
						n.done(<-n.frames)
					}
				}
			}()
			last := len(delaysMs) * unansweredRowsMax
			results, _ := db.WriteEach(w.Context(), slices.Repeat([]Operation{Delete("key")}, last+1)...)
			wantCode(w.T, results[last].Err, want)
		})
	}
}
