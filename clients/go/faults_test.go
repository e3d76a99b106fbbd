package norikv

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// respondRandomly applies or rejects each write after a random delay, and sometimes cuts the stream or freezes.
func (w *network) respondRandomly(at int, random *rand.Rand, applied *sync.Map) {
	n, done := w.nodes[at], w.Context().Done()
	rejections := []norikvpb.ErrorCode{
		norikvpb.ErrorCode_ERROR_CODE_QUORUM_UNAVAILABLE,
		norikvpb.ErrorCode_ERROR_CODE_UNAVAILABLE,
		norikvpb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED,
	}
	for {
		var frame *norikvpb.OperationFrame
		select {
		case frame = <-n.frames:
		case <-done:
			return
		}
		for i, key := range frame.Keys {
			result := &norikvpb.ResultFrame{
				Ids: []uint32{frame.FirstId + uint32(i)}, Statuses: []byte{0}, Indexes: []float64{1},
			}
			if random.IntN(2) == 0 {
				applied.Store(string(key), true)
			} else {
				result.Statuses[0] = 2
				result.Errors = []*norikvpb.ErrorDetail{{Code: rejections[random.IntN(len(rejections))]}}
			}
			time.AfterFunc(time.Millisecond<<random.IntN(13), func() { n.respond(frame, result) })
		}
		switch random.IntN(100) {
		case 0:
			signal(n.cut)
		case 1, 2:
			w.links[at].frozen.Store(true)
			time.AfterFunc(1500*time.Millisecond, func() { w.links[at].frozen.Store(false) })
		}
	}
}

func TestResultsAreTrueAndNothingLeaksUnderRandomFaults(t *testing.T) {
	simulate(t, threeNodes, func(w *network) {
		db := w.connect(WithPendingOperationsMax(12))
		var applied, outcomes sync.Map
		for at := range w.nodes {
			go w.respondRandomly(at, rand.New(rand.NewPCG(1, uint64(at))), &applied)
		}
		var callers sync.WaitGroup
		for caller := range 8 {
			callers.Go(func() {
				random := rand.New(rand.NewPCG(2, uint64(caller)))
				for i := range 30 {
					ctx, cancel := context.WithTimeout(w.Context(), time.Millisecond<<random.IntN(15))
					keys := []string{fmt.Sprint(caller, "a", i), fmt.Sprint(caller, "b", i)}
					results, _ := db.WriteEach(ctx, Put(keys[0], []byte{}), Put(keys[1], []byte{}))
					cancel()
					for at, result := range results {
						outcomes.Store(keys[at], result.Err)
					}
				}
			})
		}
		callers.Wait()
		time.Sleep(5 * time.Second)
		for key, outcome := range outcomes.Range {
			err, _ := outcome.(error)
			if _, isApplied := applied.Load(key); !errors.Is(err, ErrOutcomeUnknown) && isApplied != (err == nil) {
				w.Errorf("%s: applied is %v, but the result is %v", key, isApplied, err)
			}
		}
		db.mu.Lock()
		defer db.mu.Unlock()
		if db.admission.pending != (load{}) || db.queued.Load() != 0 || len(db.identity.resolved) != 0 {
			w.Errorf("%v pending, %d queued, sequences %v",
				db.admission.pending, db.queued.Load(), db.identity.resolved)
		}
		for _, p := range db.pipelines {
			if p.backlog != 0 {
				w.Errorf("%s has a backlog of %d", p.address, p.backlog)
			}
		}
	})
}
