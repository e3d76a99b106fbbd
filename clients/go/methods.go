package norikv

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/proto"
)

const (
	keyBytesMax    = 1024
	valueBytesMax  = 1 << 20
	atomicRowsMax  = 4096
	atomicBytesMax = 2<<20 - 256
)

// Entry is a key with its value and version. A scan with [KeysOnly] sets neither.
type Entry struct {
	Key     string
	Value   []byte
	Version Version
	// ExpiresAt is when the key expires, in cluster time, or zero if it does not. A scan sets it only with
	// [IncludeExpiry].
	ExpiresAt time.Time `json:",omitzero"`
}

func expiryOf(unixMs uint64) time.Time {
	if unixMs == 0 {
		return time.Time{}
	}
	return time.UnixMilli(int64(unixMs))
}

// orEmpty restores an empty value that protobuf has decoded as nil, which means no value.
func orEmpty(value []byte) []byte {
	if value == nil {
		return []byte{}
	}
	return value
}

func (r *row) entry() Entry {
	return Entry{Key: r.key, Value: r.payload, Version: r.version, ExpiresAt: expiryOf(r.expiresAtMs)}
}

// Result is the result of a write.
type Result struct {
	// Version is the version of the put or delete.
	Version Version
	// Deleted reports whether a delete found the key.
	Deleted bool
	// Err is the error of this operation. Only [Client.WriteEach] sets it.
	Err error
}

// Put writes a value and returns its version. A nil value is an empty one.
func (c *Client) Put(ctx context.Context, key string, value []byte, options ...PutOption) (Version, error) {
	if err := c.checkCaller(ctx); err != nil {
		return Version{}, err
	}
	return c.put(ctx, putOf(key, value, options))
}

func (c *Client) put(ctx context.Context, put Operation) (Version, error) {
	result, err := c.write(ctx, put)
	return result.Version, err
}

// Delete deletes a key. A missing key is not an error: see [Result.Deleted].
func (c *Client) Delete(ctx context.Context, key string, options ...DeleteOption) (Result, error) {
	if err := c.checkCaller(ctx); err != nil {
		return Result{}, err
	}
	return c.write(ctx, Delete(key, options...))
}

func (c *Client) write(ctx context.Context, write Operation) (Result, error) {
	if write.err != nil {
		return Result{}, write.err
	}
	s := c.newSingle(write.row)
	defer c.free(s)
	c.run(ctx, s.call)
	if s.operation.failure != nil {
		return Result{}, s.operation.namedFailure()
	}
	return s.row[0].result(), nil
}

func (r *row) result() Result {
	return Result{Version: r.version, Deleted: r.kind == kindDelete && r.found}
}

// Get reads a key. It returns [ErrNotFound] if the key does not exist.
func (c *Client) Get(ctx context.Context, key string, options ...GetOption) (Entry, error) {
	if err := c.checkCaller(ctx); err != nil {
		return Entry{}, err
	}
	return c.get(ctx, key, options)
}

// get is a Get that the client makes for itself.
func (c *Client) get[O GetOption](ctx context.Context, key string, options []O) (Entry, error) {
	if err := checkKey(key); err != nil {
		return Entry{}, err
	}
	s := c.newSingle(row{kind: kindGet, key: key})
	defer c.free(s)
	if err := s.operation.apply(options); err != nil {
		return Entry{}, err
	}
	c.run(ctx, s.call)
	switch r := &s.row[0]; {
	case s.operation.failure != nil:
		return Entry{}, s.operation.namedFailure()
	case !r.found:
		return Entry{}, notFound(key)
	default:
		return r.entry(), nil
	}
}

// GetMany reads many keys at one instant, or with [NoSnapshot] or [Stale] each separately. Missing keys are absent from
// the map.
func (c *Client) GetMany(ctx context.Context, keys []string, options ...GetManyOption) (map[string]Entry, error) {
	if err := c.checkCaller(ctx); err != nil {
		return nil, err
	}
	var read readSettings
	if err := cmp.Or(read.apply(options), checkKeys(keys)); err != nil {
		return nil, err
	}
	if read.isStale() || read.noSnapshot || len(keys) <= 1 {
		return c.getEach(ctx, keys, read)
	}
	return foundEntries(c.getInstant(ctx, keys, read.consistency))
}

func (c *Client) getEach(ctx context.Context, keys []string, read readSettings) (map[string]Entry, error) {
	rows := make([]row, len(keys))
	for i, key := range keys {
		rows[i] = row{kind: kindGet, key: key}
	}
	found := make(map[string]Entry, len(keys))
	for _, o := range c.runEach(ctx, rows, read) {
		if o.failure != nil {
			return nil, o.namedFailure()
		}
		if r := o.rows[0]; r.found {
			found[r.key] = r.entry()
		}
	}
	return found, nil
}

// Operation is a write in a batch or a transaction. Create it with [Put] or [Delete], or for a transaction also with
// [Increment] or [Touch].
type Operation struct {
	row row
	// For an increment. A nil bound means none.
	by       int64
	min, max *int64
	err      error
}

// Put returns a put for [Txn.Then], [Client.Batch] or [Client.WriteEach]. It copies the value, so
// the caller may reuse its buffer for the next put.
func Put(key string, value []byte, options ...PutOption) Operation {
	return putOf(key, copyOf(value), options)
}

// copyOf does not copy a value that a put will refuse.
func copyOf(value []byte) []byte {
	if len(value) > valueBytesMax {
		return value
	}
	return slices.Clone(value)
}

// putOf is [Put] for a value that stays unchanged until the put has been sent.
func putOf[O PutOption](key string, value []byte, options []O) Operation {
	put := Operation{row: row{kind: kindPut, key: key, value: value}, err: checkKey(key)}
	if value == nil {
		put.row.value = []byte{}
	} else if len(value) > valueBytesMax {
		put.err = invalid("The value has %d bytes; the limit is %d", len(value), valueBytesMax).withKeys(key)
	}
	for _, option := range options {
		if PutOption(option) == nil {
			put.err = errNilOption
		} else if err := option.applyToPut(&put.row); err != nil {
			put.err = err
		}
	}
	if put.row.ifAbsent && put.row.hasVersion {
		put.err = invalid("IfAbsent and IfVersion are mutually exclusive")
	}
	if put.row.keepsTTL && put.row.ifAbsent {
		put.err = invalid("KeepTTL needs an existing key, so it excludes IfAbsent; create the key with a TTL")
	}
	if put.row.keepsTTL && put.row.hasTTLOption() {
		put.err = invalid("TTL and KeepTTL are mutually exclusive")
	}
	if (put.row.hasExpiry && put.row.keepsTTL) || (put.row.newExpiryMs > 0 && put.row.ttlMs > 0) {
		put.err = invalid("ExpiresAt, TTL and KeepTTL are mutually exclusive")
	}
	return put
}

// Delete returns a delete for [Txn.Then], [Client.Batch] or [Client.WriteEach].
func Delete(key string, options ...DeleteOption) Operation {
	remove := Operation{row: row{kind: kindDelete, key: key}, err: checkKey(key)}
	for _, option := range options {
		if option == nil {
			remove.err = errNilOption
		} else if err := option.applyToDelete(&remove.row); err != nil {
			remove.err = err
		}
	}
	return remove
}

// Batch applies all operations or none. Conditions are evaluated against the state before the batch, and one that does
// not hold is an error. For independent operations, use [Client.WriteEach].
//
// A batch has up to 4,096 operations. With several hash tags, [KeepTTL] or [ExpiresAt], it has up to 1,000 writes and
// conditions.
func (c *Client) Batch(ctx context.Context, operations ...Operation) ([]Result, error) {
	if err := c.checkCaller(ctx); err != nil {
		return nil, err
	}
	rows, err := rowsOf(operations)
	if err != nil {
		return nil, err
	}
	if len(rows) == 0 {
		return []Result{}, nil
	}
	k := newCall()
	o := &operation{rows: rows, call: k}
	if len(rows) > atomicRowsMax || o.bytes() > atomicBytesMax {
		return nil, invalid("The batch has %d operations of %d bytes; the limit for an atomic batch is %d and 2 MiB",
			len(rows), o.bytes(), atomicRowsMax)
	}
	k.operations, o.home = []*operation{o}, c.homeOf(o.keys())
	c.run(ctx, k)
	if o.failure != nil {
		return nil, o.namedFailure()
	}
	results := make([]Result, len(rows))
	for i := range rows {
		results[i] = rows[i].result()
	}
	return results, nil
}

// WriteEach applies operations independently and in any order. If any fails, the returned error describes the first
// failure, and others may have been applied: [Result.Err] has the error of each operation.
func (c *Client) WriteEach(ctx context.Context, operations ...Operation) ([]Result, error) {
	if err := c.checkCaller(ctx); err != nil {
		return nil, err
	}
	rows, err := rowsOf(operations)
	if err != nil {
		return nil, err
	}
	results := make([]Result, len(rows))
	var first *Error
	failed := 0
	for i, o := range c.runEach(ctx, rows, readSettings{}) {
		if o.failure == nil {
			results[i] = o.rows[0].result()
			continue
		}
		failure := o.namedFailure()
		results[i].Err = failure
		if failed++; failed == 1 {
			copied := *failure
			copied.Message = fmt.Sprintf("operation %d: %s", i, copied.Message)
			first = &copied
		}
	}
	if first == nil {
		return results, nil
	}
	first.Message = fmt.Sprintf("%d of %d operations failed; %s", failed, len(rows), first.Message)
	return results, first
}

// runEach runs each row as a separate operation.
func (c *Client) runEach(ctx context.Context, rows []row, read readSettings) []operation {
	if len(rows) == 0 {
		return nil
	}
	k := newCall()
	operations := make([]operation, len(rows))
	k.operations = make([]*operation, len(rows))
	for i := range rows {
		operations[i] = operation{rows: rows[i : i+1], readSettings: read, call: k}
		k.operations[i] = &operations[i]
	}
	c.run(ctx, k)
	return operations
}

// exchange runs a row that carries an encoded request, and decodes its result into response.
func (c *Client) exchange(
	ctx context.Context, kind byte, key string, demands demands, request, response proto.Message,
) error {
	if size := proto.Size(request); size > atomicBytesMax {
		return invalid("The request has %d bytes; the limit is 2 MiB", size)
	}
	encoded, err := proto.MarshalOptions{UseCachedSize: true}.Marshal(request)
	if err != nil {
		return &Error{Code: ErrInternal, Message: "Cannot encode the request: " + err.Error()}
	}
	s := c.newSingle(row{kind: kind, key: key, value: encoded})
	defer c.free(s)
	s.operation.demands = demands
	if s.operation.bytes() > atomicBytesMax {
		return invalid("The request has %d bytes; the limit is 2 MiB", s.operation.bytes())
	}
	c.run(ctx, s.call)
	if s.operation.failure != nil {
		return s.operation.failure.withKeys(keysOf(request)...)
	}
	if err := proto.Unmarshal(s.row[0].payload, response); err != nil {
		return &Error{Code: ErrInternal, Message: "Cannot decode the response: " + err.Error()}
	}
	return nil
}

func rowsOf(operations []Operation) ([]row, error) {
	rows := make([]row, len(operations))
	for i, each := range operations {
		if each.err != nil {
			return nil, invalidPart("operation", i, each.err)
		}
		if each.row.kind == 0 {
			return nil, invalid("operation %d is empty; create it with norikv.Put or norikv.Delete", i)
		}
		if !each.row.isPutOrDelete() {
			return nil, invalid("operation %d is an increment or a touch, which a batch cannot hold; use Txn", i)
		}
		rows[i] = each.row
	}
	return rows, nil
}

func messageOf(err error) string {
	if known, ok := errors.AsType[*Error](err); ok {
		return known.Message
	}
	return err.Error()
}

func checkKey(key string) error {
	if key == "" {
		return invalid("The key is empty; it must have at least 1 byte")
	}
	if len(key) > keyBytesMax {
		return invalid("The key has %d bytes; the limit is %d", len(key), keyBytesMax).withKeys(key)
	}
	return nil
}
