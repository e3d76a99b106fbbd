package main

import (
	"context"
	"fmt"
	"log"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	norikv "github.com/norikv/norikv/clients/go"
)

const (
	busyInterval = time.Millisecond
	idleInterval = 100 * time.Millisecond
	// settleTime separates the load of a mass expiry from the first measurement.
	settleTime = 5 * time.Second
)

// expiryLoad runs the workloads of expiry events. The nodes share its wall clock.
type expiryLoad struct {
	client        *norikv.Client
	watcher       func() *norikv.Client
	value         []byte
	callers, keys int
}

func (l expiryLoad) workloads() map[string]workload {
	return map[string]workload{
		// One event proves that expiry events are active. Its watch covers all Raft groups.
		"activate":     func(time.Duration) any { return l.eventDelay(busyInterval, busyInterval) },
		"expiry-busy":  func(duration time.Duration) any { return l.eventDelay(busyInterval, duration) },
		"expiry-idle":  func(duration time.Duration) any { return l.eventDelay(idleInterval, duration) },
		"mass-expiry":  l.massExpiry,
		"await-sweeps": l.awaitSweeps,
	}
}

// awaitSweeps returns the milliseconds until a new watch is synced, which it is not while expiry events are late.
func (l expiryLoad) awaitSweeps(time.Duration) any {
	began, request := time.Now(), norikv.WatchRequest{Prefixes: []string{freshPrefix()}}
	for batch, err := range l.watcher().Watch(context.Background(), request) {
		if must(batch, err).Synced {
			break
		}
	}
	return time.Since(began).Milliseconds()
}

func freshPrefix() string { return fmt.Sprintf("%016x:", rand.Uint64()) }

// watch expects one event for each of count keys with a prefix, and closes complete at the last one. The function end
// waits for that, and returns the delays from expiry to event. A missing or repeated event ends the program.
func (l expiryLoad) watch(prefix string, count int, first time.Time) (complete chan struct{}, end func() latencies) {
	ctx, cancel := context.WithCancel(context.Background())
	complete = make(chan struct{})
	started := make(chan struct{})
	start := sync.OnceFunc(func() { close(started) })
	seen, delays := make([]bool, count), make([]time.Duration, 0, count)
	var received atomic.Int64
	overdue := time.AfterFunc(time.Until(first)+deliveryTimeout, func() {
		log.Fatalf("only %d of %d expiry events arrived", received.Load(), count)
	})
	go func() {
		for batch, err := range l.watcher().Watch(ctx, norikv.WatchRequest{Prefixes: []string{prefix}}) {
			if ctx.Err() != nil {
				return
			}
			arrived := time.Now()
			for _, change := range must(batch, err).Changes {
				if !change.Expired {
					continue
				}
				index := indexOf(change.Key[len(prefix):])
				if seen[index] {
					log.Fatalf("%s expired twice", change.Key)
				}
				seen[index], delays = true, append(delays, arrived.Sub(change.ExpiresAt))
				overdue.Reset(deliveryTimeout)
				if received.Add(1) == int64(count) {
					overdue.Stop()
					close(complete)
				}
			}
			start()
		}
	}()
	<-started
	return complete, func() latencies {
		<-complete
		cancel()
		return summarize(delays, 0)
	}
}

// eventDelay loads keys that then expire at random times throughout a duration, one per interval on average.
func (l expiryLoad) eventDelay(interval, duration time.Duration) latencies {
	prefix, count := freshPrefix(), int(duration/interval)
	_, end := l.watch(prefix, count, time.Now())
	first := time.Now().Add(time.Second + duration/4)
	l.load(prefix, count, func() time.Time { return first.Add(rand.N(duration)) })
	return end()
}

// load puts keys that expire at the given times, plus the time that their put takes to reach the log.
func (l expiryLoad) load(prefix string, count int, expiry func() time.Time) (perSecond float64) {
	return runCallers(l.callers, func(ctx context.Context, _ int, key string) error {
		ttl := max(time.Until(expiry()).Truncate(time.Millisecond), time.Millisecond)
		_, err := l.client.Put(ctx, prefix+key, l.value, norikv.TTL(ttl))
		return err
	}, eachKey(count))
}

// massExpiry lets all keys expire at one instant. It measures plain puts from then until the last event, and for a
// window before and after.
func (l expiryLoad) massExpiry(window time.Duration) any {
	// The instant must be chosen before the load, so a sample estimates how long that takes.
	perSecond := l.load(freshPrefix(), l.keys/10, func() time.Time { return time.Now().Add(time.Hour) })
	loadTime := time.Duration(1.5 * float64(l.keys) / perSecond * float64(time.Second))
	prefix, instant := freshPrefix(), time.Now().Add(loadTime+settleTime+window)
	l.load(prefix, l.keys, func() time.Time { return instant })
	complete, end := l.watch(prefix, l.keys, instant)
	if time.Until(instant) < window {
		log.Fatal("the load took over 1.5 times as long as estimated; run again on an idle machine")
	}
	put := func(time.Time) error {
		_, err := l.client.Put(context.Background(), keyAt(rand.IntN(l.keys)), l.value)
		return err
	}
	openLoop(busyInterval, time.After(time.Until(instant)-window), put)
	before := openLoop(busyInterval, time.After(time.Until(instant)-window/20), put)
	time.Sleep(time.Until(instant))
	during := openLoop(busyInterval, complete, put)
	seconds := time.Since(instant).Seconds()
	after := openLoop(busyInterval, time.After(window), put)
	return map[string]any{"before": before, "during": during, "after": after, "seconds": seconds, "events": end()}
}
