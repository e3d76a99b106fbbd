package norikv

import (
	"testing"

	"google.golang.org/protobuf/proto"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// A node of 0.7.0 takes 0 for a lease. The conformance suite cannot tell it from linearizable.
func TestDefaultReadsNameTheirLevel(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db, ctx := w.connect(), w.Context()
		for name, call := range map[string]func(){
			"Get":          func() { db.Get(ctx, "a") },
			"Update":       func() { db.Update(ctx, "a", func(Entry, bool) ([]byte, error) { return nil, KeepKey }) },
			"Count":        func() { db.Count(ctx, Range{All: true}) },
			"Page":         func() { db.Page(ctx, Range{All: true}, "") },
			"DeletePrefix": func() { db.DeletePrefix(ctx, "a") },
		} {
			result := start(func() error { call(); return nil })
			n, frame := w.arrival()
			scan := new(norikvpb.ScanRequest)
			if len(frame.Scans) > 0 {
				w.wantSuccess(proto.Unmarshal(frame.Scans[0], scan))
			}
			if string(frame.Consistencies) != "\x02" && scan.Consistency != norikvpb.Consistency_CONSISTENCY_LINEARIZABLE {
				w.Errorf("%s sent %v", name, frame)
			}
			n.value(frame, nil)
			<-result
		}
	})
}
