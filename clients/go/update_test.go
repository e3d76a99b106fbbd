package norikv

import (
	"errors"
	"slices"
	"testing"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

func appendMark(current Entry, _ bool) ([]byte, error) { return append(current.Value, '!'), nil }

func TestUpdateCreatesAnAbsentKeyAndStartsOverAfterAConflict(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		var stored Entry
		var wasFound []bool
		result := start(func() (err error) {
			stored, err = db.Update(w.Context(), "key", func(current Entry, found bool) ([]byte, error) {
				wasFound = append(wasFound, found)
				return appendMark(current, found)
			}, TTL(time.Second))
			return err
		})
		n, get := w.arrival()
		n.results <- &norikvpb.ResultFrame{Ids: []uint32{get.FirstId}, Statuses: []byte{1}, Indexes: []float64{0}}
		_, create := w.arrival()
		n.fail(create, &norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_ALREADY_EXISTS})
		_, get = w.arrival()
		n.value(get, []byte("old"))
		_, replace := w.arrival()
		n.done(replace)
		w.wantSuccess(<-result)
		if len(create.IfAbsentRows) != 1 || replace.IfVersionIndexes[0] != 6 || replace.TtlsMs[0] != 1000 {
			w.Errorf("sent %v and %v", create, replace)
		}
		if string(stored.Value) != "old!" || stored.Version != (Version{1, 7}) ||
			!slices.Equal(wasFound, []bool{false, true}) {
			w.Errorf("got %v after the reads %v", stored, wasFound)
		}
	})
}

func TestUpdateRepeatsOnlyConflictsAndOnlyUntilItsDeadline(t *testing.T) {
	for code, want := range map[norikvpb.ErrorCode]Code{
		norikvpb.ErrorCode_ERROR_CODE_VERSION_MISMATCH: ErrDeadlineExceeded,
		norikvpb.ErrorCode_ERROR_CODE_OUTCOME_UNKNOWN:  ErrOutcomeUnknown,
	} {
		simulate(t, oneNode, func(w *network) {
			db, n := w.connect(WithTimeout(time.Second)), w.nodes[0]
			result := start(func() error {
				_, err := db.Update(w.Context(), "key", appendMark, TTL(NoExpiry))
				return err
			})
			for {
				select {
				case get := <-n.frames:
					n.done(get)
					n.fail(<-n.frames, &norikvpb.ErrorDetail{Code: code})
				case err := <-result:
					wantCode(w.T, err, want)
					return
				}
			}
		})
	}
}

func TestUpdateWritesNothingIfItsFunctionFails(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		// The function's own ErrVersionMismatch is not a conflict.
		for _, own := range []error{errors.New("own"), &Error{Code: ErrVersionMismatch}} {
			result := start(func() error {
				_, err := db.Update(w.Context(), "key", func(Entry, bool) ([]byte, error) { return nil, own })
				return err
			})
			n, get := w.arrival()
			n.done(get)
			if err := <-result; err != own {
				w.Errorf("got %v after the function returned %v", err, own)
			}
			w.wantNoFrames(time.Second)
		}
	})
}

func TestUpdateDeletesOnlyTheVersionThatItHasRead(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		result := returning(w, Entry{}, func() (Entry, error) {
			return db.Update(w.Context(), "key", func(Entry, bool) ([]byte, error) { return nil, DeleteKey })
		})
		n, get := w.arrival()
		n.done(get)
		w.failNext(norikvpb.ErrorCode_ERROR_CODE_VERSION_MISMATCH)
		n.value(<-n.frames, []byte("newer"))
		_, remove := w.arrival()
		n.done(remove)
		w.wantSuccess(<-result)
		if remove.Kinds[0] != kindDelete || !slices.Equal(remove.IfVersionIndexes, []float64{6}) {
			w.Errorf("sent %v", remove)
		}
	})
}
