package norikv

import (
	"bytes"
	"context"
	"encoding/json"
	"unicode/utf8"
)

// DecodeJSON parses the value into target, like [json.Unmarshal]. A failure is an [ErrInvalidArgument] that names the
// key, and wraps the error of the json package.
func (e Entry) DecodeJSON(target any) error {
	// The json package would silently replace the invalid bytes.
	if !utf8.Valid(e.Value) {
		return invalid("The value of key %q is not valid UTF-8, so it is not JSON", e.Key)
	}
	if err := json.Unmarshal(bytes.TrimPrefix(e.Value, []byte("\ufeff")), target); err != nil {
		failure := invalid("Cannot decode the value of key %q as JSON: %v", e.Key, err)
		failure.cause = err
		return failure
	}
	return nil
}

// PutJSON is like [Put], but encodes the value with [json.Marshal].
func PutJSON(key string, value any, options ...PutOption) Operation {
	encoded, err := json.Marshal(value)
	put := Put(key, encoded, options...)
	if err != nil {
		failure := invalid("The value for key %q has no JSON form, and was not written: %v", key, err)
		failure.cause, put.err = err, failure
	}
	return put
}

// PutJSON is like [Client.Put], but encodes the value with [json.Marshal].
func (c *Client) PutJSON(ctx context.Context, key string, value any, options ...PutOption) (Version, error) {
	return c.put(ctx, PutJSON(key, value, options...))
}

// PutJSON is like [Tx.Put], but encodes the value with [json.Marshal].
func (tx *Tx) PutJSON(key string, value any, options ...PutOption) error {
	return tx.write(PutJSON(key, value, options...))
}

// GetJSON is [Client.Get] followed by [Entry.DecodeJSON].
func (c *Client) GetJSON(ctx context.Context, key string, target any, options ...ReadOption) error {
	entry, err := c.Get(ctx, key, options...)
	if err != nil {
		return err
	}
	return entry.DecodeJSON(target)
}

// GetJSON is [Snapshot.Get] followed by [Entry.DecodeJSON].
func (s *Snapshot) GetJSON(ctx context.Context, key string, target any) error {
	entry, err := s.Get(ctx, key)
	if err != nil {
		return err
	}
	return entry.DecodeJSON(target)
}

// GetJSON is [Tx.Get] followed by [Entry.DecodeJSON].
func (tx *Tx) GetJSON(key string, target any) error {
	entry, err := tx.Get(key)
	if err != nil {
		return err
	}
	return entry.DecodeJSON(target)
}
