package norikv

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
)

func TestTheClientFollowsANameToItsNewAddress(t *testing.T) {
	original := lookupHost
	defer func() { lookupHost = original }()
	simulate(t, twoNodes, func(w *network) {
		var published atomic.Value
		var lookups atomic.Int32
		published.Store("10.0.0.1")
		lookupHost = func(context.Context, string) ([]string, error) {
			if lookups.Add(1); published.Load() == "" {
				return nil, &net.DNSError{IsNotFound: true}
			}
			return []string{published.Load().(string)}, nil
		}
		links := map[string]*link{"10.0.0.1:7447": w.links[0], "10.0.0.2:7447": w.links[1]}
		dialer := grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return links[address].DialContext(ctx)
		})
		db := must(Connect(w.Context(), []string{"db1.test"}, WithDialOptions(dialer)))
		defer db.Close()
		time.Sleep(time.Minute)
		if w.servePuts(db, 1)[w.nodes[0]] != 1 || lookups.Load() != 1 {
			w.Fatalf("a healthy connection has caused %d lookups", lookups.Load())
		}

		published.Store("")
		w.nodes[0].server.Stop()
		time.Sleep(76 * time.Second)
		published.Store("10.0.0.2")
		start := time.Now()
		if w.servePuts(db, 1)[w.nodes[1]] != 1 || time.Since(start) > 3*time.Second {
			w.Fatalf("the client needed %v", time.Since(start))
		}
	})
}
