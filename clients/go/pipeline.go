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
	"google.golang.org/grpc/credentials/insecure"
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
	// encoding is held while the values of operations are read, so that withdraw can wait for that to end.
	encoding sync.Mutex
	writer   frameWriter
	// frames counts received frames.
	frames atomic.Int64

	// Guarded by Client.mu.

	connected bool
	lastError error
	// sent maps the ID of each in-flight row to its operation.
	sent   map[uint32]*operation
	nextID uint32
}

// Markers for abandoned rows. Their results still arrive, and the kind determines whether a result has a value.
var (
	abandonedRead  = &operation{rows: []row{{kind: kindGet}}}
	abandonedWrite = &operation{rows: []row{{kind: kindPut}}}
)

func newPipeline(client *Client, address string, more []grpc.DialOption) (*pipeline, error) {
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()),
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
	connection, err := grpc.NewClient("dns:///"+address, append(options, more...)...)
	if err != nil {
		return nil, err
	}
	sent := map[uint32]*operation{}
	return &pipeline{client: client, address: address, connection: connection, sent: sent, nextID: 1}, nil
}

// run keeps a stream open until ctx is done.
func (p *pipeline) run(ctx context.Context) {
	for failures := 0; ; failures++ {
		worked, err := p.serve(ctx)
		if worked {
			failures = 0
		}
		p.lost(err)
		select {
		case <-ctx.Done():
			return
		case <-time.After(backoffOf(failures, reconnectMin, reconnectMax)):
		}
	}
}

var pipelineDesc = &grpc.StreamDesc{StreamName: "Pipeline", ClientStreams: true, ServerStreams: true}

// serve opens a stream and sends operations until it ends. It reports whether the node responded.
func (p *pipeline) serve(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	connectTimer := time.AfterFunc(connectTimeout, func() {
		cancel(fmt.Errorf("no response within %v", connectTimeout))
	})
	defer connectTimer.Stop()
	stream, err := p.connection.NewStream(ctx, pipelineDesc, "/norikv.v1.Kv/Pipeline")
	if err != nil {
		return false, reasonOf(ctx, err)
	}
	header, err := stream.Header()
	if err == nil && header == nil {
		err = stream.RecvMsg(new(norikvpb.ResultFrame))
	}
	if err != nil || !connectTimer.Stop() {
		return false, reasonOf(ctx, err)
	}
	p.client.mu.Lock()
	p.connected = true
	p.client.mu.Unlock()
	p.client.readyOnce.Do(func() { close(p.client.ready) })

	go p.watch(ctx, cancel)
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
	return true, reasonOf(ctx, err)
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
func (p *pipeline) watch(ctx context.Context, end context.CancelCauseFunc) {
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
		_, err := healthpb.NewHealthClient(p.connection).Check(bounded, new(healthpb.HealthCheckRequest))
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
func (p *pipeline) lost(err error) {
	c := p.client
	var completed []*call
	c.mu.Lock()
	p.connected = false
	p.lastError = err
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
	c.mu.Unlock()
	notify(completed)
}

// reasonOf shortens a gRPC error for use in the message of an operation.
func reasonOf(ctx context.Context, err error) error {
	if cause := context.Cause(ctx); cause != nil && !errors.Is(cause, context.Canceled) {
		return cause
	}
	text := status.Convert(err).Message()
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
