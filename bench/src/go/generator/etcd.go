package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"log"
	"maps"
	"os"
	"path/filepath"
	"strconv"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// connectEtcd spreads the callers over several clients, each with one connection, or with failsOver one to
// each member.
func connectEtcd(endpoints []string, failsOver bool, value func() string, count, callers, keys int) store {
	connect := func(i int) *clientv3.Client {
		config := clientv3.Config{Endpoints: []string{endpoints[i%len(endpoints)]}, DialTimeout: 5 * time.Second}
		if failsOver {
			config.Endpoints, config.Logger = endpoints, zap.NewNop()
		}
		// The variables that NoriKV's SDK reads. The client exchanges the password for a token once.
		if dir := os.Getenv("NORIKV_CERTS_DIR"); dir != "" {
			config.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
			config.TLS.RootCAs.AppendCertsFromPEM(must(os.ReadFile(filepath.Join(dir, "ca.crt"))))
			config.Username, config.Password = "bench", os.Getenv("NORIKV_TOKEN")
		}
		return must(clientv3.New(config))
	}
	clients := make([]*clientv3.Client, count)
	for i := range clients {
		clients[i] = connect(i)
	}
	get := func(options ...clientv3.OpOption) operation {
		return func(ctx context.Context, caller int, key string) error {
			response, err := clients[caller%count].Get(ctx, key, options...)
			if err == nil && len(response.Kvs) == 0 {
				return errMissingKey
			}
			return err
		}
	}
	operations := map[string]operation{
		"get":              get(),
		"get-lease":        get(),
		"get-linearizable": get(),
		"get-stale":        get(clientv3.WithSerializable()),
		"put": func(ctx context.Context, caller int, key string) error {
			_, err := clients[caller%count].Put(ctx, key, value())
			return err
		},
		"txn": func(ctx context.Context, caller int, key string) error {
			result, err := clients[caller%count].Txn(ctx).If(clientv3.Compare(clientv3.Version(key), ">", 0)).
				Then(clientv3.OpPut(key, value()), clientv3.OpPut(companion(key), value())).Commit()
			if err == nil && !result.Succeeded {
				return errors.New("a transaction was rejected")
			}
			return err
		},
		"increment": func(ctx context.Context, caller int, _ string) error {
			return compareAndSwap(ctx, clients[caller%count], "counter")
		},
		"put-and-count": func(ctx context.Context, caller int, key string) error {
			return compareAndSwap(ctx, clients[caller%count], "stock", clientv3.OpPut(key, value()))
		},
	}
	if count == callers {
		operations["put-separately"], operations["get-separately"] = operations["put"], operations["get"]
	}
	transfers(operations, keys, func(ctx context.Context, caller int, from, to string) error {
		return swapBoth(ctx, clients[caller%count], from, to)
	})
	clientOf := watchClients(connect)
	watch := func(ctx context.Context, watcher int, key string, isPrefix bool, onEvents func(int)) {
		options := []clientv3.OpOption{clientv3.WithCreatedNotify()}
		if isPrefix {
			options = append(options, clientv3.WithPrefix())
		}
		responses := clientOf(watcher).Watch(ctx, key, options...)
		<-responses
		go func() {
			for response := range responses {
				if err := response.Err(); err != nil && ctx.Err() == nil {
					log.Fatal(err)
				}
				onEvents(len(response.Events))
			}
		}()
	}
	workloads := etcdLockWorkloads(clients)
	maps.Copy(workloads, etcdTransactWorkloads(clients, callers, keys))
	return store{operations, watch, workloads, etcdRecords(clients), nil, nil}
}

func etcdRecords(clients []*clientv3.Client) records {
	return records{
		put: func(ctx context.Context, caller int, key string, value []byte) error {
			_, err := clients[caller%len(clients)].Put(ctx, key, string(value))
			return err
		},
		get: func(ctx context.Context, caller int, key string) ([]byte, error) {
			response, err := clients[caller%len(clients)].Get(ctx, key)
			if err != nil || len(response.Kvs) == 0 {
				return nil, err
			}
			return response.Kvs[0].Value, nil
		},
		scan: func(ctx context.Context, caller int, start, end string, limit int) (entries []scanned, err error) {
			response, err := clients[caller%len(clients)].
				Get(ctx, start, clientv3.WithRange(end), clientv3.WithLimit(int64(limit)))
			for at := 0; err == nil && at < len(response.Kvs); at++ {
				entries = append(entries, scanned{string(response.Kvs[at].Key), response.Kvs[at].Value})
			}
			return entries, err
		},
	}
}

// compareAndSwap increments a key, atomically with the other writes. A failed attempt returns the current value, so a
// retry needs only one request.
func compareAndSwap(ctx context.Context, client *clientv3.Client, key string, others ...clientv3.Op) error {
	read, err := client.Get(ctx, key)
	if err != nil {
		return err
	}
	for current := read.Kvs; ; {
		count, revision := 0, int64(0)
		if len(current) > 0 {
			count, revision = must(strconv.Atoi(string(current[0].Value))), current[0].ModRevision
		}
		writes := append([]clientv3.Op{clientv3.OpPut(key, strconv.Itoa(count+1))}, others...)
		result, err := client.Txn(ctx).If(clientv3.Compare(clientv3.ModRevision(key), "=", revision)).
			Then(writes...).Else(clientv3.OpGet(key)).Commit()
		if err != nil || result.Succeeded {
			return err
		}
		current = result.Responses[0].GetResponseRange().Kvs
	}
}

// swapBoth moves 1 between two keys. It reads both in one request, and a failed attempt returns both again.
func swapBoth(ctx context.Context, client *clientv3.Client, from, to string) error {
	reads := []clientv3.Op{clientv3.OpGet(from), clientv3.OpGet(to)}
	result, err := client.Txn(ctx).Then(reads...).Commit()
	for err == nil {
		var compares []clientv3.Cmp
		var puts []clientv3.Op
		for at, key := range []string{from, to} {
			balance, revision := 0, int64(0)
			if current := result.Responses[at].GetResponseRange().Kvs; len(current) > 0 {
				balance, revision = must(strconv.Atoi(string(current[0].Value))), current[0].ModRevision
			}
			compares = append(compares, clientv3.Compare(clientv3.ModRevision(key), "=", revision))
			puts = append(puts, clientv3.OpPut(key, strconv.Itoa(balance+2*at-1)))
		}
		result, err = client.Txn(ctx).If(compares...).Then(puts...).Else(reads...).Commit()
		if err == nil && result.Succeeded {
			break
		}
	}
	return err
}
