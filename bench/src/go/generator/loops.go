package main

import (
	"context"
	"errors"
	"log"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// defaultDeadline is that of NoriKV's SDKs. Transact may give up in its last quarter.
const defaultDeadline = 10 * time.Second

var (
	// errOverloaded marks a failure that is counted, however early it comes.
	errOverloaded = errors.New("the store is overloaded")
	// errNoWork ends a caller.
	errNoWork = errors.New("no work is left")
)

// latencies summarizes a measurement. The percentiles include failed requests.
type latencies struct {
	Done   int     `json:"done"`
	Failed int     `json:"failed"`
	P50Ms  float64 `json:"p50Ms"`
	P95Ms  float64 `json:"p95Ms"`
	P99Ms  float64 `json:"p99Ms"`
	P999Ms float64 `json:"p999Ms"`
	MaxMs  float64 `json:"maxMs"`
}

func summarize(samples []time.Duration, failed int) latencies {
	if len(samples) == 0 {
		return latencies{}
	}
	slices.Sort(samples)
	at := func(perMille int) float64 { return samples[(len(samples)*perMille-1)/1000].Seconds() * 1000 }
	return latencies{len(samples) - failed, failed, at(500), at(950), at(990), at(999), at(1000)}
}

// openLoop starts a request at every interval until stop yields. Latency counts from the scheduled start.
func openLoop[T any](interval time.Duration, stop <-chan T, do func(due time.Time) error) latencies {
	var (
		state   sync.Mutex
		samples []time.Duration
		failed  int
		running sync.WaitGroup
	)
	for due := time.Now(); ; due = due.Add(interval) {
		time.Sleep(time.Until(due))
		running.Go(func() {
			err := do(due)
			state.Lock()
			defer state.Unlock()
			samples = append(samples, time.Since(due))
			if err != nil {
				failed++
			}
		})
		select {
		case <-stop:
			running.Wait()
			return summarize(samples, failed)
		default:
		}
	}
}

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
				if err := do(context.Background(), caller); err == errNoWork {
					return
				} else if err != nil {
					if time.Since(sent) < defaultDeadline*3/4 && err != errOverloaded {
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

// atRate runs an open loop for a duration.
func atRate(perSecond float64, duration time.Duration, do func(due time.Time) error) throughput {
	all := openLoop(time.Duration(float64(time.Second)/perSecond), time.After(duration), do)
	return throughput{float64(all.Done) / duration.Seconds(), all}
}
