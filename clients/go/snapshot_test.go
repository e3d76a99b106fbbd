package norikv

import (
	"context"
	"testing"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const (
	openSnapshot  = `open_view: VIEW_KIND_SNAPSHOT`
	snapshotV     = `view: "v"`
	closeSnapshot = `view: "v" close_view: true`
)

// startSnapshotScan serves a first page of two entries. The loop waits for a token after each, and ends with tokens.
func (w *network) startSnapshotScan(ctx context.Context, tokens <-chan bool) <-chan error {
	db := w.connect()
	result := start(func() error {
		for _, err := range db.Scan(ctx, Range{All: true}) {
			if err != nil || !<-tokens {
				return err
			}
		}
		return nil
	})
	n, frame := w.arrival()
	if request := new(norikvpb.ScanRequest); proto.Unmarshal(frame.Scans[0], request) != nil || !request.OpenSnapshot {
		w.Errorf("the scan is %v", request)
	}
	page := parsed(new(norikvpb.ScanResponse), `entries {key: "a"} entries {key: "b"} next_token: "t" view: "v"`)
	n.value(frame, must(proto.Marshal(page)))
	return result
}

func TestASlowScanRenewsItsSnapshotUntilItIsAbandoned(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		tokens := make(chan bool)
		result := w.startSnapshotScan(w.Context(), tokens)
		w.serveTxn(snapshotV, "")
		tokens <- true
		for range idleRenewalsMax {
			time.Sleep(snapshotRenewal)
			w.serveTxn(snapshotV, "")
		}
		w.wantNoFrames(time.Minute)
		close(tokens)
		w.serveTxn(closeSnapshot, "")
		w.wantSuccess(<-result)
	})
}

func TestCancellationClosesTheSnapshotOfABlockedLoop(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		ctx, cancel := context.WithCancel(w.Context())
		tokens := make(chan bool)
		result := w.startSnapshotScan(ctx, tokens)
		tokens <- true
		cancel()
		w.serveTxn(closeSnapshot, "")
		tokens <- true
		wantCode(w.T, <-result, ErrCancelled)
	})
}

func TestASnapshotThatOpensAfterCancellationIsClosed(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		ctx, cancel := context.WithCancel(w.Context())
		result := start(func() error { _, err := db.Snapshot(ctx); return err })
		n, open := w.arrival()
		cancel()
		wantCode(w.T, <-result, ErrCancelled)
		n.answer(open, parsed(new(norikvpb.TxnResponse), snapshotV))
		w.serveTxn(closeSnapshot, "")
	})
}

func TestASnapshotSplitsLargeReadsAndEndsWithItsClient(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		var s *Snapshot
		result := returning(w, map[string]Entry{"b": {Key: "b", Value: []byte{}}}, func() (map[string]Entry, error) {
			defer db.Close()
			s = must(db.Snapshot(w.Context()))
			return s.GetMany(w.Context(), []string{"a", "b"})
		})
		w.serveTxn(openSnapshot, snapshotV)
		w.serveTxn(snapshotV+` reads: ["a", "b"] get_many: GET_MANY_KEEP`, `reads {}`)
		w.serveTxn(snapshotV+` reads: "b" get_many: GET_MANY_KEEP`, `reads {found: true}`)
		w.serveTxn(closeSnapshot, "")
		w.wantSuccess(<-result)
		_, err := s.Get(w.Context(), "a")
		wantCode(w.T, err, ErrClientClosed)
	})
}

func TestGetManyContinuesInTheNodesSnapshotAndClosesItOnlyAfterAnError(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		getMany := func() (map[string]Entry, error) { return db.GetMany(w.Context(), []string{"a", "b", "c"}) }
		const all = `reads: ["a", "b", "c"] get_many: GET_MANY_LAST`
		result := returning(w, map[string]Entry{"c": {Key: "c", Value: []byte("3")}}, getMany)
		w.serveTxn(all, snapshotV+` reads {}`)
		w.serveTxn(snapshotV+` reads: "b" get_many: GET_MANY_KEEP`, `reads {}`)
		w.serveTxn(snapshotV+` reads: "c" get_many: GET_MANY_LAST`, `reads {found: true value: "3"}`)
		w.wantSuccess(<-result)
		w.wantNoFrames(time.Minute)

		result = start(func() error { return errorOf(getMany()) })
		w.serveTxn(all, snapshotV+` reads {}`)
		w.failNext(norikvpb.ErrorCode_ERROR_CODE_PERMISSION_DENIED)
		wantCode(w.T, <-result, ErrPermissionDenied)
		w.serveTxn(closeSnapshot, "")

		// Without a snapshot, the other keys would be from another instant.
		result = start(func() error { return errorOf(getMany()) })
		w.serveTxn(all, `reads {}`)
		wantCode(w.T, <-result, ErrInternal)
	})
}

func TestTheFirstPageOpensTheSnapshotOfACount(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		servePage := func(opens bool, view, response string) {
			n, frame := w.arrival()
			request := new(norikvpb.ScanRequest)
			if proto.Unmarshal(frame.Scans[0], request) != nil || request.OpenSnapshot != opens ||
				string(request.View) != view {
				w.Errorf("the scan is %v", request)
			}
			n.value(frame, must(proto.Marshal(parsed(new(norikvpb.ScanResponse), response))))
		}
		count := func() (int64, error) { return db.Count(w.Context(), Range{Prefix: "t"}) }
		const prefix = ` snapshot_prefix: "t"`

		result := returning(w, 2, count)
		servePage(true, "", `count: 2 covered {}`)
		w.wantSuccess(<-result)
		w.wantNoFrames(time.Minute)

		result = returning(w, 3, count)
		servePage(true, "", `count: 2 covered {} next_token: "t" view: "v"`)
		servePage(false, "v", `count: 1 covered {}`)
		w.wantSuccess(<-result)
		w.serveTxn(closeSnapshot+prefix, "")
	})
}
