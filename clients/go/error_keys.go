package norikv

import (
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const (
	keyTextMax     = 100
	keysInErrorMax = 3
)

var failedWrite = regexp.MustCompile(`\((?:write|operation) (\d+)`)

// quoted quotes, escapes and shortens a key for a message.
func quoted(key string) string {
	text := strconv.Quote(key)
	if utf8.RuneCountInString(text) <= keyTextMax {
		return text
	}
	return string([]rune(text)[:keyTextMax]) + "..."
}

// withKeys returns a copy of the error of a request that names its key. keys starts with those of its writes.
//
// A node names no key, because its logs must not contain any. It gives the position of the write that has failed.
func (e *Error) withKeys(keys ...string) *Error {
	// Transact itself names the key of a conflict.
	if len(keys) == 0 || e.Code == ErrConflict {
		return e
	}
	if len(keys) > 1 {
		if found := failedWrite.FindStringSubmatch(e.Message); found != nil {
			if at, err := strconv.Atoi(found[1]); err == nil && at < len(keys) {
				keys = keys[at : at+1]
			}
		}
	}
	var texts []string
	for _, key := range keys[:min(len(keys), keysInErrorMax)] {
		if text := quoted(key); !slices.Contains(texts, text) {
			texts = append(texts, text)
		}
	}
	if len(keys) > keysInErrorMax {
		texts = append(texts, "...")
	}
	label := ". Key: "
	if len(texts) > 1 {
		label = ". Keys: "
	}
	named := *e
	switch e.Code {
	case ErrVersionMismatch, ErrAlreadyExists, ErrOutOfRange, ErrNotANumber:
		named.Key = keys[0]
	}
	named.Message = strings.TrimSuffix(e.Message, ".") + label + strings.Join(texts, ", ")
	return &named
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
