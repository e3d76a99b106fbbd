// The load generator for NoriKV's Go SDK, plain gRPC and etcd's client. ../../sdks/generators.mjs has its protocol.
package main

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	norikv "github.com/norikv/norikv/clients/go"
)

type operation func(ctx context.Context, caller int, key string) error

// workload measures for a time, and returns a result that is printed as JSON.
type workload func(time.Duration) any

// store is what the workloads need from NoriKV or etcd.
type store struct {
	operations map[string]operation
	// watch returns once the watch has started. It reports the number of events in each response until ctx ends.
	watch     func(ctx context.Context, watcher int, key string, isPrefix bool, onEvents func(count int))
	workloads map[string]workload
	records   records
	sdk       *norikv.Client
	value     func() []byte
}

const (
	prefix        = "bench:"
	accountPrefix = "account:"
)

func keyAt(index int) string { return prefix + strconv.Itoa(index) }

func indexOf(key string) int { return must(strconv.Atoi(key[len(prefix):])) }

// companion is a second key in the shard of key.
func companion(key string) string { return "{" + key + "}:2" }

// hotAccounts is the number of accounts in the contended transfers.
const hotAccounts = 10

// transfers adds the operations that move 1 between two different random accounts. They have no hash tag.
func transfers(operations map[string]operation, keys int, move func(context.Context, int, string, string) error) {
	for name, count := range map[string]int{"transfer": keys, "hot-transfer": hotAccounts} {
		operations[name] = func(ctx context.Context, caller int, _ string) error {
			from := rand.IntN(count)
			to := (from + 1 + rand.IntN(count-1)) % count
			return move(ctx, caller, accountPrefix+strconv.Itoa(from), accountPrefix+strconv.Itoa(to))
		}
	}
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

// runCallers calls do from each caller, for as long as next returns a key.
func runCallers(callers int, do operation, next func() (int, bool)) (perSecond float64) {
	began := time.Now()
	var done atomic.Int64
	var running sync.WaitGroup
	for caller := range callers {
		running.Go(func() {
			for index, ok := next(); ok; index, ok = next() {
				if err := do(context.Background(), caller, keyAt(index)); err != nil {
					log.Fatal(err)
				}
				done.Add(1)
			}
		})
	}
	running.Wait()
	return float64(done.Load()) / time.Since(began).Seconds()
}

// medianLatency runs one operation at a time, and returns their median duration in milliseconds.
func medianLatency(do operation, next func() (int, bool)) float64 {
	var latencies []time.Duration
	runCallers(1, func(ctx context.Context, caller int, key string) error {
		began := time.Now()
		err := do(ctx, caller, key)
		latencies = append(latencies, time.Since(began))
		return err
	}, next)
	return medianMs(latencies)
}

func medianMs(latencies []time.Duration) float64 {
	slices.Sort(latencies)
	return latencies[len(latencies)/2].Seconds() * 1000
}

// perCaller creates something for each caller, on first use.
func perCaller[T any](count int, create func(caller int) T) func() []T {
	return sync.OnceValue(func() (all []T) {
		for caller := range count {
			all = append(all, create(caller))
		}
		return all
	})
}

// eachKey returns the indexes below count, once each.
func eachKey(count int) func() (int, bool) {
	var taken atomic.Int64
	return func() (int, bool) {
		index := int(taken.Add(1)) - 1
		return index, index < count
	}
}

func main() {
	// The heap is tiny, so the default would collect garbage many times a second.
	debug.SetGCPercent(800)
	number := func(at int) int { return must(strconv.Atoi(os.Args[at])) }
	endpoints, callers, keys := strings.Split(os.Args[1], ","), number(2), number(3)
	valueBytes := number(4)
	var db store
	switch os.Args[5] {
	case "etcd", "etcd-any":
		db = connectEtcd(endpoints, os.Args[5] == "etcd-any", randomValues[string](valueBytes), number(6), callers, keys)
	case "grpc":
		db = connectGrpc(endpoints[0], randomValues[string](valueBytes), number(6))
	default:
		db = connectNori(endpoints, valueBytes, callers, keys)
	}
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		words := append(strings.SplitN(lines.Text(), " ", 3), "{}")
		var details job
		if err := json.Unmarshal([]byte(words[2]), &details); err != nil {
			log.Fatal(err)
		}
		result := db.run(words[0], must(strconv.Atoi(words[1])), details, callers, keys)
		fmt.Println(string(must(json.Marshal(result))))
	}
}

// job is the optional JSON object of a command.
type job struct {
	ycsbJob
	faultJob
	overloadJob
	Operation string
}

func (db store) run(name string, amount int, details job, callers, keys int) any {
	duration := time.Duration(amount) * time.Millisecond
	if run, ok := db.workloads[name]; ok {
		return run(duration)
	}
	end := time.Now().Add(duration)
	randomKey := func() (int, bool) { return rand.IntN(keys), time.Now().Before(end) }
	switch name {
	case "load":
		return runCallers(callers, db.operations[cmp.Or(details.Operation, "put")], eachKey(keys))
	case "ycsb-load":
		return db.records.load(details.ycsbJob)
	case "ycsb-mix":
		return db.records.mix(details.ycsbJob, duration)
	case "grow", "overwrite", "read":
		return db.capacity(name, details.ycsbJob, duration)
	case "failover":
		return db.failover(details.faultJob, duration)
	case "offer":
		return offer(db.operations[details.Operation], callers, keys, details, duration)
	case "paced":
		return atRate(details.PerSecond, duration, func(time.Time) error {
			return db.operations[details.Operation](context.Background(), rand.IntN(callers), keyAt(rand.IntN(keys)))
		})
	case "put-latency", "get-latency":
		return medianLatency(db.operations[strings.TrimSuffix(name, "-latency")], randomKey)
	case "key-latency":
		return eventLatency(db, watchedPuts, keyAt(0), false, func() (int, bool) { return 0, time.Now().Before(end) })
	case "prefix-latency":
		return eventLatency(db, watchedPuts, prefix, true, randomKey)
	case "transfer-latency":
		return eventLatency(db, watchedTransfers, accountPrefix, true, randomKey)
	case "watched-transfer":
		return watchedRate(db, watchedTransfers, 1, callers, randomKey)
	case "fan-out":
		return watchedRate(db, watchedPuts, watchers, callers, randomKey)
	case "idle":
		return openWatches(db, callers, amount)
	}
	return runCallers(callers, db.operations[name], randomKey)
}
