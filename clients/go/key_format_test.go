package norikv

import (
	"math"
	"testing"
	"time"
)

func TestARangeHasBothBoundsOfItsType(t *testing.T) {
	orders, lines := NewKeyFormat("o", KeyInteger), NewKeyFormat("o", KeyInteger, "line", KeyText)
	const five, highest = "o:0000000000000005", "o:9007199254740991"
	for i, each := range [][2]Range{
		{must(orders.Range(KeyBounds{From: 5})), {Prefix: "o:", Start: five, End: highest + "\x00"}},
		{must(orders.Range(KeyBounds{Before: 5})), {Prefix: "o:", Start: "o:-0992800745259009", End: five}},
		{must(lines.Range(KeyBounds{From: 5, To: 5})), {Prefix: "o:", Start: five + ":line:", End: five + ":line;"}},
		{must(lines.Range(KeyBounds{From: 5, Before: 5})), {Prefix: "o:", Start: five + ":line:", End: five}},
		{must(lines.Range(KeyBounds{}, 5)), {Prefix: five + ":line:", Start: five + ":line:!"}},
		{must(NewKeyFormat("t", KeyTag).Range(KeyBounds{})), {Prefix: "t:", Start: "t:{", End: "t:|"}},
		{must(NewKeyFormat(KeyText).Range(KeyBounds{})), {Start: "!", isOpen: true}},
	} {
		if each[0] != each[1] || each[0].check() != nil {
			t.Errorf("range %d is %#v: %v", i, each[0], each[0].check())
		}
	}
	_, err := NewKeyFormat("t", KeyTag).Range(KeyBounds{From: "a"})
	wantCode(t, err, ErrInvalidArgument)
}

func TestAfterNarrowsTheLowerBoundOfAType(t *testing.T) {
	keys := must(NewKeyFormat("o", KeyInteger).Range(KeyBounds{}))
	for after, want := range map[string]string{"o:5": "o:5", "o:!": keys.Start} {
		keys.After = after
		if request := must(newScan[ReadOption](keys, nil)).request; string(request.Start) != want {
			t.Errorf("after %s: %v", after, request)
		}
	}
}

func TestDeleteRangeRefusesAnOpenRangeOfAFormatWithoutAName(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		old := must(NewKeyFormat(KeyDate, KeyInteger).Range(KeyBounds{Before: time.Now()}))
		_, err := w.connect().DeleteRange(w.Context(), old)
		wantError(w.T, err, ErrInvalidArgument, "fixed name")
		w.wantNoFrames(0)
	})
}

func TestAFloatPartRefusesAnIntegerThatItWouldRound(t *testing.T) {
	format := NewKeyFormat(KeyFloat)
	for value, isExact := range map[int64]bool{1 << 53: true, 1<<53 + 1: false, math.MaxInt64: false, math.MinInt64: true} {
		if _, err := format.Key(value); (err == nil) != isExact {
			t.Errorf("%d: %v", value, err)
		}
	}
}

func TestAnInt64PartKeepsItsExtremes(t *testing.T) {
	format := NewKeyFormat(KeyInt64)
	for key, value := range map[string]int64{"-0776627963145224192": math.MinInt64, "9223372036854775807": math.MaxInt64} {
		if must(format.Key(value)) != key || must(format.Parse(key))[0] != value {
			t.Errorf("%d has the key %s", value, must(format.Key(value)))
		}
	}
}
