package norikv

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
)

// This file decides whether a pipeline may leave gRPC, and opens its second connection.

const (
	// upgradeNoticesHeader makes a node offer the upgrade on a busy stream.
	upgradeNoticesHeader = "norikv-upgrade-notices"
	upgradeOfferHeader   = "norikv-upgrade-offer"
	// The offers of an address are ignored for this long after an upgrade that has delivered no result.
	upgradeRefusalTime = 10 * time.Minute
)

// WithoutPipelineUpgrade keeps all operations on gRPC. By default, a busy client moves them to a second, faster
// connection to the same port, unless it has dial options.
func WithoutPipelineUpgrade() Option { return func(s *settings) { s.staysOnGRPC = true } }

// mayUpgrade is false with any dial option, because those are opaque: each could be a dialer or an interceptor.
// Proxy variables do not matter, because the gRPC connection ignores them too.
func (p *pipeline) mayUpgrade() bool {
	security := p.client.security
	return !security.staysOnGRPC && len(security.dial) == 0
}

// authority is the address that the program has named. A worker has that of its endpoint.
func (p *pipeline) authority() string { return cmp.Or(p.endpoint, p).address }

// beginUpgrade reports whether to take an offer.
func (p *pipeline) beginUpgrade() bool {
	c := p.client
	c.mu.Lock()
	defer c.mu.Unlock()
	if failed, ok := c.failedUpgrades[p.address]; ok && time.Since(failed) < upgradeRefusalTime {
		return false
	}
	p.suspectUpgrade()
	return true
}

// suspectUpgrade counts the upgrade as failed until forgiveUpgrade. The caller of either holds core.mu.
func (p *pipeline) suspectUpgrade() { p.client.failedUpgrades[p.address] = time.Now() }

func (p *pipeline) forgiveUpgrade() { delete(p.client.failedUpgrades, p.address) }

// dialBeside connects to the IP address of the stream, because a host name may also lead to other nodes.
func (p *pipeline) dialBeside(ctx context.Context, stream grpc.ClientStream) (*socketCarrier, error) {
	node, ok := peer.FromContext(stream.Context())
	if !ok || node.Addr == nil {
		return nil, errUpgradeRefused
	}
	var config *tls.Config
	if trust := p.client.security.trust; trust != nil {
		var problem error
		if config, problem = trust.current(); config == nil {
			return nil, problem
		}
		config.ServerName, config.NextProtos = cmp.Or(config.ServerName, p.authority()), []string{"http/1.1"}
		if config.CipherSuites == nil {
			// gRPC allows only these for TLS 1.2.
			for _, suite := range tls.CipherSuites() {
				if !strings.Contains(suite.Name, "_CBC_") {
					config.CipherSuites = append(config.CipherSuites, suite.ID)
				}
			}
		}
		if host, _, err := net.SplitHostPort(config.ServerName); err == nil {
			config.ServerName = host
		}
	}
	raw, err := new(net.Dialer).DialContext(ctx, "tcp", node.Addr.String())
	if err != nil {
		return nil, err
	}
	return newSocketCarrier(ctx, raw, config), nil
}

// upgradeRequest repeats the headers and the token of the stream. gRPC has sent that token to the same address with the
// same TLS settings, so bearer has already allowed it.
func (p *pipeline) upgradeRequest(stream grpc.ClientStream, offer uint32) string {
	var request strings.Builder
	add := func(name string, value any) { fmt.Fprintf(&request, "%s: %v\r\n", name, value) }
	request.WriteString("GET " + pipelineMethod + " HTTP/1.1\r\n")
	add("host", p.authority())
	add("connection", "upgrade")
	add("upgrade", upgradeProtocol)
	add("user-agent", userAgent)
	add(upgradeOfferHeader, offer)
	headers, _ := metadata.FromOutgoingContext(stream.Context())
	headers.Delete(upgradeNoticesHeader)
	for name, values := range headers {
		add(name, values[0])
	}
	if token, ok := stream.Context().Value(tokenKey{}).(func() string); ok {
		add("authorization", "Bearer "+token())
	}
	return request.String() + "\r\n"
}
