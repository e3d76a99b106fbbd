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

func offlineTx(runs *reruns) *Tx {
	return &Tx{client: &Client{core: new(core)}, runs: runs, scope: new(scope)}
}

func TestAnAnyGetsANumberOnlyIfAFloatWouldChangeItsDigits(t *testing.T) {
	type inner struct{ Value any }
	type record struct {
		inner
		List   []any
		Named  map[string]inner
		Number json.Number
		Self   *record
	}
	const id = json.Number("1234567890123456789")
	var got record
	got.Self = &got
	must(0, entryOf(`{"Value": 7, "Number": 8, "Named": {"a": {"Value": 0.5}, "b": {"Value": 1234567890123456789}},
		"List": [9007199254740992, -9007199254740993, 1000000000000000000000, 0.12345678901234567890, {"c": [1]}]}`,
	).DecodeJSON(&got))
	want := record{inner{7.0}, []any{9007199254740992.0, json.Number("-9007199254740993"),
		json.Number("1000000000000000000000"), 0.1234567890123456789, map[string]any{"c": []any{1.0}}},
		map[string]inner{"a": {0.5}, "b": {id}}, "8", &got}
	if !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v", got)
	}
	wantCode(t, entryOf(string(id)+" 1").DecodeJSON(new(any)), ErrInvalidArgument)
	wantCode(t, entryOf(string(id)).DecodeJSON(nil), ErrInvalidArgument)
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
	got := streamed{"old"}
	if resetTarget(&got); got.text != "" {
		t.Errorf("got %+v", got)
	}
}

func TestARerunDecodesIntoWhatTheFirstRunFound(t *testing.T) {
	type item struct{ A, B int }
	type record struct {
		Roles   map[string]int
		Items   []item
		Limit   int
		Payload any
		cache   int
	}
	defaults := func() record { return record{map[string]int{"cy": 1}, make([]item, 0, 1), 100, &item{A: 1}, 1} }
	const aborted = `{"Roles": {"bob": 1}, "Items": [{"A": 2}], "Limit": 5, "Payload": {"B": 2}}`
	const final = `{"Roles": {"ann": 1}, "Items": [{"B": 3}]}`
	want := record{map[string]int{"ann": 1, "cy": 1}, []item{{0, 3}}, 100, &item{A: 1}, 1}
	for method, decode := range map[string]func(*Tx, any){
		"GetJSON":    func(tx *Tx, target any) { tx.GetJSON("k", target) },
		"DecodeJSON": func(tx *Tx, target any) { must(tx.Get("k")).DecodeJSON(target) },
	} {
		outer, shared := defaults(), defaults()
		for place, targetOf := range map[string]func() *record{
			"inside":           func() *record { return new(defaults()) },
			"outside":          func() *record { return &outer },
			"a copy of a base": func() *record { return new(shared) },
		} {
			runs := new(reruns)
			var got *record
			for _, text := range []string{aborted, aborted, final} {
				offlineTx(runs).run(func(tx *Tx) error {
					tx.Put("k", []byte(text))
					got = targetOf()
					decode(tx, got)
					return nil
				})
			}
			if !reflect.DeepEqual(*got, want) {
				t.Errorf("%s, %s: got %+v", method, place, *got)
			}
		}
	}
}

func TestARerunKeepsAFieldThatTheFunctionHasSetAgain(t *testing.T) {
	var got struct{ ID, Note string }
	runs := new(reruns)
	for _, run := range [][2]string{{"first", `{"Note": "old"}`}, {"second", `{}`}} {
		offlineTx(runs).run(func(tx *Tx) error {
			tx.Put("k", []byte(run[1]))
			got.ID = run[0]
			return tx.GetJSON("k", &got)
		})
	}
	if got.ID != "second" || got.Note != "" {
		t.Errorf("got %+v", got)
	}
}

func TestOneRunDecodesLikeTheJSONPackage(t *testing.T) {
	offlineTx(new(reruns)).run(func(tx *Tx) error {
		tx.Delete("absent")
		tx.Put("base", []byte(`{"a": 1}`))
		tx.Put("override", []byte(`{"b": 2}`))
		got := map[string]int{"default": 3}
		for _, key := range []string{"absent", "base", "override"} {
			tx.GetJSON(key, &got)
		}
		if !reflect.DeepEqual(got, map[string]int{"a": 1, "b": 2, "default": 3}) {
			t.Errorf("got %v", got)
		}
		return nil
	})
	for address := range entryOwners.Range {
		t.Errorf("the value at %p outlives its run", address)
	}
}

func TestAnEmptyValueZeroesItsTargetAndAMissingOneIsRefused(t *testing.T) {
	got := struct{ Note, cache string }{"old", "kept"}
	if must(0, entryOf("").DecodeJSON(&got)); got.Note != "" || got.cache != "kept" {
		t.Errorf("got %+v", got)
	}
	wantCode(t, Entry{Key: "of a scan with KeysOnly"}.DecodeJSON(new(any)), ErrInvalidArgument)
}

func TestAnUnpairedSurrogateIsKeptOrRefused(t *testing.T) {
	for _, text := range []string{`"\ud800"`, `["a\uDC00"]`, `{"\ud83d\u0041": 1}`, `"\\\ud800"`, `"\ude00\ud83d"`} {
		wantCode(t, entryOf(text).DecodeJSON(new(any)), ErrInvalidArgument)
	}
	for _, text := range []string{`"\ud83d\ude00\ufffd"`, `"\\ud800\ufffd"`} {
		must(0, entryOf(text).DecodeJSON(new(string)))
	}
	var got struct{ Raw json.RawMessage }
	if must(0, entryOf(`{"raw": "\ud800", "skipped": "\ud800"}`).DecodeJSON(&got)); string(got.Raw) != `"\ud800"` {
		t.Errorf("got %s", got.Raw)
	}
}
