package norikv

import (
	"context"
	"fmt"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const (
	// Larger frames add no throughput and delay the operations behind them.
	frameRows  = 512
	frameBytes = 128 << 10
	// Beyond these, operations stay in the client's queue, where a timeout means that they were not applied. A small
	// node reads about 6 MiB of a stream, and can neither run nor refuse what lies behind that.
	unansweredRowsMax  = 4096
	unansweredBytesMax = 4 << 20
	// A frame is sent after this many scheduler yields without a new operation.
	quietRounds = 3
	// IDs wrap before they overflow.
	idMax = 1<<32 - 1<<20
)

// pipeline is the Kv.Pipeline stream to one node or worker, reopened whenever it ends.
//
// Each node has its own ClientConn. Streams are long-lived, so with one load-balanced ClientConn they would all stay on
// the node that responded first.
type pipeline struct {
	client  *core
	address string
	// endpoint is the pipeline through which the client has found this worker. It is nil for a configured address.
	endpoint   *pipeline
	connection *grpc.ClientConn
	handshaker *handshaker
	// watchPool holds the endpoint's connections for watches. It and watches pass to a replacement.
	watchPool *watchPool
	// reportFirstAttempt tells Connect that the first attempt to open a stream has ended.
	reportFirstAttempt func()
	// hurry shortens the wait for the next attempt. wake wakes the sender, busy the monitor, and measuring measure.
	hurry, wake, busy, measuring chan struct{}
	// encoding is held while the values of operations are read, so that a caller can wait for that to end.
	encoding sync.Mutex
	writer   frameWriter
	taken    []*operation
	// received counts the bytes read from the gRPC connection, plus one for each frame.
	received atomic.Int64
	// preferred means that the pipeline takes from the shared queue. It is written under core.mu.
	preferred atomic.Bool
	// isFull means that the pipeline takes no new operations until results arrive. It is written under core.mu.
	isFull atomic.Bool

	// Guarded by core.mu.

	health
	replacement
	// end ends the open stream.
	end       context.CancelCauseFunc
	lastError error
	// upgraded is the socket that has taken the place of the gRPC stream (carriers.go), or nil.
	upgraded *socketCarrier
	// refusal is the last error if waiting cannot help. tried means that an attempt has failed since refuseQueued.
	refusal *Error
	tried   bool
	// reported is the cluster that the node last reported, and warned the foreign cluster that was last logged.
	reported, warned clusterID
	// redirected holds the operations that only this pipeline may send.
	redirected queue
	// watches has the function that ends each synced watch stream on this node.
	watches map[*watcher]context.CancelCauseFunc
	// claims is nonzero for each shard that the node reports to lead. The highest claim wins.
	claims []uint64
	// replicas is true for each shard of which the node reports to have a replica.
	replicas []bool
	// leadsMost means that the node reports to lead more than half of the shards, counting all its workers.
	leadsMost bool
	// role is from the node's latest notice on the stream.
	role     norikvpb.NodeRole
	distance distance
	// led holds the first attempts for those shards, and its share of stale gets. It is empty unless the node is healthy.
	led queue
	// sent maps the ID of each in-flight row to its operation.
	sent   map[uint32]*operation
	nextID uint32
	// isBehind means that the last frame has left operations in the queue, or has filled the stream.
	isBehind     bool
	responseTime responseTime
}

func newPipeline(client *core, address string, endpoint *pipeline) (*pipeline, error) {
	p := &pipeline{
		client:             client,
		address:            address,
		endpoint:           endpoint,
		reportFirstAttempt: func() {},
		hurry:              make(chan struct{}, 1),
		wake:               make(chan struct{}, 1),
		busy:               make(chan struct{}, 1),
		measuring:          make(chan struct{}, 1),
		watchPool:          new(watchPool),
		watches:            map[*watcher]context.CancelCauseFunc{},
		sent:               map[uint32]*operation{},
		nextID:             1,
	}
	if endpoint == nil {
		p.reportFirstAttempt = sync.OnceFunc(func() { client.attempted <- struct{}{} })
	}
	return p, p.dial()
}

// serve opens a stream and sends operations until it ends. It reports whether the stream opened. The error is an
// [*Error] if the cause is the token, TLS or the cluster ID.
func (p *pipeline) serve(ctx context.Context) (bool, error) {
	ctx, err := p.client.security.authorize(ctx)
	if err != nil {
		return false, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	stream, views, err := p.open(ctx, cancel)
	if err != nil {
		return false, err
	}
	c := newCarriers(ctx, cancel, p, stream)
	c.running.Go(func() {
		views.follow()
		c.viewsEnded()
	})
	c.running.Go(func() { p.monitor(ctx, c.probe) })
	c.running.Go(func() { p.measure(ctx, c.probe) })
	c.running.Go(c.receive)
	err = p.send(ctx, c)
	cancel(err)
	if c.running.Wait(); err == nil {
		err = c.end
	}
	return true, p.reasonOf(ctx, err)
}

// send sends queued operations until ctx is done. It returns only encoding errors.
func (p *pipeline) send(ctx context.Context, carriers *carriers) error {
	for {
		var shared <-chan struct{}
		if p.takesShared() {
			shared = p.client.wake
		}
		select {
		case <-ctx.Done():
			return nil
		case <-shared:
		case <-p.wake:
		}
		p.client.gather()
		if ctx.Err() != nil {
			// Another pipeline may be waiting for the token that this one has taken.
			signal(p.client.wake)
			return nil
		}
		carrier := carriers.current()
		if hasFrame, err := p.encodeNext(carrier); err != nil {
			return err
		} else if hasFrame {
			carrier.flush()
		}
	}
}

// gather yields until the queues stop growing, so that concurrent operations share a frame. Callers woken by one result
// frame tend to submit together, and a node needs only one fsync for writes that arrive together. All
// queues count, because the callers of one result frame continue with keys of different leaders.
func (c *core) gather() {
	before := int64(0)
	for quiet := 0; quiet < quietRounds; quiet++ {
		runtime.Gosched()
		if now := c.queued.Load(); now != before {
			before, quiet = now, 0
		}
	}
}

// encodeNext encodes the next frame. It returns false if there is nothing to send.
func (p *pipeline) encodeNext(carrier carrier) (bool, error) {
	p.encoding.Lock()
	defer p.encoding.Unlock()
	frame := p.take(time.Now())
	if frame == nil {
		return false, nil
	}
	defer p.writer.release()
	return true, carrier.encode(frame)
}

// take dequeues as many operations as fit in a frame, and returns that frame or nil.
func (p *pipeline) take(now time.Time) *norikvpb.OperationFrame {
	c := p.client
	c.mu.Lock()
	defer c.mu.Unlock()
	rows, bytes := 0, 0
	if p.nextID > idMax {
		p.nextID = 1
	}
	operations := p.taken[:0]
	for o := p.next(); o != nil; o = p.next() {
		size := o.bytes()
		if rows > 0 && (rows+len(o.rows) > frameRows || bytes+size > frameBytes) {
			break
		}
		if o.mayBeApplied() && o.cluster != c.cluster {
			// The backup may contain the write's effect without its outcome, so a retry could apply it twice.
			message := fmt.Sprintf("Cluster %v was replaced by the restored cluster %v", o.cluster, c.cluster)
			notify(c.settle(o, &Error{Code: ErrUnavailable, Message: message, final: true}, nil))
			continue
		}
		if p.isBehind && o.firstSent.IsZero() && p.responseTime.isTooLate(o, now) {
			failure := contextError(context.DeadlineExceeded,
				"not sent, because it waited so long behind others that it could not have completed. Send less at once")
			failure.final = true
			notify(c.settle(o, failure, nil))
			continue
		}
		if o.cluster != c.cluster {
			// A successor might report an unknown outcome for a retry. To it, this is a first attempt.
			o.firstSent, o.ageMs = time.Time{}, 0
		}
		c.dequeue(o)
		o.sentAt(now)
		o.pipeline, o.id, o.left, o.cluster, o.failure = p, p.nextID, len(o.rows), c.cluster, nil
		p.track(o, size)
		for range o.rows {
			p.sent[p.nextID] = o
			p.nextID++
		}
		operations = append(operations, o)
		rows += len(o.rows)
		bytes += size
	}
	p.isFull.Store(!p.hasRoom())
	p.isBehind = p.isFull.Load() || p.next() != nil
	if c.queue.head != nil {
		signal(c.wake)
	}
	if p.redirected.head != nil || (p.led.head != nil && !p.isFull.Load()) {
		signal(p.wake)
	}
	if len(operations) == 0 {
		return nil
	}
	p.taken = operations
	defer clear(operations)
	return p.writer.write(operations, c.identity.id[:], c.identity.first, now)
}
