// The load and mix tasks of the ycsb table, for etcd's client and NoriKV's SDK. They follow ycsb/tasks.mjs.
package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	norikv "github.com/norikv/norikv/clients/go"
	clientv3 "go.etcd.io/etcd/client/v3"
)

const (
	insertAttemptsMax = 1000
	// An open loop abandons its backlog this long after the window.
	backlog = 2 * time.Second
)

type ycsbJob struct {
	From, Loaded, Records    int
	Distribution             string
	ScanMin, ScanMax         int
	WarmupCount, InFlightMax int
	Shares                   struct{ Update, ReadModifyWrite, Insert, Scan float64 }
}

func connectSDK(endpoints []string) *norikv.Client {
	client, err := norikv.Connect(context.Background(), endpoints)
	if err != nil {
		fail(err)
	}
	return client
}

// One of the concurrent callers, with its own results.
type caller struct {
	*record
	connection
	window   window
	attempts int
}

// Runs and records one operation. Failed operations count towards latency, and errors during the warm-up count too.
func (c *caller) timed(start time.Time, operation func(context.Context) error) bool {
	ctx, cancel := context.WithTimeout(context.Background(), operationTimeout)
	err := operation(ctx)
	cancel()
	now := time.Now()
	c.attempts++
	if !start.Before(c.window.from) {
		c.latencies = append(c.latencies, now.Sub(start))
	}
	if err != nil {
		c.errors[err.Error()]++
		time.Sleep(pauseAfterError)
	} else if c.window.holds(now) {
		c.answered++
	}
	return err == nil
}

func (c *caller) put(ctx context.Context, id uint32) error {
	if c.sdk != nil {
		_, err := c.sdk.Put(ctx, keyOf(id), []byte(newValue(id)))
		return err
	}
	_, err := c.etcd.Put(ctx, keyOf(id), newValue(id))
	return err
}

func (c *caller) get(ctx context.Context, id uint32) error {
	if c.sdk != nil {
		entry, err := c.sdk.Get(ctx, keyOf(id))
		if errors.Is(err, norikv.ErrNotFound) {
			return errMissingKey
		}
		if err != nil {
			return err
		}
		return verifyValue(id, entry.Value)
	}
	response, err := c.etcd.Get(ctx, keyOf(id))
	if err != nil {
		return err
	}
	if len(response.Kvs) == 0 {
		return errMissingKey
	}
	return verifyValue(id, response.Kvs[0].Value)
}

// etcd counts all keys in a range, whatever the limit, so the range ends after twice as many keys as are requested.
func (c *caller) scan(ctx context.Context, ids []uint32, id uint32, limit int) error {
	rank, _ := slices.BinarySearch(ids, id)
	entries := make([]scanned, 0, limit)
	if c.sdk != nil {
		for entry, err := range c.sdk.Scan(ctx, norikv.Range{Start: keyOf(id), Limit: limit}) {
			if err != nil {
				return err
			}
			entries = append(entries, scanned{entry.Key, entry.Value})
		}
		return verifyScan(ids, rank, limit, entries)
	}
	end := clientv3.GetPrefixRangeEnd(keyPrefix)
	if rank+2*limit < len(ids) {
		end = keyOf(ids[rank+2*limit])
	}
	response, err := c.etcd.Get(ctx, keyOf(id), clientv3.WithRange(end), clientv3.WithLimit(int64(limit)))
	if err != nil {
		return err
	}
	for _, entry := range response.Kvs {
		entries = append(entries, scanned{string(entry.Key), entry.Value})
	}
	return verifyScan(ids, rank, limit, entries)
}

func (c *caller) insert(number int) {
	for range insertAttemptsMax {
		if c.timed(time.Now(), func(ctx context.Context) error { return c.put(ctx, scramble(number)) }) {
			return
		}
	}
}

// Runs all callers to their end, and returns their results.
func runCallers(count int, clients []connection, w window, run func(*caller)) (records []*record, attempts int) {
	callers := make([]*caller, count)
	var group sync.WaitGroup
	for at := range callers {
		callers[at] = &caller{record: newRecord(), connection: clients[at%len(clients)], window: w}
		group.Go(func() { run(callers[at]) })
	}
	group.Wait()
	for _, c := range callers {
		records = append(records, c.record)
		attempts += c.attempts
	}
	return records, attempts
}

func ycsbResult(records []*record, duration time.Duration, attempts, stored int) map[string]any {
	result := summarize(records, duration)
	result["seconds"], result["attempts"], result["records"] = duration.Seconds(), attempts, stored
	return result
}

func ycsbLoad(j job) {
	clients := connect(j, false)
	var next atomic.Int64
	next.Store(int64(j.From))
	start := time.Now()
	emit(map[string]any{"event": "measuring"})
	records, attempts := runCallers(j.Callers, clients, window{start, start.AddDate(1, 0, 0)}, func(c *caller) {
		for number := int(next.Add(1)) - 1; number < j.Records; number = int(next.Add(1)) - 1 {
			c.insert(number)
		}
	})
	duration := time.Since(start)
	emit(map[string]any{"event": "measured"})
	emitResult(ycsbResult(records, duration, attempts, j.Records))
}

// Assigns record numbers to inserts. Reads only choose records below the lowest insert in flight.
type insertCounter struct {
	next, acknowledged atomic.Int64
	lock               sync.Mutex
	finished           map[int64]bool
}

func (counter *insertCounter) insert(c *caller) {
	number := counter.next.Add(1) - 1
	c.insert(int(number))
	counter.lock.Lock()
	defer counter.lock.Unlock()
	counter.finished[number] = true
	for counter.finished[counter.acknowledged.Load()] {
		delete(counter.finished, counter.acknowledged.Add(1)-1)
	}
}

// Performs one operation, timed from `start`.
type operator func(c *caller, start time.Time)

// Runs WarmupCount operations in a closed loop, for at most WarmupMs. Its records hold only errors.
func warmUp(j job, clients []connection, operate operator) (records []*record, attempts int) {
	end := time.Now().Add(time.Duration(j.WarmupMs) * time.Millisecond)
	never := end.AddDate(1, 0, 0)
	var started atomic.Int64
	return runCallers(j.Callers, clients, window{never, never}, func(c *caller) {
		for int(started.Add(1)) <= j.WarmupCount && time.Now().Before(end) {
			operate(c, time.Now())
		}
	})
}

func closedLoop(j job, clients []connection, w window, operate operator) (records []*record, attempts int) {
	return runCallers(j.Callers, clients, w, func(c *caller) {
		for start := time.Now(); start.Before(w.to); start = time.Now() {
			operate(c, start)
		}
	})
}

// Times each operation from its scheduled start, so the wait for a timer or for one of InFlightMax slots counts.
func openLoop(j job, clients []connection, w window, operate operator) (records []*record, attempts int) {
	count := int64(j.PerSecond * float64(j.DurationMs) / 1000)
	var next atomic.Int64
	return runCallers(j.InFlightMax, clients, w, func(c *caller) {
		for number := next.Add(1) - 1; number < count; number = next.Add(1) - 1 {
			due := w.from.Add(time.Duration(float64(number) / j.PerSecond * float64(time.Second)))
			time.Sleep(time.Until(due))
			if time.Since(w.to) < backlog {
				operate(c, due)
			} else {
				c.timed(due, func(context.Context) error { return errors.New("NOT_STARTED") })
			}
		}
	})
}

func ycsbMix(j job) {
	shares := j.Shares
	var ids []uint32
	if shares.Scan > 0 {
		ids = sortedIDs(j.Records)
	}
	inserts := insertCounter{finished: map[int64]bool{}}
	inserts.next.Store(int64(j.Records))
	inserts.acknowledged.Store(int64(j.Records))
	draw := distribution(j.Distribution, j.Loaded, func() int { return int(inserts.acknowledged.Load()) })
	clients := connect(j, false)
	operate := func(c *caller, start time.Time) {
		choice := rand.Float64()
		if choice < shares.Insert {
			inserts.insert(c)
			return
		}
		id := scramble(draw())
		c.timed(start, func(ctx context.Context) error {
			switch {
			case choice < shares.Insert+shares.Update:
				return c.put(ctx, id)
			case choice < shares.Insert+shares.Update+shares.Scan:
				return c.scan(ctx, ids, id, j.ScanMin+rand.IntN(j.ScanMax-j.ScanMin+1))
			}
			err := c.get(ctx, id)
			if err == nil && choice < shares.Insert+shares.Update+shares.Scan+shares.ReadModifyWrite {
				return c.put(ctx, id)
			}
			return err
		})
	}
	warmup, warmedUp := warmUp(j, clients, operate)
	loop := closedLoop
	if j.PerSecond > 0 {
		loop = openLoop
	}
	start, duration := time.Now(), time.Duration(j.DurationMs)*time.Millisecond
	w := window{start, start.Add(duration)}
	announce(w)
	records, attempts := loop(j, clients, w, operate)
	result := ycsbResult(append(records, warmup...), duration, attempts+warmedUp, int(inserts.next.Load()))
	result["warmedUp"] = warmedUp
	emitResult(result)
}
