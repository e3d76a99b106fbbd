package norikv

import (
	"bufio"
	"context"
	"crypto/tls"
	"io"
	"net"
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// upgradingNode is a fake node on a real port, which hands its upgrade requests to the test.
type upgradingNode struct {
	net.Listener
	*node
	t        *testing.T
	requests chan upgradedConn
	// isAsked means that a stream has asked for offers.
	isAsked atomic.Bool
}

type upgradedConn struct {
	net.Conn
	reader  *bufio.Reader
	request *http.Request
}

func (c upgradedConn) Read(buffer []byte) (int, error) { return c.reader.Read(buffer) }

func startUpgradingNode(t *testing.T, listener net.Listener) *upgradingNode {
	n := &upgradingNode{Listener: listener, t: t, requests: make(chan upgradedConn, 8)}
	t.Cleanup(func() { listener.Close() })
	n.node = serveNode(t, n, ownCluster, grpc.StreamInterceptor(
		func(server any, s grpc.ServerStream, _ *grpc.StreamServerInfo, next grpc.StreamHandler) error {
			if len(metadata.ValueFromIncomingContext(s.Context(), upgradeNoticesHeader)) > 0 {
				n.isAsked.Store(true)
			}
			return next(server, s)
		}))
	return n
}

func (n *upgradingNode) Accept() (net.Conn, error) {
	for {
		raw, err := n.Listener.Accept()
		if err != nil {
			return nil, err
		}
		conn := upgradedConn{Conn: raw, reader: bufio.NewReader(raw)}
		if start, _ := conn.reader.Peek(3); string(start) != "GET" {
			return conn, nil
		}
		context.AfterFunc(n.t.Context(), func() { raw.Close() })
		conn.request, _ = http.ReadRequest(conn.reader)
		n.requests <- conn
	}
}

func listenOnLoopback() net.Listener { return must(net.Listen("tcp", "127.0.0.1:0")) }

// connectAndOffer returns a client that has read an offer.
func (n *upgradingNode) connectAndOffer(options ...Option) *Client {
	ctx, cancel := context.WithTimeout(n.t.Context(), 30*time.Second)
	defer cancel()
	db := must(Connect(ctx, []string{n.address}, options...))
	n.t.Cleanup(func() { db.Close() })
	n.results <- &norikvpb.ResultFrame{UpgradeOffer: new(uint32(42))}
	result := startPut(n.t, db)
	n.done(<-n.frames)
	must(0, <-result)
	return db
}

func startPut(t *testing.T, db *Client) <-chan error {
	return start(func() error { _, err := db.Put(t.Context(), "key", []byte{}); return err })
}

// move accepts the upgrade, and serves puts until one arrives on the socket. It leaves that one unanswered.
func (n *upgradingNode) move(db *Client) (upgradedConn, *norikvpb.OperationFrame, <-chan error) {
	conn := <-n.requests
	must(conn.Write(append([]byte(acceptance), message(messagePong, 1)...)))
	frames := make(chan *norikvpb.OperationFrame, 100)
	go func() {
		for reader := newMessageReader(conn); ; {
			kind, body, err := reader.next()
			if err != nil {
				return
			} else if kind == messagePing {
				conn.Write(message(messagePong, 1))
			} else if frame := new(norikvpb.OperationFrame); proto.Unmarshal(body, frame) == nil {
				frames <- frame
			}
		}
	}()
	for {
		result := startPut(n.t, db)
		select {
		case frame := <-frames:
			return conn, frame, result
		case frame := <-n.frames:
			n.done(frame)
			must(0, <-result)
		}
	}
}

func (c upgradedConn) done(frame *norikvpb.OperationFrame) {
	result := &norikvpb.ResultFrame{Ids: []uint32{frame.FirstId}, Statuses: []byte{0}, Indexes: []float64{7}}
	must(c.Write(message(messageFrame, must(proto.Marshal(result))...)))
}

func TestTheUpgradeNeverBypassesTheApplicationsSettings(t *testing.T) {
	dialer := grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", address)
	})
	interceptor := grpc.WithStreamInterceptor(func(ctx context.Context, desc *grpc.StreamDesc, conn *grpc.ClientConn,
		method string, next grpc.Streamer, options ...grpc.CallOption) (grpc.ClientStream, error) {
		return next(ctx, desc, conn, method, options...)
	})
	for name, options := range map[string][]Option{
		"option":      {WithoutPipelineUpgrade()},
		"dialer":      {WithDialOptions(dialer)},
		"interceptor": {WithDialOptions(interceptor)},
	} {
		t.Run(name, func(t *testing.T) {
			n := startUpgradingNode(t, listenOnLoopback())
			db := n.connectAndOffer(options...)
			db.Close()
			if n.isAsked.Load() || len(db.failedUpgrades) > 0 || len(n.requests) > 0 {
				t.Error("the client has asked for an offer, or taken one")
			}
		})
	}
}

func TestTheUpgradeUsesTheTLSSettingsAndTheToken(t *testing.T) {
	certificate, ca := selfSigned()
	for name, address := range map[string]string{"IPv4": "127.0.0.1:0", "IPv6 with a server name": "[::1]:0"} {
		t.Run(name, func(t *testing.T) {
			listener, err := net.Listen("tcp", address)
			if err != nil {
				t.Skip(err)
			}
			config := &tls.Config{Certificates: []tls.Certificate{certificate}, NextProtos: []string{"h2", "http/1.1"}}
			n := startUpgradingNode(t, tls.NewListener(listener, config))
			options := []Option{WithCA([]byte(ca)), WithToken(testToken)}
			if name != "IPv4" {
				options = append(options, WithServerName("127.0.0.1"))
			}
			conn, frame, result := n.move(n.connectAndOffer(options...))
			conn.done(frame)
			must(0, <-result)
			for header, want := range map[string]string{
				"authorization": "Bearer " + testToken, clusterHeader: ownCluster, upgradeOfferHeader: "42",
				quorumNoticesHeader: "1", roleNoticesHeader: "1", upgradeNoticesHeader: "",
			} {
				if got := conn.request.Header.Get(header); got != want {
					t.Errorf("%s is %q, want %q", header, got, want)
				}
			}
			if got := conn.Conn.(*tls.Conn).ConnectionState().NegotiatedProtocol; got != "http/1.1" {
				t.Errorf("ALPN chose %q", got)
			}
		})
	}
}

// await polls a condition on the client's only pipeline.
func await(db *Client, condition func(*pipeline) bool) {
	for isMet := false; !isMet; time.Sleep(time.Millisecond) {
		db.mu.Lock()
		isMet = condition(db.endpoints[0])
		db.mu.Unlock()
	}
}

func TestAPipelineWithoutViewsGetsItsResultsAndThenStartsOver(t *testing.T) {
	n := startUpgradingNode(t, listenOnLoopback())
	db := n.connectAndOffer()
	conn, frame, result := n.move(db)
	n.views <- nil
	time.Sleep(3 * tick)
	conn.done(frame)
	must(0, <-result)
	await(db, func(p *pipeline) bool { return p.upgraded == nil })
	result = startPut(t, db)
	if frame = <-n.frames; len(frame.AgesMs) > 0 {
		t.Error("a write was repeated")
	}
	n.done(frame)
	must(0, <-result)
}

func TestAHeartbeatThatSaysNotReadyCountsWithoutAPing(t *testing.T) {
	n := startUpgradingNode(t, listenOnLoopback())
	db := n.connectAndOffer()
	conn, frame, result := n.move(db)
	conn.done(frame)
	must(0, <-result)
	must(conn.Write(message(messagePong, 0)))
	await(db, func(p *pipeline) bool { return p.state != healthy })
}

func TestAStreamThatReplacesAStalledOneUpgradesToo(t *testing.T) {
	n := startUpgradingNode(t, listenOnLoopback())
	db := n.connectAndOffer()
	startPut(t, db)
	<-n.frames
	must((<-n.requests).Write(append([]byte(acceptance), message(messagePong, 1)...)))
	// The held write keeps the first stream from moving, until a second one gets a copy.
	n.respond(<-n.frames, &norikvpb.ResultFrame{UpgradeOffer: new(uint32(42))})
	<-n.requests
}

func TestCloseEndsAnUpgradeAtEachStage(t *testing.T) {
	for _, response := range []string{"", acceptance, acceptance + string(message(messagePong, 1))} {
		n := startUpgradingNode(t, listenOnLoopback())
		db := n.connectAndOffer()
		conn := <-n.requests
		must(io.WriteString(conn, response))
		db.Close()
		// The copy returns once the client has closed or reset the connection.
		io.Copy(io.Discard, conn)
	}
}
