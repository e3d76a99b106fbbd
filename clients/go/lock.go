package norikv

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// Timers stop while the machine is suspended, so a holder reads the clocks at this interval.
	clockCheckInterval = 250 * time.Millisecond
	// A lock that is released sooner costs no watch.
	watchHolderAfter = 250 * time.Millisecond
)

// instant is a reading of both clocks. The monotonic one stops during a suspend, and the wall clock may be set back.
type instant struct{ monotonic, wall time.Time }

func currentInstant() instant {
	now := time.Now()
	return instant{now, now.Round(0)}
}

func (i instant) age() time.Duration { return max(time.Since(i.monotonic), time.Since(i.wall)) }

// Lock is a held lock, from [Client.Lock] or [Client.TryLock]. It is safe for concurrent use.
//
// A goroutine renews the lock every third of its TTL, until [Lock.Unlock]. The lock is lost when a watch or a
// renewal finds that the key has changed, or when 90 % of the TTL has passed since the last successful request was
// sent. A lost lock is never held again.
//
// A lock cannot stop a holder that is paused beyond the TTL. Protect writes with [Lock.Check] or [Lock.Token].
type Lock struct {
	// client is the application's, and session that of its lockSession.
	client, session *Client
	key             string
	ttl             time.Duration
	token           Version
	// held ends with the cause that Err returns.
	held context.Context
	end  context.CancelCauseFunc
	// confirmed is when the last successful request was sent.
	confirmed atomic.Pointer[instant]
	unlock    sync.Once
}

// Token returns the fencing token, which is the version of the lock's key. Each holder has a higher one than all before
// it: see [Version.Compare].
func (l *Lock) Token() Version { return l.token }

// Check returns a check that holds only while this holder has the lock. It can fence any keys.
func (l *Lock) Check() Check { return HasVersion(l.key, l.token) }

// Err returns nil while the lock is held, and otherwise [ErrLockLost], [ErrUnlocked] or [ErrClientClosed]. It reads the
// clock, so it is also correct immediately after a pause of the process.
func (l *Lock) Err() error {
	l.checkClock()
	return context.Cause(l.held)
}

// Context returns a context that is cancelled when the lock is no longer held. Its [context.Cause] is [Lock.Err].
func (l *Lock) Context() context.Context { return lockContext{l.held, l} }

// lockContext reads the clock in Err, because the lock's timer may not have run yet after a pause.
type lockContext struct {
	context.Context
	lock *Lock
}

func (c lockContext) Err() error {
	c.lock.checkClock()
	return c.Context.Err()
}

// Unlock stops the renewals, and deletes the key if this holder still has it. Further calls do nothing.
//
// It takes no context, so that it also works after the caller's has ended. The client's timeout applies. After an
// error, the lock stays blocked until its TTL ends.
func (l *Lock) Unlock() (err error) {
	l.unlock.Do(func() {
		l.checkClock()
		l.end(errUnlocked.withKeys(l.key))
		_, err = l.session.Delete(context.Background(), l.key, IfVersion(l.token))
	})
	if errors.Is(err, ErrVersionMismatch) {
		return nil
	}
	return err
}

var errUnlocked = &Error{Code: ErrUnlocked, Message: "The lock was released"}

// validFor is how long the lock is held after a successful request was sent. The margin covers clock drift.
func (l *Lock) validFor() time.Duration { return l.ttl - l.ttl/10 }

func (l *Lock) age() time.Duration { return l.confirmed.Load().age() }

func (l *Lock) checkClock() {
	if l.held.Err() == nil && l.age() >= l.validFor() {
		l.lose(fmt.Sprintf("no renewal has succeeded for %v", l.validFor()))
	}
}

func (l *Lock) lose(reason string) {
	l.end(&Error{Code: ErrLockLost, Message: "The lock is lost: " + reason, Key: l.key})
}

// touch renews the key, and reports whether it still had this holder's token.
func (l *Lock) touch(ctx context.Context) (bool, error) {
	result, err := l.session.Txn(ctx).If(l.Check()).Then(Touch(l.key, l.ttl)).Commit()
	return result.Succeeded, err
}

// start begins to hold the lock, whose claim was sent at the given time. After a slow claim it renews first, so that
// the caller does not get a lock that is about to be lost.
func (l *Lock) start(ctx context.Context, sent instant) error {
	if sent.age() > l.ttl/3 {
		sent = currentInstant()
		ctx, cancel := context.WithTimeout(ctx, min(l.validFor(), l.client.timeout))
		defer cancel()
		if isRenewed, err := l.touch(ctx); err != nil {
			return err
		} else if !isRenewed {
			return lockedError(l.key, Version{})
		}
	}
	l.confirmed.Store(&sent)
	l.held, l.end = context.WithCancelCause(l.client.lifetime)
	renewed := make(chan struct{}, 1)
	go l.renew(renewed)
	go l.watch(renewed)
	// awaitAge reports the loss even while a renewal hangs.
	go l.awaitAge(l.validFor())
	return nil
}

// awaitAge waits until the last successful request has this age. It reports whether the lock is still held.
func (l *Lock) awaitAge(age time.Duration) bool {
	for {
		left := age - l.age()
		if isHeld := l.Err() == nil; !isHeld || (left <= 0 && l.age() >= age) {
			return isHeld
		}
		_ = l.client.sleep(l.held, min(left, clockCheckInterval))
	}
}

// renew runs until the lock is no longer held.
func (l *Lock) renew(renewed chan<- struct{}) {
	for failures := 0; l.awaitAge(l.ttl / 3); {
		sent := currentInstant()
		switch isRenewed, err := l.touch(l.held); {
		case l.Err() != nil:
			return
		case err != nil:
			failures++
			_ = l.client.sleep(l.held, backoffOf(failures, retryMin, min(retryMax, l.ttl/10)))
		case !isRenewed:
			l.lose(keyIsGone)
		default:
			failures = 0
			l.confirmed.Store(&sent)
			signal(renewed)
		}
	}
}

const keyIsGone = "its key has expired, or was deleted or overwritten"

// watch ends the lock as soon as its key is gone. A watch that fails starts again after the next renewal.
func (l *Lock) watch(renewed <-chan struct{}) {
	_ = l.client.sleep(l.held, watchHolderAfter)
	for l.held.Err() == nil {
		if l.awaitKeyGone() == nil {
			l.lose(keyIsGone)
		}
		select {
		case <-renewed:
		case <-l.held.Done():
		}
	}
}

func (l *Lock) awaitKeyGone() error {
	request := WatchRequest{Keys: []string{l.key}, Initial: true, ProgressInterval: time.Second}
	hasKey := false
	for batch, err := range l.session.Watch(l.held, request) {
		if err != nil {
			return err
		}
		hasKey = hasKey && !batch.Reset
		for _, change := range batch.Changes {
			if order := change.Version.Compare(l.token); order >= 0 {
				hasKey = order == 0 && !change.Expired
			}
		}
		// Until there is a cursor, the key may still arrive.
		if !hasKey && batch.Cursor != "" {
			break
		}
	}
	return nil
}
