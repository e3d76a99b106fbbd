package norikv

import (
	"bytes"
	"context"
	"unicode/utf8"
)

// DecodeJSON parses the value into a new T, like [encoding/json.Unmarshal]. A failure is an [ErrInvalidArgument] that
// quotes nothing of the value; [errors.As] yields the error of the json package. With an error, and for an empty value
// such as that of a lock, it returns the zero T.
//
// An any gets an [encoding/json.Number] for an integer whose digits a float64 would change, and otherwise a float64.
// An unpaired surrogate, such as "\ud800", is refused where it would become U+FFFD. A RawMessage keeps it.
func (e Entry) DecodeJSON[T any]() (zero T, err error) {
	if e.Key != "" && e.Value == nil && e.Version == (Version{}) {
		return zero, invalid("The entry has no value to decode; scan without KeysOnly").withKeys(e.Key)
	}
	if len(e.Value) == 0 {
		return zero, nil
	}
	return decoded[T](e, nil)
}

// decoded parses the result of a get.
func decoded[T any](e Entry, err error) (T, error) {
	var value, zero T
	if err != nil {
		return zero, err
	}
	// The json package would silently replace the invalid bytes.
	if !utf8.Valid(e.Value) {
		return zero, invalid("The value is not valid UTF-8, so it is not JSON").withKeys(e.Key)
	}
	if err := decodeJSON(bytes.TrimPrefix(e.Value, []byte("\ufeff")), &value); err != nil {
		cause := jsonError{err}
		return zero, &Error{Code: ErrInvalidArgument, Message: "Cannot decode the value as JSON: " + cause.Error(),
			Key: e.Key, cause: cause}
	}
	if losesSurrogate(e.Value, &value) {
		return zero, invalid("The value has an unpaired surrogate, which a Go string cannot hold. " +
			"Decode that part as a json.RawMessage").withKeys(e.Key)
	}
	return value, nil
}

// PutJSON is like [Put], but encodes the value with [encoding/json.Marshal]. It refuses what that would lose: NaN,
// invalid UTF-8, and a struct with content but without exported fields. It also refuses a []byte; to store
// encoded JSON, pass an [encoding/json.RawMessage].
func PutJSON(key string, value any, options ...PutOption) Operation {
	return jsonPutOf(key, value, options)
}

func jsonPutOf[O PutOption](key string, value any, options []O) Operation {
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
func (tx *Tx) PutJSON(key string, value any, options ...ExpiryOption) error {
	return tx.write(jsonPutOf(key, value, options))
}

// GetJSON reads a key and decodes it like [Entry.DecodeJSON]. It refuses an empty value.
//
//	user, err := db.GetJSON[User](ctx, "user:ann")
func (c *Client) GetJSON[T any](ctx context.Context, key string, options ...GetOption) (T, error) {
	return decoded[T](c.Get(ctx, key, options...))
}

// GetJSON is like [Client.GetJSON].
func (s *Snapshot) GetJSON[T any](ctx context.Context, key string) (T, error) {
	return decoded[T](s.Get(ctx, key))
}

// GetJSON is like [Client.GetJSON].
func (tx *Tx) GetJSON[T any](key string) (T, error) { return decoded[T](tx.Get(key)) }
