package norikv

import (
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"math"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"
)

func entryOf(text string) Entry { return Entry{Key: "k", Value: []byte(text)} }

func errorOf[T any](_ T, err error) error { return err }

func TestAnAnyGetsANumberOnlyIfAFloatWouldChangeItsDigits(t *testing.T) {
	type inner struct{ Value any }
	type record struct {
		inner
		List   []any
		Named  map[string]inner
		Number json.Number
	}
	const id = json.Number("1234567890123456789")
	got := must(entryOf(`{"Value": 7, "Number": 8, "Named": {"a": {"Value": 0.5}, "b": {"Value": 1234567890123456789}},
		"List": [9007199254740992, -9007199254740993, 1000000000000000000000, 0.12345678901234567890, {"c": [1]}]}`,
	).DecodeJSON[record]())
	want := record{inner{7.0}, []any{9007199254740992.0, json.Number("-9007199254740993"),
		json.Number("1000000000000000000000"), 0.1234567890123456789, map[string]any{"c": []any{1.0}}},
		map[string]inner{"a": {0.5}, "b": {id}}, "8"}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
	if got := must(entryOf(string(id)).DecodeJSON[any]()); got != id {
		t.Errorf("got %v", got)
	}
	for _, text := range []string{" 1", ", 1x", ", 01]"} {
		err := errorOf(entryOf("[" + string(id) + text).DecodeJSON[any]())
		wantError(t, err, ErrInvalidArgument, "invalid syntax")
	}
	wantError(t, errorOf(entryOf(string(id)).DecodeJSON[string]()), ErrInvalidArgument, "does not fit")
}

func TestAValueThatJSONWouldLoseIsRefusedWithItsPath(t *testing.T) {
	type private struct{ balance int }
	type Item struct {
		Price any `json:"unit price"`
	}
	for path, value := range map[string]any{
		`$.items[1]["unit price"] is NaN`: map[string]any{"items": []Item{{1}, {math.NaN()}}},
		`$["unit price"] is -Inf`:         struct{ *Item }{&Item{math.Inf(-1)}},
		`$[0] has the type chan int`:      []any{make(chan int)},
		`$ has the type norikv.private`:   &private{5},
		`$.Cause has the type errors.`:    struct{ Cause error }{errors.New("lost")},
		`$.ID is not valid UTF-8`:         struct{ ID string }{"\xff"},
		`$ has a key that is not valid`:   map[string]int{"\xff": 1},
	} {
		if err := PutJSON("k", value).err; !errors.Is(err, ErrInvalidArgument) || !strings.Contains(err.Error(), path) {
			t.Errorf("got %v, want %s", err, path)
		}
	}
	var guarded struct {
		private
		Lock    sync.Mutex
		At      time.Time
		Set     map[string]struct{}
		Ignored private `json:"-"`
	}
	guarded.Lock.Lock()
	guarded.balance, guarded.Ignored.balance, guarded.At, guarded.Set = 1, 1, time.Now(), map[string]struct{}{"�": {}}
	if err := PutJSON("k", &guarded).err; err != nil {
		t.Error(err)
	}
	cycle := map[string]any{}
	cycle["self"] = cycle
	wantCode(t, PutJSON("k", cycle).err, ErrInvalidArgument)
}

// streamed has only the methods of encoding/json/v2, which encoding/json also calls.
type streamed struct{ text string }

func (s streamed) MarshalJSONTo(to *jsontext.Encoder) error {
	return to.WriteToken(jsontext.String(s.text))
}

func (s *streamed) UnmarshalJSONFrom(from *jsontext.Decoder) error {
	token, err := from.ReadToken()
	s.text = token.String()
	return err
}

type appended struct{ text string }

func (a appended) AppendText(to []byte) ([]byte, error) { return append(to, a.text...), nil }

func TestATypeWithStreamingMethodsCodesItself(t *testing.T) {
	text, err := encodeJSON([]any{streamed{"a"}, appended{"b"}, struct{}{}})
	if string(text) != `["a","b",{}]` {
		t.Errorf("got %s, %v", text, err)
	}
	if got := must(entryOf(`"new"`).DecodeJSON[streamed]()); got.text != "new" {
		t.Errorf("got %+v", got)
	}
}

func TestAnEmptyOrUndecodableValueGivesTheZeroValue(t *testing.T) {
	type record struct{ A, B int }
	if got := must(entryOf("").DecodeJSON[record]()); got != (record{}) {
		t.Errorf("got %+v", got)
	}
	if got, err := entryOf(`{"A": 1, "B": "2"}`).DecodeJSON[record](); err == nil || got != (record{}) {
		t.Errorf("got %+v, %v", got, err)
	}
	wantCode(t, errorOf(Change{Key: "of a scan with KeysOnly"}.DecodeJSON[any]()), ErrInvalidArgument)
}

func TestAnUnpairedSurrogateIsKeptOrRefused(t *testing.T) {
	for _, text := range []string{`"\ud800"`, `["a\uDC00"]`, `{"\ud83d\u0041": 1}`, `"\\\ud800"`, `"\ude00\ud83d"`} {
		wantCode(t, errorOf(entryOf(text).DecodeJSON[any]()), ErrInvalidArgument)
	}
	for _, text := range []string{`"\ud83d\ude00\ufffd"`, `"\\ud800\ufffd"`} {
		must(entryOf(text).DecodeJSON[string]())
	}
	type record struct{ Raw json.RawMessage }
	if got := must(entryOf(`{"raw": "\ud800", "skipped": "\ud800"}`).DecodeJSON[record]()); string(got.Raw) != `"\ud800"` {
		t.Errorf("got %s", got.Raw)
	}
}
