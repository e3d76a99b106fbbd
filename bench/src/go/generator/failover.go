package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"math/rand/v2"
	"net/http"
	"os"
	"strings"
	"sync"
	"syscall"
	"time"

	norikv "github.com/norikv/norikv/clients/go"
)

const (
	probePause = 20 * time.Millisecond
	// The measurement ends once no probe has been silent for stalledAfter during calmFor.
	stalledAfter = 250 * time.Millisecond
	calmFor      = time.Second
	silenceMax   = 20 * time.Second
)

// faultJob names one key of each Raft group, and the process that gets a signal.
type faultJob struct {
	Keys        []string
	Pid, Signal int
	// AttemptMs limits each request of a client that does not notice a failover by itself.
	AttemptMs int
	// Rest is the URL of a surviving node. It adds the kinds of request that only NoriKV has.
	Rest string
}

// gap is the longest time between two successes of a probe. Its end counts from the fault.
type gap struct {
	Seconds float64 `json:"seconds"`
	EndS    float64 `json:"endS"`
	last    time.Time
}

// probes records the gaps of requests, by kind and key.
type probes struct {
	sync.Mutex
	ctx     context.Context
	timeout time.Duration
	fault   time.Time
	gaps    map[[2]string]gap
	failed  int
}

func (p *probes) succeeded(kind, key string) {
	p.Lock()
	defer p.Unlock()
	id, now := [2]string{kind, key}, time.Now()
	longest := p.gaps[id]
	if seconds := now.Sub(longest.last).Seconds(); !p.fault.IsZero() && seconds > longest.Seconds {
		longest.Seconds, longest.EndS = seconds, now.Sub(p.fault).Seconds()
	}
	longest.last = now
	p.gaps[id] = longest
}

// repeat starts one caller for each key.
func (p *probes) repeat(kind string, keys []string, do operation) {
	for caller, key := range keys {
		p.succeeded(kind, key)
		go func() {
			for time.Sleep(rand.N(probePause)); p.ctx.Err() == nil; time.Sleep(probePause) {
				ctx, cancel := context.WithTimeout(p.ctx, p.timeout)
				if do(ctx, caller, key) == nil {
					p.succeeded(kind, key)
				} else {
					p.Lock()
					p.failed++
					p.Unlock()
				}
				cancel()
			}
		}()
	}
}

// awaitCalm gives up at the limit, because a busy machine is never calm, but only once all probes have resumed.
func (p *probes) awaitCalm(limit time.Duration) {
	began, stalled := time.Now(), time.Now()
	for isDone := false; !isDone; time.Sleep(probePause) {
		p.Lock()
		isDone = time.Since(began) > limit
		for id, each := range p.gaps {
			if time.Since(each.last) > silenceMax {
				log.Fatalf("%s of %s did not resume within %s", id[0], id[1], silenceMax)
			}
			if time.Since(each.last) > stalledAfter {
				stalled = time.Now()
			}
			isDone = isDone && time.Since(each.last) < limit/2
		}
		isDone = isDone || time.Since(stalled) > calmFor
		p.Unlock()
	}
}

// failover warms up, injects the fault, and returns the longest gap of each kind of request.
func (db store) failover(job faultJob, warmup time.Duration) any {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	p := &probes{ctx: ctx, timeout: time.Duration(job.AttemptMs) * time.Millisecond, gaps: map[[2]string]gap{}}
	for _, key := range job.Keys {
		if err := db.operations["put"](ctx, 0, key); err != nil {
			log.Fatal(err)
		}
	}
	p.repeat("put", job.Keys, db.operations["put"])
	p.repeat("get", job.Keys, db.operations["get"])
	if job.Rest != "" {
		probeOtherKinds(p, db.sdk, job)
	}
	time.Sleep(warmup)
	p.awaitCalm(2 * calmFor)
	p.Lock()
	p.fault, p.failed = time.Now(), 0
	p.Unlock()
	if err := must(os.FindProcess(job.Pid)).Signal(syscall.Signal(job.Signal)); err != nil {
		log.Fatal(err)
	}
	p.awaitCalm(silenceMax / 2)
	p.Lock()
	defer p.Unlock()
	result := map[string]any{"failed": p.failed}
	for id, each := range p.gaps {
		if longest, _ := result[id[0]].(gap); each.Seconds > longest.Seconds {
			result[id[0]] = each
		}
	}
	return result
}

// probeOtherKinds needs every group for each kind, as the puts do. Each kind writes keys of its own.
func probeOtherKinds(p *probes, client *norikv.Client, job faultJob) {
	beside := func(key, kind string) string { return "{" + key + "}:" + kind }
	once, locks := job.Keys[:1], map[string]*norikv.Lock{}
	var increments []norikv.Operation
	var accounts []string
	for _, key := range job.Keys {
		increments = append(increments, norikv.Increment(beside(key, "txn"), 1))
		accounts = append(accounts, beside(key, "transact"))
		locks[key] = must(client.Lock(p.ctx, beside(key, "lock"), norikv.LockTTL(time.Hour)))
	}
	for kind, options := range map[string][]norikv.ReadOption{"scan": nil, "snapshot": {norikv.InSnapshot()}} {
		p.repeat(kind, once, func(ctx context.Context, _ int, _ string) error {
			_, err := client.Count(ctx, norikv.Range{Prefix: prefix}, options...)
			return err
		})
	}
	p.repeat("txn", once, func(ctx context.Context, _ int, _ string) error {
		_, err := client.Txn(ctx).Then(increments...).Commit()
		return err
	})
	p.repeat("transact", once, func(ctx context.Context, _ int, _ string) error {
		_, err := client.Transact(ctx, func(tx *norikv.Tx) (any, error) {
			if _, err := tx.GetMany(accounts); err != nil {
				return nil, err
			}
			return nil, tx.Put(accounts[0], []byte{})
		})
		return err
	})
	// This is the request with which a lock renews itself.
	p.repeat("renewal", job.Keys, func(ctx context.Context, _ int, key string) error {
		_, err := client.Touch(ctx, beside(key, "lock"), time.Hour, norikv.IfVersion(locks[key].Token()))
		return err
	})
	web := http.Client{Transport: &http.Transport{MaxIdleConnsPerHost: len(job.Keys)}}
	p.repeat("rest", job.Keys, func(ctx context.Context, _ int, key string) error {
		url := job.Rest + "/kv/" + beside(key, "rest")
		response, err := web.Do(must(http.NewRequestWithContext(ctx, http.MethodPut, url, strings.NewReader("1"))))
		if err != nil {
			return err
		}
		defer response.Body.Close()
		if body, err := io.ReadAll(response.Body); err != nil || response.StatusCode >= 300 {
			return fmt.Errorf("%s %s: %w", response.Status, body, err)
		}
		return nil
	})
	for _, key := range job.Keys {
		p.succeeded("watch", key)
	}
	go func() {
		for batch, err := range client.Watch(p.ctx, norikv.WatchRequest{Keys: job.Keys}) {
			if p.ctx.Err() != nil {
				return
			}
			for _, change := range must(batch, err).Changes {
				p.succeeded("watch", change.Key)
			}
		}
	}()
}
