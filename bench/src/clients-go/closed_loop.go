package main

import (
	"context"
	"log"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// defaultDeadline is that of NoriKV's SDKs. Transact may give up in its last quarter.
const defaultDeadline = 10 * time.Second

type throughput struct {
	PerSecond float64 `json:"perSecond"`
	latencies
}

// closedLoop repeats do in each caller, at least once. It counts the calls that give up at the default deadline. An
// earlier failure ends the program.
func closedLoop(callers int, duration time.Duration, do func(ctx context.Context, caller int) error) throughput {
	began, samples := time.Now(), make([][]time.Duration, callers)
	var failed atomic.Int64
	var running sync.WaitGroup
	for caller := range callers {
		running.Go(func() {
			for len(samples[caller]) == 0 || time.Since(began) < duration {
				sent := time.Now()
				if err := do(context.Background(), caller); err != nil {
					if time.Since(sent) < defaultDeadline*3/4 {
						log.Fatal(err)
					}
					failed.Add(1)
				}
				samples[caller] = append(samples[caller], time.Since(sent))
			}
		})
	}
	running.Wait()
	seconds := time.Since(began).Seconds()
	all := summarize(slices.Concat(samples...), int(failed.Load()))
	return throughput{float64(all.Done) / seconds, all}
}
