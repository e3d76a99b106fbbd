package norikv

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// The compiler rejects an unknown option. These are the options that it accepts for a call which cannot honour them,
// and the conditions and prefixes without a value, by the type of the parameter.
var (
	wrongPutOptions = [][]PutOption{
		{nil}, {IfVersion(Version{})}, {IfVersion(Version{1, 1}), IfVersion(Version{1, 2})},
		{IfAbsent(), IfVersion(Version{1, 1})}, {TTL(0)}, {TTL(-time.Hour)}, {TTL(3600)},
		{ExpiresAt(time.Now()), TTL(time.Hour)}, {KeepTTL(), ExpiresAt(time.Time{})}, {ExpiresAt(time.Unix(1e12, 0))},
		{TTL(time.Hour), KeepTTL()}, {TTL(NoExpiry), KeepTTL()}, {IfAbsent(), KeepTTL()}, {MaxAttempts(0)},
		{Stale(0)}, {KeysOnly()}, {Lease(), Linearizable()}, {ReadOption(nil)},
		{TTL(time.Hour), TTL(time.Minute)}, {TTL(NoExpiry), TTL(time.Hour)}, {TTL(time.Hour), TTL(NoExpiry)},
	}
	wrongArguments = byType(
		wrongPutOptions,
		[][]DeleteOption{{nil}, {IfVersion(Version{})}, {IfVersion(Version{1, 1}), IfVersion(Version{1, 2})}},
		[][]VersionOption{{{}}, {IfVersion(Version{1, 1}), IfVersion(Version{1, 2})}},
		[][]IncrementOption{
			{nil}, {IfAbsent()}, {IfVersion(Version{1, 1})}, {KeepTTL()}, {MaxAttempts(1)}, {TTL(3600)},
			{ExpiresAt(time.Now())}, {Lease()}, {Min(1), Min(0)}, {Max(0), Max(1)},
		},
		[][]ReadOption{
			{nil}, {Stale(5)}, {Stale(0), Linearizable()}, {Lease(), Linearizable()}, {InSnapshot(), NoSnapshot()},
			{InSnapshot(), Stale(0)},
		},
		[][]TransactOption{{nil}, {MaxAttempts(0)}, {VersionsTo(nil)}, {Stale(0)}, {NoSnapshot()}},
		[][]LockOption{{nil}, {LockTTL(10)}},
		[][]Operation{
			{{}}, {Put("a", []byte{}, IfVersion(Version{}))}, {Delete("a", IfVersion(Version{}))},
			{PutJSON("a", 1, MaxAttempts(1))}, {Increment("a", 1, IfAbsent())}, {Touch("a", 0)},
			{PutJSON("a", []byte("1"))}, {PutJSON("a", Entry{})}, {PutJSON("a", &Entry{})},
		},
		[]Check{{}, HasVersion("a", Version{}), Absent(""), Present("")},
		[][]Check{{{}}, {HasVersion("a", Version{})}},
		[]Range{
			{}, {Limit: 1, Reverse: true}, {Prefix: "day:", Start: "2"},
			{Prefix: "day:", End: "2"}, {Start: "a"}, {End: "a"},
			{After: "a"}, {Prefix: "day:", After: "2"},
		},
		[][]byte{make([]byte, valueBytesMax+1)},
		[]WatchRequest{{}, {Prefixes: []string{"a", ""}}, {Keys: []string{""}}, {All: true, Keys: []string{"a"}}},
		[][]string{{"a", ""}},
		[]string{""},
		[]time.Duration{0, -time.Hour, 3600},
	)
	validArguments = byType(
		[]string{"a"}, [][]string{{"a"}}, []time.Duration{time.Hour}, []Range{{Prefix: "a"}},
		[][]byte{{}}, []any{new(int)},
		[]func(*Tx) error{func(tx *Tx) error { return tx.Delete("a") }},
		[]func(Entry, bool) ([]byte, error){appendMark},
	)
	// These parameters hold no option, condition or prefix. An empty DeletePrefixOption allows nothing.
	otherParameters = []string{
		"context.Context", "int64", "interface {}", "[]norikv.DeletePrefixOption",
		"func(*norikv.Tx) error", "func(norikv.Entry, bool) ([]uint8, error)",
	}
	// callRows has a row for each method, with what only that method must refuse.
	callRows = map[string][]any{
		"Client.Get Client.GetJSON":                        {[]ReadOption{KeysOnly()}, []ReadOption{InSnapshot()}, []ReadOption{NoSnapshot()}},
		"Client.GetMany":                                   {[]ReadOption{KeysOnly()}},
		"Client.Txn Client.Snapshot Client.SnapshotPrefix": {[]ReadOption{Stale(0)}, []ReadOption{NoSnapshot()}},
		"Client.Put Client.PutJSON":                        {[]PutOption{MaxAttempts(1)}, []PutOption{Lease()}},
		"Client.Update":                                    {[]PutOption{IfAbsent()}, []PutOption{IfVersion(Version{1, 1})}},
		"Client.Batch Client.Atomic":                       {[]Operation{Increment("a", 1)}},
		"Client.DeleteRange":                               {Range{Prefix: "a"}, Range{All: true}, Range{Start: "a", End: "b", Limit: 1}},
		"Client.WriteEach":                                 {[]Operation{Touch("a", time.Hour)}},
		"Txn.Then":                                         {[]Operation{Put("a", []byte{}, IfAbsent())}, []Operation{Delete("a", IfVersion(Version{1, 1}))}},
		"Tx.Put Tx.PutJSON":                                {[]PutOption{IfAbsent()}, []PutOption{MaxAttempts(1)}},
		"Tx.Scan Tx.Page":                                  {[]ReadOption{Stale(0)}, []ReadOption{InSnapshot()}, []ReadOption{NoSnapshot()}},
		"Snapshot.Scan Snapshot.Page Snapshot.Count":       {[]ReadOption{Stale(0)}, []ReadOption{NoSnapshot()}},

		"Client.Scan Client.Page Client.Count Client.Watch Client.Close":                             nil,
		"Client.Delete Client.DeletePrefix Client.Touch Client.Increment Client.IncrementWithExpiry": nil,
		"Client.Lock Client.TryLock Client.Transact Client.TransactWithOptions":                      nil,
		"Snapshot.Get Snapshot.GetJSON Snapshot.GetMany Snapshot.Close":                              nil,
		"Tx.Get Tx.GetJSON Tx.GetMany Tx.GetWithExpiry Tx.Count Tx.Context":                          nil,
		"Tx.Check Tx.Delete Tx.Increment Tx.Touch Txn.If Txn.Get Txn.Commit Txn.CounterExpiry":       nil,
	}
)

// byType indexes the elements of slices by their type.
func byType(lists ...any) map[reflect.Type][]reflect.Value {
	index := map[reflect.Type][]reflect.Value{}
	for _, list := range lists {
		for _, element := range reflect.ValueOf(list).Seq2() {
			index[element.Type()] = append(index[element.Type()], element)
		}
	}
	return index
}

// callWith calls a method with one wrong argument, and returns its error.
func callWith(ctx context.Context, method reflect.Value, at int, wrong reflect.Value) (err error) {
	var arguments []reflect.Value
	for parameter := range method.Type().Ins() {
		switch valid := validArguments[parameter]; {
		case len(arguments) == at:
			arguments = append(arguments, wrong)
		case parameter == reflect.TypeFor[context.Context]():
			arguments = append(arguments, reflect.ValueOf(ctx))
		// Beside a range, a string is the cursor of a page.
		case valid != nil && (parameter.Kind() != reflect.String || !hasRange(method)):
			arguments = append(arguments, valid[0])
		default:
			arguments = append(arguments, reflect.Zero(parameter))
		}
	}
	call := method.Call
	if method.Type().IsVariadic() {
		call = method.CallSlice
	}
	results := call(arguments)
	last := results[len(results)-1]
	if txn, isTxn := last.Interface().(*Txn); isTxn {
		_, err = txn.Commit()
		return err
	}
	if last.Kind() == reflect.Func {
		for _, last = range last.Seq2() {
			break
		}
	}
	err, _ = last.Interface().(error)
	return err
}

func hasRange(method reflect.Value) bool {
	return slices.Contains(slices.Collect(method.Type().Ins()), reflect.TypeFor[Range]())
}

func TestEveryCallRefusesWhatItCannotHonourAndSendsNothing(t *testing.T) {
	rows := map[string][]any{}
	for names, own := range callRows {
		for name := range strings.FieldsSeq(names) {
			rows[name] = own
		}
	}
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		// A refusal ends a Tx or a Txn, so each call gets a new receiver.
		for receiver, use := range map[reflect.Type]func(func(any)){
			reflect.TypeFor[*Client]():   func(call func(any)) { call(db) },
			reflect.TypeFor[*Snapshot](): func(call func(any)) { call(&Snapshot{db, &snapshotView{bytes: []byte("v")}}) },
			reflect.TypeFor[*Txn]():      func(call func(any)) { call(db.Txn(w.Context())) },
			reflect.TypeFor[*Tx](): func(call func(any)) {
				err := db.Transact(w.Context(), func(tx *Tx) error { call(tx); return tx.Delete("b") })
				wantCode(w.T, err, ErrInvalidArgument)
			},
		} {
			for method := range receiver.Methods() {
				name := receiver.Elem().Name() + "." + method.Name
				own, hasRow := rows[name]
				if delete(rows, name); !hasRow {
					w.Errorf("%s has no row in callRows", name)
				}
				for at, parameter := range slices.Collect(method.Type.Ins())[1:] {
					wrongs := slices.Clone(wrongArguments[parameter])
					if wrongs == nil && !slices.Contains(otherParameters, parameter.String()) {
						w.Errorf("%s takes a %v, which wrongArguments lacks", name, parameter)
					}
					if method.Name == "Page" && parameter.Kind() == reflect.String {
						continue
					}
					for _, each := range own {
						if reflect.TypeOf(each) == parameter {
							wrongs = append(wrongs, reflect.ValueOf(each))
						}
					}
					for i, wrong := range wrongs {
						use(func(target any) {
							err := callWith(w.Context(), reflect.ValueOf(target).Method(method.Index), at, wrong)
							if !errors.Is(err, ErrInvalidArgument) {
								w.Errorf("%s with wrong %v number %d: %v", name, parameter, i, err)
							}
						})
					}
				}
			}
		}
		if len(rows) > 0 {
			w.Errorf("these rows have no method: %v", slices.Collect(maps.Keys(rows)))
		}
		w.wantNoFrames(time.Second)
		if len(w.nodes[0].watches) > 0 {
			w.Error("a watch was sent")
		}
	})
}

func TestAnEmptySecuritySettingIsRefused(t *testing.T) {
	n := startNode(t)
	for _, option := range []Option{WithCAFile(""), WithCA(nil), WithServerName(""), WithTokenFunc(nil)} {
		_, err := Connect(t.Context(), []string{n.address}, option)
		wantCode(t, err, ErrInvalidArgument)
	}
}

// Protobuf decodes an empty field as nil, which Put would refuse when an entry is copied.
func TestAStoredEmptyValueIsNotNil(t *testing.T) {
	n, db := connect(t)
	var got Entry
	result := start(func() (err error) { got, err = db.Get(t.Context(), "a"); return err })
	n.value(<-n.frames, nil)
	if err := <-result; err != nil {
		t.Fatal(err)
	}
	values := [][]byte{got.Value, readResultOf("a", &norikvpb.GetResponse{Found: true}).Value}
	page := &norikvpb.ScanResponse{Entries: []*norikvpb.ScanEntry{{Key: []byte("a")}}}
	(&scan{request: &norikvpb.ScanRequest{}}).eachEntry(func(entry Entry, _ error) bool {
		values = append(values, entry.Value)
		return true
	})(page)
	for i, value := range values {
		if value == nil {
			t.Errorf("value %d is nil", i)
		}
	}
	if readResultOf("a", &norikvpb.GetResponse{}).Value != nil {
		t.Error("an absent key has a value")
	}
}

func TestPutCopiesItsValue(t *testing.T) {
	buffer := []byte("first")
	put := Put("a", buffer)
	copy(buffer, "later")
	if string(put.row.value) != "first" {
		t.Errorf("the put has the value %q", put.row.value)
	}
}

func TestAPutIsNotRefusedForItsData(t *testing.T) {
	for i, each := range [][2]Operation{
		{Put("a", nil), Put("a", []byte{})},
		{PutJSON("a", map[string]int(nil)), Put("a", []byte("null"))},
		{Put("a", nil, TTL(1500*time.Microsecond)), Put("a", nil, TTL(2*time.Millisecond))},
		{Put("a", nil, ExpiresAt(time.UnixMicro(1001))), Put("a", nil, ExpiresAt(time.UnixMilli(2)))},
		{Put("a", nil, ExpiresAt(time.Unix(-1, 0))), Put("a", nil, ExpiresAt(time.UnixMilli(1)))},
	} {
		if each[0].err != nil || !reflect.DeepEqual(each[0], each[1]) {
			t.Errorf("put %d is %+v", i, each[0])
		}
	}
	if put := Put("a", nil, ExpiresAt(Entry{}.ExpiresAt), TTL(time.Hour)); put.err != nil || isTxnPut(put.row) {
		t.Errorf("the zero time gives %+v", put)
	}
}

func TestAnOversizedTransactionStopsAtTheLimit(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		value, puts := make([]byte, valueBytesMax), 0
		err := w.connect().Transact(w.Context(), func(tx *Tx) error {
			for ; puts < 1000 && tx.Put(strings.Repeat("k", puts+1), value) == nil; puts++ {
			}
			return nil
		})
		if !errors.Is(err, ErrInvalidArgument) || puts != 1 {
			w.Errorf("%d puts, and %v", puts, err)
		}
	})
}
