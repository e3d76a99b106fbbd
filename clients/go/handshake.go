package norikv

import (
	"context"
	"errors"
	"fmt"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const pipelineMethod = "/norikv.v1.Kv/Pipeline"

// A node with a lower revision would ignore fields of this client's requests.
const protocolRevision = 5

// clusterHeader makes a node of another cluster refuse a stream. gRPC or a load balancer may open the stream on another
// connection than the one on which the client has read the ID.
const clusterHeader = "norikv-cluster-id"

const (
	// quorumNoticesHeader makes a node report on the stream whether it can reach a quorum.
	quorumNoticesHeader = "norikv-quorum-notices"
	// roleNoticesHeader makes it report its role.
	roleNoticesHeader = "norikv-role-notices"
	// readyHeader is in the response to such a stream.
	readyHeader = "norikv-ready"
	// quorumHeader is in the response to a health check while the node cannot.
	quorumHeader = "norikv-quorum"
)

var (
	viewsDesc    = &grpc.StreamDesc{StreamName: "WatchCluster", ServerStreams: true}
	pipelineDesc = &grpc.StreamDesc{StreamName: "Pipeline", ClientStreams: true, ServerStreams: true}

	errNoResponse = fmt.Errorf("no response within %v", connectTimeout)
	errNoView     = errors.New("the node has not reported its cluster; it is starting or has stopped responding")
)

// accepted is a node's response to a new stream.
type accepted struct {
	header    metadata.MD
	roundTrip time.Duration
}

// open verifies the node's cluster, opens a stream and makes the pipeline available. It also returns the views.
// end cancels ctx.
func (p *pipeline) open(ctx context.Context, end context.CancelCauseFunc) (grpc.ClientStream, *viewStream, error) {
	timer := time.AfterFunc(connectTimeout, func() { end(errNoResponse) })
	defer timer.Stop()
	views, err := p.openViews(ctx)
	if err == nil {
		err = p.verify(views.cluster)
	}
	if err != nil {
		return nil, nil, err
	}
	views.apply(views.latest)
	headers := metadata.AppendToOutgoingContext(ctx,
		clusterHeader, views.cluster.String(), quorumNoticesHeader, "1", roleNoticesHeader, "1")
	if p.mayUpgrade() {
		headers = metadata.AppendToOutgoingContext(headers, upgradeNoticesHeader, "1")
	}
	stream, response, err := hedged(headers, func(ctx context.Context) (grpc.ClientStream, error) {
		return p.connection.NewStream(ctx, pipelineDesc, pipelineMethod)
	}, func(stream grpc.ClientStream) (accepted, error) {
		start := time.Now()
		header, err := stream.Header()
		if err == nil && header == nil {
			err = stream.RecvMsg(new(norikvpb.ResultFrame))
		}
		return accepted{header, time.Since(start)}, err
	})
	if err != nil {
		return nil, nil, p.reasonOf(ctx, err)
	}
	header, roundTrip := response.header, response.roundTrip
	if err := p.checkCandidate(header[readyHeader]); err != nil {
		return nil, nil, err
	}
	if !timer.Stop() {
		return nil, nil, errNoResponse
	}
	if !p.opened(views.cluster, end, roundTrip) {
		return nil, nil, fmt.Errorf("the client has left cluster %v", views.cluster)
	}
	return stream, views, nil
}

// openViews opens Meta.WatchCluster and reads the first view. A node sends none until it has joined a cluster.
func (p *pipeline) openViews(ctx context.Context) (*viewStream, error) {
	stream, response, err := hedged(ctx, p.requestViews,
		func(stream grpc.ClientStream) (*norikvpb.WatchClusterResponse, error) {
			response := new(norikvpb.WatchClusterResponse)
			return response, stream.RecvMsg(response)
		})
	if refusal := p.handshaker.refusal.Load(); stream == nil && refusal != nil {
		return nil, refusal
	}
	if stream != nil && context.Cause(ctx) == errNoResponse {
		return nil, errNoView
	} else if err != nil {
		return nil, p.reasonOf(ctx, err)
	}
	id := response.GetView().GetClusterId()
	if len(id) != clusterIDBytes {
		return nil, fmt.Errorf("the node reported a cluster ID of %d bytes instead of %d", len(id), clusterIDBytes)
	}
	if revision := response.View.ProtocolRevision; revision < protocolRevision {
		return nil, &Error{Code: ErrClusterMismatch, Message: fmt.Sprintf(
			"%s has protocol revision %d, and this client needs %d. Upgrade the nodes first",
			p.address, revision, protocolRevision)}
	}
	return &viewStream{pipeline: p, ctx: ctx, stream: stream, cluster: clusterID(id), latest: response.View}, nil
}

// requestViews waits for the connection, and calls Meta.WatchCluster.
func (p *pipeline) requestViews(ctx context.Context) (grpc.ClientStream, error) {
	stream, err := p.connection.NewStream(ctx, viewsDesc, "/norikv.v1.Meta/WatchCluster")
	if err != nil {
		return nil, err
	}
	// Another address of the host name may have failed its TLS handshake.
	p.handshaker.refusal.Store(nil)
	p.client.mu.Lock()
	if p.refusal == nil {
		p.lastError = errNoView
	}
	p.client.mu.Unlock()
	// RecvMsg reports why a send has failed.
	_ = stream.SendMsg(new(norikvpb.WatchClusterRequest))
	return stream, nil
}
