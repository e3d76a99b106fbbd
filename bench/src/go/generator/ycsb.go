package main

import (
	"context"
	"log"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	insertAttemptsMax = 1000
	pauseAfterError   = 10 * time.Millisecond
)

// records is what the ycsb suite needs from a store. Only etcd uses the end of a scan.
type records struct {
	put  func(ctx context.Context, caller int, key string, value []byte) error
	get  func(ctx context.Context, caller int, key string) ([]byte, error)
	scan func(ctx context.Context, caller int, start, end string, limit int) ([]scanned, error)
}

// ycsbJob has the fields of ../../ycsb/workloads.mjs.
type ycsbJob struct {
	Callers, From, Loaded, Records int
	Distribution                   string
	ScanMin, ScanMax               int
	// Count ends the loop early, and PerSecond makes it an open one.
	Count     int
	PerSecond float64
	Shares    struct{ Update, ReadModifyWrite, Insert, Scan float64 }
}

// attempt counts a failed request. A wrong result ends the program.
func attempt(request func(context.Context) (verdict, err error)) error {
	ctx, cancel := context.WithTimeout(context.Background(), defaultDeadline)
	defer cancel()
	verdict, err := request(ctx)
	if err == nil && verdict != nil {
		log.Fatal(verdict)
	}
	if err != nil {
		log.Print(err)
		time.Sleep(pauseAfterError)
		return errOverloaded
	}
	return nil
}

func (db records) update(caller int, id uint32) error {
	return attempt(func(ctx context.Context) (_, err error) { return nil, db.put(ctx, caller, keyOf(id), newValue(id)) })
}

// insert retries, because later reads expect the record. It returns the first failure.
func (db records) insert(caller, number int) error {
	first := db.update(caller, scramble(number))
	for attempts := 1; first != nil && db.update(caller, scramble(number)) != nil; attempts++ {
		if attempts == insertAttemptsMax {
			log.Fatal("a record could not be inserted")
		}
	}
	return first
}

func (db records) read(caller int, id uint32) error {
	return attempt(func(ctx context.Context) (verdict, err error) {
		value, err := db.get(ctx, caller, keyOf(id))
		return verifyValue(id, value), err
	})
}

// etcd counts all keys in a range, whatever the limit, so the range ends after twice as many keys as are requested.
func (db records) readFrom(caller int, ids []uint32, id uint32, limit int) error {
	rank, _ := slices.BinarySearch(ids, id)
	end := keyPrefix + "~"
	if rank+2*limit < len(ids) {
		end = keyOf(ids[rank+2*limit])
	}
	return attempt(func(ctx context.Context) (verdict, err error) {
		entries, err := db.scan(ctx, caller, keyOf(id), end, limit)
		return verifyScan(ids, rank, limit, entries), err
	})
}

func (db records) load(job ycsbJob) throughput {
	next := eachKey(job.Records - job.From)
	return closedLoop(job.Callers, 24*time.Hour, func(_ context.Context, caller int) error {
		if number, ok := next(); ok {
			return db.insert(caller, job.From+number)
		}
		return errNoWork
	})
}

// insertCounter assigns record numbers to inserts. Reads only choose records below the lowest insert in flight.
type insertCounter struct {
	next, acknowledged atomic.Int64
	lock               sync.Mutex
	finished           map[int64]bool
}

func (counter *insertCounter) insert(put func(number int) error) error {
	number := counter.next.Add(1) - 1
	err := put(int(number))
	counter.lock.Lock()
	defer counter.lock.Unlock()
	counter.finished[number] = true
	for counter.finished[counter.acknowledged.Load()] {
		delete(counter.finished, counter.acknowledged.Add(1)-1)
	}
	return err
}

// storedIDs saves later jobs the sorting.
var storedIDs []uint32

func (db records) mix(job ycsbJob, duration time.Duration) any {
	shares := job.Shares
	if shares.Scan > 0 && len(storedIDs) != job.Records {
		storedIDs = sortedIDs(job.Records)
	}
	inserts := insertCounter{finished: map[int64]bool{}}
	inserts.next.Store(int64(job.Records))
	inserts.acknowledged.Store(int64(job.Records))
	draw := distribution(job.Distribution, job.Loaded, func() int { return int(inserts.acknowledged.Load()) })
	var started atomic.Int64
	operate := func(_ context.Context, caller int) error {
		choice, id := rand.Float64(), scramble(draw())
		switch {
		case job.Count > 0 && int(started.Add(1)) > job.Count:
			return errNoWork
		case choice < shares.Insert:
			return inserts.insert(func(number int) error { return db.insert(caller, number) })
		case choice < shares.Insert+shares.Update:
			return db.update(caller, id)
		case choice < shares.Insert+shares.Update+shares.Scan:
			return db.readFrom(caller, storedIDs, id, job.ScanMin+rand.IntN(job.ScanMax-job.ScanMin+1))
		}
		err := db.read(caller, id)
		if err == nil && choice < shares.Insert+shares.Update+shares.Scan+shares.ReadModifyWrite {
			return db.update(caller, id)
		}
		return err
	}
	var result throughput
	if job.PerSecond > 0 {
		result = atRate(job.PerSecond, duration, func(time.Time) error {
			return operate(context.Background(), rand.Int())
		})
	} else {
		result = closedLoop(job.Callers, duration, operate)
	}
	return struct {
		throughput
		Records int64 `json:"records"`
	}{result, inserts.next.Load()}
}
