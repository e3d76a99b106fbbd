package norikv

import (
	"errors"
	"regexp"
	"slices"
	"strconv"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

var failedWrite = regexp.MustCompile(`\((?:write|operation) (\d+)`)

// withKeys returns the error of a request with its Key set, if it concerns one. keys starts with those of the writes.
//
// A node names no key, because its logs must not contain any. It gives the position of the write that has failed.
func (e *Error) withKeys(keys ...string) *Error {
	if len(keys) > 1 {
		if found := failedWrite.FindStringSubmatch(e.Message); found != nil {
			if at, err := strconv.Atoi(found[1]); err == nil && at < len(keys) {
				keys = keys[at : at+1]
			}
		}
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
func (o *operation) namedFailure() *Error {
	keys := make([]string, len(o.rows))
	for i := range o.rows {
		keys[i] = o.rows[i].key
	}
	return o.failure.withKeys(keys...)
}

// keysOf returns the keys of a transaction for withKeys, and none for any other request.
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
