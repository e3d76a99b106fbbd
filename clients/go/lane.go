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

	connectTimeout = 3 * time.Second
	reconnectMin   = 50 * time.Millisecond
	reconnectMax   = time.Second
	windowBytes    = 4 << 20
	silenceMax     = time.Second
	answerMax      = 2 * time.Second
	// IDs wrap before they overflow.
	idMax = 1<<32 - 1<<20
)

// pipeline is the Kv.Pipeline stream to one node, reopened whenever it ends.
//
// Each node has its own ClientConn. Streams are long-lived, so with one load-balanced ClientConn they would all stay on
// the node that responded first.
type lane struct {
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
	forgottenRead  = &operation{rows: []row{{kind: kindGet}}}
	forgottenWrite = &operation{rows: []row{{kind: kindPut}}}
)

func newLane(client *Client, address string, more []grpc.DialOption) (*lane, error) {
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithUserAgent("norikv-go"),
		grpc.WithNoProxy(),
		// Do not query DNS for a service config. Spread clients over the addresses of a host name.
		grpc.WithDisableServiceConfig(),
		grpc.WithDefaultServiceConfig(`{"loadBalancingConfig": [{"pick_first": {"shuffleAddressList": true}}]}`),
		grpc.WithDisableRetry(),
		grpc.WithConnectParams(grpc.ConnectParams{
			Backoff:           backoff.Config{BaseDelay: reconnectMin, Multiplier: 1.6, Jitter: 0.2, MaxDelay: reconnectMax},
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
	return &lane{client: client, address: address, connection: connection, sent: map[uint32]*operation{}, nextID: 1}, nil
}

// run keeps a stream open until ctx is done.
func (l *lane) run(ctx context.Context) {
	for failures := 0; ; failures++ {
		worked, err := l.serve(ctx)
		if worked {
			failures = 0
		}
		l.lost(err)
		select {
		case <-ctx.Done():
			return
		case <-time.After(backoffOf(failures, reconnectMin, reconnectMax)):
		}
	}
}

var pipeline = &grpc.StreamDesc{StreamName: "Pipeline", ClientStreams: true, ServerStreams: true}

// serve opens a stream and sends operations until it ends. It reports whether the node responded.
func (l *lane) serve(ctx context.Context) (bool, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	patience := time.AfterFunc(connectTimeout, func() { cancel(fmt.Errorf("no response within %v", connectTimeout)) })
	defer patience.Stop()
	stream, err := l.connection.NewStream(ctx, pipeline, "/norikv.v1.Kv/Pipeline")
	if err != nil {
		return false, reasonOf(ctx, err)
	}
	header, err := stream.Header()
	if err == nil && header == nil {
		err = stream.RecvMsg(new(norikvpb.ResultFrame))
	}
	if err != nil || !patience.Stop() {
		return false, reasonOf(ctx, err)
	}
	l.client.mu.Lock()
	l.connected = true
	l.client.mu.Unlock()
	l.client.readyOnce.Do(func() { close(l.client.ready) })

	go l.watch(ctx, cancel)
	received := make(chan error, 1)
	go func() {
		received <- l.receive(stream)
		cancel(nil)
	}()
	err = l.send(ctx, stream)
	cancel(err)
	if end := <-received; err == nil {
		err = end
	}
	return true, reasonOf(ctx, err)
}

// send sends queued operations. It returns only encoding errors; receive reports the end of the stream.
func (l *lane) send(ctx context.Context, stream grpc.ClientStream) error {
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-l.client.wake:
		}
		l.client.gather()
		message, err := l.nextFrame(stream)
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
func (l *lane) nextFrame(stream grpc.ClientStream) (*grpc.PreparedMsg, error) {
	l.encoding.Lock()
	defer l.encoding.Unlock()
	now := time.Now()
	operations, floor := l.take(now)
	if len(operations) == 0 {
		return nil, nil
	}
	message := new(grpc.PreparedMsg)
	return message, message.Encode(stream, l.writer.write(operations, l.client.identity.id[:], floor, now))
}

// take dequeues as many operations as fit in a frame.
func (l *lane) take(now time.Time) (operations []*operation, floor uint64) {
	c := l.client
	c.mu.Lock()
	defer c.mu.Unlock()
	rows, bytes := 0, 0
	if l.nextID > idMax {
		l.nextID = 1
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
		o.lane, o.id, o.left = l, l.nextID, len(o.rows)
		for range o.rows {
			l.sent[l.nextID] = o
			l.nextID++
		}
		operations = append(operations, o)
		rows += len(o.rows)
		bytes += size
	}
	return operations, c.identity.first
}

func (l *lane) receive(stream grpc.ClientStream) error {
	for {
		frame := new(norikvpb.ResultFrame)
		if err := stream.RecvMsg(frame); err != nil {
			return err
		}
		l.frames.Add(1)
		if err := l.read(frame); err != nil {
			return err
		}
	}
}

// watch ends the stream if the node stops responding while operations are in flight, so that they fail over. The node
// may be hung or partitioned, and gRPC's keepalive would detect that after most deadlines have passed.
func (l *lane) watch(ctx context.Context, end context.CancelCauseFunc) {
	ticks := time.NewTicker(silenceMax)
	defer ticks.Stop()
	for before := int64(-1); ; {
		select {
		case <-ctx.Done():
			return
		case <-ticks.C:
		}
		l.client.mu.Lock()
		owes := len(l.sent) > 0
		l.client.mu.Unlock()
		now := l.frames.Load()
		if !owes || now != before {
			before = now
			continue
		}
		// Any response proves that the node is alive, even Unimplemented.
		bounded, cancel := context.WithTimeout(ctx, answerMax)
		_, err := healthpb.NewHealthClient(l.connection).Check(bounded, new(healthpb.HealthCheckRequest))
		cancel()
		if status.Code(err) == codes.DeadlineExceeded && l.frames.Load() == now {
			end(errSilent)
			return
		}
	}
}

var errSilent = errors.New("the node stopped responding")

var errMalformed = errors.New("the node sent a malformed result frame")

// read delivers the results of a frame to their operations.
func (l *lane) read(frame *norikvpb.ResultFrame) error {
	values, failures := frame.Values, frame.Errors
	if len(frame.Statuses) != len(frame.Ids) || len(frame.Indexes) != len(frame.Ids) ||
		(len(frame.Terms) != 0 && len(frame.Terms) != len(frame.Ids)) {
		return errMalformed
	}
	c := l.client
	var over []*call
	c.mu.Lock()
	// Deferred, so that completed calls are notified even if the frame is malformed.
	defer func() {
		c.mu.Unlock()
		tell(over)
	}()
	for i, id := range frame.Ids {
		o := l.sent[id]
		if o == nil {
			return errMalformed
		}
		delete(l.sent, id)
		isKnown := o != forgottenRead && o != forgottenWrite
		var r *row
		if isKnown {
			r = &o.rows[id-o.id]
			o.left--
		}
		switch status := frame.Statuses[i]; {
		case status > 1:
			if len(failures) == 0 {
				return errMalformed
			}
			if isKnown {
				o.failure = fromDetail(failures[0])
			}
			failures = failures[1:]
		case status == 0 && !o.isWrite():
			if len(values) == 0 {
				return errMalformed
			}
			if isKnown {
				r.answer = values[0]
			}
			values = values[1:]
			fallthrough
		default:
			if isKnown {
				term := uint64(frame.Term)
				if len(frame.Terms) > 0 {
					term = uint64(frame.Terms[i])
				}
				r.found, r.version = status == 0, Version{term, uint64(frame.Indexes[i])}
			}
		}
		if isKnown && o.left == 0 {
			over = c.settle(o, o.failure, over)
		}
	}
	return nil
}

// lost fails the in-flight attempts, so that their callers retry.
func (l *lane) lost(err error) {
	c := l.client
	var over []*call
	c.mu.Lock()
	l.connected = false
	l.lastError = err
	failure := errClosed
	if !c.closed {
		failure = &Error{Code: ErrUnavailable, Message: fmt.Sprintf("The connection to %s was lost: %v", l.address, err)}
	}
	for _, o := range l.sent {
		if o != forgottenRead && o != forgottenWrite && !o.settled {
			o.doubtful = o.isWrite()
			over = c.settle(o, failure, over)
		}
	}
	clear(l.sent)
	c.mu.Unlock()
	tell(over)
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
