package norikv

import (
	"context"
	"fmt"
	"net"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// link is the in-memory network path to one fake node.
type link struct {
	*bufconn.Listener
	port   int
	frozen atomic.Bool
	// bytesPerSecond limits each direction. 0 means no limit.
	bytesPerSecond atomic.Int64
	done           <-chan struct{}
}

func (l *link) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: l.port} }

func (l *link) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return linkConn{conn, l}, err
}

func (l *link) carry(bytes int) {
	for l.frozen.Load() {
		select {
		case <-l.done:
			return
		case <-time.After(10 * time.Millisecond):
		}
	}
	if rate := l.bytesPerSecond.Load(); rate > 0 {
		time.Sleep(time.Duration(bytes) * time.Second / time.Duration(rate))
	}
}

type linkConn struct {
	net.Conn
	link *link
}

func (c linkConn) Read(buffer []byte) (int, error) {
	n, err := c.Conn.Read(buffer)
	c.link.carry(n)
	return n, err
}

func (c linkConn) Write(buffer []byte) (int, error) {
	c.link.carry(len(buffer))
	return c.Conn.Write(buffer)
}

// network runs the client and fake nodes over real gRPC, in memory and in virtual time.
type network struct {
	*testing.T
	nodes []*node
	links []*link
	// endpoints replaces the addresses of all nodes as the client's endpoints.
	endpoints []string
}

// simulate runs a test with one node for each cluster ID.
func simulate(t *testing.T, clusters []string, test func(*network)) {
	synctest.Test(t, func(t *testing.T) {
		w := &network{T: t}
		for i, cluster := range clusters {
			l := &link{Listener: bufconn.Listen(4 << 20), port: i + 1, done: t.Context().Done()}
			w.links, w.nodes = append(w.links, l), append(w.nodes, serveNode(t, l, cluster))
		}
		test(w)
	})
}

var (
	oneNode    = []string{ownCluster}
	twoNodes   = []string{ownCluster, ownCluster}
	threeNodes = []string{ownCluster, ownCluster, ownCluster}
)

func (w *network) tryConnect(options ...Option) (*Client, error) {
	var addresses []string
	for _, n := range w.nodes {
		addresses = append(addresses, n.address)
	}
	if w.endpoints != nil {
		addresses = w.endpoints
	}
	dialer := grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		for _, l := range w.links {
			if l.Addr().String() == address {
				conn, err := l.DialContext(ctx)
				if err != nil && ctx.Err() == nil {
					// The listener is closed.
					err = syscall.ECONNREFUSED
				}
				return conn, err
			}
		}
		return nil, fmt.Errorf("no link to %s", address)
	})
	db, err := Connect(w.Context(), addresses, append(options, WithDialOptions(dialer))...)
	if err == nil {
		w.Cleanup(func() { db.Close() })
	}
	return db, err
}

func (w *network) connect(options ...Option) *Client { return must(w.tryConnect(options...)) }

// refuseReplacements keeps the client on its stream to a node that holds a frame, so that no copy of that arrives.
func (w *network) refuseReplacements(n *node) { n.unready.Store(true) }

// put starts a write in the background.
func (w *network) put(db *Client, key string) <-chan error {
	return start(func() error { _, err := db.Put(w.Context(), key, []byte{}); return err })
}

// arrival waits for the next frame at any node.
func (w *network) arrival() (*node, *norikvpb.OperationFrame) {
	w.Helper()
	for range 2000 {
		synctest.Wait()
		for _, n := range w.nodes {
			if len(n.frames) > 0 {
				return n, <-n.frames
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
	w.Fatal("no frame has arrived")
	return nil, nil
}

// servePuts completes sequential writes, and returns how many each node has received.
func (w *network) servePuts(db *Client, count int) map[*node]int {
	w.Helper()
	served := map[*node]int{}
	for range count {
		result := w.put(db, "key")
		n, frame := w.arrival()
		served[n]++
		n.done(frame)
		w.wantSuccess(<-result)
	}
	return served
}

// wantNoFrames lets time pass, and fails if a node has a frame that the test has not taken.
func (w *network) wantNoFrames(during time.Duration) {
	w.Helper()
	time.Sleep(during)
	synctest.Wait()
	for _, n := range w.nodes {
		if len(n.frames) > 0 {
			w.Fatalf("%s received the keys %q", n.address, (<-n.frames).Keys)
		}
	}
}

func (w *network) wantSuccess(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}
