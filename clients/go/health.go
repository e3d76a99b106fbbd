package norikv

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

const (
	tick = 50 * time.Millisecond
	// A node that owes a response is probed after probeAfter. It is silent if nothing arrives within probeWait more, or
	// within four round trips.
	probeAfter = 200 * time.Millisecond
	probeWait  = 400 * time.Millisecond
	// A probe stays open for this long, so that it also detects the node's recovery.
	probeTimeout = 10 * time.Second
	// An operation on a responsive node is overdue after this time, which doubles with each such attempt.
	overdueAfter = 2 * time.Second
	// Operations leave a node that is not ready only after this time, in which the other nodes are probed.
	unreadyWait = 3 * tick
	// A node is avoided for at least this long, and then probed at this interval.
	avoidMin = time.Second
	// An attempt gets extra time to transfer its data over a link this slow, because a retry would slow it further.
	slowLinkBytesPerSecond = 256 << 10
	transferMax            = 4 * time.Second
	// More bytes than this in one tick are part of a result frame, not pings or responses to probes.
	controlBytesMax = 512
)

// health is what the client knows about the responsiveness of a node. core.mu guards it.
type health struct {
	state nodeState
	// clock advances by one tick whenever the monitor runs. A pause of this process therefore does not count against
	// the node.
	clock time.Duration
	// recheckAt is the time on that clock at which an avoided node is probed.
	recheckAt time.Duration
	// transferredAt is the time on that clock at which a slow upload or download last made progress.
	transferredAt time.Duration
	// leaveAt is the time on that clock from which operations leave a node that is unready.
	leaveAt time.Duration
	// lacksQuorum is the node's latest notice on the stream.
	lacksQuorum bool
	roundTrip   time.Duration
	// hasNewFrame means that a result frame has been completed since the last tick.
	hasNewFrame bool
	// hasNewView means that a view of the cluster has arrived since the last tick.
	hasNewView bool
	// wantsProbe means that watches, or the operations of a node that is not ready, need to know whether this one is.
	wantsProbe bool
	// backlog is the size of the operations whose current attempt is on this stream.
	backlog int
	// owesResponse means that nothing has arrived since the last attempt was sent, even if its caller has given up.
	owesResponse bool
	// isMonitored is false while the monitor sleeps.
	isMonitored bool
}

// progress is the state of a pipeline at the start of an attempt.
type progress struct {
	clock    time.Duration
	backlog  int
	received int64
}

// track starts to time an attempt. The caller holds core.mu.
func (p *pipeline) track(o *operation, size int) {
	p.backlog += size
	o.progress = progress{p.clock, p.backlog, p.receivedBytes()}
	p.owesResponse, p.needsQuorum = true, p.needsQuorum || !o.isStale()
	if !p.isMonitored {
		p.isMonitored = true
		signal(p.busy)
	}
}

// receivedBytes counts what has arrived on the connection that carries the stream. The caller holds core.mu.
func (p *pipeline) receivedBytes() int64 {
	if p.upgraded != nil {
		return p.upgraded.received.Load()
	}
	return p.received.Load()
}

// avoid lowers the state of a node after a fault. The caller holds core.mu.
func (p *pipeline) avoid(state nodeState) {
	p.recheckAt = p.clock + avoidMin
	p.setState(min(p.state, state))
	signal(p.busy)
}

// noteQuorum applies a notice on the stream. The caller holds core.mu.
func (p *pipeline) noteQuorum(isLost bool) {
	if p.lacksQuorum = isLost; isLost {
		p.leaveAt = p.clock
		p.avoid(unready)
	} else if p.state == unready {
		p.setState(avoided)
	}
}

// endWatches makes the synced watches of the endpoint reconnect. The caller holds core.mu.
func (p *pipeline) endWatches() {
	for _, end := range p.watches {
		end(errSilent)
	}
	clear(p.watches)
}

// monitor detects a node that is frozen or leaves operations unanswered, long before gRPC's keepalive would. It ends no
// stream on which a result is awaited, because the node or the link may only be slow.
//
//	healthy ── no quorum, or an overdue operation ──▶ avoided ── a probe reports SERVING ──▶ healthy
//	healthy or avoided ── no response to a probe ──▶ silent ── any response ──▶ avoided
//	healthy or avoided ── a probe reports NOT_SERVING ──▶ unready ── a probe reports SERVING ──▶ avoided
type monitor struct {
	*pipeline
	// seen is the value of receivedBytes at the last tick. quiet is how long a response has been owed since it changed.
	seen  int64
	quiet time.Duration
	// isProbing means that a probe is in flight. unanswered is for how long nothing has arrived during it.
	isProbing  bool
	unanswered time.Duration
	// hasPartialMessage means that the last tick saw bytes of an incomplete message, which may turn out to be a view.
	hasPartialMessage bool
}

// monitor watches the open stream until ctx is done. It sleeps while the node is healthy and owes no response.
func (p *pipeline) monitor(ctx context.Context, probe func() probeResult) {
	p.client.mu.Lock()
	m := monitor{pipeline: p, seen: p.receivedBytes()}
	p.client.mu.Unlock()
	probes := make(chan probeResult, 1)
	timer := time.NewTimer(tick)
	defer timer.Stop()
	// busy is nil while the timer runs.
	var busy <-chan struct{}
	for {
		select {
		case <-ctx.Done():
			return
		case <-busy:
			busy = nil
			timer.Reset(tick)
		case result := <-probes:
			m.probed(result)
		case <-timer.C:
			shouldProbe, isIdle := m.tick()
			if shouldProbe {
				go func() { probes <- probe() }()
			}
			if isIdle {
				busy = p.busy
			} else {
				timer.Reset(tick)
			}
		}
	}
}

func (m *monitor) tick() (shouldProbe, isIdle bool) {
	m.client.mu.Lock()
	defer m.client.mu.Unlock()
	m.clock += tick
	received := m.receivedBytes()
	// Views are not among the bytes of an upgraded connection.
	m.hasNewView = m.hasNewView && m.upgraded == nil
	if m.hasNewView && !m.hasNewFrame {
		// A node sends views unasked, also while it has no quorum or its stream is stalled.
		m.seen = received
	}
	// Bytes are counted before their message is decoded, so only the next tick can tell a download from a view.
	if m.hasPartialMessage && !m.hasNewView {
		m.transferredAt = max(m.transferredAt, m.clock-tick)
	}
	m.hasPartialMessage = received-m.seen > controlBytesMax && !m.hasNewFrame
	if received != m.seen {
		m.seen = received
		m.responded()
	} else if m.isProbing {
		m.unanswered += tick
	} else if m.owesResponse || m.backlog > 0 {
		m.quiet += tick
	}
	if m.unanswered >= max(probeWait, 4*m.roundTrip) {
		m.avoid(silent)
	}
	m.checkProgress()
	m.redirectOverdue()
	m.leaveUnready()
	if m.state == silent && !m.isReplaced && m.alternative(m.client.endpoints, nil) != nil {
		m.endWatches()
	}
	isRecheckDue := m.state != healthy && m.clock >= m.recheckAt
	shouldProbe = !m.isProbing && (m.quiet >= probeAfter || isRecheckDue || m.wantsProbe)
	m.hasNewFrame, m.hasNewView, m.wantsProbe = false, false, false
	m.isProbing = m.isProbing || shouldProbe
	m.isMonitored = m.isProbing || m.owesResponse || m.backlog > 0 || m.state != healthy || m.isReplaced
	return shouldProbe, !m.isMonitored
}

// responded records that something has arrived from the node. The caller holds core.mu.
func (m *monitor) responded() {
	m.quiet, m.unanswered, m.owesResponse = 0, 0, false
	if m.state == silent {
		m.setState(avoided)
	}
}

// redirectOverdue moves the operations that have waited too long, if another node responds. The caller holds core.mu.
func (m *monitor) redirectOverdue() {
	target := m.alternative(m.client.pipelines, nil)
	if target == nil {
		return
	}
	// Only the current stream can be replaced, so an operation must return to it even if it is not ready.
	isBetter := target.state > unready || m.isReplaced
	for _, o := range m.sent {
		if o.pipeline != m.pipeline {
			continue
		}
		bytes := int64(o.progress.backlog) + max(0, m.seen-o.progress.received)
		transfer := min(time.Duration(bytes)*(time.Second/slowLinkBytesPerSecond), transferMax)
		waited := m.clock - o.progress.clock - transfer
		if m.state == silent && waited > 0 {
			m.client.redirect(o, target)
		} else if min(waited-o.wait, m.clock-m.transferredAt) >= overdueAfter<<o.stalls && isBetter {
			m.avoid(avoided)
			if m.isReplaced || m.client.copies.take() {
				o.stalls++
				m.client.redirect(o, target)
			}
		}
	}
}

// leaveUnready sends a copy of the operations that an unready node holds to a node that is ready. If there is none, the
// stream counts as stalled. The caller holds core.mu.
func (m *monitor) leaveUnready() {
	if m.state != unready || m.clock < m.leaveAt || (!m.lacksQuorum && m.owed < probeAfter) {
		return
	}
	for _, o := range m.sent {
		waited := m.clock - o.progress.clock
		if o.pipeline != m.pipeline || waited < probeAfter || (!m.lacksQuorum && waited < probeAfter+o.wait) {
			continue
		}
		asked := slices.Clip(o.noQuorum)
		for _, earlier := range o.overdue {
			asked = append(asked, earlier.pipeline)
		}
		if target := m.alternative(m.client.pipelines, asked); target != nil && target.state > unready {
			m.client.redirect(o, target)
		} else {
			m.isStalled = true
			m.redial()
		}
	}
}

type probeResult struct {
	hasResponse, isReady bool
	took                 time.Duration
}

func probe(ctx context.Context, connection *grpc.ClientConn, timeout time.Duration) probeResult {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	start := time.Now()
	var header metadata.MD
	client := healthpb.NewHealthClient(connection)
	response, err := client.Check(ctx, new(healthpb.HealthCheckRequest), grpc.Header(&header))
	code := status.Code(err)
	isServing := response.GetStatus() == healthpb.HealthCheckResponse_SERVING && len(header[quorumHeader]) == 0
	return probeResult{
		hasResponse: code != codes.DeadlineExceeded && code != codes.Canceled,
		// Behind a proxy that does not route health checks, no better sign will come.
		isReady: isServing || code == codes.Unimplemented,
		took:    time.Since(start),
	}
}

func (m *monitor) probed(result probeResult) {
	m.client.mu.Lock()
	defer m.client.mu.Unlock()
	m.isProbing = false
	if !result.hasResponse {
		return
	}
	m.seen = m.receivedBytes()
	m.responded()
	if !result.isReady || m.lacksQuorum {
		m.noteUnready()
		return
	}
	m.roundTrip = min(m.roundTrip, result.took)
	if m.state == unready {
		m.setState(avoided)
	}
	if m.state == avoided && m.clock >= m.recheckAt {
		m.setState(healthy)
	}
}

// noteUnready applies the node's report that it is not ready. The caller holds core.mu.
func (p *pipeline) noteUnready() {
	if p.state != unready {
		p.leaveAt = p.clock + unreadyWait
	}
	p.avoid(unready)
	p.probeAlternatives()
}

// probeAlternatives finds out which nodes could take over the operations of this one. The caller holds core.mu.
func (p *pipeline) probeAlternatives() {
	for _, each := range p.client.pipelines {
		// A node that owes responses is probed anyway once it is quiet.
		if p.backlog > 0 && each.backlog == 0 {
			each.wantsProbe = true
			signal(each.busy)
		}
	}
}

// countedConn counts the bytes that it reads, so that a large response on a slow link is not mistaken for silence.
type countedConn struct {
	net.Conn
	received *atomic.Int64
}

func (c countedConn) Read(buffer []byte) (int, error) {
	n, err := c.Conn.Read(buffer)
	c.received.Add(int64(n))
	return n, err
}
