package norikv

import (
	"context"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// parsed fills a message from the text format.
func parsed[M proto.Message](message M, text string) M {
	return must(message, prototext.Unmarshal([]byte(text), message))
}

// serveTxn expects a transaction and responds to it. Both are in the text format; an empty request matches any.
func (w *network) serveTxn(request, response string) *norikvpb.OperationFrame {
	w.Helper()
	n, frame := w.arrival()
	if len(frame.Txns) != 1 {
		w.Fatalf("the frame is %v", frame)
	}
	got := new(norikvpb.TxnRequest)
	w.wantSuccess(proto.Unmarshal(frame.Txns[0], got))
	if got.Lock != nil {
		// The waiter's ID is random.
		got.Lock.Waiter = nil
	}
	if !strings.Contains(request, "run:") {
		got.Run, got.Contended, got.HasWritten = 0, nil, false
	}
	if !strings.Contains(request, "get_many:") {
		got.GetMany = 0
	}
	if request != "" && !proto.Equal(got, parsed(new(norikvpb.TxnRequest), request)) {
		w.Errorf("the transaction is %v, want %s", got, request)
	}
	n.answer(frame, parsed(new(norikvpb.TxnResponse), response))
	return frame
}

// returning starts a call that must succeed with this result.
func returning[T any](w *network, want T, call func() (T, error)) <-chan error {
	return start(func() error {
		got, err := call()
		if err == nil && !reflect.DeepEqual(got, want) {
			w.Errorf("got %+v, want %+v", got, want)
		}
		return err
	})
}

func TestTxnSendsEveryKindAndReturnsEachResult(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		txn := w.connect().Txn(w.Context()).If(HasVersion("a", Version{1, 2}), Absent("b")).If(Present("c")).
			Get("d", "e").
			Then(Put("f", []byte("v"), TTL(time.Second)), Delete("g"), Touch("h", NoExpiry)).
			Then(Increment("i", math.MinInt64, Max(0), TTL(time.Minute)))
		result := returning(w, TxnResult{
			Succeeded: true,
			Reads: []ReadResult{
				{Entry{"d", []byte("x"), Version{1, 3}, time.UnixMilli(5)}, true}, {Entry{Key: "e"}, false},
			},
			Writes: []WriteResult{
				{ExpiresAt: time.UnixMilli(6)}, {Deleted: true}, {Version: Version{1, 4}}, {Value: math.MinInt64},
			},
		}, txn.Commit)
		frame := w.serveTxn(`
			checks [{kind: KIND_VERSION key: "a" version {term: 1 index: 2}}, {kind: KIND_ABSENT key: "b"},
				{kind: KIND_PRESENT key: "c"}]
			reads: ["d", "e"]
			writes [{kind: KIND_PUT key: "f" value: "v" ttl_ms: 1000}, {kind: KIND_DELETE key: "g"},
				{kind: KIND_TOUCH key: "h"},
				{kind: KIND_INCREMENT key: "i" by: -9223372036854775808 max: 0 ttl_ms: 60000}]`, `
			reads [{found: true value: "x" version {term: 1 index: 3} expires_at_ms: 5}, {}]
			writes [{expires_at_ms: 6}, {deleted: true}, {version {term: 1 index: 4}}, {value: -9223372036854775808}]`)
		w.wantSuccess(<-result)
		if frame.Kinds[0] != kindTxn || len(frame.Sequences) != 1 || len(frame.Values)+len(frame.TtlRows) > 0 {
			w.Errorf("the frame is %v", frame)
		}

		for text, want := range map[string]TxnFailure{
			"reason: REASON_CHECK index: 1 current {term: 2 index: 9}": {ReasonCheck, 1, "b", Version{2, 9}},
			"reason: REASON_ABSENT index: 2":                           {ReasonAbsent, 2, "h", Version{}},
			"reason: REASON_BOUNDS index: 3":                           {ReasonBounds, 3, "i", Version{}},
		} {
			result = returning(w, TxnResult{Failure: want}, txn.Commit)
			w.serveTxn("", "failure {"+text+"}")
			w.wantSuccess(<-result)
		}
		for _, mismatch := range []string{"failure {reason: REASON_CHECK index: 3}", "writes {}"} {
			result = returning(w, TxnResult{}, txn.Commit)
			w.serveTxn("", mismatch)
			wantCode(w.T, <-result, ErrInternal)
		}
	})
}

func TestTxnGoesToItsLeaderAndOnlyAWriteHasAnUnknownOutcome(t *testing.T) {
	simulate(t, threeNodes, func(w *network) {
		db := w.connect()
		publish(w.view(1, 1, 2, 3), w.nodes...)
		for code, build := range map[Code]func(*Txn) *Txn{
			ErrOutcomeUnknown: func(t *Txn) *Txn { return t.Then(Delete(shardKeys[2])) },
			ErrCancelled:      func(t *Txn) *Txn { return t.Get(shardKeys[2]) },
		} {
			ctx, cancel := context.WithCancel(w.Context())
			result := returning(w, TxnResult{}, build(db.Txn(ctx)).Commit)
			n, frame := w.arrival()
			if n != w.nodes[2] || (len(frame.Sequences) > 0) != (code == ErrOutcomeUnknown) {
				w.Errorf("%s received %v", n.address, frame)
			}
			cancel()
			wantCode(w.T, <-result, code)

			// The abandoned transaction's value must not be given to the next row.
			want := Entry{shardKeys[2], []byte("own"), Version{1, 6}, time.UnixMilli(9)}
			result = returning(w, want, func() (Entry, error) { return db.Get(w.Context(), shardKeys[2]) })
			_, get := w.arrival()
			n.results <- &norikvpb.ResultFrame{
				Ids: []uint32{frame.FirstId, get.FirstId}, Statuses: []byte{0, 0}, Term: 1, Indexes: []float64{0, 6},
				Values: [][]byte{nil, []byte("own")}, ExpiryRows: []uint32{1}, ExpiriesMs: []float64{9},
			}
			w.wantSuccess(<-result)
		}
	})
}

func TestRetriedIncrementKeepsItsSequenceAndItsErrorIsDefinitive(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		result := returning(w, 0, func() (int64, error) { return db.Increment(w.Context(), "key", 1) })
		n, first := w.arrival()
		n.cut <- struct{}{}
		_, second := w.arrival()
		n.fail(second, &norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_NOT_A_NUMBER})
		wantCode(w.T, <-result, ErrNotANumber)
		if !slices.Equal(first.Sequences, second.Sequences) {
			w.Errorf("the sequences are %v and %v", first.Sequences, second.Sequences)
		}
	})
}

func TestIncrementAndTouchReportRejections(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		increment := func() (int64, error) { return db.Increment(w.Context(), "k", -2, Min(0)) }
		result := returning(w, 5, increment)
		w.serveTxn(`writes {kind: KIND_INCREMENT key: "k" by: -2 min: 0}`, "writes {value: 5}")
		w.wantSuccess(<-result)
		result = returning(w, 0, increment)
		w.serveTxn("", "failure {reason: REASON_BOUNDS}")
		wantCode(w.T, <-result, ErrOutOfRange)

		for response, isFound := range map[string]bool{"writes {}": true, "failure {reason: REASON_ABSENT}": false} {
			result = returning(w, isFound, func() (bool, error) { return db.Touch(w.Context(), "k", time.Second) })
			w.serveTxn(`writes {kind: KIND_TOUCH key: "k" ttl_ms: 1000}`, response)
			w.wantSuccess(<-result)
		}
		result = returning(w, false, func() (bool, error) {
			return db.Touch(w.Context(), "k", NoExpiry, IfVersion(Version{1, 2}))
		})
		w.serveTxn(`checks {kind: KIND_VERSION key: "k" version {term: 1 index: 2}} writes {kind: KIND_TOUCH key: "k"}`,
			"failure {reason: REASON_CHECK}")
		wantCode(w.T, <-result, ErrVersionMismatch)
	})
}

func TestInvalidOrEmptyTxnSendsNothing(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db, large := w.connect(), make([]byte, valueBytesMax)
		txn := func() *Txn { return db.Txn(w.Context()) }
		for text, invalid := range map[string]*Txn{
			"check 1: It is empty":     txn().If(Absent("a"), Check{}),
			"check 0: The version":     txn().If(HasVersion("a", Version{Term: 1 << 53})),
			"read 0: The key is empty": txn().Get(""),
			"write 0: It is empty":     txn().Then(Operation{}),
			"to Txn.If":                txn().Then(Put("a", []byte{}, IfAbsent())),
			"above Max":                txn().Then(Increment("a", 1, Min(2), Max(1))),
			"must be positive":         txn().Then(Touch("a", 0)),
			"the limit is 1000":        txn().Get(slices.Repeat([]string{"a"}, txnOperationsMax)...).If(Absent("a")),
			"the limit is 2 MiB":       txn().Then(Put("a", large), Put("b", large)),
		} {
			_, err := invalid.Commit()
			wantError(w.T, err, ErrInvalidArgument, text)
		}
		_, err := db.Batch(w.Context(), Increment("a", 1))
		wantError(w.T, err, ErrInvalidArgument, "use Txn")
		w.wantSuccess(<-returning(w, TxnResult{Succeeded: true}, txn().Commit))
		w.wantNoFrames(time.Second)
	})
}
