package norikv

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const (
	initialCreditBytes = 65535
	// The node's ping may be far behind large results. So a client that receives and has sent nothing for this long
	// says that it is alive.
	signOfLifeAfter = 5 * time.Second
)

var errNoPong = fmt.Errorf("no response to a ping within %v", keepaliveTimeout)

// socketCarrier carries a pipeline on an upgraded connection, with the flow control and the pings that HTTP/2 would
// supply. The goroutine that reads never writes: a write may wait for credit, which only reading can bring.
type socketCarrier struct {
	// ctx ends with the connection.
	ctx    context.Context
	cancel context.CancelFunc
	conn   net.Conn
	reader *messageReader
	// encoded is the message between encode and flush.
	encoded []byte
	// received counts the bytes read, including those of an incomplete TLS record.
	received atomic.Int64
	// writing holds a token for a whole message, also while that waits for credit. Unlike a mutex, it is taken in turn,
	// so a ping waits for only one frame.
	writing     chan struct{}
	creditBytes atomic.Int64
	// wroteAt is the time from created to the latest write.
	created time.Time
	wroteAt atomic.Int64
	// credited wakes a write. owesPing and owesPong wake sendControls.
	credited, owesPing, owesPong chan struct{}
	// pending is the ping without a pong. There is at most one, because a pong answers all earlier pings.
	pending atomic.Pointer[ping]
}

type ping struct {
	sent time.Time
	// answered is closed once result is set.
	answered chan struct{}
	result   probeResult
}

// newSocketCarrier owns raw, and closes it when ctx is done. config is nil for plaintext.
func newSocketCarrier(ctx context.Context, raw net.Conn, config *tls.Config) *socketCarrier {
	s := &socketCarrier{
		created:  time.Now(),
		writing:  make(chan struct{}, 1),
		credited: make(chan struct{}, 1),
		owesPing: make(chan struct{}, 1),
		owesPong: make(chan struct{}, 1),
	}
	s.ctx, s.cancel = context.WithCancel(ctx)
	// Closing the TLS connection instead would write, and could block.
	context.AfterFunc(s.ctx, func() { raw.Close() })
	if s.conn = (keptAliveConn{countedConn{raw, &s.received}, s}); config != nil {
		s.conn = tls.Client(s.conn, config)
	}
	s.reader = newMessageReader(s.conn)
	s.creditBytes.Store(initialCreditBytes)
	return s
}

// run sends the upgrade request and a first ping, and reads until the connection ends. It returns why it did.
func (s *socketCarrier) run(request string, onFrame func(*norikvpb.ResultFrame) error, onPong func(bool)) error {
	var sending sync.WaitGroup
	defer sending.Wait()
	defer s.cancel()
	if _, err := io.WriteString(s.conn, request); err != nil {
		return err
	}
	if err := s.reader.readAcceptance(); err != nil {
		return err
	}
	sending.Go(s.sendControls)
	s.ping()
	for {
		kind, body, err := s.reader.next()
		if errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) {
			return errors.New("the connection was closed")
		} else if err != nil {
			return err
		}
		switch kind {
		case messageFrame:
			frame := new(norikvpb.ResultFrame)
			if proto.Unmarshal(body, frame) != nil {
				return errMalformed
			}
			if err := onFrame(frame); err != nil {
				return err
			}
		case messagePing:
			signal(s.owesPong)
		case messagePong:
			isReady := body[0] == 1
			if pending := s.pending.Swap(nil); pending != nil {
				pending.result = probeResult{hasResponse: true, isReady: isReady, took: time.Since(pending.sent)}
				close(pending.answered)
			}
			onPong(isReady)
		case messageCredit:
			s.creditBytes.Add(int64(binary.BigEndian.Uint32(body)))
			signal(s.credited)
		case messageEnd:
			return endOf(body)
		}
	}
}

func (s *socketCarrier) encode(frame *norikvpb.OperationFrame) error {
	message, err := proto.MarshalOptions{}.MarshalAppend(append(s.encoded[:0], messageFrame, 0, 0, 0, 0), frame)
	if err != nil {
		return err
	}
	binary.BigEndian.PutUint32(message[1:], uint32(len(message)-prefixBytes))
	s.encoded = message
	return nil
}

func (s *socketCarrier) flush() {
	if s.write(s.encoded); cap(s.encoded) > keptBytesMax {
		s.encoded = nil
	}
}

// write sends a message as credit allows. After a failure it waits until run has read the results and the status that
// may still be there.
func (s *socketCarrier) write(message []byte) {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	for len(message) > 0 {
		bytes := min(int64(len(message)), s.creditBytes.Load())
		if bytes == 0 {
			select {
			case <-s.credited:
				continue
			case <-s.ctx.Done():
				return
			}
		}
		s.creditBytes.Add(-bytes)
		s.wroteAt.Store(int64(time.Since(s.created)))
		if _, err := s.conn.Write(message[:bytes]); err != nil {
			<-s.ctx.Done()
			return
		}
		message = message[bytes:]
	}
}

func (s *socketCarrier) sendControls() {
	for {
		select {
		case <-s.ctx.Done():
			return
		case <-s.owesPing:
			s.write([]byte{messagePing, 0, 0, 0, 0})
		case <-s.owesPong:
			s.write([]byte{messagePong, 0, 0, 0, 0})
		}
	}
}

// ping returns the pending ping, and starts one if there is none.
func (s *socketCarrier) ping() *ping {
	fresh := &ping{sent: time.Now(), answered: make(chan struct{})}
	for !s.pending.CompareAndSwap(nil, fresh) {
		if pending := s.pending.Load(); pending != nil {
			return pending
		}
	}
	signal(s.owesPing)
	return fresh
}

// probe is the health check of this connection.
func (s *socketCarrier) probe() probeResult {
	pending := s.ping()
	select {
	case <-pending.answered:
		return pending.result
	case <-time.After(probeTimeout):
	case <-s.ctx.Done():
	}
	return probeResult{}
}

// keptAliveConn pings a quiet node, and fails if that stays quiet. It lies below TLS, so that every byte counts.
type keptAliveConn struct {
	net.Conn
	carrier *socketCarrier
}

func (c keptAliveConn) Read(buffer []byte) (int, error) {
	s := c.carrier
	n, err := c.readWithin(buffer, keepaliveAfter)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		s.ping()
		if n, err = c.readWithin(buffer, keepaliveTimeout); errors.Is(err, os.ErrDeadlineExceeded) {
			return 0, errNoPong
		}
	}
	if time.Since(s.created)-time.Duration(s.wroteAt.Load()) >= signOfLifeAfter {
		signal(s.owesPong)
	}
	return n, err
}

func (c keptAliveConn) readWithin(buffer []byte, timeout time.Duration) (int, error) {
	// This fails only on a closed connection, which Read reports.
	_ = c.SetReadDeadline(time.Now().Add(timeout))
	return c.Conn.Read(buffer)
}
