package main

import (
	"context"
	"log"
	"sync"
	"sync/atomic"
	"time"
)

const (
	watchers        = 10
	deliveryTimeout = time.Minute
)

// watchedWrite is an operation that causes a number of events under a prefix.
type watchedWrite struct {
	operation, prefix string
	events            int64
}

var (
	watchedPuts      = watchedWrite{"put", prefix, 1}
	watchedTransfers = watchedWrite{"transfer", accountPrefix, 2}
)

// watchClients spreads the watches over ten clients of their own, which connect on first use.
func watchClients[Client any](connect func(index int) Client) func(watcher int) Client {
	var clients [watchers]func() Client
	for i := range clients {
		clients[i] = sync.OnceValue(func() Client { return connect(i) })
	}
	return func(watcher int) Client { return clients[watcher%watchers]() }
}

// eventLatency sends one write at a time, and returns the median milliseconds until its last event arrives.
func eventLatency(db store, write watchedWrite, watched string, isPrefix bool, next func() (int, bool)) float64 {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	arrivals := make(chan time.Time, 1)
	var received int64
	db.watch(ctx, 0, watched, isPrefix, func(count int) {
		for range count {
			if received++; received%write.events == 0 {
				arrivals <- time.Now()
			}
		}
	})
	var latencies []time.Duration
	runCallers(1, func(ctx context.Context, caller int, key string) error {
		sent := time.Now()
		if err := db.operations[write.operation](ctx, caller, key); err != nil {
			return err
		}
		select {
		case arrived := <-arrivals:
			latencies = append(latencies, arrived.Sub(sent))
		case <-time.After(deliveryTimeout):
			log.Fatal("an event did not arrive")
		}
		return nil
	}, next)
	return medianMs(latencies)
}

// watchedRate runs writes under watchers of all their keys. The time ends when every watcher has every event.
func watchedRate(db store, write watchedWrite, watcherCount, callers int, next func() (int, bool)) float64 {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	received := make([]atomic.Int64, watcherCount)
	for i := range received {
		db.watch(ctx, i, write.prefix, true, func(count int) { received[i].Add(int64(count)) })
	}
	began := time.Now()
	var events atomic.Int64
	runCallers(callers, func(ctx context.Context, caller int, key string) error {
		events.Add(write.events)
		return db.operations[write.operation](ctx, caller, key)
	}, next)
	deadline := time.Now().Add(deliveryTimeout)
	for i := range received {
		for received[i].Load() < events.Load() && time.Now().Before(deadline) {
			time.Sleep(time.Millisecond)
		}
		if received[i].Load() != events.Load() {
			log.Fatalf("a watcher received %d of %d events", received[i].Load(), events.Load())
		}
	}
	return float64(events.Load()/write.events) / time.Since(began).Seconds()
}

// openWatches opens watches of distinct prefixes that nothing writes, and leaves them open. It returns how many it
// opened per second.
func openWatches(db store, callers, count int) float64 {
	var opened atomic.Int64
	return runCallers(callers, func(ctx context.Context, _ int, key string) error {
		db.watch(ctx, int(opened.Add(1)), "idle:"+key+":", true, func(int) {})
		return nil
	}, eachKey(count))
}
