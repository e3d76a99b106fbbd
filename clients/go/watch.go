package norikv

import (
	"cmp"
	"context"
	"iter"
	"runtime"
	"strings"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const (
	watchRangesMax  = 1024
	progressMin     = 200 * time.Millisecond
	progressDefault = 5 * time.Second
	progressMax     = time.Minute
)

// WatchRequest selects the changes of a watch.
type WatchRequest struct {
	// Keys and Prefixes have 1 to 1,024 elements in all, unless All is set. They may overlap, and none may be empty.
	Keys, Prefixes []string
	// Initial delivers the existing keys first, as puts. It is ignored if Cursor is set.
	Initial bool
	// Cursor continues after the batch that had this Cursor or Resume. Keys and Prefixes must be the same as then.
	Cursor string
	// ProgressInterval is how often an idle stream proves that it is alive: from 200ms to 1 minute. 0 means 5 seconds.
	ProgressInterval time.Duration
	// Partial lets no Raft group wait for another, so a transaction may arrive in parts.
	Partial bool
	// All selects all keys. It excludes Keys and Prefixes.
	All bool
}

// WatchBatch is one step of a watch. The caller may keep and modify it.
type WatchBatch struct {
	// Changes may be empty. Those of one key are in order.
	Changes []Change
	// Cursor is the position after this batch. It is empty until the initial state is complete.
	Cursor string
	// Synced means that the watch has caught up and is connected.
	Synced bool
	// Reset means that the initial state starts, or starts over, with this batch. Discard what you have.
	Reset bool
	// UnreachableGroups is the number of Raft groups whose changes are delayed, because they have no reachable leader.
	UnreachableGroups int
	// Resume is the position within the initial state, in place of Cursor. Pass it as [WatchRequest.Cursor] to continue.
	Resume string
	// Whole means that transactions arrive whole. With several Raft groups, Partial prevents that.
	Whole bool
}

// Change is a change of one key. Only a put has a Value.
type Change struct {
	Kind ChangeKind
	Entry
	// Expired marks the delete of a key that has expired. It has the version and expiry that the key had.
	Expired bool `json:",omitzero"`
}

// ChangeKind says what has happened to a key.
type ChangeKind string

const (
	// ChangePut is a put or an increment.
	ChangePut ChangeKind = "put"
	// ChangeDelete is the deletion or the expiry of an existing key. See [Change.Expired].
	ChangeDelete ChangeKind = "delete"
	// ChangeTouch is a new expiry. The version stays the same.
	ChangeTouch ChangeKind = "touch"
)

// changeKinds is indexed by the kind in a response.
var changeKinds = [256]ChangeKind{1: ChangePut, 2: ChangeDelete, 3: ChangeTouch, kindExpired: ChangeDelete}

const kindExpired = 4

// Watch iterates over the changes of keys and prefixes, in batches of whole transactions. An expiry is a delete.
//
//	for batch, err := range db.Watch(ctx, norikv.WatchRequest{Prefixes: []string{"config:"}, Initial: true}) {
//		if err != nil {
//			return err
//		}
//		if batch.Reset {
//			fmt.Println("discard all keys")
//		}
//		for _, change := range batch.Changes {
//			fmt.Println(change.Kind, change.Key)
//		}
//	}
//
// Without Initial or Cursor, the watch starts at this call, which waits for a node: the loop gets every write that
// follows the call, even if it begins later. Its first batch is then empty, and is not synced if the client has
// written meanwhile. A watch without a loop closes its stream after 5 seconds. The loop reports an error of the call.
//
// The watch ends when the loop is left or after an error. The end of ctx is such an error. The first batch must arrive
// within the client's timeout. Afterwards the watch reconnects without a time limit, and reports each interruption with
// an empty batch that is not synced. A slow loop delays nothing else.
func (c *Client) Watch(ctx context.Context, request WatchRequest) iter.Seq2[WatchBatch, error] {
	message, err := request.encode()
	var start *watchStart
	if err = cmp.Or(c.checkCaller(ctx), err); err == nil && !message.Initial && message.Cursor == "" {
		start, err = c.startWatch(ctx, message)
	}
	return func(yield func(WatchBatch, error) bool) {
		// The garbage collector must not close the client during a watch.
		defer runtime.KeepAlive(c)
		if err != nil {
			yield(WatchBatch{}, err)
			return
		}
		w := watcher{client: c.core, request: proto.CloneOf(message), yield: yield}
		if start != nil && !start.handOver(&w) {
			return
		}
		if err := w.run(ctx); err != nil {
			yield(WatchBatch{}, err)
		}
	}
}

func (r WatchRequest) encode() (*norikvpb.WatchRequest, error) {
	if count := len(r.Keys) + len(r.Prefixes); (count == 0) != r.All || count > watchRangesMax {
		return nil, invalid("The watch has %d keys and prefixes; it needs either 1 to %d, or All for all keys",
			count, watchRangesMax)
	}
	interval := cmp.Or(r.ProgressInterval, progressDefault)
	if interval < progressMin || interval > progressMax {
		return nil, invalid("The progress interval is %v; it must be from %v to %v", interval, progressMin, progressMax)
	}
	if !utf8.ValidString(r.Cursor) {
		return nil, invalid("The cursor is damaged; pass the cursor of a batch unchanged")
	}
	// A cursor that was saved in a file may have a byte order mark and a line break.
	cursor := strings.TrimSpace(strings.TrimPrefix(r.Cursor, "\uFEFF"))
	if cursor == "" && r.Cursor != "" && !r.Initial {
		// Starting at the present would silently skip the changes since the cursor that was lost.
		return nil, invalid("The cursor is blank; pass that of a batch, or none, or set Initial")
	}
	message := &norikvpb.WatchRequest{
		Initial:            r.Initial,
		Expiries:           true,
		Partial:            r.Partial,
		Cursor:             cursor,
		ProgressIntervalMs: uint32(interval.Milliseconds()),
	}
	for _, key := range r.Keys {
		if err := checkKey(key); err != nil {
			return nil, err
		}
		message.Keys = append(message.Keys, bytesOf(key))
	}
	if r.All {
		message.Prefixes = [][]byte{{}}
	}
	for _, prefix := range r.Prefixes {
		if prefix == "" {
			return nil, invalid("A prefix is empty; to watch all keys, set All instead")
		}
		if len(prefix) > keyBytesMax {
			return nil, invalid("A prefix has %d bytes; the limit is %d", len(prefix), keyBytesMax)
		}
		message.Prefixes = append(message.Prefixes, bytesOf(prefix))
	}
	return message, nil
}

// batchOf converts a response, and takes over its keys and values.
func batchOf(response *norikvpb.WatchResponse) (WatchBatch, *Error) {
	count, expiries := len(response.Kinds), response.ExpiriesMs
	if len(response.Keys) != count || len(response.Values) != count || len(response.Terms) != count ||
		len(response.Indexes) != count || (len(expiries) != 0 && len(expiries) != count) {
		return WatchBatch{}, &Error{Code: ErrInternal, Message: "The node sent a malformed watch response"}
	}
	changes := make([]Change, 0, count)
	for i, kind := range response.Kinds {
		change := Change{Kind: changeKinds[kind], Expired: kind == kindExpired}
		if change.Kind == "" {
			continue
		}
		change.Key = stringOf(response.Keys[i])
		change.Version = Version{uint64(response.Terms[i]), uint64(response.Indexes[i])}
		if change.Kind == ChangePut {
			change.Value = response.Values[i]
		}
		if len(expiries) > 0 {
			change.ExpiresAt = expiryOf(uint64(expiries[i]))
		}
		changes = append(changes, change)
	}
	return WatchBatch{
		Changes: changes, Cursor: response.Cursor, Resume: response.Resume, Synced: response.Synced,
		Reset: response.Reset_, UnreachableGroups: int(response.UnreachableGroups), Whole: response.Whole,
	}, nil
}
