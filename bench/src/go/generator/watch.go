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

// watchClients spreads the watches over ten clients of their own, which connect on first use.
func watchClients[Client any](connect func(index int) Client) func(watcher int) Client {
	var clients [watchers]func() Client
	for i := range clients {
		clients[i] = sync.OnceValue(func() Client { return connect(i) })
	}
	return func(watcher int) Client { return clients[watcher%watchers]() }
}

// eventLatency puts one key at a time, and returns the median milliseconds from sending a put to receiving its event.
func eventLatency(db store, watched string, isPrefix bool, next func() (int, bool)) float64 {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	arrivals := make(chan time.Time, 1)
	db.watch(ctx, 0, watched, isPrefix, func(count int) {
		for range count {
			arrivals <- time.Now()
		}
	})
	var latencies []time.Duration
	runCallers(1, func(ctx context.Context, caller int, key string) error {
		sent := time.Now()
		if err := db.operations["put"](ctx, caller, key); err != nil {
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

// eventsPerWatcher runs puts under ten watchers of all keys. The time ends when every watcher has every event.
func eventsPerWatcher(db store, callers int, next func() (int, bool)) float64 {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	var received [watchers]atomic.Int64
	for i := range received {
		db.watch(ctx, i, prefix, true, func(count int) { received[i].Add(int64(count)) })
	}
	began := time.Now()
	var puts atomic.Int64
	runCallers(callers, func(ctx context.Context, caller int, key string) error {
		puts.Add(1)
		return db.operations["put"](ctx, caller, key)
	}, next)
	deadline := time.Now().Add(deliveryTimeout)
	for i := range received {
		for received[i].Load() < puts.Load() && time.Now().Before(deadline) {
			time.Sleep(time.Millisecond)
		}
		if received[i].Load() != puts.Load() {
			log.Fatalf("a watcher received %d events of %d puts", received[i].Load(), puts.Load())
		}
	}
	return float64(puts.Load()) / time.Since(began).Seconds()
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
