package norikv

import (
	"errors"
	"slices"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// withKeys returns the error of a request with its Key set, if it concerns one. keys starts with those of the writes.
//
// A node names no key, because its logs must not contain any. It gives the position of the write that has failed.
func (e *Error) withKeys(keys ...string) *Error {
	if at := e.writeIndex; at != nil && *at < uint32(len(keys)) {
		keys = keys[*at:][:1]
	}
	if len(keys) == 0 || slices.ContainsFunc(keys, func(key string) bool { return key != keys[0] }) {
		return e
	}
	named := *e
	named.Key = keys[0]
	return &named
}

// invalidPart returns the error of one operation or check as that of its whole call.
func invalidPart(part string, index int, err error) *Error {
	failure := invalid("%s %d: %s", part, index, messageOf(err))
	failure.Key = keyOf(err)
	return failure
}

func keyOf(err error) string {
	if known, ok := errors.AsType[*Error](err); ok {
		return known.Key
	}
	return ""
}

// namedFailure returns the failure of a get, put, delete or atomic batch with its key.
func (o *operation) namedFailure() *Error { return o.failure.withKeys(o.keys()...) }

func (o *operation) keys() []string {
	keys := make([]string, len(o.rows))
	for i := range o.rows {
		keys[i] = o.rows[i].key
	}
	return keys
}

// keysOf returns the keys of a transaction, starting with its writes, and none for any other request.
func keysOf(request any) (keys []string) {
	txn, _ := request.(*norikvpb.TxnRequest)
	for _, write := range txn.GetWrites() {
		keys = append(keys, stringOf(write.Key))
	}
	for _, check := range txn.GetChecks() {
		keys = append(keys, stringOf(check.Key))
	}
	for _, key := range txn.GetReads() {
		keys = append(keys, stringOf(key))
	}
	return keys
}
