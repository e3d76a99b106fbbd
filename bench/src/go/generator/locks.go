package main

import (
	"context"
	"log"
	"sync"
	"sync/atomic"
	"time"

	norikv "github.com/norikv/norikv/clients/go"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
)

const (
	lockKey = "lock"
	lockTTL = 10 * time.Second
	// slowHold makes each of 200 waiters wait for more than a third of the TTL, the interval of renewals.
	slowHold = 20 * time.Millisecond
)

// locker waits for the lock. For NoriKV, index is the position of the acquisition in the Raft log.
type locker func(ctx context.Context) (index uint64, unlock func() error)

// turns describes the acquisitions of a measurement. A handover is one by another waiter than the previous holder.
type turns struct {
	Handovers int     `json:"handovers"`
	Entries   uint64  `json:"entries"`
	Seconds   float64 `json:"seconds"`
}

func (t turns) perSecond() float64 { return float64(t.Handovers) / t.Seconds }

// contend lets all waiters lock in a loop. The measurement excludes the first round, in which the queue fills, and the
// last, in which it drains.
func contend(waiters []locker, hold, duration time.Duration) (result turns) {
	var (
		state                  sync.Mutex
		acquisitions, previous int
		firstIndex             uint64
		began                  time.Time
		isOver                 atomic.Bool
		running                sync.WaitGroup
	)
	for waiter, lock := range waiters {
		running.Go(func() {
			for !isOver.Load() {
				index, unlock := lock(context.Background())
				if !state.TryLock() {
					log.Fatal("two waiters hold the lock")
				}
				if acquisitions++; acquisitions <= len(waiters) {
					began, firstIndex = time.Now(), index
				} else if !isOver.Load() {
					if waiter != previous {
						result.Handovers++
					}
					result.Entries, result.Seconds = index-firstIndex, time.Since(began).Seconds()
					isOver.Store(time.Since(began) >= duration)
					time.Sleep(hold)
				}
				previous = waiter
				state.Unlock()
				if err := unlock(); err != nil {
					log.Fatal(err)
				}
			}
		})
	}
	running.Wait()
	return result
}

func noriLockWorkloads(connect func(int) *norikv.Client, callers int) map[string]workload {
	waiters := perCaller(callers, func(waiter int) locker {
		client := connect(waiter)
		return func(ctx context.Context) (uint64, func() error) {
			lock := must(client.Lock(ctx, lockKey, norikv.LockTTL(lockTTL)))
			return lock.Token().Index, lock.Unlock
		}
	})
	return map[string]workload{
		"lock":         func(duration time.Duration) any { return contend(waiters(), 0, duration).perSecond() },
		"lock-entries": func(duration time.Duration) any { return contend(waiters(), slowHold, duration) },
	}
}

// etcdLockWorkloads has both forms of etcd's mutex: run by the client, and run by the server's Lock service.
func etcdLockWorkloads(clients []*clientv3.Client) map[string]workload {
	session := func(waiter int) *concurrency.Session {
		return must(concurrency.NewSession(clients[waiter], concurrency.WithTTL(int(lockTTL.Seconds()))))
	}
	inClient := perCaller(len(clients), func(waiter int) locker {
		mutex := concurrency.NewMutex(session(waiter), lockKey)
		return func(ctx context.Context) (uint64, func() error) {
			if err := mutex.Lock(ctx); err != nil {
				log.Fatal(err)
			}
			return 0, func() error { return mutex.Unlock(ctx) }
		}
	})
	inServer := perCaller(len(clients), func(waiter int) locker {
		service := v3lockpb.NewLockClient(clients[waiter].ActiveConnection())
		request := &v3lockpb.LockRequest{Name: []byte(lockKey), Lease: int64(session(waiter).Lease())}
		return func(ctx context.Context) (uint64, func() error) {
			key := must(service.Lock(ctx, request)).Key
			return 0, func() error {
				_, err := service.Unlock(ctx, &v3lockpb.UnlockRequest{Key: key})
				return err
			}
		}
	})
	return map[string]workload{
		"mutex":        func(duration time.Duration) any { return contend(inClient(), 0, duration).perSecond() },
		"lock-service": func(duration time.Duration) any { return contend(inServer(), 0, duration).perSecond() },
	}
}
