package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"

	norikv "github.com/norikv/norikv/clients/go"
)

const (
	contendedKeys = 5
	indexCount    = 5
	slowRivals    = 8
	rivalDelay    = 100 * time.Millisecond
)

// transaction makes one call, and counts each run of its function in attempts.
type transaction func(ctx context.Context, caller int, attempts *atomic.Int64) error

func transactions(callers int, do transaction) workload {
	return func(duration time.Duration) any {
		var attempts atomic.Int64
		result := closedLoop(callers, duration, func(ctx context.Context, caller int) error {
			ctx, cancel := context.WithTimeout(ctx, defaultDeadline)
			defer cancel()
			return do(ctx, caller, &attempts)
		})
		return struct {
			throughput
			AttemptsPerCommit float64 `json:"attemptsPerCommit"`
		}{result, float64(attempts.Load()) / float64(max(1, result.Done))}
	}
}

func twoKeys(count int) []string {
	from := rand.IntN(count)
	return []string{keyAt(from), keyAt((from + 1 + rand.IntN(count-1)) % count)}
}

// credited changes the balance of a loaded key, which is the first byte of its value.
func credited(value []byte, amount int) []byte {
	value[0] += byte(amount)
	return value
}

// indexKey is the entry of a record in one of its indexes. It has no hash tag.
func indexKey(index int, record string) string { return "index" + strconv.Itoa(index) + ":" + record }

func etcdTransactWorkloads(clients []*clientv3.Client, callers, keys int) map[string]workload {
	transfer := func(count int) workload {
		return transactions(callers, func(ctx context.Context, caller int, attempts *atomic.Int64) error {
			pair := twoKeys(count)
			_, err := concurrency.NewSTM(clients[caller%len(clients)], func(stm concurrency.STM) error {
				attempts.Add(1)
				for at, key := range pair {
					stm.Put(key, string(credited([]byte(stm.Get(key)), 2*at-1)))
				}
				return nil
			}, concurrency.WithIsolation(concurrency.Serializable), concurrency.WithPrefetch(pair...),
				concurrency.WithAbortContext(ctx))
			return err
		})
	}
	record := transactions(callers, func(ctx context.Context, caller int, attempts *atomic.Int64) error {
		key := keyAt(rand.IntN(keys))
		_, err := concurrency.NewSTM(clients[caller%len(clients)], func(stm concurrency.STM) error {
			attempts.Add(1)
			stm.Put(key, string(credited([]byte(stm.Get(key)), 1)))
			for index := range indexCount {
				stm.Put(indexKey(index, key), key)
			}
			return nil
		}, concurrency.WithIsolation(concurrency.Serializable), concurrency.WithAbortContext(ctx))
		return err
	})
	return map[string]workload{
		"transact-transfer":   transfer(keys),
		"transact-separately": transfer(keys),
		"transact-hot":        transfer(contendedKeys),
		"transact-record":     record,
	}
}

func noriTransactWorkloads(client *norikv.Client, separate func() []*norikv.Client, callers, keys int) map[string]workload {
	// modify reads the keys in one request, and writes the first ones.
	modifyThrough := func(clientOf func(caller int) *norikv.Client, writes int, keysOf func(caller int) []string) workload {
		return transactions(callers, func(ctx context.Context, caller int, attempts *atomic.Int64) error {
			read := keysOf(caller)
			_, err := clientOf(caller).Transact(ctx, func(tx *norikv.Tx) (any, error) {
				attempts.Add(1)
				found, err := tx.GetMany(read)
				for at := 0; at < writes && err == nil; at++ {
					err = tx.Put(read[at], credited(found[read[at]].Value, 2*at-1))
				}
				return nil, err
			})
			return err
		})
	}
	modify := func(writes int, keysOf func(caller int) []string) workload {
		return modifyThrough(func(int) *norikv.Client { return client }, writes, keysOf)
	}
	// besideRivals measures callers that write their own keys, while rivals compete for one key in slow functions.
	// The callers first read a key that nobody writes, and the rivals the one at rivalsRead.
	besideRivals := func(rivalsRead int) workload {
		update := func(first int, keyOf func(caller int) int, delay time.Duration) transaction {
			return func(ctx context.Context, caller int, attempts *atomic.Int64) error {
				_, err := client.Transact(ctx, func(tx *norikv.Tx) (any, error) {
					attempts.Add(1)
					_, err := tx.Get(keyAt(first))
					entry, otherErr := tx.Get(keyAt(keyOf(caller)))
					time.Sleep(delay)
					return nil, errors.Join(err, otherErr, tx.Put(keyAt(keyOf(caller)), entry.Value))
				})
				return err
			}
		}
		return func(duration time.Duration) any {
			var running sync.WaitGroup
			defer running.Wait()
			rivals := transactions(slowRivals, update(rivalsRead, func(int) int { return 2 }, rivalDelay))
			running.Go(func() { rivals(duration) })
			return transactions(callers, update(0, func(own int) int { return 3 + own }, 0))(duration)
		}
	}
	record := transactions(callers, func(ctx context.Context, _ int, attempts *atomic.Int64) error {
		key := keyAt(rand.IntN(keys))
		_, err := client.Transact(ctx, func(tx *norikv.Tx) (any, error) {
			attempts.Add(1)
			entry, err := tx.Get(key)
			if err == nil {
				err = tx.Put(key, credited(entry.Value, 1))
			}
			for index := 0; index < indexCount && err == nil; index++ {
				err = tx.Put(indexKey(index, key), []byte(key))
			}
			return nil, err
		})
		return err
	})
	return map[string]workload{
		"transact-record":   record,
		"transact-shared":   besideRivals(0),
		"transact-apart":    besideRivals(1),
		"transact-transfer": modify(2, func(int) []string { return twoKeys(keys) }),
		"transact-separately": modifyThrough(func(caller int) *norikv.Client { return separate()[caller] }, 2,
			func(int) []string { return twoKeys(keys) }),
		"transact-hot":     modify(2, func(int) []string { return twoKeys(contendedKeys) }),
		"transact-common":  modify(1, func(own int) []string { return []string{keyAt(own), keyAt(callers)} }),
		"transact-private": modify(1, func(own int) []string { return []string{keyAt(own), keyAt(callers + own)} }),
		"transact-own":     modify(1, func(own int) []string { return []string{keyAt(own)} }),
		"transact-count": func(duration time.Duration) any {
			return transactions(callers, countAndInsert(client))(duration)
		},
	}
}

// countAndInsert fills a new prefix. It fails if two commits have seen the same count.
func countAndInsert(client *norikv.Client) transaction {
	seats := norikv.Range{Prefix: freshPrefix()}
	var seen sync.Map
	return func(ctx context.Context, _ int, attempts *atomic.Int64) error {
		key := seats.Prefix + strconv.FormatUint(rand.Uint64(), 36)
		count, err := client.Transact(ctx, func(tx *norikv.Tx) (int64, error) {
			attempts.Add(1)
			count, err := tx.Count(seats)
			return count, errors.Join(err, tx.PutJSON(key, count))
		})
		if err != nil {
			return err
		}
		if other, isRepeated := seen.LoadOrStore(count, key); isRepeated {
			return fmt.Errorf("%s and %s were both inserted after a count of %d", key, other, count)
		}
		return nil
	}
}
