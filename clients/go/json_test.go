package norikv

import (
	"encoding/json"
	"errors"
	"math"
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"
)

func entryOf(text string) Entry { return Entry{Key: "k", Value: []byte(text)} }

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

func TestDecodingZeroesItsTargetOnlyInTheFunctionOfATransactionOrUpdate(t *testing.T) {
	type record struct {
		Roles   map[string]int
		Note    string
		Payload any
		Key     string `json:"-"`
		cache   int
	}
	const text = `{"Roles": {"ann": 1}}`
	tx := new(Tx)
	tx.Put("k", []byte(text))
	tx.Delete("absent")
	fresh := map[string]int{"ann": 1}
	for name, each := range map[string]struct {
		decode func(target any)
		want   record
	}{
		"GetJSON":       {func(target any) { tx.GetJSON("k", target) }, record{fresh, "", new(0), "k", 1}},
		"an absent key": {func(target any) { tx.GetJSON("absent", target) }, record{nil, "", new(0), "k", 1}},
		"in a function": {func(target any) {
			new(reruns).call(func() { entryOf(text).DecodeJSON(target) })
		}, record{fresh, "", new(0), "k", 1}},
		"an empty value": {func(target any) { entryOf("").DecodeJSON(target) }, record{nil, "", new(0), "k", 1}},
		"outside": {func(target any) { entryOf(text).DecodeJSON(target) },
			record{map[string]int{"ann": 1, "bob": 1}, "old", new(1), "k", 1}},
	} {
		target := record{map[string]int{"bob": 1}, "old", new(1), "k", 1}
		if each.decode(&target); !reflect.DeepEqual(target, each.want) {
			t.Errorf("%s: got %+v", name, target)
		}
	}
	wantCode(t, Entry{Key: "of a scan with KeysOnly"}.DecodeJSON(new(any)), ErrInvalidArgument)
}
