package main

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	norikv "github.com/norikv/norikv/clients/go"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// overloadJob has the times of an offered load. The warm-up precedes the measured window without a pause.
type overloadJob struct {
	WarmupMs, TimeoutMs int
}

// isUnknown reports whether an error leaves open if the write was applied.
func isUnknown(err error) bool {
	if own, ok := errors.AsType[*norikv.Error](err); ok {
		return own.Code == norikv.ErrOutcomeUnknown
	}
	return !errors.Is(err, rpctypes.ErrTooManyRequests)
}

// window counts the starts and ends that fall into it, so the backlog that drains after the load adds no goodput.
type window struct {
	from, to time.Time
	timeout  time.Duration

	state                          sync.Mutex
	offered, good, failed, unknown int
	samples                        []time.Duration
}

func (w *window) contains(at time.Time) bool { return !at.Before(w.from) && at.Before(w.to) }

func (w *window) record(due, started, ended time.Time, err error) {
	w.state.Lock()
	defer w.state.Unlock()
	if w.contains(started) {
		w.offered++
		latency := ended.Sub(due)
		if err != nil {
			// A quick refusal must not look like a quick write.
			latency = max(latency, w.timeout)
		}
		w.samples = append(w.samples, latency)
	}
	if !w.contains(ended) {
		return
	}
	if err == nil {
		w.good++
		return
	}
	w.failed++
	if isUnknown(err) {
		w.unknown++
	}
}

func (w *window) result() map[string]float64 {
	seconds, all := w.to.Sub(w.from).Seconds(), summarize(w.samples, 0)
	return map[string]float64{
		"offeredPerS":    float64(w.offered) / seconds,
		"goodPerS":       float64(w.good) / seconds,
		"failedPercent":  100 * float64(w.failed) / float64(max(1, w.good+w.failed)),
		"unknownPercent": 100 * float64(w.unknown) / float64(max(1, w.failed)),
		"p50Ms":          all.P50Ms,
		"p99Ms":          all.P99Ms,
	}
}

// offer spreads requests over the clients, at the job's rate, or without one in a closed loop of its callers.
func offer(do operation, clients, keys int, details job, duration time.Duration) any {
	from := time.Now().Add(time.Duration(details.WarmupMs) * time.Millisecond)
	measured := window{from: from, to: from.Add(duration), timeout: time.Duration(details.TimeoutMs) * time.Millisecond}
	var sent atomic.Int64
	request := func(due time.Time) error {
		started := time.Now()
		ctx, cancel := context.WithTimeout(context.Background(), measured.timeout)
		defer cancel()
		err := do(ctx, int(sent.Add(1))%clients, keyAt(rand.IntN(keys)))
		measured.record(due, started, time.Now(), err)
		return nil
	}
	if details.PerSecond > 0 {
		atRate(details.PerSecond, time.Until(measured.to), request)
	} else {
		closedLoop(details.Callers, time.Until(measured.to), func(context.Context, int) error { return request(time.Now()) })
	}
	return measured.result()
}
