package norikv

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
)

const (
	// A node accepts 256 streams on a connection.
	watchesPerConnection = 250
	// watchWindowBytes bounds what the client buffers for a stalled consumer. gRPC replenishes the connection's window
	// on receipt, so such a stream does not block the others.
	watchWindowBytes = 512 << 10
	// One connection to each node has windows that fill a long link. It takes few watches, which bounds their memory.
	wideWindowBytes          = 4 << 20
	watchesPerWideConnection = 16
	// A younger connection is not retired for a refusal. Many refused watches would otherwise open one each.
	settledAfter = time.Second
)

// watchPool holds the connections for the watches on one node. They are separate from the pipeline's, so that watches
// neither use up its streams nor count as responses to operations. At most one stays open without a watch.
type watchPool struct {
	mu sync.Mutex
	// connections holds those that are not retired. It starts with the wide one, which stays open.
	connections []*watchConnection
	closed      bool
}

type watchConnection struct {
	*grpc.ClientConn
	watches int
	isWide  bool
	// isRetired means that it takes no more watches, and closes with its last.
	isRetired bool
	openedAt  time.Time
	// received counts the bytes read from the connection.
	received *atomic.Int64
}

func (c *watchConnection) hasRoom() bool {
	if c.isWide {
		return c.watches < watchesPerWideConnection
	}
	return c.watches < watchesPerConnection
}

// acquire reserves a stream on a connection to the node of p.
func (pool *watchPool) acquire(p *pipeline) (*watchConnection, *Error) {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	if pool.closed {
		return nil, errClosed
	}
	for _, connection := range pool.connections {
		if connection.hasRoom() {
			connection.watches++
			return connection, nil
		}
	}
	isWide, window := len(pool.connections) == 0 || !pool.connections[0].isWide, int32(watchWindowBytes)
	if isWide {
		window = wideWindowBytes
	}
	received := new(atomic.Int64)
	dialed, err := p.newConnection(newHandshaker(p.client.security.trust, received), window)
	if err != nil {
		return nil, invalid("%v", err)
	}
	connection := &watchConnection{
		ClientConn: dialed, watches: 1, isWide: isWide, openedAt: time.Now(), received: received,
	}
	if isWide {
		pool.connections = slices.Insert(pool.connections, 0, connection)
	} else {
		pool.connections = append(pool.connections, connection)
	}
	return connection, nil
}

// release ends a watch's use of a connection. retires means that it may be dead, or lead to an isolated node.
func (pool *watchPool) release(connection *watchConnection, retires bool) {
	pool.mu.Lock()
	connection.watches--
	connection.isRetired = connection.isRetired || retires
	isSurplus := connection.watches == 0 && (!connection.isWide || connection.isRetired)
	if isSurplus || retires {
		pool.connections = slices.DeleteFunc(pool.connections, func(c *watchConnection) bool { return c == connection })
	}
	pool.mu.Unlock()
	if isSurplus {
		connection.Close()
	}
}

// retire keeps further watches off a connection that is in use.
func (pool *watchPool) retire(connection *watchConnection) {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	connection.isRetired = true
	pool.connections = slices.DeleteFunc(pool.connections, func(c *watchConnection) bool { return c == connection })
}

// retireAll keeps further watches off the present connections. It does not block.
func (pool *watchPool) retireAll() {
	pool.mu.Lock()
	defer pool.mu.Unlock()
	for _, connection := range pool.connections {
		if connection.isRetired = true; connection.watches == 0 {
			go connection.Close()
		}
	}
	pool.connections = nil
}

func (pool *watchPool) close() {
	pool.mu.Lock()
	connections := pool.connections
	pool.connections, pool.closed = nil, true
	pool.mu.Unlock()
	for _, connection := range connections {
		connection.Close()
	}
}
