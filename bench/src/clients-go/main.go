// Compares NoriKV's Go SDK with etcd's client, in alternating rounds of concurrent puts and gets. Both servers must be
// running; see bench/README.md.
package main

import (
	"context"
	"flag"
	"fmt"
	"log"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	norikv "github.com/norikv/norikv/clients/go"
)

var (
	norikvAt = flag.String("norikv", "127.0.0.1:7447", "NoriKV addresses, comma-separated")
	etcdAt   = flag.String("etcd", "127.0.0.1:2379", "etcd addresses, comma-separated")
	callers  = flag.Int("callers", 64, "concurrent callers")
	keys     = flag.Int("keys", 20_000, "keys")
	bytes    = flag.Int("value-bytes", 100, "size of a value")
	seconds  = flag.Float64("seconds", 5, "duration of each measurement")
	rounds   = flag.Int("rounds", 5, "number of rounds; the median is reported")
)

type operation func(ctx context.Context, key string) error

type store struct {
	name     string
	put, get operation
}

func keyAt(index int) string { return fmt.Sprintf("bench:%012d", index) }

// perSecond returns the throughput of a closed loop of callers.
func perSecond(do operation) float64 {
	ctx := context.Background()
	began := time.Now()
	end := began.Add(time.Duration(*seconds * float64(time.Second)))
	var done atomic.Int64
	var running sync.WaitGroup
	for range *callers {
		running.Go(func() {
			for time.Now().Before(end) {
				if err := do(ctx, keyAt(rand.IntN(*keys))); err != nil {
					log.Fatal(err)
				}
				done.Add(1)
			}
		})
	}
	running.Wait()
	return float64(done.Load()) / time.Since(began).Seconds()
}

// writeAll preloads every key.
func writeAll(put operation) {
	var next atomic.Int64
	var running sync.WaitGroup
	for range *callers {
		running.Go(func() {
			for index := next.Add(1); index <= int64(*keys); index = next.Add(1) {
				if err := put(context.Background(), keyAt(int(index-1))); err != nil {
					log.Fatal(err)
				}
			}
		})
	}
	running.Wait()
}

func median(figures []float64) float64 {
	sorted := slices.Sorted(slices.Values(figures))
	return sorted[len(sorted)/2]
}

func main() {
	flag.Parse()
	value := make([]byte, *bytes)
	for i := range value {
		value[i] = byte(rand.Uint32())
	}
	text := string(value)
	ours, err := norikv.Connect(context.Background(), []string{*norikvAt})
	if err != nil {
		log.Fatal(err)
	}
	defer ours.Close()
	theirs, err := clientv3.New(clientv3.Config{Endpoints: strings.Split(*etcdAt, ","), DialTimeout: 5 * time.Second})
	if err != nil {
		log.Fatal(err)
	}
	defer theirs.Close()
	stores := []store{
		{
			name: "NoriKV",
			put:  func(ctx context.Context, key string) error { _, err := ours.Put(ctx, key, value); return err },
			get:  func(ctx context.Context, key string) error { _, err := ours.Get(ctx, key); return err },
		},
		{
			name: "etcd",
			put:  func(ctx context.Context, key string) error { _, err := theirs.Put(ctx, key, text); return err },
			get: func(ctx context.Context, key string) error {
				answer, err := theirs.Get(ctx, key)
				if err == nil && len(answer.Kvs) != 1 {
					return fmt.Errorf("%s is missing", key)
				}
				return err
			},
		},
	}
	for _, each := range stores {
		writeAll(each.put)
	}
	puts, gets := make([][]float64, len(stores)), make([][]float64, len(stores))
	for round := range *rounds {
		for i, each := range stores {
			puts[i] = append(puts[i], perSecond(each.put))
			gets[i] = append(gets[i], perSecond(each.get))
			fmt.Printf("round %d  %-6s  %8.0f puts/s  %8.0f gets/s\n", round+1, each.name, puts[i][round], gets[i][round])
		}
	}
	fmt.Printf("NoriKV relative to etcd, medians of %d: %.1f x the puts, %.1f x the gets\n",
		*rounds, median(puts[0])/median(puts[1]), median(gets[0])/median(gets[1]))
}
