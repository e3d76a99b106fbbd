package norikv

import (
	"context"
	"errors"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const (
	// Larger frames add no throughput and delay the operations behind them.
	frameRows  = 512
	frameBytes = 128 << 10
	// A frame is sent after this many scheduler yields without a new operation.
	quietRounds = 3

	connectTimeout      = 3 * time.Second
	reconnectMin        = 50 * time.Millisecond
	reconnectMax        = time.Second
	windowBytes         = 4 << 20
	healthCheckInterval = time.Second
	healthCheckTimeout  = 2 * time.Second
	// Operations that wait for a new attempt after a refusal shorten the reconnect delay to this.
	hurriedDelay = 250 * time.Millisecond
	// IDs wrap before they overflow.
	idMax = 1<<32 - 1<<20
)

// pipeline is the Kv.Pipeline stream to one node, reopened whenever it ends.
//
// Each node has its own ClientConn. Streams are long-lived, so with one load-balanced ClientConn they would all stay on
// the node that responded first.
type pipeline struct {
	client     *Client
	address    string
	connection *grpc.ClientConn
	handshaker *handshaker
	// hurry shortens the wait for the next attempt.
	hurry chan struct{}
	// encoding is held while the values of operations are read, so that withdraw can wait for that to end.
	encoding sync.Mutex
	writer   frameWriter
	// frames counts received frames.
	frames atomic.Int64

	// Guarded by Client.mu.

	connected bool
	lastError error
	// refusal is the last error if waiting cannot help. tried means that an attempt has ended since refuseQueued.
	refusal *Error
	tried   bool
	// sent maps the ID of each in-flight row to its operation.
	sent   map[uint32]*operation
	nextID uint32
}

// Markers for abandoned rows. Their results still arrive, and the kind determines whether a result has a value.
var (
	abandonedRead  = &operation{rows: []row{{kind: kindGet}}}
	abandonedWrite = &operation{rows: []row{{kind: kindPut}}}
)

func newPipeline(client *Client, address string) (*pipeline, error) {
	sent := map[uint32]*operation{}
	p := &pipeline{client: client, address: address, hurry: make(chan struct{}, 1), sent: sent, nextID: 1}
	return p, p.dial()
}

// dial creates or replaces the ClientConn. It connects when a stream is opened.
func (p *pipeline) dial() error {
	security := p.client.security
	handshaker := newHandshaker(security.trust)
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(handshaker),
		grpc.WithPerRPCCredentials(security.bearerFor(p.address)),
		grpc.WithUserAgent("norikv-go"),
		grpc.WithNoProxy(),
		// Do not query DNS for a service config. Spread clients over the addresses of a host name.
		grpc.WithDisableServiceConfig(),
		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig": [{"pick_first": {"shuffleAddressList": true}}]}`),
		grpc.WithDisableRetry(),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff: backoff.Config{
				BaseDelay: reconnectMin, Multiplier: 1.6, Jitter: 0.2, MaxDelay: reconnectMax,
			},
			MinConnectTimeout: connectTimeout,
		}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: 10 * time.Second, Timeout: 3 * time.Second}),
		grpc.WithInitialWindowSize(windowBytes),
		grpc.WithInitialConnWindowSize(windowBytes),
	}
	connection, err := grpc.NewClient("dns:///"+p.address, append(options, security.dial...)...)
	if err != nil {
		return err
	}
	if p.connection != nil {
		p.connection.Close()
	}
	p.connection, p.handshaker = connection, handshaker
	return nil
}

// run keeps a stream open until ctx is done.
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
		p.lost(err, refusal)
		if refusal != nil && !isUnauthenticated {
			// The old ClientConn would repeat the failure until its own backoff ends.
			// dial fails only for invalid options, which Connect has ruled out.
			_ = p.dial()
		}
		if !p.pause(ctx, backoffOf(failures, reconnectMin, reconnectMax)) {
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

var pipelineDesc = &grpc.StreamDesc{StreamName: "Pipeline", ClientStreams: true, ServerStreams: true}

// serve opens a stream and sends operations until it ends. It reports whether the node responded. The error is an
// [*Error] if the cause is the token or TLS.
func (p *pipeline) serve(ctx context.Context) (bool, error) {
	ctx, err := p.client.security.authorize(ctx)
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	connectTimer := time.AfterFunc(connectTimeout, func() {
		cancel(fmt.Errorf("no response within %v", connectTimeout))
	})
	defer connectTimer.Stop()
	stream, err := p.connection.NewStream(ctx, pipelineDesc, "/norikv.v1.Kv/Pipeline")
	if err != nil {
		if refusal := p.handshaker.refusal.Load(); refusal != nil {
			return false, refusal
		}
		return false, p.reasonOf(ctx, err)
	}
	// Another address of the host name may have failed its handshake.
	p.handshaker.refusal.Store(nil)
	header, err := stream.Header()
	if err == nil && header == nil {
		err = stream.RecvMsg(new(norikvpb.ResultFrame))
	}
	if err != nil || !connectTimer.Stop() {
		return false, p.reasonOf(ctx, err)
	}
	p.client.mu.Lock()
	p.connected, p.refusal = true, nil
	p.client.hasConnected, p.client.refused = true, false
	p.client.mu.Unlock()
	p.client.decideOnce.Do(func() { close(p.client.decided) })

	go p.watch(ctx, p.connection, cancel)
	received := make(chan error, 1)
	go func() {
		received <- p.receive(stream)
		cancel(nil)
	}()
	err = p.send(ctx, stream)
	cancel(err)
	if end := <-received; err == nil {
		err = end
	}
	return true, p.reasonOf(ctx, err)
}

// send sends queued operations. It returns only encoding errors; receive reports the end of the stream.
func (p *pipeline) send(ctx context.Context, stream grpc.ClientStream) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-p.client.wake:
		}
		p.client.gather()
		message, err := p.nextFrame(stream)
		if err != nil {
			return err
		}
		if message != nil && stream.SendMsg(message) != nil {
			return nil
		}
	}
}

// gather yields until the queue stops growing, so that concurrent operations share a frame. Callers woken by one result
// frame tend to submit together, and a node needs only one fsync for writes that arrive together.
func (c *Client) gather() {
	before := int64(0)
	for quiet := 0; quiet < quietRounds; quiet++ {
		runtime.Gosched()
		if now := c.queued.Load(); now != before {
			before, quiet = now, 0
		}
	}
}

// nextFrame encodes the next frame. It returns nil if the queue is empty.
func (p *pipeline) nextFrame(stream grpc.ClientStream) (*grpc.PreparedMsg, error) {
	p.encoding.Lock()
	defer p.encoding.Unlock()
	now := time.Now()
	operations, floor := p.take(now)
	if len(operations) == 0 {
		return nil, nil
	}
	message := new(grpc.PreparedMsg)
	return message, message.Encode(stream, p.writer.write(operations, p.client.identity.id[:], floor, now))
}

// take dequeues as many operations as fit in a frame.
func (p *pipeline) take(now time.Time) (operations []*operation, floor uint64) {
	c := p.client
	c.mu.Lock()
	defer c.mu.Unlock()
	rows, bytes := 0, 0
	if p.nextID > idMax {
		p.nextID = 1
	}
	for o := c.queue.head; o != nil; o = c.queue.head {
		size := o.bytes()
		if rows > 0 && (rows+len(o.rows) > frameRows || bytes+size > frameBytes) {
			// Another pipeline can send the rest.
			c.signal()
			break
		}
		c.dequeue(o)
		o.sentAt(now)
		o.pipeline, o.id, o.left = p, p.nextID, len(o.rows)
		for range o.rows {
			p.sent[p.nextID] = o
			p.nextID++
		}
		operations = append(operations, o)
		rows += len(o.rows)
		bytes += size
	}
	return operations, c.identity.first
}

func (p *pipeline) receive(stream grpc.ClientStream) error {
	for {
		frame := new(norikvpb.ResultFrame)
		if err := stream.RecvMsg(frame); err != nil {
			return err
		}
		p.frames.Add(1)
		if err := p.read(frame); err != nil {
			return err
		}
	}
}

// watch ends the stream if the node stops responding while operations are in flight, so that they fail over. The node
// may be hung or partitioned, and gRPC's keepalive would detect that after most deadlines have passed.
func (p *pipeline) watch(ctx context.Context, connection *grpc.ClientConn, end context.CancelCauseFunc) {
	ticks := time.NewTicker(healthCheckInterval)
	defer ticks.Stop()
	for before := int64(-1); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticks.C:
		}
		p.client.mu.Lock()
		inFlight := len(p.sent) > 0
		p.client.mu.Unlock()
		now := p.frames.Load()
		if !inFlight || now != before {
			before = now
			continue
		}
		// Any response proves that the node is alive, even Unimplemented.
		bounded, cancel := context.WithTimeout(ctx, healthCheckTimeout)
		_, err := healthpb.NewHealthClient(connection).Check(bounded, new(healthpb.HealthCheckRequest))
		cancel()
		if status.Code(err) == codes.DeadlineExceeded && p.frames.Load() == now {
			end(errUnresponsive)
			return
		}
	}
}

var errUnresponsive = errors.New("the node stopped responding")

var errMalformed = errors.New("the node sent a malformed result frame")

// read delivers the results of a frame to their operations.
func (p *pipeline) read(frame *norikvpb.ResultFrame) error {
	values, failures := frame.Values, frame.Errors
	if len(frame.Statuses) != len(frame.Ids) || len(frame.Indexes) != len(frame.Ids) ||
		(len(frame.Terms) != 0 && len(frame.Terms) != len(frame.Ids)) {
		return errMalformed
	}
	c := p.client
	var completed []*call
	c.mu.Lock()
	// Deferred, so that completed calls are notified even if the frame is malformed.
	defer func() {
		c.mu.Unlock()
		notify(completed)
	}()
	for i, id := range frame.Ids {
		o := p.sent[id]
		if o == nil {
			return errMalformed
		}
		delete(p.sent, id)
		isAwaited := o != abandonedRead && o != abandonedWrite
		var r *row
		if isAwaited {
			r = &o.rows[id-o.id]
			o.left--
		}
		switch status := frame.Statuses[i]; {
		case status > 1:
			if len(failures) == 0 {
				return errMalformed
			}
			if isAwaited {
				o.failure = fromDetail(failures[0])
			}
			failures = failures[1:]
		case status == 0 && !o.isWrite():
			if len(values) == 0 {
				return errMalformed
			}
			if isAwaited {
				r.payload = values[0]
			}
			values = values[1:]
			fallthrough
		default:
			if isAwaited {
				term := uint64(frame.Term)
				if len(frame.Terms) > 0 {
					term = uint64(frame.Terms[i])
				}
				r.found, r.version = status == 0, Version{term, uint64(frame.Indexes[i])}
			}
		}
		if isAwaited && o.left == 0 {
			completed = c.settle(o, o.failure, completed)
		}
	}
	return nil
}

// lost fails the in-flight attempts, so that their callers retry.
func (p *pipeline) lost(err error, refusal *Error) {
	c := p.client
	var completed []*call
	c.mu.Lock()
	p.connected = false
	p.lastError, p.refusal, p.tried = err, refusal, true
	failure := errClosed
	if !c.closed {
		message := fmt.Sprintf("The connection to %s was lost: %v", p.address, err)
		failure = &Error{Code: ErrUnavailable, Message: message}
	}
	for _, o := range p.sent {
		if o != abandonedRead && o != abandonedWrite && !o.settled {
			o.ambiguous = o.isWrite()
			completed = c.settle(o, failure, completed)
		}
	}
	clear(p.sent)
	completed = c.refuseQueued(completed)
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
