// Package norikv is the Go client for NoriKV, a replicated key-value store.
//
// Share one [Client] per process. It batches concurrent operations, fails over between nodes, and retries without
// applying a write twice.
package norikv

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
)

const (
	defaultTimeout = 10 * time.Second
	// How long Connect waits if its context has no deadline.
	defaultConnectWait = 3 * time.Second
	// How long Connect waits for the other nodes after the first, to compare their cluster IDs.
	connectGrace = 500 * time.Millisecond
)

// Option configures a [Client].
type Option func(*settings)

type settings struct {
	timeout     time.Duration
	dial        []grpc.DialOption
	tls         tlsSettings
	token       *string
	tokenFunc   func(context.Context) (string, error)
	clusterID   *string
	limits      load
	isLazy      bool
	staysOnGRPC bool
}

// WithTimeout sets the deadline, including queueing and retries, of operations whose context has none. The default is
// 10 seconds.
func WithTimeout(timeout time.Duration) Option { return func(s *settings) { s.timeout = timeout } }

// WithLazyConnect makes [Connect] only check its arguments, so that it needs no running node. The client connects in
// the background, and each operation waits for a node until its deadline. It uses the cluster of the first node that
// responds, unless [WithClusterID] names one.
func WithLazyConnect() Option { return func(s *settings) { s.isLazy = true } }

// WithDialOptions adds gRPC dial options, such as interceptors. Transport credentials among them replace the TLS
// options and NORIKV_CERTS_DIR, and an authorization header replaces the token. With any dial option, all operations
// stay on gRPC (see [WithoutPipelineUpgrade]).
func WithDialOptions(options ...grpc.DialOption) Option {
	return func(s *settings) { s.dial = append(s.dial, options...) }
}

// Client is a client for one cluster. It is safe for concurrent use.
//
// An operation goes through these steps:
//
//  1. Admit. The calling goroutine waits for room under the limits (admission.go). A write gets its sequence number.
//  2. Route. Each endpoint has one stream, opened after a check of the cluster ID (cluster.go). While it is open,
//     so has each worker of the endpoint's node (workers.go). A first attempt is queued for the node or worker that
//     reports to lead its shard, while that one is healthy (leaders.go). This is only a hint, because any node forwards
//     to the leader. Scans, retries and all other operations go to a shared queue. Of the streams with the best rank,
//     whichever is idle takes from it (routing.go).
//  3. Batch. The stream yields to other goroutines until the queues stop growing, then sends one frame. Results are
//     matched to operations by ID. A busy stream moves from gRPC to a connection of its own (carriers.go).
//  4. Redirect. If the node does not respond in time (health.go) or has no quorum, the operation moves to another
//     node's stream, without waking its caller. A late result of the overdue attempt still counts. The endpoint
//     may lead to other nodes too, so its stream is also replaced (replace.go).
//  5. Retry. After a retryable error or a lost stream, the caller backs off and queues the operation again, until its
//     deadline. What a node had no room for is routed like a first attempt.
//
// Invariants:
//
//   - An admitted, unsettled operation is either in one queue or has its current attempt on one stream. One mutex
//     guards all queues and streams.
//   - Every attempt of a write carries the same client ID and sequence, so nodes apply it at most once.
//   - A write that may have been applied fails with [ErrOutcomeUnknown], unless a node returns its definitive
//     outcome. It is never sent to a successor cluster.
//   - Queued operations fail before their deadline only if no stream is open and waiting cannot help (see refusal),
//     or if backpressure has left them too little time (see responseTime).
//   - The client does not read a caller's value after the call has returned.
type Client struct {
	*core
	cleanup runtime.Cleanup
}

// core is the state of a Client. Background goroutines refer only to it, so that a dropped Client can be collected.
type core struct {
	timeout  time.Duration
	security *security
	// endpoints holds the pipelines to the configured addresses. An element is replaced under mu (replace.go).
	endpoints []*pipeline
	running   context.Context
	stop      context.CancelFunc
	closing   <-chan struct{}
	stopped   sync.WaitGroup
	singles   sync.Pool
	locks     lockSession
	// snapshots has the *snapshotView of each open snapshot as a key.
	snapshots sync.Map
	// latestConflict is that of any call of Transact.
	latestConflict atomic.Pointer[contention]
	// number identifies the client on a stack, and functionCount counts its running functions (own_calls.go).
	number        uint64
	functionCount atomic.Int64
	// lifetime is the parent of locks and watches. It is cancelled with the cause errClosed.
	lifetime    context.Context
	endLifetime context.CancelCauseFunc
	// decide ends the wait of Connect, when the first stream opens or the client is refused.
	decide  func()
	decided <-chan struct{}
	// attempted receives one token from each endpoint, after its first attempt to open a stream.
	attempted chan struct{}
	// wake holds a token while the shared queue has operations. Idle, preferred pipelines compete for it.
	wake chan struct{}
	// queued is the number of operations waiting to be sent, readable without the lock.
	queued atomic.Int64

	mu        sync.Mutex
	admission admission
	queue     queue
	identity  identity
	copies    copyBudget
	// pipelines holds the endpoints, their workers, and replaced pipelines. Its elements are never overwritten.
	pipelines []*pipeline
	// failedUpgrades has a time for each address whose latest upgrade has failed, or owes its first pong or result.
	failedUpgrades map[string]time.Time
	// arrivals counts the operations that have been routed.
	arrivals uint64
	// shardCount is 0 until a node has sent a usable view.
	shardCount atomic.Int32
	// cluster is empty until the first node has responded, unless WithClusterID has set it.
	cluster clusterID
	// isInUse means that Connect has returned the client.
	isInUse, closed bool
	// hasConnected means that a stream has been open. refused means that none has opened since the last refusal.
	hasConnected, refused bool
}

// Connect connects to a cluster. An endpoint is host:port, or host for port 7447. The prefix https:// selects TLS.
// Any node serves all keys, so one endpoint is enough; list several for failover.
//
// Connect waits for the first node until the deadline of ctx, or for 3 seconds if ctx has none, and then up to half a
// second for the others. It fails with [ErrClusterMismatch] if they belong to different clusters. A rejected token or
// certificate fails it at once. Cancelling ctx later does not affect the client.
func Connect(ctx context.Context, endpoints []string, options ...Option) (*Client, error) {
	set := settings{timeout: defaultTimeout, limits: defaultLimits}
	for _, option := range options {
		if option == nil {
			return nil, errNilOption
		}
		option(&set)
	}
	if set.timeout <= 0 {
		return nil, invalid("The timeout is %v; it must be positive", set.timeout)
	}
	if set.limits.operations <= 0 || set.limits.bytes <= 0 {
		return nil, invalid("The limits are %v; both must be positive", set.limits)
	}
	cluster, err := parseClusterID(set.clusterID)
	if err != nil {
		return nil, err
	}
	addresses, scheme, err := parseEndpoints(endpoints)
	if err != nil {
		return nil, err
	}
	security, err := resolveSecurity(&set, addresses, scheme, os.LookupEnv)
	if err != nil {
		return nil, err
	}
	c, err := startCore(addresses, cluster, security, set.timeout, set.limits)
	if err != nil {
		return nil, err
	}
	if set.isLazy {
		c.mu.Lock()
		c.isInUse = true
		c.mu.Unlock()
	} else if err := c.awaitNodes(ctx); err != nil {
		c.close()
		return nil, err
	}
	client := &Client{core: c}
	client.cleanup = runtime.AddCleanup(client, func(c *core) { go c.closeDropped() }, c)
	return client, nil
}

// startCore starts to connect to the nodes. Operations may be submitted at once.
func startCore(
	addresses []string, cluster clusterID, security *security, timeout time.Duration, limits load,
) (*core, error) {
	running, stop := context.WithCancel(context.Background())
	decided := make(chan struct{})
	c := &core{
		number:    uint64(clientCount.Add(1)),
		timeout:   timeout,
		security:  security,
		running:   running,
		stop:      stop,
		closing:   running.Done(),
		decide:    sync.OnceFunc(func() { close(decided) }),
		decided:   decided,
		attempted: make(chan struct{}, len(addresses)),
		wake:      make(chan struct{}, 1),
		admission: admission{limits: limits},
		identity:  identity{first: 1},
		cluster:   cluster,
	}
	c.failedUpgrades = map[string]time.Time{}
	c.lifetime, c.endLifetime = context.WithCancelCause(context.Background())
	rand.Read(c.identity.id[:])
	for _, address := range addresses {
		p, err := newPipeline(c, address, nil)
		if err != nil {
			c.close()
			return nil, invalid("%v", err)
		}
		c.endpoints = append(c.endpoints, p)
	}
	c.pipelines = slices.Clone(c.endpoints)
	for _, p := range c.endpoints {
		c.stopped.Go(func() { p.run(running) })
	}
	return c, nil
}

// awaitNodes waits for the first responses, and returns the error of Connect.
func (c *core) awaitNodes(ctx context.Context) *Error {
	if _, bounded := ctx.Deadline(); !bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, defaultConnectWait)
		defer cancel()
	}
	select {
	case <-c.decided:
	case <-ctx.Done():
	}
	grace, cancel := context.WithTimeout(ctx, connectGrace)
	defer cancel()
	for range c.endpoints {
		select {
		case <-c.attempted:
		case <-grace.Done():
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	failure := c.refusal()
	if c.hasConnected {
		failure = c.disagreement()
	}
	// A node that waits for its cluster to form is reachable, and operations can wait for it.
	isStarting := errors.Is(ctx.Err(), context.DeadlineExceeded) &&
		slices.ContainsFunc(c.endpoints, func(p *pipeline) bool { return p.lastError == errNoView })
	if failure == nil && !c.hasConnected && !isStarting {
		failure = &Error{
			Code: ErrUnavailable,
			Message: fmt.Sprintf("No endpoint is reachable (%s). Check that endpoints use the client port, "+
				"7447 by default. To wait longer for nodes that are starting, pass a context with a deadline.",
				c.reasons()),
			cause: ctx.Err(),
		}
	}
	c.isInUse = failure == nil
	return failure
}

// Close closes all connections. Pending operations fail, so wait for them first. Watches end, and locks are lost
// without being released. Close takes up to a second if it has to close a snapshot or withdraw a request for a lock.
//
// A client that is dropped without Close keeps its connections until the garbage collector closes it, with a warning.
func (c *Client) Close() error {
	c.cleanup.Stop()
	c.close()
	runtime.KeepAlive(c)
	return nil
}

func (c *core) closeDropped() {
	slog.Warn("norikv: closing a client that was dropped without Close; share one client per process")
	c.close()
}

func (c *core) close() {
	c.endLifetime(errClosed)
	var ending sync.WaitGroup
	ending.Go(c.closeSnapshots)
	c.locks.close()
	ending.Wait()
	c.mu.Lock()
	already := c.closed
	c.closed = true
	var completed []*call
	for _, p := range c.pipelines {
		p.setState(disconnected)
	}
	for o := c.queue.head; o != nil; o = c.queue.head {
		completed = c.settle(o, errClosed, completed)
	}
	c.mu.Unlock()
	notify(completed)
	if already {
		return
	}
	c.stop()
	c.stopped.Wait()
	for _, p := range c.endpoints {
		p.connection.Close()
		p.watchPool.close()
	}
}

var errClosed = &Error{Code: ErrClientClosed, Message: "The client is closed"}

// reasons describes why no node is connected, or is empty if one is. The caller holds c.mu.
func (c *core) reasons() string {
	texts := make([]string, 0, len(c.endpoints))
	for _, p := range c.endpoints {
		if p.state != disconnected {
			return ""
		}
		text := "no response yet"
		if p.lastError != nil {
			text = p.lastError.Error()
		}
		texts = append(texts, p.address+": "+text)
	}
	return strings.Join(texts, "; ")
}
