package norikv

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// socketPeer is the node's end of an open socketCarrier, in memory and in virtual time.
type socketPeer struct {
	net.Conn
	t       *testing.T
	carrier *socketCarrier
	ended   <-chan error
}

func withSocket(t *testing.T, test func(*testing.T, socketPeer)) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		s := newSocketCarrier(t.Context(), near, nil)
		node := socketPeer{far, t, s, start(func() error {
			return s.run("request", func(*norikvpb.ResultFrame) error { return nil }, func(bool) {})
		})}
		node.want([]byte("request"))
		must(node.Write([]byte(acceptance)))
		node.want(message(messagePing))
		must(node.Write(message(messagePong, 1)))
		synctest.Wait()
		test(t, node)
	})
}

// want fails unless exactly these bytes arrive within the next tick.
func (p socketPeer) want(expected []byte) {
	p.t.Helper()
	p.SetReadDeadline(time.Now().Add(tick))
	if got, err := io.ReadAll(p); !bytes.Equal(got, expected) || !errors.Is(err, os.ErrDeadlineExceeded) {
		p.t.Fatalf("got %d bytes and %v, want %d: %.20x", len(got), err, len(expected), expected)
	}
}

func (p socketPeer) grant(bytes uint32) {
	must(p.Write(message(messageCredit, binary.BigEndian.AppendUint32(nil, bytes)...)))
}

func TestAMessageStopsAtTheEndOfTheCreditAndNoPongInterruptsIt(t *testing.T) {
	withSocket(t, func(t *testing.T, node socketPeer) {
		large := message(messageFrame, bytes.Repeat([]byte{7}, 100_000)...)
		go node.carrier.write(large)
		// The first ping has used some credit.
		left := initialCreditBytes - prefixBytes
		node.want(large[:left])
		must(node.Write(message(messagePing)))
		node.grant(0)
		node.want(nil)
		node.grant(10)
		node.want(large[left : left+10])
		node.grant(1 << 20)
		node.want(slices.Concat(large[left+10:], message(messagePong)))
	})
}

func TestASilentNodeEndsTheConnectionAndAWriteThatWaitsForCredit(t *testing.T) {
	withSocket(t, func(t *testing.T, node socketPeer) {
		go io.Copy(io.Discard, node)
		node.carrier.write(make([]byte, 2*initialCreditBytes))
		if err := <-node.ended; err != errNoPong {
			t.Errorf("ended with %v", err)
		}
	})
}

func TestAQuietNodeIsPingedAndItsPongKeepsTheConnection(t *testing.T) {
	withSocket(t, func(t *testing.T, node socketPeer) {
		for range 3 {
			time.Sleep(keepaliveAfter)
			node.want(message(messagePing))
			must(node.Write(message(messagePong, 1)))
		}
	})
}

func TestAClientThatOnlyReceivesSaysThatItIsAlive(t *testing.T) {
	withSocket(t, func(t *testing.T, node socketPeer) {
		must(node.Write(message(messageFrame, make([]byte, 100)...)[:10]))
		node.want(nil)
		time.Sleep(signOfLifeAfter)
		must(node.Write([]byte{0}))
		node.want(message(messagePong))
	})
}
