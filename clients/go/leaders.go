package norikv

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"strings"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// keyHash names the mapping that shardOf implements.
const keyHash = "xxh64-jump-v1"

// hashTagOf returns the hash tag of a key, or the whole key if it has none.
func hashTagOf(key string) string {
	if _, rest, found := strings.Cut(key, "{"); found {
		if tag, _, found := strings.Cut(rest, "}"); found && tag != "" {
			return tag
		}
	}
	return key
}

// shardOf maps a key to one of count shards, as packages/norikv-protocol/README.md specifies.
func shardOf(key string, count int) int {
	hash, shard := xxhash.Sum64String(hashTagOf(key)), int64(0)
	for next := int64(0); next < int64(count); {
		shard = next
		hash = hash*2862933555777941757 + 1
		next = int64(float64(shard+1) * (float64(1<<31) / float64(hash>>33+1)))
	}
	return int(shard)
}

// homeOf returns the key with the highest shard. Its Raft group is the home of a transaction or a batch, whose leader
// coordinates the commit.
func (c *core) homeOf(keys []string) (home string) {
	highest, count := -1, int(c.shardCount.Load())
	for _, key := range keys {
		if shard := shardOf(key, count); shard > highest {
			home, highest = key, shard
		}
	}
	return home
}

// viewStream is a node's Meta.WatchCluster stream. Its views are only hints, because every node forwards to the leader.
type viewStream struct {
	pipeline *pipeline
	// ctx ends with the pipeline's stream.
	ctx    context.Context
	stream grpc.ClientStream
	// cluster is the ID in the first view.
	cluster clusterID
	latest  *norikvpb.ClusterView
	// status identifies the node. It is nil until a view has a store that may be one of its workers.
	status *norikvpb.StatusResponse
	// workers maps the address of each worker to the function that ends its pipeline.
	workers map[string]context.CancelFunc
}

// follow applies each further view. When the stream ends, the node loses only its claims and its workers.
func (w *viewStream) follow() {
	defer w.apply(nil)
	w.workers = map[string]context.CancelFunc{}
	defer w.setWorkers(nil)
	for {
		w.setWorkers(w.workersOf(w.latest))
		response := new(norikvpb.WatchClusterResponse)
		if w.stream.RecvMsg(response) != nil {
			return
		}
		w.latest = response.View
		w.apply(w.latest)
	}
}

// remote returns the IP address and port of the connection, or else the pipeline's address.
func (w *viewStream) remote() string {
	if node, ok := peer.FromContext(w.stream.Context()); ok && node.Addr != nil {
		return node.Addr.String()
	}
	return w.pipeline.address
}

// apply replaces the node's claims with those of a view, which may be nil.
func (w *viewStream) apply(view *norikvpb.ClusterView) {
	p, claims := w.pipeline, w.claimsOf(view)
	leadsMost := claims != nil && nodeLeadsMost(view, claims)
	var replicas []bool
	if claims != nil {
		replicas = w.replicasOf(view)
	}
	p.client.mu.Lock()
	defer p.client.mu.Unlock()
	if p.hasNewView = true; p.isReplaced {
		return
	}
	p.claims, p.replicas, p.leadsMost = claims, replicas, leadsMost
	if claims != nil {
		p.client.shardCount.Store(int32(len(claims)))
	}
	// An idle client sends no probes. The view may have changed because a node that serves its watches is frozen.
	for _, each := range p.client.endpoints {
		if each.address != p.address && len(each.watches) > 0 {
			each.wantsProbe = true
			signal(each.busy)
		}
	}
}

// nodeLeadsMost reports whether the store with these claims and the other workers of its node lead most shards.
func nodeLeadsMost(view *norikvpb.ClusterView, claims []uint64) bool {
	claimed := slices.IndexFunc(claims, func(claim uint64) bool { return claim > 0 })
	if claimed < 0 {
		return false
	}
	nodeOf := func(leader uint32) string {
		node, _, _ := strings.Cut(view.Stores[leader-1].NodeId, "~")
		return node
	}
	own, led := nodeOf(view.ShardLeaders[claimed]), 0
	for _, leader := range view.ShardLeaders {
		if leader > 0 && nodeOf(leader) == own {
			led++
		}
	}
	return 2*led > len(claims)
}

// claimsOf returns the term plus 1 for each shard that the node itself leads, and 0 for the others. At term 0, a view
// names the preferred leader of a shard that has no elected one. claimsOf returns nil if the view is unusable.
func (w *viewStream) claimsOf(view *norikvpb.ClusterView) []uint64 {
	count := int(view.GetShardCount())
	if count == 0 || clusterID(view.ClusterId) != w.cluster || view.KeyHash != keyHash ||
		len(view.ShardLeaders) != count || len(view.ShardTerms) != count {
		return nil
	}
	remote := w.remote()
	claims := make([]uint64, count)
	for shard, leader := range view.ShardLeaders {
		if leader > uint32(len(view.Stores)) {
			return nil
		}
		if leader == 0 {
			continue
		}
		if address := view.Stores[leader-1].Address; address == w.pipeline.address || address == remote {
			claims[shard] = view.ShardTerms[shard] + 1
		}
	}
	return claims
}

// replicasOf reports for each shard whether the node itself has a replica. It returns nil if the view does not say.
func (w *viewStream) replicasOf(view *norikvpb.ClusterView) []bool {
	remote := w.remote()
	own := slices.IndexFunc(view.Stores, func(store *norikvpb.StoreView) bool {
		return store.Address == w.pipeline.address || store.Address == remote
	})
	replicas, rest := make([]bool, len(view.ShardReplicaCounts)), view.ShardReplicas
	for shard, count := range view.ShardReplicaCounts {
		if own < 0 || uint64(count) > uint64(len(rest)) {
			return nil
		}
		replicas[shard], rest = slices.Contains(rest[:count], uint32(own+1)), rest[count:]
	}
	return replicas
}

// leaderFor returns the pipeline that should send an operation, or nil if any may. The caller holds c.mu.
func (c *core) leaderFor(o *operation) *pipeline {
	if len(c.pipelines) == 1 || (!o.firstSent.IsZero() && !o.lackedRoom) {
		return nil
	}
	var leader *pipeline
	if scan := o.demands.scan; scan == nil {
		leader = c.leaderOf(cmp.Or(o.home, o.rows[0].key))
	} else if scan.Consistency != norikvpb.Consistency_CONSISTENCY_STALE_OK {
		leader = c.leaderOfScan(scan)
	}
	if leader != nil && !leader.isAvailable() {
		leader = nil
	}
	return c.replicaFor(o, leader)
}

// isAvailable reports whether first attempts may wait for this pipeline. A stream that is full without a current
// attempt has nothing that could become overdue and end the wait. The caller holds core.mu.
func (p *pipeline) isAvailable() bool {
	return p.state == healthy && (!p.isFull.Load() || p.backlog > 0)
}

// leaderOfScan is like leaderOfPrefix. In a view, bounds that are one key or share a hash tag select a leader too.
func (c *core) leaderOfScan(scan *norikvpb.ScanRequest) *pipeline {
	prefix, start, end := stringOf(scan.Prefix), stringOf(scan.Start), stringOf(scan.End)
	if len(scan.View) > 0 && start != "" && hashTagOf(prefix) == prefix {
		tagged := start[:strings.Index(start, "{")+1] + hashTagOf(start) + "}"
		if start == end || (hashTagOf(start) != start && strings.HasPrefix(end, tagged)) {
			return c.leaderOf(start)
		}
	}
	return c.leaderOfPrefix(prefix)
}

// leaderOfPrefix returns the leader of the prefix's hash tag. Without a tag, it returns a random healthy worker of the
// node that leads most shards, or nil. The caller holds c.mu.
func (c *core) leaderOfPrefix(prefix string) *pipeline {
	if hashTagOf(prefix) != prefix {
		return c.leaderOf(prefix)
	}
	var chosen *pipeline
	candidates := 0
	for _, p := range c.pipelines {
		if p.leadsMost && p.state == healthy {
			if candidates++; rand.IntN(candidates) == 0 {
				chosen = p
			}
		}
	}
	return chosen
}

// leaderOf returns the pipeline with the highest claim to the shard of a key, or nil. The caller holds c.mu.
func (c *core) leaderOf(key string) *pipeline {
	count := int(c.shardCount.Load())
	if count == 0 {
		return nil
	}
	shard := shardOf(key, count)
	var leader *pipeline
	var highest uint64
	for _, p := range c.pipelines {
		if len(p.claims) == count && p.claims[shard] > highest {
			leader, highest = p, p.claims[shard]
		}
	}
	return leader
}
