package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"

	norikv "github.com/norikv/norikv/clients/go"
)

const (
	batchKeys    = 1000
	batchCallers = 4
)

// scatteredKey has 24 bytes. Consecutive indexes are far apart in key order, as with hashed or random IDs.
func scatteredKey(index int) string {
	return fmt.Sprintf("account:%08x%08x", scramble(index), scramble(^index))
}

// capacity runs the workloads of a node whose first job.Loaded scattered keys exist.
func (db store) capacity(name string, job ycsbJob, duration time.Duration) any {
	anyKey := func() string { return scatteredKey(rand.IntN(job.Loaded)) }
	switch name {
	case "grow":
		batches := (job.Records - job.Loaded + batchKeys - 1) / batchKeys
		return batchKeys * runCallers(batchCallers, func(ctx context.Context, _ int, batch string) error {
			var puts []norikv.Operation
			for index := job.Loaded + batchKeys*indexOf(batch); index < job.Records && len(puts) < batchKeys; index++ {
				puts = append(puts, norikv.Put(scatteredKey(index), db.value()))
			}
			// A write stall can outlast the default deadline.
			ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
			defer cancel()
			_, err := db.sdk.WriteEach(ctx, puts...)
			return err
		}, eachKey(batches))
	case "overwrite":
		return atRate(job.PerSecond, duration, func(time.Time) error {
			_, err := db.sdk.Put(context.Background(), anyKey(), db.value())
			return err
		})
	}
	return closedLoop(job.Callers, duration, func(ctx context.Context, _ int) error {
		_, err := db.sdk.Get(ctx, anyKey())
		return err
	})
}
