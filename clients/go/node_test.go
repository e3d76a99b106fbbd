package norikv

import (
	"context"
	"net"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const (
	ownCluster       = "aaaaaaaaaaaaffff0123456789abcdef"
	successorCluster = "bbbbbbbbbbbb00000123456789abcdef"
	siblingCluster   = "cccccccccccc00000123456789abcdef"
	foreignCluster   = "dddddddddddd0000fedcba9876543210"
)

// node is a fake node whose responses the test controls.
type node struct {
	healthpb.UnimplementedHealthServer
	address string
	frames  chan *norikvpb.OperationFrame
	results chan *norikvpb.ResultFrame
	// origins maps each frame to the origin of its stream. A client with locks has two streams.
	origins sync.Map
	// views takes the views after the first. nil ends the watch.
	views chan *norikvpb.ClusterView
	// cut ends the stream.
	cut    chan struct{}
	server *grpc.Server
	// cluster is the ID in hex, or empty before the node has joined.
	cluster  atomic.Value
	revision atomic.Uint32
	unready  atomic.Bool
	probes   atomic.Int32
	// watches receives each new Kv.Watch stream.
	watches chan *nodeWatch
	// status is the response of Admin.Status, which fails while it is nil.
	status atomic.Pointer[norikvpb.StatusResponse]
	// streams counts the open Kv.Pipeline streams.
	streams atomic.Int32
}

func startNode(t *testing.T, options ...grpc.ServerOption) *node {
	t.Helper()
	listener := must(net.Listen("tcp", "127.0.0.1:0"))
	t.Cleanup(func() { listener.Close() })
	return serveNode(t, listener, ownCluster, options...)
}

func serveNode(t *testing.T, listener net.Listener, cluster string, options ...grpc.ServerOption) *node {
	options = append(options, grpc.MaxConcurrentStreams(256),
		grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second}))
	n := &node{
		address: listener.Addr().String(),
		frames:  make(chan *norikvpb.OperationFrame, 100),
		results: make(chan *norikvpb.ResultFrame),
		views:   make(chan *norikvpb.ClusterView),
		watches: make(chan *nodeWatch, 1000),
		cut:     make(chan struct{}),
		server:  grpc.NewServer(options...),
	}
	n.cluster.Store(cluster)
	n.revision.Store(protocolRevision)
	pipeline, watch, views := *pipelineDesc, *watchDesc, *viewsDesc
	pipeline.Handler, watch.Handler, views.Handler = n.serve, n.serveWatch, n.serveViews
	admin := grpc.StreamDesc{StreamName: "Status", Handler: n.serveStatus}
	for name, methods := range map[string][]grpc.StreamDesc{"Kv": {pipeline, watch}, "Meta": {views}, "Admin": {admin}} {
		n.server.RegisterService(&grpc.ServiceDesc{ServiceName: "norikv.v1." + name, Streams: methods}, nil)
	}
	healthpb.RegisterHealthServer(n.server, n)
	go n.server.Serve(listener)
	t.Cleanup(n.server.Stop)
	return n
}

func (n *node) Check(context.Context, *healthpb.HealthCheckRequest) (*healthpb.HealthCheckResponse, error) {
	n.probes.Add(1)
	if n.unready.Load() {
		return &healthpb.HealthCheckResponse{Status: healthpb.HealthCheckResponse_NOT_SERVING}, nil
	}
	return &healthpb.HealthCheckResponse{Status: healthpb.HealthCheckResponse_SERVING}, nil
}

func (n *node) serveStatus(_ any, stream grpc.ServerStream) error {
	if response := n.status.Load(); response != nil {
		return stream.SendMsg(response)
	}
	return status.Error(codes.Unavailable, "no status")
}

func (n *node) serveViews(_ any, stream grpc.ServerStream) error {
	if text := n.cluster.Load().(string); text != "" {
		view := &norikvpb.ClusterView{ClusterId: []byte(must(parseClusterID(&text))), ProtocolRevision: n.revision.Load()}
		if err := stream.SendMsg(&norikvpb.WatchClusterResponse{View: view}); err != nil {
			return err
		}
	}
	for {
		select {
		case view := <-n.views:
			if view == nil {
				return status.Error(codes.Unavailable, "ended by the test")
			}
			if err := stream.SendMsg(&norikvpb.WatchClusterResponse{View: view}); err != nil {
				return err
			}
		case <-stream.Context().Done():
			return nil
		}
	}
}

func (n *node) serve(_ any, stream grpc.ServerStream) error {
	sent := metadata.ValueFromIncomingContext(stream.Context(), "norikv-cluster-id")
	if !slices.Equal(sent, []string{n.cluster.Load().(string)}) {
		return status.Error(codes.Unavailable, "another cluster")
	}
	if err := stream.SendHeader(metadata.Pairs(readyHeader, strconv.FormatBool(!n.unready.Load()))); err != nil {
		return err
	}
	n.streams.Add(1)
	defer n.streams.Add(-1)
	results := make(chan *norikvpb.ResultFrame)
	go func() {
		for {
			frame := new(norikvpb.OperationFrame)
			if stream.RecvMsg(frame) != nil {
				return
			}
			n.origins.Store(frame, origin{results, stream.Context().Done()})
			n.frames <- frame
		}
	}()
	for {
		select {
		case response := <-n.results:
			if err := stream.SendMsg(response); err != nil {
				return err
			}
		case response := <-results:
			if err := stream.SendMsg(response); err != nil {
				return err
			}
		case <-n.cut:
			return status.Error(codes.Unavailable, "cut by the test")
		case <-stream.Context().Done():
			return nil
		}
	}
}

// nodeWatch is the node's side of a Kv.Watch stream.
type nodeWatch struct {
	grpc.ServerStream
	node    *node
	request *norikvpb.WatchRequest
	// end takes the stream's status.
	end chan error
}

func (n *node) serveWatch(_ any, stream grpc.ServerStream) error {
	watch := &nodeWatch{stream, n, new(norikvpb.WatchRequest), make(chan error, 1)}
	if err := stream.RecvMsg(watch.request); err != nil {
		return err
	}
	n.watches <- watch
	select {
	case err := <-watch.end:
		return err
	case <-stream.Context().Done():
		return nil
	}
}

type origin struct {
	results chan<- *norikvpb.ResultFrame
	ended   <-chan struct{}
}

// respond sends a result on the stream of the frame.
func (n *node) respond(frame *norikvpb.OperationFrame, result *norikvpb.ResultFrame) {
	from, ok := n.origins.Load(frame)
	if !ok {
		from = origin{results: n.results}
	}
	select {
	case from.(origin).results <- result:
	case <-from.(origin).ended:
	}
}

// answer responds to a frame with one transaction.
func (n *node) answer(frame *norikvpb.OperationFrame, response *norikvpb.TxnResponse) {
	n.value(frame, must(proto.Marshal(response)))
}

func (n *node) done(frame *norikvpb.OperationFrame) {
	response := &norikvpb.ResultFrame{Term: 1}
	for i, kind := range frame.Kinds {
		response.Ids = append(response.Ids, frame.FirstId+uint32(i))
		response.Statuses = append(response.Statuses, 0)
		response.Indexes = append(response.Indexes, 7)
		if kind == kindGet {
			response.Values = append(response.Values, []byte("value of "+string(frame.Keys[i])))
		}
	}
	n.respond(frame, response)
}

func (n *node) value(frame *norikvpb.OperationFrame, value []byte) {
	n.respond(frame, &norikvpb.ResultFrame{Ids: []uint32{frame.FirstId}, Statuses: []byte{0}, Indexes: []float64{6},
		Term: 1, Values: [][]byte{value}})
}

func (n *node) fail(frame *norikvpb.OperationFrame, detail *norikvpb.ErrorDetail) {
	n.respond(frame, &norikvpb.ResultFrame{Ids: []uint32{frame.FirstId}, Statuses: []byte{2}, Indexes: []float64{0},
		Errors: []*norikvpb.ErrorDetail{detail}})
}
