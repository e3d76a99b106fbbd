package norikv

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

func connect(t *testing.T, options ...Option) (*node, *Client) {
	t.Helper()
	n := startNode(t)
	db, err := Connect(t.Context(), []string{n.address}, options...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { db.Close() })
	return n, db
}

// start runs a call in the background and returns a channel with its error.
func start(call func() error) <-chan error {
	result := make(chan error, 1)
	go func() { result <- call() }()
	return result
}

func wantCode(t *testing.T, err error, code Code) {
	t.Helper()
	if !errors.Is(err, code) {
		t.Errorf("got %v, want %s", err, code)
	}
}

func TestSentWriteIsRetriedWithItsIdentityAfterALostConnection(t *testing.T) {
	n, db := connect(t)
	result := start(func() error {
		version, err := db.Put(t.Context(), "key", []byte("value"))
		if version != (Version{1, 7}) {
			t.Errorf("got version %v", version)
		}
		return err
	})
	first := <-n.frames
	n.cut <- struct{}{}
	second := <-n.frames
	n.done(second)
	if err := <-result; err != nil {
		t.Error(err)
	}
	if first.Sequences[0] != 1 || second.Sequences[0] != 1 || string(first.ClientId) != string(second.ClientId) {
		t.Errorf("identities differ: %v, %v", first, second)
	}
	if len(first.AgesMs) != 0 || second.AgesMs[0] == 0 {
		t.Errorf("ages are %v and %v; want none, then at least 1", first.AgesMs, second.AgesMs)
	}
}

func TestCommitTimeoutInABatchThatIsCancelledHasAnUnknownOutcome(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		n, db := w.nodes[0], w.connect()
		ctx, cancel := context.WithCancel(w.Context())
		defer cancel()
		var results []Result
		ended := start(func() (err error) {
			results, err = db.WriteEach(ctx, Put("a", []byte{}), Put("b", []byte{}))
			return err
		})
		n.fail(<-n.frames, &norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_COMMIT_TIMEOUT})
		// Responses arrive in order: once this read has its own, the client has seen the one above.
		read := start(func() error {
			_, err := db.Get(w.Context(), "c")
			return err
		})
		n.done(<-n.frames)
		<-read
		cancel()
		<-ended
		for _, result := range results {
			wantCode(w.T, result.Err, ErrOutcomeUnknown)
		}
	})
}

func TestWriteWithoutAResponseHasAnUnknownOutcomeAndIsAbandoned(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		n, db := w.nodes[0], w.connect(WithTimeout(500*time.Millisecond))
		_, err := db.Put(w.Context(), "key", []byte("value"))
		wantCode(w.T, err, ErrOutcomeUnknown)
		if !errors.Is(err, context.DeadlineExceeded) {
			w.Errorf("%v is not context.DeadlineExceeded", err)
		}
		late := <-n.frames
		n.done(late)

		// The late result must not be matched to the next write, and the floor must pass the abandoned one.
		ctx, cancel := context.WithTimeout(w.Context(), 10*time.Second)
		defer cancel()
		result := start(func() error { _, err := db.Put(ctx, "key", []byte{}); return err })
		next := <-n.frames
		if next.Floor != 2 || next.Sequences[0] != 2 {
			w.Errorf("floor %v, sequence %v; want 2 and 2", next.Floor, next.Sequences)
		}
		n.done(next)
		if err := <-result; err != nil {
			w.Error(err)
		}
	})
}

func TestOnlyTransientErrorsAreRetried(t *testing.T) {
	for _, each := range []struct {
		detail  *norikvpb.ErrorDetail
		retried bool
		want    Code
	}{
		{&norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_UNAVAILABLE}, true, ""},
		{&norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_NOT_LEADER}, true, ""},
		{&norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_COMMIT_TIMEOUT}, true, ""},
		{&norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED, RetryAfterMs: 5}, true, ""},
		{&norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED}, false, ErrResourceExhausted},
		{&norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_QUORUM_UNAVAILABLE}, false, ErrQuorumUnavailable},
		{&norikvpb.ErrorDetail{Code: 999}, false, ErrInternal},
	} {
		t.Run(each.detail.Code.String(), func(t *testing.T) {
			n, db := connect(t)
			result := start(func() error { _, err := db.Delete(t.Context(), "key"); return err })
			// A new stream gets no copy.
			n.unready.Store(true)
			n.fail(<-n.frames, each.detail)
			if each.retried {
				n.done(<-n.frames)
				if err := <-result; err != nil {
					t.Error(err)
				}
				return
			}
			wantCode(t, <-result, each.want)
		})
	}
}

func TestAmbiguousWriteIsRetriedUntilThereIsAQuorum(t *testing.T) {
	n, db := connect(t)
	result := start(func() error { _, err := db.Put(t.Context(), "key", []byte{}); return err })
	<-n.frames
	n.cut <- struct{}{}
	n.fail(<-n.frames, &norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_QUORUM_UNAVAILABLE})
	n.done(<-n.frames)
	if err := <-result; err != nil {
		t.Error(err)
	}
}

func TestFailedConditionReportsTheCurrentVersion(t *testing.T) {
	n, db := connect(t)
	result := start(func() error {
		_, err := db.Put(t.Context(), "key", []byte{}, IfVersion(Version{3, 14}))
		return err
	})
	frame := <-n.frames
	if frame.IfVersionTerms[0] != 3 || frame.IfVersionIndexes[0] != 14 {
		t.Errorf("sent %v", frame)
	}
	n.fail(frame, &norikvpb.ErrorDetail{
		Code:    norikvpb.ErrorCode_ERROR_CODE_VERSION_MISMATCH,
		Current: &norikvpb.Version{Term: 3, Index: 15},
	})
	err := <-result
	wantCode(t, err, ErrVersionMismatch)
	var known *Error
	if !errors.As(err, &known) || known.Current != (Version{3, 15}) {
		t.Errorf("got %#v", err)
	}
}

func TestCancelledReadReturnsImmediately(t *testing.T) {
	n, db := connect(t)
	ctx, cancel := context.WithCancel(t.Context())
	result := start(func() error { _, err := db.Get(ctx, "key"); return err })
	<-n.frames
	cancel()
	err := <-result
	wantCode(t, err, ErrCancelled)
	if !errors.Is(err, context.Canceled) {
		t.Errorf("%v is not context.Canceled", err)
	}
}

func TestGetManyUsesOneFrame(t *testing.T) {
	n, db := connect(t)
	keys := make([]string, 100)
	for i := range keys {
		keys[i] = fmt.Sprint(i)
	}
	result := start(func() error {
		found, err := db.GetMany(t.Context(), keys, NoSnapshot())
		for _, key := range keys {
			if want := "value of " + key; string(found[key].Value) != want {
				t.Errorf("got %q, want %q", found[key].Value, want)
			}
		}
		return err
	})
	frame := <-n.frames
	if len(frame.Keys) != len(keys) {
		t.Errorf("%d keys in the first frame", len(frame.Keys))
	}
	n.done(frame)
	if err := <-result; err != nil {
		t.Error(err)
	}
}

func TestValuesAreNotReadAfterTheCall(t *testing.T) {
	n, db := connect(t)
	go func() {
		for range n.frames {
		}
	}()
	var callers sync.WaitGroup
	for range 8 {
		callers.Go(func() {
			value := make([]byte, 10_000)
			for i := range 50 {
				ctx, cancel := context.WithTimeout(t.Context(), time.Duration(i)*10*time.Microsecond)
				if _, err := db.Put(ctx, "key", value); err == nil {
					t.Error("the put succeeded without a response")
				}
				cancel()
				// The race detector reports any read of the value after the call.
				clear(value)
			}
		})
	}
	callers.Wait()
}

func TestCloseFailsOperationsInFlight(t *testing.T) {
	n, db := connect(t)
	read := start(func() error { _, err := db.Get(t.Context(), "key"); return err })
	<-n.frames
	write := start(func() error { _, err := db.Put(t.Context(), "key", []byte{}); return err })
	<-n.frames
	db.Close()
	wantCode(t, <-read, ErrClientClosed)
	wantCode(t, <-write, ErrOutcomeUnknown)
	_, err := db.Get(t.Context(), "key")
	wantCode(t, err, ErrClientClosed)
}

func TestDroppedClientIsClosedWithAWarning(t *testing.T) {
	warned := countWarnings(t)
	dropped := must(Connect(t.Context(), []string{startNode(t).address})).core
	for {
		runtime.GC()
		select {
		case <-dropped.closing:
			if warned.Load() != 1 {
				t.Errorf("%d warnings", warned.Load())
			}
			return
		case <-time.After(10 * time.Millisecond):
		}
	}
}

func TestFailoverWhenANodeIsLost(t *testing.T) {
	simulate(t, twoNodes, func(w *network) {
		one, other, db := w.nodes[0], w.nodes[1], w.connect()
		one.server.Stop()
		for range 20 {
			result := start(func() error { _, err := db.Get(w.Context(), "key"); return err })
			other.done(<-other.frames)
			if err := <-result; err != nil {
				w.Fatal(err)
			}
		}
	})
}

func TestConnectReportsWhyNoNodeIsReachable(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		w.wantSuccess(w.connect().Close())
		w.nodes[0].server.Stop()
		address := w.nodes[0].address
		_, err := w.tryConnect()
		wantCode(w.T, err, ErrUnavailable)
		if !strings.Contains(err.Error(), address) || !strings.Contains(err.Error(), "refused") {
			w.Errorf("the error lacks the address or the cause: %v", err)
		}
	})
}

func TestParseEndpoints(t *testing.T) {
	got, scheme, err := parseEndpoints([]string{"db1", "http://db2:7000/", "db3:1, db1:7447", "::1", "[::1]:5"})
	want := []string{"db1:7447", "db2:7000", "db3:1", "[::1]:7447", "[::1]:5"}
	if err != nil || scheme != "http" || !slices.Equal(got, want) {
		t.Errorf("got %v, %v", got, err)
	}
	for _, wrong := range []string{
		"", "https://db1,http://db2", "https://", "db1:port", "db1:0", "db1:70000", "db1/path", ":7447", "a:b:c",
	} {
		if got, _, err := parseEndpoints([]string{wrong}); !errors.Is(err, ErrInvalidArgument) {
			t.Errorf("%q became %v, %v", wrong, got, err)
		}
	}
}

func TestInvalidArgumentsAreRejected(t *testing.T) {
	n, db := connect(t)
	ctx := t.Context()
	put := func(key string, value []byte, options ...PutOption) error {
		_, err := db.Put(ctx, key, value, options...)
		return err
	}
	for _, err := range []error{
		put("", nil),
		put(strings.Repeat("k", 1025), nil),
		put("key", make([]byte, 1<<20+1)),
		put("key", nil, TTL(0)),
		put("key", nil, IfAbsent(), IfVersion(Version{1, 1})),
		put("key", nil, IfVersion(Version{1, 1}), IfVersion(Version{1, 2})),
		put("key", nil, IfVersion(Version{1, 1 << 53})),
		put("key", nil, nil),
		func() error { _, err := db.Delete(ctx, "key", IfVersion(Version{1 << 53, 1})); return err }(),
		func() error { _, err := db.Update(ctx, "key", nil); return err }(),
		func() error { _, err := db.Get(ctx, "key", Linearizable(), Stale(0)); return err }(),
		func() error { _, err := db.Get(ctx, "key", Stale(-1)); return err }(),
		try(t, n, WithPendingOperationsMax(0)),
		func() error { _, err := db.WriteEach(ctx, Operation{}); return err }(),
		func() error { _, err := db.Batch(ctx, Put("a", []byte{}), Put("", []byte{})); return err }(),
	} {
		wantCode(t, err, ErrInvalidArgument)
	}
}

func TestDeleteCannotTakeTheOptionsOfAPut(t *testing.T) {
	for _, option := range []PutOption{TTL(time.Second), IfAbsent()} {
		if _, compiles := option.(DeleteOption); compiles {
			t.Errorf("%T is a DeleteOption", option)
		}
	}
}

func TestVersionTextRoundTrip(t *testing.T) {
	var version Version
	if err := version.UnmarshalText([]byte("3.14")); err != nil || version != (Version{3, 14}) ||
		version.String() != "3.14" {
		t.Errorf("got %v, %v", version, err)
	}
	for _, wrong := range []string{"", "3", "3.", "a.b", "-1.2", "1.9007199254740992"} {
		if !errors.Is(version.UnmarshalText([]byte(wrong)), ErrInvalidArgument) {
			t.Errorf("%q was read as %v", wrong, version)
		}
	}
}
