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

// The compiler rejects an option that a call cannot take (options_test.go). These are the invalid values and
// combinations, and the conditions and prefixes without a value, by the type of the parameter.
var (
	wrongExpiries = [][]ExpiryOption{
		{nil}, {TTL(0)}, {TTL(-time.Hour)}, {TTL(time.Hour), KeepTTL()}, {TTL(NoExpiry), KeepTTL()},
		{ExpiresAt(time.Now()), TTL(time.Hour)}, {KeepTTL(), ExpiresAt(time.Time{})}, {ExpiresAt(time.Unix(1e12, 0))},
		{TTL(time.Hour), TTL(time.Minute)}, {TTL(NoExpiry), TTL(time.Hour)}, {TTL(time.Hour), TTL(NoExpiry)},
	}
	wrongLevels    = [][]LevelOption{{Lease(), Linearizable()}}
	wrongGets      = append(as[GetOption](wrongLevels), [][]GetOption{{nil}, {Stale(5)}, {Stale(0), Linearizable()}}...)
	wrongGetManys  = append(as[GetManyOption](wrongGets), [][]GetManyOption{{InSnapshot(), NoSnapshot()}, {InSnapshot(), Stale(0)}}...)
	wrongArguments = byType(
		wrongExpiries, as[PutOption](wrongExpiries), as[UpdateOption](wrongExpiries),
		[][]PutOption{
			{IfVersion(Version{})}, {IfVersion(Version{1, 1}), IfVersion(Version{1, 2})},
			{IfAbsent(), IfVersion(Version{1, 1})}, {IfAbsent(), KeepTTL()},
		},
		[][]DeleteOption{{nil}, {IfVersion(Version{})}, {IfVersion(Version{1, 1}), IfVersion(Version{1, 2})}},
		[][]VersionOption{{{}}, {IfVersion(Version{1, 1}), IfVersion(Version{1, 2})}},
		[][]IncrementOption{{nil}, {TTL(0)}, {Min(1), Min(0)}, {Max(0), Max(1)}, {Min(1), Max(0)}},
		wrongLevels, wrongGets, wrongGetManys, as[ReadOption](wrongGetManys),
		as[ViewOption](wrongLevels), [][]ViewOption{{nil}},
		as[UpdateOption](wrongLevels), [][]UpdateOption{{MaxAttempts(0)}},
		as[TransactOption](wrongLevels), [][]TransactOption{{nil}, {MaxAttempts(0)}, {VersionsTo(nil)}},
		[][]LockOption{{nil}, {LockTTL(10)}},
		[][]Operation{
			{{}}, {Put("a", []byte{}, IfVersion(Version{}))}, {Delete("a", IfVersion(Version{}))},
			{PutJSON("a", 1, TTL(0))}, {Increment("a", 1, TTL(0))}, {Touch("a", 0)},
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
		[]time.Duration{0, -time.Hour},
	)
	validArguments = byType(
		[]string{"a"}, [][]string{{"a"}}, []time.Duration{time.Hour}, []Range{{Prefix: "a"}},
		[][]byte{{}}, []any{new(int)},
		[]func(*Tx) (any, error){func(tx *Tx) (any, error) { return nil, tx.Delete("a") }},
		[]func(Entry, bool) ([]byte, error){appendMark},
	)
	// These parameters hold no option, condition or prefix. An empty DeletePrefixOption allows nothing.
	otherParameters = []string{
		"context.Context", "int64", "interface {}", "[]norikv.DeletePrefixOption",
		"func(*norikv.Tx) (interface {}, error)", "func(norikv.Entry, bool) ([]uint8, error)",
	}
	// callRows has a row for each method, with what only that method must refuse.
	callRows = map[string][]any{
		"Client.Batch":       {[]Operation{Increment("a", 1)}},
		"Client.DeleteRange": {Range{Prefix: "a"}, Range{All: true}, Range{Start: "a", End: "b", Limit: 1}},
		"Client.WriteEach":   {[]Operation{Touch("a", time.Hour)}},
		"Txn.Then":           {[]Operation{Put("a", []byte{}, IfAbsent())}, []Operation{Delete("a", IfVersion(Version{1, 1}))}},

		"Client.Get Client.GetJSON Client.GetMany Client.Put Client.PutJSON Client.Update":           nil,
		"Client.Txn Client.Snapshot Client.SnapshotPrefix":                                           nil,
		"Tx.Put Tx.PutJSON Tx.Scan Tx.Page Snapshot.Scan Snapshot.Page Snapshot.Count":               nil,
		"Client.Scan Client.Page Client.Count Client.Watch Client.Close":                             nil,
		"Client.Delete Client.DeletePrefix Client.Touch Client.Increment Client.IncrementWithExpiry": nil,
		"Client.Lock Client.TryLock Client.Transact":                                                 nil,
		"Snapshot.Get Snapshot.GetJSON Snapshot.GetMany Snapshot.Close":                              nil,
		"Tx.Get Tx.GetJSON Tx.GetMany Tx.GetWithExpiry Tx.Count Tx.Context":                          nil,
		"Tx.Check Tx.Delete Tx.Increment Tx.Touch Txn.If Txn.Get Txn.Commit Txn.CounterExpiry":       nil,
	}
)

// as converts lists of options to those of another call.
func as[To, From any](lists [][]From) [][]To {
	converted := make([][]To, len(lists))
	for i, list := range lists {
		for _, option := range list {
			each, _ := any(option).(To)
			converted[i] = append(converted[i], each)
		}
	}
	return converted
}

// methodsOf returns the exported methods of a receiver. Reflection does not find the generic ones.
func methodsOf(receiver any) map[string]reflect.Value {
	methods := map[string]reflect.Value{}
	for method, bound := range reflect.ValueOf(receiver).Methods() {
		methods[method.Name] = bound
	}
	switch receiver := receiver.(type) {
	case *Client:
		methods["GetJSON"], methods["Transact"] = reflect.ValueOf(receiver.GetJSON[any]), reflect.ValueOf(receiver.Transact[any])
	case *Snapshot:
		methods["GetJSON"] = reflect.ValueOf(receiver.GetJSON[any])
	case *Tx:
		methods["GetJSON"] = reflect.ValueOf(receiver.GetJSON[any])
	}
	return methods
}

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
	rows, functions := map[string][]any{}, exportedFunctions()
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
				err := db.transact(w.Context(), func(tx *Tx) error { call(tx); return tx.Delete("b") })
				wantCode(w.T, err, ErrInvalidArgument)
			},
		} {
			for name := range functions {
				method, isOwn := strings.CutPrefix(name, receiver.Elem().Name()+".")
				if !isOwn {
					continue
				}
				own, hasRow := rows[name]
				if delete(rows, name); !hasRow {
					w.Errorf("%s has no row in callRows", name)
				}
				for at, parameter := range slices.Collect(methodsOf(reflect.New(receiver.Elem()).Interface())[method].Type().Ins()) {
					wrongs := slices.Clone(wrongArguments[parameter])
					if wrongs == nil && !slices.Contains(otherParameters, parameter.String()) {
						w.Errorf("%s takes a %v, which wrongArguments lacks", name, parameter)
					}
					if method == "Page" && parameter.Kind() == reflect.String {
						continue
					}
					for _, each := range own {
						if reflect.TypeOf(each) == parameter {
							wrongs = append(wrongs, reflect.ValueOf(each))
						}
					}
					for i, wrong := range wrongs {
						use(func(target any) {
							err := callWith(w.Context(), methodsOf(target)[method], at, wrong)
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
		{Put("a", nil, TTL(time.Nanosecond)), Put("a", nil, TTL(time.Millisecond))},
		{Touch("a", time.Nanosecond), Touch("a", time.Millisecond)},
		{Put("a", nil, ExpiresAt(time.UnixMicro(1001))), Put("a", nil, ExpiresAt(time.UnixMilli(2)))},
		{Put("a", nil, ExpiresAt(time.Unix(-1, 0))), Put("a", nil, ExpiresAt(time.UnixMilli(1)))},
	} {
		if each[0].err != nil || !reflect.DeepEqual(each[0], each[1]) {
			t.Errorf("put %d is %+v", i, each[0])
		}
	}
	if put := Put("a", nil, ExpiresAt(Entry{}.ExpiresAt), TTL(time.Hour)); put.err != nil || put.row.frameKind() != kindPut {
		t.Errorf("the zero time gives %+v", put)
	}
}

func TestAnOversizedTransactionStopsAtTheLimit(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		value, puts := make([]byte, valueBytesMax), 0
		err := w.connect().transact(w.Context(), func(tx *Tx) error {
			for ; puts < 1000 && tx.Put(strings.Repeat("k", puts+1), value) == nil; puts++ {
			}
			return nil
		})
		if !errors.Is(err, ErrInvalidArgument) || puts != 1 {
			w.Errorf("%d puts, and %v", puts, err)
		}
	})
}
