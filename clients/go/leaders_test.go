package norikv

import (
	"context"
	"encoding/hex"
	"encoding/json"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

func TestShardsMatchTheProtocolVectors(t *testing.T) {
	var file struct {
		Name    string
		Vectors []struct {
			Key    string
			Shards map[int]int
		}
	}
	err := json.Unmarshal(must(os.ReadFile("../../packages/norikv-protocol/vectors.json")), &file)
	if err != nil || file.Name != keyHash || len(file.Vectors) == 0 {
		t.Fatalf("%d vectors for %q: %v", len(file.Vectors), file.Name, err)
	}
	for _, vector := range file.Vectors {
		key := string(must(hex.DecodeString(vector.Key)))
		for count, want := range vector.Shards {
			if got := shardOf(key, count); got != want {
				t.Errorf("%q is in shard %d of %d, want %d", key, got, count, want)
			}
		}
	}
}

// The keys of shards 0, 1 and 2 out of 3.
var shardKeys = []string{"user:42", "a", "order:456"}

// view returns a view with one shard for each leader, which is a 1-based position in w.nodes.
func (w *network) view(term uint64, leaders ...uint32) *norikvpb.ClusterView {
	view := &norikvpb.ClusterView{
		ClusterId:    must(hex.DecodeString(ownCluster)),
		KeyHash:      keyHash,
		ShardCount:   uint32(len(leaders)),
		ShardLeaders: leaders,
		ShardTerms:   slices.Repeat([]uint64{term}, len(leaders)),
	}
	for _, n := range w.nodes {
		view.Stores = append(view.Stores, &norikvpb.StoreView{NodeId: n.address, Address: n.address})
	}
	return view
}

func publish(view *norikvpb.ClusterView, nodes ...*node) {
	for _, n := range nodes {
		n.views <- view
	}
	synctest.Wait()
}

func (w *network) wantRoute(db *Client, key string, want *node) {
	w.Helper()
	for range 5 {
		result := w.put(db, key)
		n, frame := w.arrival()
		if n != want {
			w.Fatalf("%q went to %s, want %s", key, n.address, want.address)
		}
		n.done(frame)
		w.wantSuccess(<-result)
	}
}

func TestOperationsGoToTheirLeaderWhileItIsHealthy(t *testing.T) {
	simulate(t, threeNodes, func(w *network) {
		db := w.connect()
		publish(w.view(0, 1, 2, 3), w.nodes...)
		for shard, key := range shardKeys {
			w.wantRoute(db, key, w.nodes[shard])
		}
		// The former leaders still claim their shards, at a lower term. The new one is known by its remote address.
		leader, view := w.nodes[1], w.view(2, 2, 2, 2)
		view.Stores[1].Address = w.links[1].Listener.Addr().String()
		publish(view, leader)
		for _, key := range shardKeys {
			w.wantRoute(db, key, leader)
		}

		result := w.put(db, "key")
		_, frame := w.arrival()
		leader.fail(frame, noQuorum)
		other, frame := w.arrival()
		other.done(frame)
		w.wantSuccess(<-result)
		if served := w.servePuts(db, 10); served[leader] > 0 {
			w.Error("the unhealthy leader was used")
		}
		time.Sleep(2 * avoidMin)
		w.wantRoute(db, shardKeys[0], leader)
	})
}

// wantReceivers checks which nodes get a series of requests. Each is cancelled when it has arrived.
func (w *network) wantReceivers(request func(context.Context), want ...*node) {
	w.Helper()
	got := map[*node]bool{}
	for range 60 {
		ctx, cancel := context.WithCancel(context.Background())
		go request(ctx)
		n, _ := w.arrival()
		got[n] = true
		cancel()
		synctest.Wait()
	}
	for _, n := range w.nodes {
		if got[n] != slices.Contains(want, n) {
			w.Errorf("%s has received a request: %v", n.address, got[n])
		}
	}
}

func TestScansGoToTheNodeThatLeadsMostOfThem(t *testing.T) {
	simulate(t, threeNodes, func(w *network) {
		db := w.connect()
		count := func(prefix string, options ...ReadOption) func(context.Context) {
			return func(ctx context.Context) { _, _ = db.Count(ctx, Range{Prefix: prefix}, options...) }
		}
		publish(w.view(1, 1, 2, 2), w.nodes...)
		w.wantReceivers(count("user:"), w.nodes[1])
		w.wantReceivers(count("{user:42}:"), w.nodes[0])
		w.wantReceivers(count("user:", Stale(0)), w.nodes...)
		publish(w.view(2, 1, 2, 3), w.nodes...)
		w.wantReceivers(count("user:"), w.nodes...)
		workers := w.view(3, 1, 2, 3)
		workers.Stores[2].NodeId = workers.Stores[1].NodeId + "~1"
		publish(workers, w.nodes...)
		w.wantReceivers(count("user:"), w.nodes[1:]...)
	})
}

func TestBoundsInAViewSelectALeader(t *testing.T) {
	simulate(t, threeNodes, func(w *network) {
		db := w.connect()
		publish(w.view(1, 1, 2, 2), w.nodes...)
		scan := func(start, end string) func(context.Context) {
			return func(ctx context.Context) {
				_, _ = (&Snapshot{db, &snapshotView{bytes: []byte("view")}}).Count(ctx, Range{All: true, Start: start, End: end})
			}
		}
		w.wantReceivers(scan("user:42", "user:42"), w.nodes[0])
		w.wantReceivers(scan("x{user:42}1", "x{user:42}9"), w.nodes[0])
		w.wantReceivers(scan("{user:42}1", "{user:43}"), w.nodes[1])
	})
}

func TestTransactionsAndBatchesGoToTheLeaderOfTheirHighestShard(t *testing.T) {
	simulate(t, threeNodes, func(w *network) {
		db := w.connect()
		publish(w.view(1, 1, 2, 3), w.nodes...)
		for _, keys := range [][]string{shardKeys[:2], {shardKeys[1], shardKeys[0]}} {
			w.wantReceivers(func(ctx context.Context) {
				_, _ = db.Txn(ctx).If(Absent(keys[0])).Then(Delete(keys[1])).Commit()
			}, w.nodes[1])
			w.wantReceivers(func(ctx context.Context) { _, _ = db.Batch(ctx, Delete(keys[0]), Delete(keys[1])) }, w.nodes[1])
		}
	})
}

func TestUnusableViewOrEndedWatchOnlyDropsTheClaims(t *testing.T) {
	simulate(t, twoNodes, func(w *network) {
		db, first, second := w.connect(), w.nodes[0], w.nodes[1]
		publish(w.view(1, 1, 2, 1), first)
		for _, damage := range []func(*norikvpb.ClusterView){
			func(v *norikvpb.ClusterView) { v.ClusterId[0]++ },
			func(v *norikvpb.ClusterView) { v.KeyHash = "another" },
			func(v *norikvpb.ClusterView) { v.ShardCount++ },
			func(v *norikvpb.ClusterView) { v.ShardTerms = nil },
			func(v *norikvpb.ClusterView) { v.ShardLeaders[2] = 3 },
		} {
			view := w.view(2, 2, 2, 2)
			damage(view)
			publish(view, second)
			w.wantRoute(db, shardKeys[0], first)
		}
		publish(w.view(2, 2, 2, 2), second)
		result := w.put(db, shardKeys[0])
		_, frame := w.arrival()
		publish(nil, second)
		second.done(frame)
		w.wantSuccess(<-result)
		w.wantRoute(db, shardKeys[0], first)
	})
}

func TestFullLeaderHoldsOnlyItsOwnOperationsAndOnlyUntilItIsAvoided(t *testing.T) {
	countWarnings(t)
	simulate(t, twoNodes, func(w *network) {
		db, full, other := w.connect(), w.nodes[0], w.nodes[1]
		// The view is large enough to resemble a transfer in progress.
		view := w.view(1, 1, 2, 2)
		view.Nodes = slices.Repeat([]*norikvpb.NodeView{{NodeId: "node"}}, controlBytesMax)
		publish(view, w.nodes...)
		// The node accepts no stream that could replace the full one.
		full.cluster.Store(foreignCluster)
		deletes := slices.Repeat([]Operation{Delete(shardKeys[0])}, unansweredRowsMax+1)
		result := start(func() error { _, err := db.WriteEach(w.Context(), deletes...); return err })
		for range unansweredRowsMax / frameRows {
			if n, frame := w.arrival(); n != full || len(frame.Keys) != frameRows {
				w.Fatalf("%s received %d rows", n.address, len(frame.Keys))
			}
		}
		w.wantNoFrames(time.Second)
		w.wantRoute(db, shardKeys[1], other)

		// Views count neither as responses nor as progress.
		for range 4 * time.Second / tick {
			publish(view, full)
			time.Sleep(tick)
			for len(other.frames) > 0 {
				other.done(<-other.frames)
			}
		}
		if len(result) == 0 || full.probes.Load() == 0 {
			w.Fatalf("%d results after %d probes", len(result), full.probes.Load())
		}
		w.wantSuccess(<-result)
		// The node passes its probes, but its stream is still full.
		time.Sleep(2 * avoidMin)
		w.wantRoute(db, shardKeys[0], other)
	})
}

func TestViewThatIsDecodedAfterATickIsNotATransfer(t *testing.T) {
	m := monitor{pipeline: &pipeline{client: new(core)}}
	m.received.Add(2 * controlBytesMax)
	m.tick()
	new(viewStream{pipeline: m.pipeline}).apply(nil)
	m.tick()
	if m.transferredAt != 0 {
		t.Errorf("the view counted as progress at %v", m.transferredAt)
	}
}
