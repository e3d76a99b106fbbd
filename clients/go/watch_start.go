package norikv

import (
	"context"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// startHeldFor is how long the first stream of a watch waits for the loop.
const startHeldFor = 5 * time.Second

// watchStart is the position at which a call of Watch has started. A loop that begins soon continues on the same
// stream. Any other resumes from the cursor of the first batch.
type watchStart struct {
	client *core
	first  WatchBatch
	// writes is the client's count of writes before the call.
	writes uint64
	// call still has the first response. Whoever takes it must close it.
	call atomic.Pointer[watchCall]
}

// startWatch waits for the first response.
func (c *core) startWatch(ctx context.Context, request *norikvpb.WatchRequest) (*watchStart, error) {
	start := &watchStart{client: c, writes: c.writeCount()}
	w := watcher{client: c, request: proto.CloneOf(request), start: start}
	if err := w.run(ctx); err != nil {
		return nil, err
	}
	time.AfterFunc(startHeldFor, start.closeCall)
	return start, nil
}

func (c *core) writeCount() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.identity.first + uint64(len(c.identity.resolved))
}

// keep takes a call that has its first response.
func (s *watchStart) keep(call *watchCall) (failure *Error) {
	s.call.Store(call)
	if s.first, failure = batchOf(call.reader.ahead.response); failure != nil {
		s.closeCall()
	}
	return failure
}

func (s *watchStart) closeCall() {
	if call := s.call.Swap(nil); call != nil {
		call.close(nil)
	}
}

// handOver prepares the watcher of a loop. It returns false if the consumer has left the loop.
func (s *watchStart) handOver(w *watcher) bool {
	if s.client.writeCount() != s.writes {
		// The first response would claim to be synced without these writes.
		s.closeCall()
	}
	w.request.Cursor = s.first.Cursor
	if w.slow = s.call.Swap(nil); w.slow != nil {
		return true
	}
	first := s.first
	first.Synced, w.last, w.isConnected = false, new(WatchBatch), true
	return w.deliver(first)
}
