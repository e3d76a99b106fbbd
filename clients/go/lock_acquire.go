package norikv

import (
	"context"
	"slices"
	"time"
)

const (
	lockTTLMin     = time.Second
	lockTTLDefault = 10 * time.Second
)

// LockOption is [LockTTL] or [LockValue].
type LockOption func(*lockSettings)

type lockSettings struct {
	ttl   time.Duration
	value []byte
}

// LockTTL sets how long a lock outlives a holder that has stopped. It is at least 1 second, and 10 seconds by default.
func LockTTL(ttl time.Duration) LockOption { return func(s *lockSettings) { s.ttl = ttl } }

// LockValue sets the value of the lock's key, so that others can see who holds it. It is empty by default.
func LockValue(value []byte) LockOption { return func(s *lockSettings) { s.value = value } }

func (c *Client) newWaiter(key string, options []LockOption) (*waiter, error) {
	w := &waiter{client: c, key: key, advanced: make(chan struct{}, 1), finished: make(chan struct{})}
	w.ttl = lockTTLDefault
	for _, option := range options {
		if option == nil {
			return nil, errNilOption
		}
		option(&w.lockSettings)
	}
	if w.ttl < lockTTLMin {
		return nil, invalid("The TTL of the lock is %v; it must be at least %v", w.ttl, lockTTLMin)
	}
	// A claim may outlive the call.
	w.value = slices.Clone(w.value)
	return w, Put(key, orEmpty(w.value)).err
}

// TryLock acquires a lock without waiting for it. It fails with [ErrLocked] if the lock is held or has waiters. Both
// ctx and the client's timeout limit the call. After [ErrOutcomeUnknown], the lock is not held, but may be blocked
// until its TTL ends.
func (c *Client) TryLock(ctx context.Context, key string, options ...LockOption) (*Lock, error) {
	w, err := c.newWaiter(key, options)
	if err != nil {
		return nil, err
	}
	return w.run(ctx, w.attempt)
}

// Lock waits until it has acquired a lock, also through an outage. Waiters are served in order of arrival.
// Locks are not reentrant.
//
// Only ctx limits the wait, not the client's timeout. Once Lock has returned, ctx has no effect on the lock.
func (c *Client) Lock(ctx context.Context, key string, options ...LockOption) (*Lock, error) {
	w, err := c.newWaiter(key, options)
	if err != nil {
		return nil, err
	}
	return w.run(ctx, w.wait)
}
