package norikv

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"
)

const (
	connectTimeout = 3 * time.Second
	reconnectMin   = 50 * time.Millisecond
	reconnectMax   = time.Second
	windowBytes    = 4 << 20
	userAgent      = "norikv-go"
	// A connection that has been quiet for keepaliveAfter is pinged, and closed if it stays so for keepaliveTimeout.
	keepaliveAfter   = 10 * time.Second
	keepaliveTimeout = 3 * time.Second
	// A firewall may block a worker's port for good, and operations do not wait for it.
	workerReconnectMax = 5 * time.Second
	// Operations that wait for a new attempt after a refusal shorten the reconnect delay to this.
	hurriedDelay = 250 * time.Millisecond
)

// dial creates or replaces the ClientConn. It connects when a stream is opened.
func (p *pipeline) dial() error {
	handshaker := newHandshaker(p.client.security.trust, &p.received)
	connection, err := p.newConnection(handshaker, windowBytes)
	if err != nil {
		return err
	}
	if p.connection != nil {
		p.connection.Close()
	}
	p.connection, p.handshaker = connection, handshaker
	return nil
}

func (p *pipeline) newConnection(handshaker *handshaker, streamWindowBytes int32) (*grpc.ClientConn, error) {
	security := p.client.security
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(handshaker),
		grpc.WithPerRPCCredentials(security.bearerFor(p.address)),
		grpc.WithUserAgent(userAgent),
		grpc.WithNoProxy(),
		// Do not query DNS for a service config. Spread clients over the addresses of a host name.
		grpc.WithDisableServiceConfig(),
		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig": [{"pick_first": {"shuffleAddressList": true}}]}`),
		grpc.WithDisableRetry(),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{
				BaseDelay: reconnectMin, Multiplier: 1.6, Jitter: 0.2, MaxDelay: p.reconnectMax(),
			},
			MinConnectTimeout: connectTimeout,
		}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: keepaliveAfter, Timeout: keepaliveTimeout}),
		grpc.WithInitialWindowSize(streamWindowBytes),
		grpc.WithInitialConnWindowSize(windowBytes),
	}
	if p.endpoint != nil {
		target, resolver := p.workerTarget()
		return grpc.NewClient(target, append(append(options, resolver), security.dial...)...)
	}
	// The first resolver of a scheme counts, so one among the application's options wins.
	names := &nameResolver{address: p.address}
	var err error
	names.connection, err = grpc.NewClient("dns:///"+p.address,
		append(append(options, security.dial...), grpc.WithResolvers(names))...)
	return names.connection, err
}

func (p *pipeline) reconnectMax() time.Duration {
	if p.endpoint != nil {
		return workerReconnectMax
	}
	return reconnectMax
}

// run keeps a stream open until ctx is done, or until another pipeline serves the address.
func (p *pipeline) run(ctx context.Context) {
	wasUnauthenticated := false
	for failures := 0; ; failures++ {
		worked, err := p.serve(ctx)
		refusal, _ := errors.AsType[*Error](err)
		isUnauthenticated := refusal != nil && refusal.Code == ErrUnauthenticated
		if refusal != nil {
			err = errors.New(refusal.Message)
		}
		// A rejected token is a refusal only after it was fetched and rejected once more.
		if worked || (isUnauthenticated && !wasUnauthenticated) {
			failures, refusal = 0, nil
		}
		wasUnauthenticated = isUnauthenticated
		p.lost(err, refusal, worked)
		if p.leave() {
			return
		}
		if refusal != nil && !isUnauthenticated {
			// The old ClientConn would repeat a TLS failure until its own backoff ends, or stay with a foreign node.
			// dial fails only for invalid options, which Connect has ruled out.
			_ = p.dial()
		}
		if !p.pause(ctx, backoffOf(failures, reconnectMin, p.reconnectMax())) {
			return
		}
	}
}

// pause waits before the next attempt. It returns false if ctx is done.
func (p *pipeline) pause(ctx context.Context, delay time.Duration) bool {
	start := time.Now()
	timer := time.NewTimer(delay)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return false
		case <-timer.C:
			return ctx.Err() == nil
		case <-p.hurry:
			timer.Reset(min(delay, hurriedDelay) - time.Since(start))
		}
	}
}

// opened makes the pipeline available for operations. It returns false if the client was closed, or has adopted a
// successor, since the handshake, or if this is a candidate that is no longer needed.
func (p *pipeline) opened(cluster clusterID, end context.CancelCauseFunc, roundTrip time.Duration) bool {
	c := p.client
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.closed || cluster != c.cluster || (p.replaces != nil && !p.takeOver()) {
		return false
	}
	p.roundTrip, p.owed, p.isStalled, p.lacksQuorum = roundTrip, 0, false, false
	p.end, p.lastError, p.refusal, p.tried, p.distance = end, nil, nil, false, distance{}
	p.setState(healthy)
	c.hasConnected, c.refused = true, false
	c.decide()
	p.reportFirstAttempt()
	return true
}

// lost fails the in-flight attempts, so that their callers retry. worked means that the stream had been open.
func (p *pipeline) lost(err error, refusal *Error, worked bool) {
	c := p.client
	var completed []*call
	c.mu.Lock()
	p.setState(disconnected)
	if p.candidate != nil {
		p.candidate.cancel()
		p.candidate = nil
	}
	p.lastError, p.refusal, p.tried, p.claims, p.role, p.upgraded = err, refusal, !worked, nil, 0, nil
	failure := errClosed
	if !c.closed {
		message := fmt.Sprintf("The connection to %s was lost: %v", p.address, err)
		failure = &Error{Code: ErrUnavailable, Message: message}
	}
	for id, o := range p.sent {
		if o.pipeline == p {
			completed = c.settle(o, failure, completed)
		} else if len(o.overdue) > 0 {
			// The attempt will get no result, but may have been applied.
			o.endOverdue(attempt{p, id}, &Error{Code: commitTimeout})
		}
	}
	clear(p.sent)
	p.checkRoom()
	completed = c.refuseQueued(completed)
	p.reportFirstAttempt()
	c.mu.Unlock()
	notify(completed)
}

// reasonOf shortens a gRPC error for use in the message of an operation.
func (p *pipeline) reasonOf(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, context.Canceled) {
		return cause
	}
	text := status.Convert(err).Message()
	if status.Code(err) == codes.Unauthenticated {
		return p.client.security.rejected(text)
	}
	if strings.Contains(text, "server preface") {
		return errors.New("not a gRPC endpoint; it may be a node's HTTP port (8080 by default)")
	}
	if strings.Contains(text, "produced zero addresses") {
		return errors.New("no such host")
	}
	if _, after, found := strings.Cut(text, "Error while dialing: "); found {
		text = strings.TrimSuffix(after, `"`)
		if _, reason, found := strings.Cut(text, ": connect: "); found {
			text = reason
		}
	}
	return errors.New(text)
}
