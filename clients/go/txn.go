package norikv

import (
	"cmp"
	"context"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const txnOperationsMax = 1000

// Check is a condition of a transaction. Create it with [HasVersion], [Absent], [Present] or [Lock.Check].
type Check struct {
	kind    norikvpb.TxnCheck_Kind
	key     string
	version Version
}

// HasVersion holds if the key has this version. The zero Version is an [ErrInvalidArgument]: use [Absent].
func HasVersion(key string, version Version) Check {
	return Check{norikvpb.TxnCheck_KIND_VERSION, key, version}
}

// Absent holds if the key does not exist.
func Absent(key string) Check { return Check{kind: norikvpb.TxnCheck_KIND_ABSENT, key: key} }

// Present holds if the key exists.
func Present(key string) Check { return Check{kind: norikvpb.TxnCheck_KIND_PRESENT, key: key} }

func (c Check) validate() error {
	if c.kind == 0 {
		return invalid("It is empty; create it with norikv.HasVersion, norikv.Absent or norikv.Present")
	}
	if c.kind != norikvpb.TxnCheck_KIND_VERSION {
		return checkKey(c.key)
	}
	return cmp.Or(checkKey(c.key), c.version.check())
}

// TxnResult is the outcome of a transaction.
type TxnResult struct {
	// Succeeded is false if a condition did not hold. Then nothing was read or written, and Failure is set.
	Succeeded bool
	Failure   TxnFailure
	// Reads has one element for each key of [Txn.Get], and Writes one for each operation of [Txn.Then].
	Reads  []ReadResult
	Writes []WriteResult
}

// ReadResult is a key as it was before the writes of a transaction.
type ReadResult struct {
	Entry
	// Found is false if the key did not exist. Then only Key is set.
	Found bool
}

func readResultOf(key string, read *norikvpb.GetResponse) ReadResult {
	value := read.Value
	if read.Found {
		value = orEmpty(value)
	}
	return ReadResult{Entry{key, value, versionOf(read.Version), expiryOf(read.ExpiresAtMs)}, read.Found}
}

// WriteResult is the result of one write of a transaction.
type WriteResult struct {
	// Version is the key's new version, the version of a deletion, or the unchanged version of a touched key.
	Version Version
	// Deleted reports whether a delete found the key.
	Deleted bool
	// Value is the counter after an increment.
	Value int64
	// ExpiresAt is when the key now expires, in cluster time, or zero if it does not.
	ExpiresAt time.Time
}

// TxnFailure names the first condition of a transaction that did not hold.
type TxnFailure struct {
	Reason Reason
	// Index is a position among the checks for [ReasonCheck], and otherwise among the writes.
	Index int
	Key   string
	// Current is the key's version. It is zero if the key does not exist.
	Current Version
}

// Reason says why a transaction was rejected.
type Reason string

const (
	// ReasonCheck means that a check did not hold.
	ReasonCheck Reason = "check"
	// ReasonBounds means that an increment would have ended below its [Min] or above its [Max].
	ReasonBounds Reason = "bounds"
	// ReasonAbsent means that the key of a touch does not exist.
	ReasonAbsent Reason = "absent"

	// Only the commit of a Tx has ranges that can change.
	reasonChanged Reason = "changed"
)

// Txn builds a transaction. If, Get and Then append, so each may be called several times and in any order. A Txn is not
// safe for concurrent use.
type Txn struct {
	client  *Client
	ctx     context.Context
	request norikvpb.TxnRequest
	// err is the first invalid argument.
	err error
	// ticket is the place in a lock's queue that Commit has received.
	ticket uint64
	// counterExpiry is not in TxnFailure, where a new field would break literals without field names.
	counterExpiry time.Time
}

// Txn starts a transaction, which checks, reads and writes any keys in one atomic step. Keys with a common hash tag
// are faster. Nothing is sent before [Txn.Commit].
//
//	result, err := db.Txn(ctx).
//		If(norikv.Absent("{show:7}:booking:ann")).
//		Then(norikv.Put("{show:7}:booking:ann", seat), norikv.Increment("{show:7}:seats", -1, norikv.Min(0))).
//		Commit()
//	if err == nil && !result.Succeeded {
//		fmt.Println("not booked:", result.Failure.Reason)
//	}
func (c *Client) Txn(ctx context.Context, options ...LevelOption) *Txn {
	level, err := levelOf(options)
	t := c.txnAt(ctx, level)
	t.err = err
	return t
}

func (c *Client) txnAt(ctx context.Context, level norikvpb.Consistency) *Txn {
	return &Txn{client: c, ctx: ctx, request: norikvpb.TxnRequest{Consistency: level}}
}

// If adds checks, which must all hold.
func (t *Txn) If(checks ...Check) *Txn {
	for _, check := range checks {
		t.reject("check", len(t.request.Checks), check.validate())
		message := &norikvpb.TxnCheck{Kind: check.kind, Key: bytesOf(check.key)}
		if check.kind == norikvpb.TxnCheck_KIND_VERSION {
			message.Version = &norikvpb.Version{Term: check.version.Term, Index: check.version.Index}
		}
		t.request.Checks = append(t.request.Checks, message)
	}
	return t
}

// Get adds reads, which see the state before the writes.
func (t *Txn) Get(keys ...string) *Txn {
	for _, key := range keys {
		t.reject("read", len(t.request.Reads), checkKey(key))
		t.request.Reads = append(t.request.Reads, bytesOf(key))
	}
	return t
}

// Then adds writes, at most one for each key. Their conditions belong in [Txn.If]. Do not modify a value before Commit
// has returned.
func (t *Txn) Then(writes ...Operation) *Txn {
	messages := make([]norikvpb.TxnWrite, len(writes))
	for i := range writes {
		t.reject("write", len(t.request.Writes), writes[i].encode(&messages[i]))
		t.request.Writes = append(t.request.Writes, &messages[i])
	}
	return t
}

func (o *Operation) encode(message *norikvpb.TxnWrite) error {
	message.Key, message.Value, message.TtlMs = bytesOf(o.row.key), o.row.value, o.row.ttlMs
	switch o.row.kind {
	case kindPut:
		message.Kind = norikvpb.TxnWrite_KIND_PUT
		if o.row.keepsTTL {
			message.Kind = norikvpb.TxnWrite_KIND_PUT_KEEP_TTL
		} else if o.row.newExpiryMs > 0 {
			message.Kind, message.ExpiresAtMs = norikvpb.TxnWrite_KIND_PUT_EXPIRES_AT, o.row.newExpiryMs
		}
	case kindDelete:
		message.Kind = norikvpb.TxnWrite_KIND_DELETE
	case kindIncrement:
		message.Kind, message.By, message.Min, message.Max = norikvpb.TxnWrite_KIND_INCREMENT, o.by, o.min, o.max
	case kindTouch:
		message.Kind = norikvpb.TxnWrite_KIND_TOUCH
	default:
		return invalid("It is empty; create it with norikv.Put, norikv.Delete, norikv.Increment or norikv.Touch")
	}
	if o.err == nil && o.row.hasCondition() {
		return invalid("IfAbsent and IfVersion do not apply in a transaction; pass Absent or HasVersion to Txn.If")
	}
	return o.err
}

func (t *Txn) reject(part string, index int, err error) {
	if err != nil && t.err == nil {
		t.err = invalidPart(part, index, err)
	}
}

// Commit runs the transaction. A condition that does not hold is not an error: see [TxnResult.Succeeded].
//
// The client's retries apply the transaction at most once. Calling Commit again runs it again.
func (t *Txn) Commit() (TxnResult, error) {
	if err := t.client.checkCaller(t.ctx); err != nil {
		return TxnResult{}, err
	}
	return t.commit()
}

// commit is a Commit that the client makes for itself.
func (t *Txn) commit() (TxnResult, error) {
	request := &t.request
	t.counterExpiry = time.Time{}
	switch count := len(request.Checks) + len(request.Reads) + len(request.Writes); {
	case t.err != nil:
		return TxnResult{}, t.err
	case count == 0:
		return TxnResult{Succeeded: true}, nil
	case count > txnOperationsMax:
		return TxnResult{}, invalid("The transaction has %d checks, reads and writes; the limit is %d",
			count, txnOperationsMax)
	}
	if len(request.Writes) == 0 {
		return t.send(kindReadOnlyTxn)
	}
	return t.send(kindTxn)
}

func (t *Txn) send(kind byte) (TxnResult, error) {
	response := new(norikvpb.TxnResponse)
	home := t.client.homeOf(keysOf(&t.request))
	if err := t.client.exchange(t.ctx, kind, home, demands{wait: waitOf(t.request.Lock)}, &t.request, response); err != nil {
		return TxnResult{}, err
	}
	if response.Failure != nil {
		t.ticket = response.Failure.Ticket
		return t.rejection(response.Failure)
	}
	return t.success(response)
}

// CounterExpiry returns when the counter expires that has made Commit fail with [ReasonBounds]. It is zero if the
// counter does not expire, and after any other result.
func (t *Txn) CounterExpiry() time.Time { return t.counterExpiry }

var errTxnResponse = &Error{Code: ErrInternal, Message: "The node's response does not match the transaction"}

func (t *Txn) rejection(message *norikvpb.TxnFailure) (TxnResult, error) {
	checks, writes := t.request.Checks, t.request.Writes
	failure := TxnFailure{Index: int(message.Index), Current: versionOf(message.Current)}
	switch reason, at := message.Reason, message.Index; {
	case reason == norikvpb.TxnFailure_REASON_CHECK && at < uint32(len(checks)):
		failure.Reason, failure.Key = ReasonCheck, stringOf(checks[at].Key)
	case reason == norikvpb.TxnFailure_REASON_BOUNDS && at < uint32(len(writes)):
		failure.Reason, failure.Key = ReasonBounds, stringOf(writes[at].Key)
		t.counterExpiry = expiryOf(message.ExpiresAtMs)
	case reason == norikvpb.TxnFailure_REASON_CHANGED && at < uint32(len(t.request.Unchanged)):
		failure.Reason = reasonChanged
	case reason == norikvpb.TxnFailure_REASON_ABSENT && at < uint32(len(writes)):
		failure.Reason, failure.Key = ReasonAbsent, stringOf(writes[at].Key)
	default:
		return TxnResult{}, errTxnResponse
	}
	return TxnResult{Failure: failure}, nil
}

func (t *Txn) success(response *norikvpb.TxnResponse) (TxnResult, error) {
	if len(response.Reads) != len(t.request.Reads) || len(response.Writes) != len(t.request.Writes) {
		return TxnResult{}, errTxnResponse
	}
	reads, writes := make([]ReadResult, len(response.Reads)), make([]WriteResult, len(response.Writes))
	for i, read := range response.Reads {
		reads[i] = readResultOf(stringOf(t.request.Reads[i]), read)
	}
	for i, write := range response.Writes {
		writes[i] = WriteResult{versionOf(write.Version), write.Deleted, write.Value, expiryOf(write.ExpiresAtMs)}
	}
	return TxnResult{Succeeded: true, Reads: reads, Writes: writes}, nil
}
