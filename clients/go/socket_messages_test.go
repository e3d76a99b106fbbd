package norikv

import (
	"bytes"
	"encoding/binary"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/iotest"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

const acceptance = "HTTP/1.1 101 Switching Protocols\r\nConnection: upgrade\r\nUpgrade: norikv-frames/1\r\n\r\n"

func message(kind byte, body ...byte) []byte {
	return append(binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(body))), body...)
}

// parse returns the messages before the first error, encoded again.
func parse(source io.Reader) []byte {
	var parsed []byte
	reader := newMessageReader(source)
	for err := reader.readAcceptance(); err == nil; {
		var kind byte
		var body []byte
		if kind, body, err = reader.next(); err == nil {
			_ = endOf(body)
			parsed = append(parsed, message(kind, body...)...)
		}
	}
	return parsed
}

func TestParserAgreesWithItselfOnSplitAndDamagedInput(t *testing.T) {
	source := rand.NewChaCha8([32]byte{1})
	random := rand.New(source)
	for round := range 1000 {
		var sent []byte
		for range random.IntN(8) {
			body := make([]byte, 4+random.IntN(1<<random.IntN(11)))
			source.Read(body)
			choices := [][]byte{message(messageFrame, body...), message(messagePing), message(messagePong, body[0]),
				message(messageCredit, body[:4]...), message(messageEnd, body...)}
			sent = append(sent, choices[random.IntN(len(choices))]...)
		}
		input := append([]byte(acceptance), sent...)
		if !bytes.Equal(parse(iotest.OneByteReader(bytes.NewReader(input))), sent) {
			t.Fatalf("round %d: valid messages were changed", round)
		}
		for range 1 + random.IntN(3) {
			input[random.IntN(len(input))] = byte(random.Uint32())
		}
		input = input[:len(input)-random.IntN(8)]
		whole, split := parse(bytes.NewReader(input)), parse(iotest.OneByteReader(bytes.NewReader(input)))
		if !bytes.Equal(whole, split) || !bytes.Contains(input, whole) {
			t.Fatalf("round %d: damaged input gave other messages than it holds", round)
		}
	}
}

func TestOnlyA101WithTheProtocolAcceptsTheUpgrade(t *testing.T) {
	for _, response := range []string{
		strings.Replace(acceptance, "101", "200", 1),
		strings.Replace(acceptance, upgradeProtocol, "websocket", 1),
		strings.Replace(acceptance, "Connection", strings.Repeat("a: b\r\n", headerBytesMax)+"Connection", 1),
		strings.TrimSuffix(acceptance, "\r\n"),
	} {
		if newMessageReader(strings.NewReader(response)).readAcceptance() == nil {
			t.Errorf("accepted %.100q", response)
		}
	}
}

func TestUnknownTypesAndWrongLengthsAreRejected(t *testing.T) {
	for _, input := range [][]byte{
		message(1), message(messagePing, 0), message(messagePong), message(messageCredit, 1),
		message(messageEnd, make([]byte, headerBytesMax+1)...),
		message(messageFrame, make([]byte, resultFrameBytesMax+1)...),
	} {
		if _, _, err := newMessageReader(bytes.NewReader(input)).next(); err == nil {
			t.Errorf("accepted %x", input[:prefixBytes])
		}
	}
}

func TestTrailersBecomeTheStatusOfGRPC(t *testing.T) {
	got := status.Convert(endOf([]byte("grpc-status: 16\r\ngrpc-message: Token%20revoked: a+b\r\n")))
	if got.Code() != codes.Unauthenticated || got.Message() != "Token revoked: a+b" {
		t.Errorf("got %v", got)
	}
}
