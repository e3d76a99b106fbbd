package norikv

import (
	"cmp"
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"log/slog"
	"strings"
	"time"
)

const (
	clusterIDBytes = 16
	// A successor has the same lineage, and a generation that is at most generationsAheadMax higher.
	generationAt, lineageAt = 6, 8
	generationsAheadMax     = 1024
	// The cluster counts as gone when only nodes of another one have been reachable for this long.
	clusterGoneAfter = 15 * time.Second
)

// WithClusterID sets the ID of the cluster to use, as the 32 hex digits that `norikv status` shows. The client sends
// nothing to nodes of other clusters, except to a successor that `norikv restore --replace` has created. By default, it
// uses the cluster of the first node that responds.
func WithClusterID(id string) Option { return func(s *settings) { s.clusterID = &id } }

// clusterID holds the bytes of a cluster's ID. It is empty if the cluster is unknown.
type clusterID string

func (id clusterID) String() string { return hex.EncodeToString([]byte(id)) }

func parseClusterID(text *string) (clusterID, error) {
	if text == nil {
		return "", nil
	}
	id, err := hex.DecodeString(strings.TrimSpace(*text))
	if err != nil || len(id) != clusterIDBytes {
		return "", invalid("The cluster ID is not 32 hex digits; pass the ID that `norikv status` shows")
	}
	return clusterID(id), nil
}

func (id clusterID) generation() uint16 { return binary.BigEndian.Uint16([]byte(id[generationAt:])) }

// succeeds reports whether id was restored from a backup of the former cluster, directly or not.
func (id clusterID) succeeds(former clusterID) bool {
	ahead := id.generation() - former.generation()
	return id[lineageAt:] == former[lineageAt:] && ahead >= 1 && ahead <= generationsAheadMax
}

// verify compares the cluster that a node has reported with the client's, and adopts the first one or a successor if
// an endpoint has reported it. It returns an [ErrClusterMismatch] for any other.
func (p *pipeline) verify(id clusterID) error {
	c := p.client
	c.mu.Lock()
	p.reported = id
	if p.endpoint == nil && (c.cluster == "" || id.succeeds(c.cluster)) {
		c.adopt(id)
	}
	own := c.cluster
	if id == own {
		// This node's stream is about to open, so a foreign node must not fail the queued operations meanwhile.
		p.tried = false
	}
	shouldWarn := id != own && c.isInUse && p.warned != id
	if shouldWarn {
		p.warned = id
	}
	c.mu.Unlock()
	if id == own {
		return nil
	}
	message := fmt.Sprintf("the node belongs to cluster %v, not to %v. Check the endpoints and WithClusterID", id, own)
	if own.succeeds(id) {
		message = fmt.Sprintf("the node belongs to cluster %v, which the restored cluster %v has replaced. Stop it",
			id, own)
	}
	if shouldWarn {
		slog.Warn("norikv: skipping an endpoint", "endpoint", p.address, "reason", message)
	}
	return &Error{Code: ErrClusterMismatch, Message: message}
}

// adopt makes id the client's cluster, and ends the streams to the former one. The caller holds c.mu.
func (c *core) adopt(id clusterID) {
	for _, p := range c.pipelines {
		if p.state != disconnected {
			p.setState(disconnected)
			p.end(fmt.Errorf("cluster %v was replaced by the restored cluster %v", c.cluster, id))
		}
	}
	c.cluster = id
}

// disagreement returns an error if a node has reported a cluster that is neither the client's nor replaced by it. The
// caller holds c.mu.
func (c *core) disagreement() *Error {
	var texts []string
	hasForeign := false
	for _, p := range c.endpoints {
		if p.reported != "" {
			texts = append(texts, fmt.Sprintf("%s is in %v", p.address, p.reported))
			hasForeign = hasForeign || (p.reported != c.cluster && !c.cluster.succeeds(p.reported))
		}
	}
	if !hasForeign {
		return nil
	}
	message := fmt.Sprintf("The endpoints belong to different clusters (%s). List the nodes of one cluster only",
		strings.Join(texts, ", "))
	return &Error{Code: ErrClusterMismatch, Message: message}
}

// mismatchGrace lets a running watch or a waiter outlast ErrClusterMismatch for a while, because one endpoint may be
// foreign while the others restart.
type mismatchGrace struct{ since time.Time }

// covers takes each failure in turn, and reports whether it is a mismatch that should be retried.
func (g *mismatchGrace) covers(failure *Error) bool {
	if failure.Code != ErrClusterMismatch {
		g.since = time.Time{}
		return false
	}
	g.since = cmp.Or(g.since, time.Now())
	return time.Since(g.since) < clusterGoneAfter
}
