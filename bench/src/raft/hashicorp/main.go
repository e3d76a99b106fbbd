// One member of a hashicorp/raft cluster, with its callers. It speaks the protocol of ../members.mjs.
package main

import (
	"crypto/rand"
	"encoding/json"
	"errors"
	"io"
	"log"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
	boltdb "github.com/hashicorp/raft-boltdb/v2"
	wal "github.com/hashicorp/raft-wal"
)

const (
	timeout = 10 * time.Second
	// Replication reads recent entries from memory, as in nori-raft.
	cachedEntries = 512
	pooledPerPeer = 3
)

type options struct {
	Kind, ID, Dir string
	Peers         map[string]string
	CommandBytes  int
}

type request struct {
	Type       string
	Callers    int
	DurationMs int
}

// counter is a state machine that counts its commands. A copy of it is its snapshot.
type counter struct{ Count int }

func (c *counter) Apply(*raft.Log) any {
	c.Count++
	return c.Count
}

func (c *counter) Snapshot() (raft.FSMSnapshot, error) { return &counter{c.Count}, nil }

func (c *counter) Restore(from io.ReadCloser) error { return json.NewDecoder(from).Decode(c) }

func (c *counter) Persist(to raft.SnapshotSink) error {
	return errors.Join(json.NewEncoder(to).Encode(c), to.Close())
}

func (*counter) Release() {}

type store interface {
	raft.LogStore
	raft.StableStore
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func openStore(o options) (store, error) {
	if o.Kind == "raft-wal" {
		return wal.Open(o.Dir)
	}
	return boltdb.NewBoltStore(filepath.Join(o.Dir, "raft.db"))
}

func open(o options) *raft.Raft {
	config := raft.DefaultConfig()
	config.LocalID = raft.ServerID(o.ID)
	config.LogLevel = "error"
	check(os.MkdirAll(o.Dir, 0o700))
	disk := must(openStore(o))
	snapshots := must(raft.NewFileSnapshotStore(o.Dir, 1, os.Stderr))
	transport := must(raft.NewTCPTransport(o.Peers[o.ID], nil, pooledPerPeer, timeout, os.Stderr))
	var members raft.Configuration
	for _, id := range slices.Sorted(maps.Keys(o.Peers)) {
		server := raft.Server{ID: raft.ServerID(id), Address: raft.ServerAddress(o.Peers[id])}
		members.Servers = append(members.Servers, server)
	}
	check(raft.BootstrapCluster(config, disk, disk, snapshots, transport, members))
	return must(raft.NewRaft(config, &counter{}, must(raft.NewLogCache(cachedEntries, disk)), disk, snapshots, transport))
}

// load runs callers that each wait for one command before they propose the next.
func load(node *raft.Raft, command []byte, r request) map[string]float64 {
	byCaller := make([][]time.Duration, r.Callers)
	start := time.Now()
	end := start.Add(time.Duration(r.DurationMs) * time.Millisecond)
	var callers sync.WaitGroup
	for i := range byCaller {
		callers.Go(func() {
			for called := time.Now(); called.Before(end); called = time.Now() {
				check(node.Apply(command, 0).Error())
				byCaller[i] = append(byCaller[i], time.Since(called))
			}
		})
	}
	callers.Wait()
	elapsed := time.Since(start)
	latencies := slices.Concat(byCaller...)
	slices.Sort(latencies)
	return map[string]float64{
		"perSecond": float64(len(latencies)) / elapsed.Seconds(),
		"p50Ms":     latencies[len(latencies)/2].Seconds() * 1000,
		"p99Ms":     latencies[len(latencies)*99/100].Seconds() * 1000,
	}
}

func main() {
	var o options
	check(json.Unmarshal([]byte(os.Args[1]), &o))
	node := open(o)
	command := make([]byte, o.CommandBytes)
	must(rand.Read(command))
	in, out := json.NewDecoder(os.Stdin), json.NewEncoder(os.Stdout)
	for r := (request{}); in.Decode(&r) == nil; {
		if r.Type == "load" {
			check(out.Encode(load(node, command, r)))
			continue
		}
		_, leader := node.LeaderWithID()
		check(out.Encode(map[string]any{"leader": leader}))
	}
}
