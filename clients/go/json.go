package norikv

import (
	"bytes"
	"context"
	"unicode/utf8"
)

// DecodeJSON parses the value into target, like [encoding/json.Unmarshal]. A failure is an [ErrInvalidArgument] that
// quotes nothing of the value; [errors.As] yields the error of the json package. An empty value, such as that of a
// lock, zeroes the target.
//
// An any gets an [encoding/json.Number] for an integer whose digits a float64 would change, and otherwise a float64.
// An unpaired surrogate, such as "\ud800", is refused where it would become U+FFFD. A RawMessage keeps it.
//
// For an entry of a [Tx] or of [Client.Update], a rerun first restores the target, as [Tx.GetJSON] does.
func (e Entry) DecodeJSON(target any) error {
	if e.Key != "" && e.Value == nil && e.Version == (Version{}) {
		return invalid("The entry has no value to decode; scan without KeysOnly").withKeys(e.Key)
	}
	if len(e.Value) == 0 {
		resetTarget(target)
		e.Value = []byte("null")
	} else if owner, ok := entryOwners.Load(&e.Value[0]); ok {
		owner.(*jsonTargets).rewind(target)
	}
	return e.decode(target)
}

func (e Entry) decode(target any) error {
	// The json package would silently replace the invalid bytes.
	if !utf8.Valid(e.Value) {
		return invalid("The value is not valid UTF-8, so it is not JSON").withKeys(e.Key)
	}
	if err := decodeJSON(bytes.TrimPrefix(e.Value, []byte("\ufeff")), target); err != nil {
		cause := jsonError{err}
		return &Error{Code: ErrInvalidArgument, Message: "Cannot decode the value as JSON: " + cause.Error(),
			Key: e.Key, cause: cause}
	}
	if losesSurrogate(e.Value, target) {
		return invalid("The value has an unpaired surrogate, which a Go string cannot hold. " +
			"Decode that part as a json.RawMessage").withKeys(e.Key)
	}
	return nil
}

// PutJSON is like [Put], but encodes the value with [encoding/json.Marshal]. It refuses what that would lose: NaN,
// invalid UTF-8, and a struct with content but without exported fields. It also refuses a []byte; to store
// encoded JSON, pass an [encoding/json.RawMessage].
func PutJSON(key string, value any, options ...PutOption) Operation {
	encoded, err := encodeJSON(value)
	put := putOf(key, encoded, options)
	if err != nil {
		failure := invalid("The value has no JSON form, and was not written: %v", err).withKeys(key)
		failure.cause, put.err = err, failure
	}
	return put
}

// PutJSON is like [Client.Put], but encodes the value as [PutJSON] does.
func (c *Client) PutJSON(ctx context.Context, key string, value any, options ...PutOption) (Version, error) {
	if err := c.checkCaller(ctx); err != nil {
		return Version{}, err
	}
	return c.put(ctx, PutJSON(key, value, options...))
}

// PutJSON is like [Tx.Put], but encodes the value as [PutJSON] does.
func (tx *Tx) PutJSON(key string, value any, options ...PutOption) error {
	return tx.write(PutJSON(key, value, options...))
}

// GetJSON reads a key and decodes it like [Entry.DecodeJSON]. It refuses an empty value.
func (c *Client) GetJSON(ctx context.Context, key string, target any, options ...ReadOption) error {
	entry, err := c.Get(ctx, key, options...)
	if err != nil {
		return err
	}
	return entry.decode(target)
}

// GetJSON is like [Client.GetJSON].
func (s *Snapshot) GetJSON(ctx context.Context, key string, target any) error {
	entry, err := s.Get(ctx, key)
	if err != nil {
		return err
	}
	return entry.decode(target)
}

// GetJSON is like [Client.GetJSON]. If an earlier run had the same target, it first restores what the target held
// then, also if the key is absent. The map entries and fields of that run would otherwise survive. Unexported fields
// and those tagged "-" stay as they are.
func (tx *Tx) GetJSON(key string, target any) error {
	_ = tx.use(func() error { tx.runs.targets.rewind(target); return nil })
	entry, err := tx.Get(key)
	if err != nil {
		return err
	}
	return entry.decode(target)
}
