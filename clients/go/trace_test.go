package norikv

import (
	"slices"
	"testing"

	"go.opentelemetry.io/otel/trace"
)

func TestEveryAttemptCarriesTheCallersSpan(t *testing.T) {
	const want = "00-01000000000000000000000000000000-0200000000000000-01"
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		ctx := trace.ContextWithSpanContext(w.Context(), trace.NewSpanContext(trace.SpanContextConfig{
			TraceID: trace.TraceID{1}, SpanID: trace.SpanID{2}, TraceFlags: trace.FlagsSampled,
		}))
		for name, each := range map[string]struct {
			rows []uint32
			call func() error
		}{
			"put":      {[]uint32{0}, func() error { _, err := db.Put(ctx, "a", []byte{}); return err }},
			"untraced": {nil, func() error { _, err := db.Put(w.Context(), "a", []byte{}); return err }},
			"getMany":  {[]uint32{0, 1}, func() error { _, err := db.GetMany(ctx, []string{"a", "b"}, NoSnapshot()); return err }},
			"atomic":   {[]uint32{0}, func() error { _, err := db.Batch(ctx, Delete("a"), Delete("{a}")); return err }},
		} {
			result := start(each.call)
			n, _ := w.arrival()
			n.cut <- struct{}{}
			_, retry := w.arrival()
			if !slices.Equal(retry.TraceRows, each.rows) ||
				!slices.Equal(retry.Traceparents, slices.Repeat([]string{want}, len(each.rows))) {
				w.Errorf("%s: sent %v", name, retry)
			}
			n.done(retry)
			w.wantSuccess(<-result)
		}
	})
}

func TestUntracedCallAllocatesNothingForTracing(t *testing.T) {
	ctx := t.Context()
	if count := testing.AllocsPerRun(100, func() { traceparentOf(ctx) }); count > 0 {
		t.Errorf("%v allocations", count)
	}
}
