package norikv

import (
	"context"
	"slices"
	"time"
)

const (
	distanceSamples    = 7
	distanceSamplesMin = 3
	distanceInterval   = time.Second
	loadedRise         = 2 * time.Millisecond
)

// distance is the round trip time of one stream's connection, from its latest health checks. Only stale gets ask for
// those. The README of norikv-protocol has the rule, under "Stale gets". core.mu guards it.
type distance struct {
	samples []time.Duration
	// fastest and median are 0 until there are enough samples.
	fastest, median time.Duration
	refreshedAt     time.Time
	// checks is the length of the current series of checks, or 0 if none is running.
	checks int
	// isLoaded means that they may be waiting behind a heavy load of stale gets, which says nothing about distance.
	isLoaded bool
}

func (d *distance) isKnown() bool { return len(d.samples) >= distanceSamplesMin }

func (d *distance) record(sample time.Duration) {
	if d.isLoaded && len(d.samples) > 0 {
		sample = min(sample, d.samples[len(d.samples)-1]+loadedRise)
	}
	d.samples = append(d.samples[max(0, len(d.samples)+1-distanceSamples):], sample)
	if d.isKnown() {
		sorted := slices.Sorted(slices.Values(d.samples))
		d.fastest, d.median = sorted[0], sorted[len(sorted)/2]
	}
}

// refreshDistance asks for one check for each second since the last time. The caller holds core.mu.
func (p *pipeline) refreshDistance(now time.Time) {
	d := &p.distance
	if elapsed := now.Sub(d.refreshedAt); elapsed >= distanceInterval && d.checks == 0 {
		d.refreshedAt, d.isLoaded, d.checks = now, false, int(min(distanceSamples, elapsed/distanceInterval))
		signal(p.measuring)
	}
}

// measure sends those checks, one after the other, until ctx is done.
func (p *pipeline) measure(ctx context.Context, probe func() probeResult) {
	mu := &p.client.mu
	for {
		select {
		case <-ctx.Done():
			return
		case <-p.measuring:
		}
		mu.Lock()
		for range p.distance.checks {
			mu.Unlock()
			result := probe()
			mu.Lock()
			if !result.isReady {
				break
			}
			p.distance.record(result.took)
		}
		p.distance.checks = 0
		mu.Unlock()
	}
}
