package norikv

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// orphanedMax is how long an upgraded pipeline without views waits for a moment with nothing in flight.
const orphanedMax = 10 * time.Second

const (
	// holdMax is how long the sender holds back operations, to move with nothing in flight.
	holdMax = 50 * time.Millisecond
	// firstHoldPause follows the first hold that was in vain. The pause doubles each time.
	firstHoldPause = time.Second
)

var errViewsLost = errors.New("the gRPC connection has ended")

// carrier sends the frames of a pipeline. Its receiving side reports a failure.
type carrier interface {
	// encode copies a frame, and does not block.
	encode(*norikvpb.OperationFrame) error
	// flush sends that frame, and waits for flow control.
	flush()
}

type grpcCarrier struct {
	grpc.ClientStream
	encoded *grpc.PreparedMsg
	// done is closed once the end of the pipeline is known.
	done <-chan struct{}
}

func (g *grpcCarrier) encode(frame *norikvpb.OperationFrame) error {
	g.encoded = new(grpc.PreparedMsg)
	return g.encoded.Encode(g.ClientStream, frame)
}

func (g *grpcCarrier) flush() {
	if g.SendMsg(g.encoded) != nil {
		<-g.done
	}
	g.encoded = nil
}

// carriers holds the carrier of one open pipeline, which may change once. No call waits for the change, and its failure
// fails none. See "Upgrading a pipeline" in the README of norikv-protocol.
//
//  1. The pipeline starts on a gRPC stream.
//  2. If the node makes an offer, upgrade opens a socket in the background.
//  3. After its first pong, the sender waits until nothing is in flight, and moves to it. So only one connection ever
//     counts, for results and for health.
type carriers struct {
	pipeline *pipeline
	// ctx ends with the pipeline's stream, and running has its goroutines.
	ctx     context.Context
	running sync.WaitGroup
	// finish ends the stream. end is the first reason given.
	finish func(error)
	end    error
	grpc   grpcCarrier
	// connection is that of the stream. The pipeline may replace its own while a probe is still returning.
	connection *grpc.ClientConn
	// probing is the context of health checks through gRPC. It ends with the move.
	probing     context.Context
	stopProbing context.CancelFunc
	// open is the socket from its first pong until the move, and moved from then on. They are written under core.mu.
	open, moved atomic.Pointer[socketCarrier]
	// hasLostViews means that the view stream has ended. core.mu guards it.
	hasLostViews bool
	// The sender holds back nothing before nextHold.
	nextHold  time.Time
	holdPause time.Duration
}

// newCarriers takes the open stream. cancel cancels ctx.
func newCarriers(ctx context.Context, cancel context.CancelCauseFunc, p *pipeline, stream grpc.ClientStream) *carriers {
	c := &carriers{pipeline: p, ctx: ctx, connection: p.connection, holdPause: firstHoldPause}
	c.grpc = grpcCarrier{ClientStream: stream, done: ctx.Done()}
	c.probing, c.stopProbing = context.WithCancel(ctx)
	var once sync.Once
	c.finish = func(err error) {
		once.Do(func() { c.end = err })
		cancel(nil)
	}
	return c
}

// receive reads the gRPC stream until it ends.
func (c *carriers) receive() {
	p := c.pipeline
	mayUpgrade := p.mayUpgrade()
	for {
		frame := new(norikvpb.ResultFrame)
		if err := c.grpc.RecvMsg(frame); err != nil {
			c.grpcEnded(err)
			return
		}
		// With transport credentials from dial options, the connection's bytes are not counted.
		p.received.Add(1)
		if err := p.read(frame); err != nil {
			c.finish(err)
			return
		}
		if frame.UpgradeOffer != nil && mayUpgrade && p.beginUpgrade() {
			mayUpgrade = false
			c.running.Go(func() { c.upgrade(*frame.UpgradeOffer) })
		}
	}
}

// grpcEnded ends the pipeline, unless that has moved.
func (c *carriers) grpcEnded(err error) {
	p := c.pipeline
	p.client.mu.Lock()
	defer p.client.mu.Unlock()
	if p.upgraded == nil {
		c.finish(err)
	}
}

// upgrade opens the socket, and reads it until it ends.
func (c *carriers) upgrade(offer uint32) {
	p := c.pipeline
	ctx, cancel := context.WithCancel(c.ctx)
	defer cancel()
	timeout := time.AfterFunc(connectTimeout, cancel)
	defer timeout.Stop()
	socket, err := p.dialBeside(ctx, c.grpc.ClientStream)
	if err != nil {
		return
	}
	forgive := sync.OnceFunc(func() {
		p.client.mu.Lock()
		defer p.client.mu.Unlock()
		p.forgiveUpgrade()
	})
	onFrame := func(frame *norikvpb.ResultFrame) error {
		// Until the move, the gRPC stream has the same notices.
		if c.moved.Load() == nil {
			return nil
		}
		err := p.read(frame)
		if err == nil && len(frame.Ids) > 0 {
			forgive()
		}
		return err
	}
	onPong := func(isReady bool) {
		p.client.mu.Lock()
		defer p.client.mu.Unlock()
		if timeout.Stop() {
			// The move may wait for a stalled write. A stream that replaces this one meanwhile gets only one offer.
			p.forgiveUpgrade()
			c.open.Store(socket)
		} else if !isReady && p.upgraded != nil {
			// The pong may be a heartbeat. Heartbeats come too often for the monitor to send a probe.
			p.noteUnready()
		}
	}
	err = socket.run(p.upgradeRequest(c.grpc.ClientStream, offer), onFrame, onPong)
	p.client.mu.Lock()
	defer p.client.mu.Unlock()
	if c.open.Store(nil); c.moved.Load() != nil {
		c.finish(err)
	} else if c.ctx.Err() == nil {
		p.suspectUpgrade()
	}
}

// current returns the carrier for the next frame. Only the sender calls it.
func (c *carriers) current() carrier {
	if c.open.Load() != nil && c.holdAndMove() {
		// RecvMsg reports a failure.
		_ = c.grpc.CloseSend()
	}
	if socket := c.moved.Load(); socket != nil {
		return socket
	}
	return &c.grpc
}

func (c *carriers) holdAndMove() bool {
	hasMoved, isBusy := c.tryMove()
	start := time.Now()
	if !isBusy || start.Before(c.nextHold) {
		return hasMoved
	}
	for isBusy && time.Since(start) < holdMax {
		time.Sleep(time.Millisecond)
		hasMoved, isBusy = c.tryMove()
	}
	c.nextHold = time.Now().Add(c.holdPause)
	c.holdPause *= 2
	return hasMoved
}

// tryMove reports isBusy if only the operations in flight prevent the move.
func (c *carriers) tryMove() (hasMoved, isBusy bool) {
	p := c.pipeline
	p.client.mu.Lock()
	defer p.client.mu.Unlock()
	if c.open.Load() == nil || c.hasLostViews || c.ctx.Err() != nil || p.next() == nil {
		return false, false
	}
	if len(p.sent) > 0 {
		return false, true
	}
	p.suspectUpgrade()
	socket := c.open.Swap(nil)
	c.moved.Store(socket)
	// The monitor compares counts from before and after.
	socket.received.Store(p.received.Load())
	p.upgraded = socket
	c.stopProbing()
	return true, false
}

// probe checks the node's health on the connection whose results are awaited.
func (c *carriers) probe() probeResult {
	if c.probing.Err() == nil {
		if result := probe(c.probing, c.connection, probeTimeout); c.probing.Err() == nil {
			return result
		}
	}
	if socket := c.moved.Load(); socket != nil {
		return socket.probe()
	}
	return probeResult{}
}

// viewsEnded restarts a pipeline that has moved, because it would outlive its gRPC connection and never learn of
// leaders and workers again. It waits for the results first: a draining node closes that connection before it has sent
// them.
func (c *carriers) viewsEnded() {
	p := c.pipeline
	p.client.mu.Lock()
	c.hasLostViews = true
	p.client.mu.Unlock()
	for waited := time.Duration(0); c.moved.Load() != nil; waited += tick {
		select {
		case <-c.ctx.Done():
			return
		case <-time.After(tick):
		}
		p.client.mu.Lock()
		if len(p.sent) == 0 || waited >= orphanedMax {
			p.setState(disconnected)
			c.finish(errViewsLost)
		}
		p.client.mu.Unlock()
	}
}
