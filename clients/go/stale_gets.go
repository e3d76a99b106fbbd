package norikv

import "github.com/norikv/norikv/clients/go/norikvpb"

const (
	// With at most this many stale gets pending, all go to the leader, which has the freshest data.
	lightStaleGets = 64
	// A pipeline's load is counted in steps of this many operations, so that consecutive gets share a frame.
	loadStep = 32
	// followerStalenessMs is how far a node with the role of a follower may be behind.
	followerStalenessMs = 1000
)

// replicaFor returns the least loaded of the leader and its current followers, if the operation is one of many stale
// gets and one node leads every group. Otherwise it returns the leader. The caller holds c.mu.
func (c *core) replicaFor(o *operation, leader *pipeline) *pipeline {
	if !o.mayBeStale() || c.admission.staleGets <= lightStaleGets || leader.role != norikvpb.NodeRole_NODE_ROLE_LEADER ||
		(o.maxStalenessMs > 0 && o.maxStalenessMs < followerStalenessMs) {
		return leader
	}
	best := leader
	for _, p := range c.pipelines {
		isCurrent := p.role == norikvpb.NodeRole_NODE_ROLE_FOLLOWER && p.state == healthy && !p.isReplaced
		if isCurrent && !p.isFull.Load() && p.load() < best.load() {
			best = p
		}
	}
	return best
}

func (p *pipeline) load() int { return (len(p.sent) + p.led.length) / loadStep }
