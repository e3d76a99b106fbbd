// The Go load generator: etcd through its own client, NoriKV through its SDK or plain gRPC. It takes a JSON job
// and prints JSON events, in the same formats as generator.mjs. go-programs.mjs builds it.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand"
	"os"
	"runtime/debug"
	"sort"
	"sync"
	"sync/atomic"
	"time"

	norikv "github.com/norikv/norikv/clients/go"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
)

type job struct {
	ycsbJob
	Driver     string   `json:"driver"`
	Task       string   `json:"task"`
	Operation  string   `json:"operation"`
	Endpoints  []string `json:"endpoints"`
	Clients    int      `json:"clients"`
	Callers    int      `json:"callers"`
	Keys       int      `json:"keys"`
	ValueBytes int      `json:"valueBytes"`
	WarmupMs   int      `json:"warmupMs"`
	DurationMs int      `json:"durationMs"`
	PerSecond  float64  `json:"perSecond"`
	Indexes    []int    `json:"indexes"`
}

const (
	operationTimeout = 10 * time.Second
	// A request to a dead leader would block for seconds, so it is cancelled and retried.
	gapOperationTimeout = time.Second
	pauseAfterError     = 10 * time.Millisecond
	valuePool           = 64
	gcPercent           = 800
	attemptsMax         = 100
	tick                = time.Millisecond
	// Operations are timed from their tick if it is at most this late, otherwise from their scheduled start.
	tickLate = 2 * time.Millisecond
)

var values [valuePool]string

func keyAt(index int) string { return fmt.Sprintf("bench:%012d", index) }

// One caller's results. Records are merged at the end, so callers share no state while they run.
type record struct {
	answered  int
	misses    int
	latencies []time.Duration
	errors    map[string]int
}

type window struct{ from, to time.Time }

func (w window) holds(t time.Time) bool { return !t.Before(w.from) && t.Before(w.to) }

func (r *record) done(w window, planned, now time.Time, found bool, err error) {
	if err != nil {
		if w.holds(planned) {
			r.errors[err.Error()]++
		}
		return
	}
	if w.holds(now) {
		r.answered++
		if !found {
			r.misses++
		}
	}
	if w.holds(planned) {
		r.latencies = append(r.latencies, now.Sub(planned))
	}
}

func newRecord() *record { return &record{errors: map[string]int{}} }

// Exactly one field is set.
type connection struct {
	etcd *clientv3.Client
	nori *grpc.ClientConn
	sdk  *norikv.Client
}

// Performs one operation. Returns false if the key was not found.
func perform(to connection, operation string, index int, random *rand.Rand, timeout time.Duration) (bool, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	key, client := keyAt(index), to.etcd
	if to.nori != nil {
		return performNori(ctx, to.nori, operation, key, values[random.Intn(valuePool)])
	}
	if operation == "put" {
		_, err := client.Put(ctx, key, values[random.Intn(valuePool)])
		return true, err
	}
	var options []clientv3.OpOption
	if operation == "get-stale" {
		options = append(options, clientv3.WithSerializable())
	}
	if operation == "scan" {
		options = append(options, clientv3.WithFromKey(), clientv3.WithLimit(1))
	}
	answer, err := client.Get(ctx, key, options...)
	return err == nil && len(answer.Kvs) == 1, err
}

func emitResult(result map[string]any) {
	announced.Wait()
	emit(map[string]any{"event": "result", "result": result})
}

func emit(event map[string]any) {
	line, _ := json.Marshal(event)
	fmt.Println(string(line))
}

func fail(err error) {
	fmt.Fprintln(os.Stderr, err)
	os.Exit(1)
}

var announced sync.WaitGroup

// Reports the start and end of the measurement window, so that the parent can measure CPU usage in it.
func announce(w window) {
	announced.Add(1)
	go func() {
		defer announced.Done()
		time.Sleep(time.Until(w.from))
		emit(map[string]any{"event": "measuring"})
		time.Sleep(time.Until(w.to))
		emit(map[string]any{"event": "measured"})
	}()
}

// Spreads clients evenly over the endpoints. With `all`, each client gets every endpoint and can fail over.
func connect(j job, all bool) []connection {
	if j.Driver == "sdk" {
		return []connection{{sdk: connectSDK(j.Endpoints)}}
	}
	clients := make([]connection, j.Clients)
	for i := range clients {
		endpoints := j.Endpoints
		if !all {
			endpoints = []string{j.Endpoints[i%len(j.Endpoints)]}
		}
		if j.Driver == "go" {
			clients[i].nori = dialNori(endpoints[0])
			continue
		}
		config := clientv3.Config{Endpoints: endpoints, DialTimeout: 10 * time.Second, Logger: zap.NewNop()}
		client, err := clientv3.New(config)
		if err != nil {
			fail(err)
		}
		clients[i].etcd = client
	}
	return clients
}

func planned(j job) window {
	from := time.Now().Add(time.Duration(j.WarmupMs) * time.Millisecond)
	return window{from, from.Add(time.Duration(j.DurationMs) * time.Millisecond)}
}

// Writes every key once.
func writeAll(j job) {
	clients := connect(j, false)
	var next int64 = -1
	var group sync.WaitGroup
	for c := 0; c < j.Callers; c++ {
		group.Add(1)
		go func(c int) {
			defer group.Done()
			random := rand.New(rand.NewSource(int64(c)))
			for {
				index := int(atomic.AddInt64(&next, 1))
				if index >= j.Keys {
					return
				}
				for attempt := 1; ; attempt++ {
					_, err := perform(clients[c%len(clients)], "put", index, random, operationTimeout)
					if err == nil {
						break
					}
					if attempt == attemptsMax {
						fail(err)
					}
					time.Sleep(10 * pauseAfterError)
				}
			}
		}(c)
	}
	group.Wait()
	emitResult(map[string]any{"keys": j.Keys})
}

// Closed loop: each caller waits for a response before it sends its next request.
func closed(j job) []*record {
	clients := connect(j, false)
	w := planned(j)
	announce(w)
	records := make([]*record, j.Callers)
	var group sync.WaitGroup
	for c := range records {
		records[c] = newRecord()
		group.Add(1)
		go func(c int) {
			defer group.Done()
			random := rand.New(rand.NewSource(int64(c)))
			for {
				start := time.Now()
				if !start.Before(w.to) {
					return
				}
				found, err := perform(clients[c%len(clients)], j.Operation, random.Intn(j.Keys), random, operationTimeout)
				records[c].done(w, start, time.Now(), found, err)
				if err != nil {
					time.Sleep(pauseAfterError)
				}
			}
		}(c)
	}
	group.Wait()
	return records
}

// Open loop: starts operations at a fixed rate, whether or not earlier ones have completed.
func open(j job) []*record {
	clients := connect(j, false)
	w := planned(j)
	announce(w)
	jobs := make(chan time.Time, 1<<20)
	records := make([]*record, j.Callers)
	var group sync.WaitGroup
	for c := range records {
		records[c] = newRecord()
		group.Add(1)
		go func(c int) {
			defer group.Done()
			random := rand.New(rand.NewSource(int64(c)))
			for start := range jobs {
				found, err := perform(clients[c%len(clients)], j.Operation, random.Intn(j.Keys), random, operationTimeout)
				records[c].done(w, start, time.Now(), found, err)
			}
		}(c)
	}
	ticker := time.NewTicker(tick)
	begin := time.Now()
	last := begin
	for started := 0; ; {
		<-ticker.C
		now := time.Now()
		if !now.Before(w.to) {
			break
		}
		for due := int(now.Sub(begin).Seconds() * j.PerSecond); started < due; started++ {
			start := now
			if now.Sub(last) > tick+tickLate {
				start = begin.Add(time.Duration(float64(started) / j.PerSecond * float64(time.Second)))
			}
			jobs <- start
		}
		last = now
	}
	ticker.Stop()
	close(jobs)
	group.Wait()
	return records
}

// Runs one caller per key, and measures the longest interval without a successful write of each key.
func gaps(j job) {
	clients := connect(j, true)
	w := planned(j)
	announce(w)
	longest := make([]time.Duration, len(j.Indexes))
	writes := make([]int, len(j.Indexes))
	failures := make([]int, len(j.Indexes))
	var group sync.WaitGroup
	for c, index := range j.Indexes {
		group.Add(1)
		go func(c, index int) {
			defer group.Done()
			random := rand.New(rand.NewSource(int64(c)))
			last := w.from
			for {
				now := time.Now()
				if !now.Before(w.to) {
					break
				}
				_, err := perform(clients[c%len(clients)], "put", index, random, gapOperationTimeout)
				if err != nil {
					failures[c]++
					time.Sleep(pauseAfterError)
					continue
				}
				now = time.Now()
				if now.After(last) {
					if gap := now.Sub(last); gap > longest[c] {
						longest[c] = gap
					}
					last = now
					writes[c]++
				}
			}
			if gap := w.to.Sub(last); gap > longest[c] {
				longest[c] = gap
			}
		}(c, index)
	}
	group.Wait()
	sort.Slice(longest, func(a, b int) bool { return longest[a] < longest[b] })
	sum := func(list []int) (total int) {
		for _, n := range list {
			total += n
		}
		return total
	}
	emitResult(map[string]any{
		"longestGapS": longest[len(longest)-1].Seconds(),
		"medianGapS":  longest[len(longest)/2].Seconds(),
		"perSecond":   float64(sum(writes)) / w.to.Sub(w.from).Seconds(),
		"failed":      sum(failures),
	})
}

func summarize(records []*record, duration time.Duration) map[string]any {
	var latencies []time.Duration
	answered, misses := 0, 0
	errors := map[string]int{}
	for _, r := range records {
		latencies = append(latencies, r.latencies...)
		answered += r.answered
		misses += r.misses
		for text, count := range r.errors {
			errors[text] += count
		}
	}
	sort.Slice(latencies, func(a, b int) bool { return latencies[a] < latencies[b] })
	at := func(share float64) float64 {
		if len(latencies) == 0 {
			return 0
		}
		return float64(latencies[int(share*float64(len(latencies)-1))]) / float64(time.Millisecond)
	}
	return map[string]any{
		"count": answered, "perSecond": float64(answered) / duration.Seconds(),
		"misses": misses, "errors": errors,
		"p50Ms": at(0.5), "p95Ms": at(0.95), "p99Ms": at(0.99), "maxMs": at(1),
	}
}

func main() {
	// The heap is tiny, so the default would collect garbage many times a second.
	debug.SetGCPercent(gcPercent)
	var j job
	if err := json.Unmarshal([]byte(os.Args[1]), &j); err != nil {
		fail(err)
	}
	random := rand.New(rand.NewSource(1))
	for i := range values {
		value := make([]byte, j.ValueBytes)
		random.Read(value)
		values[i] = string(value)
	}
	duration := time.Duration(j.DurationMs) * time.Millisecond
	switch j.Task {
	case "write-all":
		writeAll(j)
	case "closed":
		emitResult(summarize(closed(j), duration))
	case "open":
		emitResult(summarize(open(j), duration))
	case "gaps":
		gaps(j)
	case "ycsb-load":
		ycsbLoad(j)
	case "ycsb-mix":
		ycsbMix(j)
	default:
		fail(fmt.Errorf("unknown task %q", j.Task))
	}
}
