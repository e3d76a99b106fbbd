package main

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"
)

// heldMargin is how long the backlog from an occupied core delays other work.
const heldMargin = 10 * time.Millisecond

// watchDamon flags the milliseconds around which DAMON, the kernel's memory access monitor, occupied a core. Many
// kernels do not preempt its thread, so it can block a core for tens of milliseconds. Most machines do not run it.
func watchDamon(began time.Time, duration time.Duration) map[int64]bool {
	held := map[int64]bool{}
	for _, path := range must(filepath.Glob("/proc/[0-9]*/comm")) {
		if name, _ := os.ReadFile(path); !strings.HasPrefix(string(name), "kdamond") {
			continue
		}
		for ran := time.Duration(0); time.Since(began) < duration; time.Sleep(2 * time.Millisecond) {
			before, now := ran, time.Since(began)
			must(fmt.Sscan(string(must(os.ReadFile(filepath.Join(filepath.Dir(path), "schedstat")))), &ran))
			// Shorter runs are only the thread's periodic wakeups.
			if before > 0 && ran-before > 100*time.Microsecond {
				for at := now - (ran - before) - heldMargin; at < now+heldMargin; at += time.Millisecond {
					held[at.Milliseconds()] = true
				}
			}
		}
	}
	return held
}

// paced offers a fixed rate. Its othersP95Ms leaves out the requests that were due while DAMON occupied a core.
func paced(do operation, keys int, perSecond float64, duration time.Duration) any {
	began, held := time.Now(), make(chan map[int64]bool)
	go func() { held <- watchDamon(began, duration) }()
	var state sync.Mutex
	byMillisecond := map[int64][]time.Duration{}
	all := atRate(perSecond, duration, func(due time.Time) error {
		err := do(context.Background(), 0, keyAt(rand.IntN(keys)))
		state.Lock()
		defer state.Unlock()
		at := due.Sub(began).Milliseconds()
		byMillisecond[at] = append(byMillisecond[at], time.Since(due))
		return err
	})
	var others []time.Duration
	isHeld := <-held
	for at, samples := range byMillisecond {
		if !isHeld[at] {
			others = append(others, samples...)
		}
	}
	return map[string]any{"failed": all.Failed, "p95Ms": all.P95Ms, "othersP95Ms": summarize(others, 0).P95Ms}
}
