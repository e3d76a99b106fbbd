package norikv

import (
	"context"
	"time"

	"google.golang.org/grpc"
)

const (
	hedgeDelay    = 250 * time.Millisecond
	hedgeCallsMax = 4
)

// hedged makes a call of the handshake, and repeats it while no response arrives. It returns the first stream for which
// await returns, with that result, and cancels the others. Only open waits for the connection.
//
// A gRPC proxy chooses a node for each call, and may keep choosing a frozen one. If a new connection started over after
// one such call, its chances would be too low for a lock to survive the backoff between connections.
func hedged[T any](
	ctx context.Context,
	open func(context.Context) (grpc.ClientStream, error),
	await func(grpc.ClientStream) (T, error),
) (grpc.ClientStream, T, error) {
	type outcome struct {
		call     int
		stream   grpc.ClientStream
		response T
		err      error
	}
	outcomes := make(chan outcome, hedgeCallsMax)
	var cancels []context.CancelFunc
	for call := 0; ; call++ {
		callCtx, cancel := context.WithCancel(ctx)
		cancels = append(cancels, cancel)
		if stream, err := open(callCtx); err != nil {
			outcomes <- outcome{call: call, err: err}
		} else {
			go func() {
				response, err := await(stream)
				outcomes <- outcome{call, stream, response, err}
			}()
		}
		var due <-chan time.Time
		if len(cancels) < hedgeCallsMax {
			due = time.After(hedgeDelay)
		}
		select {
		case <-due:
		case first := <-outcomes:
			for each, cancel := range cancels {
				if each != first.call {
					cancel()
				}
			}
			return first.stream, first.response, first.err
		}
	}
}
