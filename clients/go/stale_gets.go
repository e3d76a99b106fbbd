package norikv

import (
	"math"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const (
	// With at most this many stale gets pending, a near leader gets all, because it has the freshest data.
	lightStaleGets = 64
	// A pipeline's load is counted in steps of this many operations, so that consecutive gets share a frame.
	loadStep = 32
	// followerStalenessMs is how far a node with the role of a follower may be behind.
	followerStalenessMs = 1000
	// A replica is near if it can respond within this time of the nearest one.
	nearMargin = 5 * time.Millisecond
)

// replicaFor chooses the pipeline for a stale get: the leader if it is near and the load is light, and otherwise the
// least loaded of the near replicas. The README of norikv-protocol has the rule, under "Stale gets". For any other
// operation it returns the leader, which is nil unless it is available. The caller holds c.mu.
func (c *core) replicaFor(o *operation, leader *pipeline) *pipeline {
	if !o.isStale() || o.demands.scan != nil || (o.maxStalenessMs > 0 && o.maxStalenessMs < followerStalenessMs) {
		return leader
	}
	current := c.currentReplicas(o.rows[0].key, leader, make([]*pipeline, 0, 8))
	isHeavy := c.admission.staleGets > lightStaleGets
	limit, factor := time.Duration(math.MaxInt64), time.Duration(1)
	if isHeavy {
		// Under load, the times of equally near replicas differ by as much as the times themselves.
		factor = 2
	}
	for _, p := range current {
		limit = min(limit, factor*p.distance.median+nearMargin)
	}
	var best *pipeline
	if leader != nil && leader.distance.fastest <= limit {
		if best = leader; !isHeavy {
			return leader
		}
	}
	for _, p := range current {
		if p.distance.fastest <= limit && (best == nil || p.load() < best.load() ||
			(p.load() == best.load() && best != leader && p.distance.median < best.distance.median)) {
			best = p
		}
	}
	if best != nil && isHeavy {
		best.distance.isLoaded = true
	}
	return best
}

// currentReplicas appends the available pipelines that have a current replica of a key and a known distance. It also
// keeps the distances up to date. The caller holds c.mu.
func (c *core) currentReplicas(key string, leader *pipeline, current []*pipeline) []*pipeline {
	now, count, shard := time.Now(), int(c.shardCount.Load()), -1
	for _, p := range c.pipelines {
		if !p.isAvailable() || p.isReplaced {
			continue
		}
		if p != leader && p.role == norikvpb.NodeRole_NODE_ROLE_PARTIAL_FOLLOWER {
			if shard < 0 {
				shard = shardOf(key, count)
			}
			if count == 0 || len(p.replicas) != count || !p.replicas[shard] {
				continue
			}
		}
		p.refreshDistance(now)
		if p.distance.isKnown() && (p == leader || isCurrent(p.role)) {
			current = append(current, p)
		}
	}
	return current
}

// isCurrent reports whether a node in this role has only current replicas.
func isCurrent(role norikvpb.NodeRole) bool {
	return role == norikvpb.NodeRole_NODE_ROLE_LEADER || role == norikvpb.NodeRole_NODE_ROLE_FOLLOWER ||
		role == norikvpb.NodeRole_NODE_ROLE_PARTIAL_FOLLOWER
}

func (p *pipeline) load() int { return (len(p.sent) + p.led.length) / loadStep }
