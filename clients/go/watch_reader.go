package norikv

import (
	"context"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const (
	// A response that has waited this long for its consumer is outdated, if anything follows it within lookAheadWait.
	outdatedAfter = 500 * time.Millisecond
	lookAheadWait = 50 * time.Millisecond
	// A quicker read may have come from gRPC's buffer.
	networkWaitMin = time.Millisecond
	// After a stall, old responses also come from the node's buffers. They are over once reads have waited this long.
	drainedAfter = 250 * time.Millisecond
)

// watchReader reads a stream one response ahead. A node sets `synced` when it sends a response, and cannot know how
// long that then waits in gRPC's buffer. The reader clears the flag if the consumer has fallen behind.
type watchReader struct {
	ctx   context.Context
	reads chan *watchRead
	// ahead was taken from reads, and has not been returned yet.
	ahead *watchRead
}

type watchRead struct {
	response *norikvpb.WatchResponse
	err      error
	// arrived is a lower bound: when the reader last found no backlog.
	arrived time.Time
}

// readWatch reads until the stream fails, or its context ctx is done. received counts the bytes of the connection, and
// stays 0 with the application's own transport credentials.
func readWatch(ctx context.Context, stream grpc.ClientStream, received *atomic.Int64) *watchReader {
	reads := make(chan *watchRead)
	go func() {
		var err error
		var waited time.Duration
		for arrived := time.Now(); err == nil; {
			response, start, before := new(norikvpb.WatchResponse), time.Now(), received.Load()
			err = stream.RecvMsg(response)
			if time.Since(start) >= networkWaitMin && (before == 0 || received.Load() != before) {
				waited += time.Since(start)
				if start.Sub(arrived) <= outdatedAfter || waited >= drainedAfter {
					arrived, waited = time.Now(), 0
				}
			}
			select {
			case reads <- &watchRead{response, err, arrived}:
			case <-ctx.Done():
				return
			}
		}
	}()
	return &watchReader{ctx: ctx, reads: reads}
}

// peek waits for the first response, and leaves it for next.
func (r *watchReader) peek() error {
	select {
	case r.ahead = <-r.reads:
		return r.ahead.err
	case <-r.ctx.Done():
		return r.ctx.Err()
	}
}

func (r *watchReader) next() (*norikvpb.WatchResponse, error) {
	read := r.ahead
	if r.ahead = nil; read == nil {
		select {
		case read = <-r.reads:
		case <-r.ctx.Done():
			return nil, r.ctx.Err()
		}
	}
	if read.response.Synced && time.Since(read.arrived) > outdatedAfter {
		select {
		case r.ahead = <-r.reads:
			read.response.Synced = false
		case <-time.After(lookAheadWait):
		}
	}
	return read.response, read.err
}
