package norikv

import (
	"context"
	"net"
	"slices"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/resolver"
	"google.golang.org/grpc/resolver/manual"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const statusMethod = "/norikv.v1.Admin/Status"

// workersOf returns the addresses of the workers of an endpoint's node. The view, which may be nil, lists them instead
// of the node's main port.
//
// The client dials only machines that the program has named. A worker therefore counts only if it advertises the host
// of the endpoint, or the IP address of the endpoint's connection. Behind a load balancer, it has neither.
func (w *viewStream) workersOf(view *norikvpb.ClusterView) []string {
	if w.pipeline.endpoint != nil || clusterID(view.GetClusterId()) != w.cluster {
		return nil
	}
	named, remote := w.pipeline.address, w.remote()
	var addresses []string
	for _, store := range view.Stores {
		if store.Address == named || store.Address == remote {
			return nil
		}
	}
	for _, store := range view.Stores {
		if !isSameHost(store.Address, named) && !isSameHost(store.Address, remote) {
			continue
		}
		// Several nodes may share a host.
		if w.status == nil {
			status := new(norikvpb.StatusResponse)
			if w.pipeline.connection.Invoke(w.ctx, statusMethod, new(norikvpb.StatusRequest), status) != nil {
				return nil
			}
			w.status = status
		}
		if node, _, _ := strings.Cut(store.NodeId, "~"); w.status.Worker != nil && node == w.status.NodeId {
			addresses = append(addresses, store.Address)
		}
	}
	return addresses
}

func isSameHost(a, b string) bool {
	first, _, err := net.SplitHostPort(a)
	second, _, _ := net.SplitHostPort(b)
	return err == nil && strings.EqualFold(first, second)
}

// setWorkers starts a pipeline for each new address, and ends the pipelines of all other workers of this stream.
func (w *viewStream) setWorkers(addresses []string) {
	for address, stop := range w.workers {
		if !slices.Contains(addresses, address) {
			stop()
			delete(w.workers, address)
		}
	}
	for _, address := range addresses {
		if w.workers[address] == nil {
			ctx, stop := context.WithCancel(w.ctx)
			w.workers[address] = stop
			w.pipeline.client.stopped.Go(func() { w.pipeline.runWorker(ctx, address) })
		}
	}
}

// runWorker keeps a stream open to a worker of this endpoint's node until ctx is done.
func (p *pipeline) runWorker(ctx context.Context, address string) {
	c := p.client
	worker, err := newPipeline(c, address, p)
	if err != nil {
		// Only invalid options fail, and Connect has ruled them out.
		return
	}
	c.mu.Lock()
	c.pipelines = append(c.pipelines, worker)
	c.mu.Unlock()
	worker.run(ctx)
	c.mu.Lock()
	c.pipelines = slices.DeleteFunc(slices.Clone(c.pipelines), func(each *pipeline) bool { return each == worker })
	c.mu.Unlock()
	worker.connection.Close()
}

// workerTarget returns a target with the name of the endpoint, against which TLS verifies the node's certificate, and a
// resolver that maps it to the worker's address.
func (p *pipeline) workerTarget() (string, grpc.DialOption) {
	fixed := manual.NewBuilderWithScheme("norikv-worker")
	fixed.InitialState(resolver.State{Addresses: []resolver.Address{{Addr: p.address}}})
	return fixed.Scheme() + ":///" + p.endpoint.address, grpc.WithResolvers(fixed)
}
