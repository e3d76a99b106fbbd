package norikv

import (
	"context"
	"strings"

	"github.com/cespare/xxhash/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/peer"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// keyHash names the mapping that shardOf implements.
const keyHash = "xxh64-jump-v1"

// shardOf maps a key to one of count shards, as packages/norikv-protocol/README.md specifies.
func shardOf(key string, count int) int {
	if _, rest, found := strings.Cut(key, "{"); found {
		if tag, _, found := strings.Cut(rest, "}"); found && tag != "" {
			key = tag
		}
	}
	hash, shard := xxhash.Sum64String(key), int64(0)
	for next := int64(0); next < int64(count); {
		shard = next
		hash = hash*2862933555777941757 + 1
		next = int64(float64(shard+1) * (float64(1<<31) / float64(hash>>33+1)))
	}
	return int(shard)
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
	p.client.mu.Lock()
	defer p.client.mu.Unlock()
	p.claims, p.hasNewView = claims, true
	if claims != nil {
		p.client.shardCount = len(claims)
	}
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

// leaderFor returns the pipeline that should send an operation, or nil if any may. The caller holds c.mu.
func (c *core) leaderFor(o *operation) *pipeline {
	if len(c.pipelines) == 1 || !o.firstSent.IsZero() || o.rows[0].kind == kindScan {
		return nil
	}
	leader := c.leaderOf(o.rows[0].key)
	// A stream that is full without a current attempt has nothing that could become overdue and end the wait.
	if leader == nil || leader.state != healthy || (leader.isFull.Load() && leader.backlog == 0) {
		return nil
	}
	return leader
}

// leaderOf returns the pipeline with the highest claim to the shard of a key, or nil. The caller holds c.mu.
func (c *core) leaderOf(key string) *pipeline {
	if c.shardCount == 0 {
		return nil
	}
	shard := shardOf(key, c.shardCount)
	var leader *pipeline
	var highest uint64
	for _, p := range c.pipelines {
		if len(p.claims) == c.shardCount && p.claims[shard] > highest {
			leader, highest = p, p.claims[shard]
		}
	}
	return leader
}
