package main

import (
	"context"
	"log"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	norikv "github.com/norikv/norikv/clients/go"
)

const (
	shortScanKeys = 50
	busyReaders   = 64
	tag           = "{tag}:"
)

// snapshotWorkloads has each workload as snapshot-NAME, and with ordinary scans as plain-NAME. Readers have their own
// client, so that their responses do not delay those of the puts.
func snapshotWorkloads(reader func() *norikv.Client, put operation, callers, keys int) map[string]workload {
	puts := func(duration time.Duration) throughput {
		return closedLoop(callers, duration, func(ctx context.Context, caller int) error {
			return put(ctx, caller, keyAt(rand.IntN(keys)))
		})
	}
	putsBeside := func(reads workload) workload {
		return func(duration time.Duration) any {
			read := make(chan any)
			go func() { read <- reads(duration) }()
			return struct {
				throughput
				Reads any `json:"reads"`
			}{puts(duration), <-read}
		}
	}
	// The keys at which a short scan finds all its entries.
	starts := sync.OnceValue(func() []string {
		all := make([]string, keys)
		for index := range all {
			all[index] = keyAt(index)
		}
		slices.Sort(all)
		return all[:keys-shortScanKeys+1]
	})
	fillTag := sync.OnceFunc(func() {
		tagged := func(ctx context.Context, _ int, key string) error { return put(ctx, 0, tag+key) }
		runCallers(1, tagged, eachKey(shortScanKeys))
	})
	workloads := map[string]workload{"puts-alone": func(duration time.Duration) any { return puts(duration) }}
	for kind, options := range map[string][]norikv.ReadOption{"snapshot": {norikv.InSnapshot()}, "plain": nil} {
		scan := func(prefix, start string, limit int) {
			found, scanned := 0, norikv.Range{Prefix: prefix, Start: start, Limit: limit}
			for entry, err := range reader().Scan(context.Background(), scanned, options...) {
				must(entry, err)
				found++
			}
			if found != limit {
				log.Fatalf("a %s scan found %d of %d keys", kind, found, limit)
			}
		}
		short := func() { scan(prefix, starts()[rand.IntN(len(starts()))], shortScanKeys) }
		rare := func(duration time.Duration) any { return everySecond(duration, short) }
		busy := func(duration time.Duration) any {
			return closedLoop(busyReaders, duration, func(context.Context, int) error { short(); return nil })
		}
		maps.Copy(workloads, map[string]workload{
			kind + "-rare":      rare,
			kind + "-busy":      busy,
			kind + "-rare-puts": putsBeside(rare),
			kind + "-busy-puts": putsBeside(busy),
			kind + "-tag": func(duration time.Duration) any {
				fillTag()
				return closedLoop(1, duration, func(context.Context, int) error { scan(tag, "", shortScanKeys); return nil })
			},
			kind + "-long": func(duration time.Duration) any {
				scans := closedLoop(1, duration, func(context.Context, int) error { scan(prefix, "", keys); return nil })
				return scans.PerSecond * float64(keys)
			},
		})
	}
	return workloads
}

// everySecond calls do in the middle of each second, or of a shorter duration.
func everySecond(duration time.Duration, do func()) latencies {
	began := time.Now()
	var samples []time.Duration
	for due := min(duration, time.Second) / 2; due < duration; due += time.Second {
		time.Sleep(due - time.Since(began))
		sent := time.Now()
		do()
		samples = append(samples, time.Since(sent))
	}
	time.Sleep(duration - time.Since(began))
	return summarize(samples, 0)
}
