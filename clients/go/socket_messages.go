package norikv

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// This file has the wire format of "Upgrading a pipeline" in the README of norikv-protocol.

const (
	messageFrame  byte = 0
	messagePing   byte = 2
	messagePong   byte = 3
	messageCredit byte = 4
	messageEnd    byte = 128
)

const (
	upgradeProtocol     = "norikv-frames/1"
	prefixBytes         = 5
	headerBytesMax      = 16 << 10
	resultFrameBytesMax = 4 << 20
	readBytes           = 32 << 10
	// A larger buffer is not reused, so that one large value does not stay in memory for as long as the connection.
	keptBytesMax = 2 * frameBytes
)

var errUpgradeRefused = errors.New("the upgrade was refused")

// messageReader parses what a node sends on an upgraded connection.
type messageReader struct {
	source *bufio.Reader
	kept   []byte
}

func newMessageReader(source io.Reader) *messageReader {
	return &messageReader{source: bufio.NewReaderSize(source, readBytes)}
}

// readAcceptance reads the HTTP response, and returns an error unless it accepts the upgrade.
func (r *messageReader) readAcceptance() error {
	const accepting = "HTTP/1.1 101"
	if start, err := r.source.Peek(len(accepting)); err != nil || string(start) != accepting {
		return errUpgradeRefused
	}
	var head []byte
	for {
		line, err := r.source.ReadSlice('\n')
		if head = append(head, line...); err != nil || len(head) > headerBytesMax {
			return errUpgradeRefused
		}
		if string(line) == "\r\n" {
			break
		}
	}
	if !strings.EqualFold(headerValue(head, "upgrade"), upgradeProtocol) {
		return errUpgradeRefused
	}
	return nil
}

// next returns the type and the body of the next message. The body is valid until the next call.
func (r *messageReader) next() (byte, []byte, error) {
	prefix, err := r.source.Peek(prefixBytes)
	if err != nil {
		return 0, nil, err
	}
	kind, length := prefix[0], binary.BigEndian.Uint32(prefix[1:])
	if !isValidMessage(kind, length) {
		return 0, nil, fmt.Errorf("the node sent a message of type %d with %d bytes", kind, length)
	}
	// Bytes that Peek has returned can always be discarded.
	_, _ = r.source.Discard(prefixBytes)
	body := r.kept
	if int(length) > cap(body) {
		if body = make([]byte, length); length <= keptBytesMax {
			r.kept = body
		}
	}
	_, err = io.ReadFull(r.source, body[:length])
	return kind, body[:length], err
}

func isValidMessage(kind byte, length uint32) bool {
	switch kind {
	case messageFrame:
		return length <= resultFrameBytesMax
	case messagePing:
		return length == 0
	case messagePong:
		return length == 1
	case messageCredit:
		return length == 4
	case messageEnd:
		return length <= headerBytesMax
	}
	return false
}

// endOf returns the error with which gRPC would report these trailers.
func endOf(trailers []byte) error {
	code, err := strconv.ParseUint(headerValue(trailers, "grpc-status"), 10, 32)
	if err != nil || codes.Code(code) == codes.OK {
		return errors.New("the node ended the stream")
	}
	message := headerValue(trailers, "grpc-message")
	if decoded, err := url.PathUnescape(message); err == nil {
		message = decoded
	}
	return status.Error(codes.Code(code), message)
}

func headerValue(lines []byte, name string) string {
	for line := range strings.Lines(string(lines)) {
		if key, value, _ := strings.Cut(line, ":"); strings.EqualFold(key, name) {
			return strings.TrimSpace(value)
		}
	}
	return ""
}
