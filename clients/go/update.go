package norikv

import (
	"context"
	"errors"
	"fmt"
	"time"
)

// The backoff after a conflict. It stays short, so that a caller that has lost often still gets enough attempts.
const (
	conflictMin = 4 * time.Millisecond
	conflictMax = 250 * time.Millisecond
)

// The function of [Client.Update] returns one of these as its error, instead of a new value. Update then succeeds.
var (
	// DeleteKey deletes the key, if it is still as it was read.
	DeleteKey = errors.New("norikv: delete the key")
	// KeepKey leaves the key unchanged.
	KeepKey = errors.New("norikv: keep the key")
)

// UpdateOption is [TTL], [ExpiresAt], [KeepTTL], [MaxAttempts], [Linearizable] or [Lease].
type UpdateOption interface{ applyToUpdate(*updateCall) error }

func (o AttemptsOption) applyToUpdate(call *updateCall) error { return call.limit(o) }

func (o LevelOption) applyToUpdate(call *updateCall) error { return call.readAt(o) }

type updateCall struct {
	reruns
	expiry []PutOption
}

// Update replaces the value of a key with the result of change, and returns the stored entry. If the key does not
// exist, found is false and current is the zero Entry.
//
// Update writes only if the key is still as it was read. Otherwise it backs off and starts over, so change may run
// several times and should have no side effects. One deadline covers all attempts. Update repeats nothing after
// [ErrOutcomeUnknown]. A call of this client on the goroutine of change is an [ErrInvalidArgument], unless its context
// is from [Outside].
//
// If change returns an error, Update writes nothing and returns that error unchanged. A nil value is an empty one; to
// write nothing, return [KeepKey]. The key keeps its expiry, unless [TTL] or [ExpiresAt] replaces it, or TTL removes it
// with [NoExpiry]. current has the key's expiry, but the returned entry does not.
//
// After [KeepKey], Update returns current. After [DeleteKey], it returns the zero Entry.
func (c *Client) Update(
	ctx context.Context, key string, change func(current Entry, found bool) ([]byte, error), options ...UpdateOption,
) (Entry, error) {
	if err := c.checkCaller(ctx); err != nil {
		return Entry{}, err
	}
	if change == nil {
		return Entry{}, invalid("The function of Update is nil")
	}
	runs := &updateCall{subject: "update"}
	for _, option := range options {
		if option == nil {
			return Entry{}, errNilOption
		}
		if err := option.applyToUpdate(runs); err != nil {
			return Entry{}, err
		}
	}
	template := putOf(key, nil, runs.expiry)
	if template.err != nil {
		return Entry{}, template.err
	}
	ctx, cancel := context.WithDeadline(ctx, c.deadlineOf(ctx))
	defer cancel()
	for {
		current, err := c.get(ctx, key, runs.levels)
		found := err == nil
		if !found && !errors.Is(err, ErrNotFound) {
			return Entry{}, err
		}
		var stored Entry
		var value []byte
		var outcome error
		newScope(ctx).run(c.core, func() { value, outcome = change(current, found) })
		switch {
		case errors.Is(outcome, KeepKey), errors.Is(outcome, DeleteKey) && !found:
			return current, nil
		case errors.Is(outcome, DeleteKey):
			_, err = c.write(ctx, Delete(key, IfVersion(current.Version)))
		case outcome != nil:
			return Entry{}, outcome
		default:
			put := Put(key, value, runs.expiry...)
			put.row.ifAbsent, put.row.hasVersion, put.row.ifVersion = !found, found, current.Version
			put.row.keepsTTL = found && !template.row.hasTTLOption() && !template.row.hasExpiry
			stored = Entry{Key: key, Value: value}
			stored.Version, err = c.put(ctx, put)
		}
		if err == nil {
			return stored, nil
		}
		if !errors.Is(err, ErrVersionMismatch) && !errors.Is(err, ErrAlreadyExists) {
			return Entry{}, err
		}
		if err := runs.countConflict("Another write has changed the key", key); err != nil {
			return Entry{}, err
		}
		if err := c.sleep(ctx, backoffOf(runs.conflicts, conflictMin, conflictMax)); err != nil {
			where := fmt.Sprintf("other writes changed the key %d times. %s", runs.conflicts, runs.outcome())
			return Entry{}, contextError(err, where).withKeys(key)
		}
	}
}
