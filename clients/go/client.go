// Package norikv is the Go client for NoriKV, a replicated key-value store.
//
// Share one [Client] per process. It batches concurrent operations, fails over between nodes, and retries without
// applying a write twice.
package norikv

import (
	"context"
	"crypto/rand"
	"fmt"
	"os"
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
)

// Option configures a [Client].
type Option func(*settings)

type settings struct {
	timeout   time.Duration
	dial      []grpc.DialOption
	tls       tlsSettings
	token     *string
	tokenFunc func(context.Context) (string, error)
}

// WithTimeout sets the deadline, including queueing and retries, of operations whose context has none. The default is
// 10 seconds.
func WithTimeout(timeout time.Duration) Option { return func(s *settings) { s.timeout = timeout } }

// WithDialOptions adds gRPC dial options, such as interceptors. Transport credentials among them replace the TLS
// options and NORIKV_CERTS_DIR, and an authorization header replaces the token.
func WithDialOptions(options ...grpc.DialOption) Option {
	return func(s *settings) { s.dial = append(s.dial, options...) }
}

// Client is a client for one cluster. It is safe for concurrent use.
//
// An operation goes through these steps:
//
//  1. Admit. The calling goroutine appends it to a shared queue. A write gets its sequence number.
//  2. Route. Each endpoint has one stream, and whichever is idle takes from the queue. The client does not track
//     leaders: any node forwards to the leader.
//  3. Batch. The stream yields to other goroutines until the queue stops growing, then sends one frame. Results are
//     matched to operations by ID.
//  4. Retry. After a retryable error or a lost stream, the caller backs off and queues the operation again, until its
//     deadline.
//
// Invariants:
//
//   - An unsettled attempt is either in the queue or in flight on one stream. One mutex guards both.
//   - Every attempt of a write carries the same client ID and sequence, so nodes apply it at most once.
//   - A write that may have been applied fails with [ErrOutcomeUnknown], unless a node returns its definitive
//     outcome.
//   - Queued operations fail before their deadline only if no stream is open, and either a node has rejected the
//     token or TLS has failed with every node.
//   - The client does not read a caller's value after the call has returned.
type Client struct {
	timeout   time.Duration
	security  *security
	pipelines []*pipeline
	stop      context.CancelFunc
	stopped   sync.WaitGroup
	// decided is closed when the first node responds, or the client is refused.
	decided    chan struct{}
	decideOnce sync.Once
	// wake holds a token while operations are queued. Idle pipelines compete for it.
	wake chan struct{}
	// queued is the length of the queue, readable without the lock.
	queued atomic.Int64

	mu       sync.Mutex
	queue    queue
	identity identity
	closed   bool
	// hasConnected means that a stream has been open. refused means that none has opened since the last refusal.
	hasConnected, refused bool
}

// Connect connects to a cluster. An endpoint is host:port, or host for port 7447. The prefix https:// selects TLS.
// Any node serves all keys, so one endpoint is enough; list several for failover.
//
// Connect returns when the first node responds. Otherwise it fails at the deadline of ctx, or after 3 seconds if ctx
// has none. A rejected token or certificate fails it at once. Cancelling ctx later does not affect the client.
func Connect(ctx context.Context, endpoints []string, options ...Option) (*Client, error) {
	set := settings{timeout: defaultTimeout}
	for _, option := range options {
		option(&set)
	}
	if set.timeout <= 0 {
		return nil, invalid("The timeout is %v; it must be positive", set.timeout)
	}
	addresses, scheme, err := parseEndpoints(endpoints)
	if err != nil {
		return nil, err
	}
	security, err := resolveSecurity(&set, addresses, scheme, os.Getenv)
	if err != nil {
		return nil, err
	}
	c := &Client{
		timeout:  set.timeout,
		security: security,
		decided:  make(chan struct{}),
		wake:     make(chan struct{}, 1),
		identity: identity{first: 1},
	}
	rand.Read(c.identity.id[:])
	for _, address := range addresses {
		p, err := newPipeline(c, address)
		if err != nil {
			c.Close()
			return nil, invalid("%v", err)
		}
		c.pipelines = append(c.pipelines, p)
	}
	var running context.Context
	running, c.stop = context.WithCancel(context.Background())
	for _, p := range c.pipelines {
		c.stopped.Go(func() { p.run(running) })
	}
	if _, bounded := ctx.Deadline(); !bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, defaultConnectWait)
		defer cancel()
	}
	select {
	case <-c.decided:
	case <-ctx.Done():
	}
	c.mu.Lock()
	hasConnected, refusal, reasons := c.hasConnected, c.refusal(), c.reasons()
	c.mu.Unlock()
	if hasConnected {
		return c, nil
	}
	c.Close()
	if refusal != nil {
		return nil, refusal
	}
	return nil, &Error{
		Code: ErrUnavailable,
		Message: fmt.Sprintf("No endpoint is reachable (%s). Check that endpoints use the client port, "+
			"7447 by default. To wait longer for nodes that are starting, pass a context with a deadline.",
			reasons),
		cause: ctx.Err(),
	}
}

// Close closes all connections. Pending operations fail, so wait for them first.
func (c *Client) Close() error {
	c.mu.Lock()
	already := c.closed
	c.closed = true
	var completed []*call
	for o := c.queue.head; o != nil; o = c.queue.head {
		c.dequeue(o)
		completed = c.settle(o, errClosed, completed)
	}
	c.mu.Unlock()
	notify(completed)
	if already {
		return nil
	}
	if c.stop != nil {
		c.stop()
	}
	c.stopped.Wait()
	for _, p := range c.pipelines {
		p.connection.Close()
	}
	return nil
}

var errClosed = &Error{Code: ErrClientClosed, Message: "The client is closed"}

// reasons describes why no node is connected, or is empty if one is. The caller holds c.mu.
func (c *Client) reasons() string {
	texts := make([]string, 0, len(c.pipelines))
	for _, p := range c.pipelines {
		if p.connected {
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
