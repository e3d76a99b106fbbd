package main

import (
	"context"
	"errors"
	"log"
	"maps"
	"time"

	norikv "github.com/norikv/norikv/clients/go"
)

func connectNori(endpoints []string, valueBytes, callers, keys int) store {
	connect := func(int) *norikv.Client { return must(norikv.Connect(context.Background(), endpoints)) }
	client := connect(0)
	value, order := randomValues[[]byte](valueBytes), orderValues(valueBytes)
	operations := map[string]operation{
		"put": func(ctx context.Context, _ int, key string) error {
			_, err := client.Put(ctx, key, value())
			return err
		},
		"put-json": func(ctx context.Context, _ int, key string) error {
			_, err := client.Put(ctx, key, order())
			return err
		},
		"get": func(ctx context.Context, _ int, key string) error { _, err := client.Get(ctx, key); return err },
		"get-lease": func(ctx context.Context, _ int, key string) error {
			_, err := client.Get(ctx, key, norikv.Lease())
			return err
		},
		"get-linearizable": func(ctx context.Context, _ int, key string) error {
			_, err := client.Get(ctx, key, norikv.Linearizable())
			return err
		},
		"get-stale": func(ctx context.Context, _ int, key string) error {
			_, err := client.Get(ctx, key, norikv.Stale(0))
			return err
		},
		"scan": func(ctx context.Context, _ int, key string) error {
			for _, err := range client.Scan(ctx, norikv.Range{All: true, Start: key, Limit: 50}) {
				if err != nil {
					return err
				}
			}
			return nil
		},
		"put-long-ttl": func(ctx context.Context, _ int, key string) error {
			_, err := client.Put(ctx, key, value(), norikv.TTL(time.Hour))
			return err
		},
		// Each key is new, so that none is overwritten before it expires.
		"put-short-ttl": func(ctx context.Context, _ int, _ string) error {
			_, err := client.Put(ctx, freshPrefix(), value(), norikv.TTL(250*time.Millisecond))
			return err
		},
		"txn": func(ctx context.Context, _ int, key string) error {
			result, err := client.Txn(ctx).If(norikv.Present(key)).
				Then(norikv.Put(key, value()), norikv.Put(companion(key), value())).Commit()
			if err == nil && !result.Succeeded {
				return errors.New("a transaction was rejected")
			}
			return err
		},
		"increment": func(ctx context.Context, _ int, _ string) error {
			_, err := client.Increment(ctx, "counter", 1)
			return err
		},
		"put-and-count": func(ctx context.Context, _ int, key string) error {
			result, err := client.Txn(ctx).Then(norikv.Put(key, value()), norikv.Increment("stock", 1)).Commit()
			if err == nil && !result.Succeeded {
				return errors.New("a transaction was rejected")
			}
			return err
		},
	}
	transfers(operations, keys, func(ctx context.Context, _ int, from, to string) error {
		result, err := client.Txn(ctx).Then(norikv.Increment(from, -1), norikv.Increment(to, 1)).Commit()
		if err == nil && !result.Succeeded {
			return errors.New("a transfer was rejected")
		}
		return err
	})
	separate := perCaller(callers, connect)
	operations["put-separately"] = func(ctx context.Context, caller int, key string) error {
		_, err := separate()[caller].Put(ctx, key, value())
		return err
	}
	operations["get-separately"] = func(ctx context.Context, caller int, key string) error {
		_, err := separate()[caller].Get(ctx, key)
		return err
	}
	clientOf := watchClients(connect)
	watch := func(ctx context.Context, watcher int, key string, isPrefix bool, onEvents func(int)) {
		request := norikv.WatchRequest{Keys: []string{key}}
		if isPrefix {
			request = norikv.WatchRequest{Prefixes: []string{key}}
		}
		started := make(chan struct{})
		go func(signal chan struct{}) {
			for batch, err := range clientOf(watcher).Watch(ctx, request) {
				if ctx.Err() != nil {
					return
				}
				if err != nil {
					log.Fatal(err)
				}
				if signal != nil {
					close(signal)
					signal = nil
				}
				onEvents(len(batch.Changes))
			}
		}(started)
		<-started
	}
	workloads := expiryLoad{client, func() *norikv.Client { return clientOf(0) }, value(), callers, keys}.workloads()
	maps.Copy(workloads, noriLockWorkloads(connect, callers))
	maps.Copy(workloads, noriTransactWorkloads(client, separate, callers, keys))
	return store{operations, watch, workloads, noriRecords(client), client, value}
}

func noriRecords(client *norikv.Client) records {
	return records{
		put: func(ctx context.Context, _ int, key string, value []byte) error {
			_, err := client.Put(ctx, key, value)
			return err
		},
		get: func(ctx context.Context, _ int, key string) ([]byte, error) {
			entry, err := client.Get(ctx, key)
			if errors.Is(err, norikv.ErrNotFound) {
				return nil, nil
			}
			return entry.Value, err
		},
		scan: func(ctx context.Context, _ int, start, _ string, limit int) (entries []scanned, _ error) {
			for entry, err := range client.Scan(ctx, norikv.Range{All: true, Start: start, Limit: limit}) {
				if err != nil {
					return nil, err
				}
				entries = append(entries, scanned{entry.Key, entry.Value})
			}
			return entries, nil
		},
	}
}
