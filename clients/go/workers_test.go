package norikv

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// host is the node "n1" with two workers, which lead the shards 0 and 1. A worker of "n2" leads shard 2.
type host struct {
	*network
	db                            *Client
	main, first, second, stranger *node
}

// simulateHost runs a test with a client that knows only the main port of n1, and has no view yet.
func simulateHost(t *testing.T, test func(host)) {
	simulate(t, slices.Repeat(oneNode, 4), func(w *network) {
		h := host{network: w, main: w.nodes[0], first: w.nodes[1], second: w.nodes[2], stranger: w.nodes[3]}
		h.main.status.Store(&norikvpb.StatusResponse{NodeId: "n1", Worker: new(uint32(0))})
		w.endpoints = []string{h.main.address}
		h.db = w.connect()
		test(h)
	})
}

func (h host) view() *norikvpb.ClusterView {
	view := h.network.view(1, 1, 2, 3)
	view.Stores = view.Stores[1:]
	for i, id := range []string{"n1", "n1~1", "n2~1"} {
		view.Stores[i].NodeId = id
	}
	return view
}

func (h host) wantStreams(want ...int32) {
	h.Helper()
	synctest.Wait()
	for i, n := range h.nodes {
		if got := n.streams.Load(); got != want[i] {
			h.Fatalf("%s has %d streams, want %d", n.address, got, want[i])
		}
	}
}

func TestOperationsGoToTheWorkersOfAConfiguredNodeWhileTheViewListsThem(t *testing.T) {
	simulateHost(t, func(h host) {
		publish(h.view(), h.main, h.first, h.second)
		h.wantStreams(1, 1, 1, 0)
		for shard, want := range []*node{h.first, h.second, h.main} {
			h.wantRoute(h.db, shardKeys[shard], want)
		}

		result := h.put(h.db, shardKeys[1])
		h.arrival()
		shrunk := h.view()
		shrunk.Stores, shrunk.ShardLeaders = shrunk.Stores[:1], []uint32{1, 1, 1}
		publish(shrunk, h.main)
		h.wantStreams(1, 1, 0, 0)
		h.main.done(<-h.main.frames)
		h.wantSuccess(<-result)
		publish(shrunk, h.first)
		h.wantRoute(h.db, shardKeys[1], h.first)

		publish(h.view(), h.main, h.second)
		h.wantStreams(1, 1, 1, 0)
		h.db.Close()
		h.wantStreams(0, 0, 0, 0)
	})
}

func TestOnlyWorkersOnTheEndpointsHostAreDialed(t *testing.T) {
	simulateHost(t, func(h host) {
		view := h.view()
		view.Stores[1].Address = fmt.Sprint("127.0.0.2:", h.links[2].port)
		publish(view, h.main)
		h.db.mu.Lock()
		defer h.db.mu.Unlock()
		if len(h.db.pipelines) != 2 || h.db.pipelines[1].address != h.first.address {
			h.Errorf("%d pipelines", len(h.db.pipelines))
		}
	})
}

func TestSingleProcessBehindAPublishedPortIsNotDialed(t *testing.T) {
	simulateHost(t, func(h host) {
		h.main.status.Store(&norikvpb.StatusResponse{NodeId: "n1"})
		publish(h.view(), h.main)
		h.wantStreams(1, 0, 0, 0)
	})
}

func TestFailedStatusIsRetriedWithTheNextView(t *testing.T) {
	simulateHost(t, func(h host) {
		status := h.main.status.Swap(nil)
		publish(h.view(), h.main)
		h.wantRoute(h.db, shardKeys[0], h.main)
		h.main.status.Store(status)
		publish(h.view(), h.main)
		h.wantStreams(1, 1, 1, 0)
	})
}

func TestUnusableWorkerPortDelaysNothing(t *testing.T) {
	for name, spoil := range map[string]func(host){
		"refused":     func(h host) { h.second.server.Stop() },
		"black-holed": func(h host) { h.links[2].frozen.Store(true) },
		"foreign":     func(h host) { h.second.cluster.Store(foreignCluster) },
		"successor":   func(h host) { h.second.cluster.Store(successorCluster) },
	} {
		t.Run(name, func(t *testing.T) {
			simulateHost(t, func(h host) {
				spoil(h)
				publish(h.view(), h.main, h.first)
				for range 10 {
					before := time.Now()
					h.wantRoute(h.db, shardKeys[0], h.first)
					h.wantRoute(h.db, shardKeys[1], h.main)
					if waited := time.Since(before); waited > 0 {
						h.Fatalf("the puts took %v", waited)
					}
					time.Sleep(time.Second)
				}
			})
		})
	}
}

func TestOperationOnAFailingWorkerMovesToTheEndpoint(t *testing.T) {
	for name, fail := range map[string]func(host, *norikvpb.OperationFrame){
		"crashed":   func(h host, _ *norikvpb.OperationFrame) { h.second.server.Stop() },
		"frozen":    func(h host, _ *norikvpb.OperationFrame) { h.links[2].frozen.Store(true) },
		"no quorum": func(h host, frame *norikvpb.OperationFrame) { h.second.fail(frame, noQuorum) },
	} {
		t.Run(name, func(t *testing.T) {
			simulateHost(t, func(h host) {
				publish(h.view(), h.main, h.first, h.second)
				before, result := time.Now(), h.put(h.db, shardKeys[1])
				_, frame := h.arrival()
				fail(h, frame)
				n, retry := h.arrival()
				if n != h.main || retry.Sequences[0] != frame.Sequences[0] || time.Since(before) > time.Second {
					h.Fatalf("%s received %v after %v", n.address, retry, time.Since(before))
				}
				n.done(retry)
				h.wantSuccess(<-result)
				h.wantRoute(h.db, shardKeys[1], h.main)
			})
		})
	}
}

func TestWorkersReplaceASilentEndpointAndFollowItsReconnect(t *testing.T) {
	simulateHost(t, func(h host) {
		publish(h.view(), h.main, h.first, h.second)
		h.links[0].frozen.Store(true)
		result := h.put(h.db, shardKeys[2])
		n, frame := h.arrival()
		n.done(frame)
		h.wantSuccess(<-result)
		h.links[0].frozen.Store(false)
		time.Sleep(time.Second)

		h.main.cut <- struct{}{}
		h.wantStreams(1, 0, 0, 0)
		publish(h.view(), h.main, h.first)
		h.wantStreams(1, 1, 1, 0)
	})
}

// TLS verifies the certificate against the authority.
func TestWorkerAtTheEndpointsIPAddressGetsTheEndpointsNameAndToken(t *testing.T) {
	headers := make(chan metadata.MD, 2)
	record := grpc.StreamInterceptor(func(n any, s grpc.ServerStream, _ *grpc.StreamServerInfo,
		next grpc.StreamHandler) error {
		received, _ := metadata.FromIncomingContext(s.Context())
		headers <- received
		return next(n, s)
	})
	main, worker := startNode(t, requireToken(testToken)), startNode(t, record)
	main.status.Store(&norikvpb.StatusResponse{NodeId: "n1", Worker: new(uint32(0))})
	name := strings.Replace(main.address, "127.0.0.1", "localhost", 1)
	db := must(Connect(t.Context(), []string{name}, WithToken(testToken)))
	defer db.Close()
	view := (&network{nodes: []*node{worker}}).view(1, 1)
	view.Stores[0].NodeId = "n1"
	main.views <- view
	if got := <-headers; got[":authority"][0] != name || got["authorization"][0] != "Bearer "+testToken {
		t.Errorf("the worker received %v", got)
	}
}
