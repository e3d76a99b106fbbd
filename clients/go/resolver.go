package norikv

import (
	"context"
	"errors"
	"net"
	"slices"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/resolver"
)

// lookupInterval is the time between two lookups of a name, while its connection is not ready.
const lookupInterval = time.Second

// lookupHost is replaced by tests.
var lookupHost = func(ctx context.Context, host string) ([]string, error) {
	return net.DefaultResolver.LookupHost(ctx, host)
}

// nameResolver takes the place of gRPC's DNS resolver for one ClientConn. That one allows a lookup only every 30
// seconds, and backs off from failed ones for minutes, so it is late for a node that returns at a new address.
type nameResolver struct {
	address string
	// connection is set before gRPC calls Build, which it does for the first stream.
	connection *grpc.ClientConn
}

func (*nameResolver) Scheme() string { return "dns" }

func (r *nameResolver) Build(
	_ resolver.Target, client resolver.ClientConn, _ resolver.BuildOptions,
) (resolver.Resolver, error) {
	host, port, err := net.SplitHostPort(r.address)
	if err != nil {
		return nil, err
	}
	ctx, stop := context.WithCancel(context.Background())
	l := &lookups{stop: stop, wanted: make(chan struct{}, 1)}
	if net.ParseIP(host) != nil {
		// An error only means that gRPC would like another lookup.
		_ = client.UpdateState(stateOf([]string{host}, port))
	} else {
		go l.run(ctx, host, port, client, r.connection)
	}
	return l, nil
}

type lookups struct {
	stop   context.CancelFunc
	wanted chan struct{}
}

func (l *lookups) ResolveNow(resolver.ResolveNowOptions) { signal(l.wanted) }

func (l *lookups) Close() { l.stop() }

// run looks the host up until the connection is ready, and again when it is lost. Known addresses stay in use while
// DNS fails.
func (l *lookups) run(ctx context.Context, host, port string, client resolver.ClientConn, connection *grpc.ClientConn) {
	var known []string
	for {
		found, err := lookupHost(ctx, host)
		slices.Sort(found)
		failure, _ := errors.AsType[*net.DNSError](err)
		switch {
		case ctx.Err() != nil:
			return
		case err == nil && !slices.Equal(found, known), known == nil && failure != nil && failure.IsNotFound:
			known = found
			_ = client.UpdateState(stateOf(found, port))
		case err != nil && known == nil:
			client.ReportError(err)
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(lookupInterval):
		}
		if state := connection.GetState(); known != nil && (state == connectivity.Ready || state == connectivity.Idle) {
			select {
			case <-ctx.Done():
				return
			case <-l.wanted:
			}
		}
	}
}

func stateOf(hosts []string, port string) resolver.State {
	var state resolver.State
	for _, host := range hosts {
		state.Addresses = append(state.Addresses, resolver.Address{Addr: net.JoinHostPort(host, port)})
	}
	return state
}
