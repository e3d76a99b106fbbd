package norikv

import (
	"context"
	"errors"
	"time"
)

// lockPollMin limits the gets of a waiter whose clock is ahead of the cluster's.
const lockPollMin = 100 * time.Millisecond

// holderWatch tells a waiter when to claim again, in a cluster that has neither lock queues nor expiry events.
type holderWatch struct {
	client *Client
	key    string
	// interval is the longest time between two gets.
	interval time.Duration
	deleted  chan struct{}
	// cancel is nil unless the watch runs.
	cancel context.CancelFunc
}

func (h *holderWatch) stop() {
	if h.cancel != nil {
		h.cancel()
		h.cancel = nil
	}
}

// awaitChange waits until a get finds the key absent, or with another version. It also gets the key when that should
// have expired. The local clock may be wrong, which makes that time only a hint. The watch runs until ctx is done.
func (h *holderWatch) awaitChange(ctx context.Context, version Version) error {
	if h.cancel == nil {
		ctx, h.cancel = context.WithCancel(ctx)
		h.deleted = make(chan struct{}, 1)
		go h.client.watchDeletions(ctx, h.key, h.deleted)
	}
	for {
		holder, err := h.client.get(ctx, h.key, nil)
		if errors.Is(err, ErrNotFound) {
			return nil
		} else if err != nil || (version != Version{} && holder.Version != version) {
			return err
		}
		delay := h.interval
		if !holder.ExpiresAt.IsZero() {
			delay = min(delay, max(lockPollMin, time.Until(holder.ExpiresAt)))
		}
		select {
		case <-h.deleted:
		case <-time.After(delay):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// watchDeletions signals when the key may have been deleted or may expire sooner, until ctx is done. It starts over
// after any error: a permanent one also fails the waiter's next get.
func (c *Client) watchDeletions(ctx context.Context, key string, deleted chan<- struct{}) {
	for failures := 1; ; failures++ {
		// A deletion before the first batch is not reported.
		isFirst := true
		var expiry time.Time
		for batch, err := range c.Watch(ctx, WatchRequest{Keys: []string{key}, ProgressInterval: time.Second}) {
			if err != nil || isFirst {
				signal(deleted)
			}
			for _, change := range batch.Changes {
				isSooner := !change.ExpiresAt.IsZero() && (expiry.IsZero() || change.ExpiresAt.Before(expiry))
				if change.Kind == ChangeDelete || isSooner {
					signal(deleted)
				}
				expiry = change.ExpiresAt
			}
			isFirst = false
		}
		if c.sleep(ctx, backoffOf(failures, 2*lockPollMin, reconnectMax)) != nil || c.lifetime.Err() != nil {
			return
		}
	}
}
