package norikv

import (
	"context"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// With a cursor, a watch has only the stream of its loop.
var anyKey = WatchRequest{All: true, Cursor: "c0"}

type watchStep struct {
	WatchBatch
	err error
}

// watch runs a watch in the background. Its consumer is stalled until the test takes a step.
func (w *network) watch(ctx context.Context, db *Client, request WatchRequest) <-chan watchStep {
	return w.follow(func() iter.Seq2[WatchBatch, error] { return db.Watch(ctx, request) })
}

func (w *network) follow(open func() iter.Seq2[WatchBatch, error]) <-chan watchStep {
	steps := make(chan watchStep)
	go func() {
		for batch, err := range open() {
			select {
			case steps <- watchStep{batch, err}:
			case <-w.Context().Done():
				return
			}
		}
	}()
	return steps
}

// nextWatch waits for a new stream at any node.
func (w *network) nextWatch() *nodeWatch {
	w.Helper()
	for range 3000 {
		synctest.Wait()
		for _, n := range w.nodes {
			if len(n.watches) > 0 {
				return <-n.watches
			}
		}
		time.Sleep(10 * time.Millisecond)
	}
	w.Fatal("no watch has arrived")
	return nil
}

func (s *nodeWatch) send(text string) { _ = s.SendMsg(parsed(new(norikvpb.WatchResponse), text)) }

func (s *nodeWatch) fail(code norikvpb.ErrorCode) {
	s.end <- must(status.New(codes.Unknown, "failed").WithDetails(&norikvpb.ErrorDetail{Code: code})).Err()
}

func (w *network) wantBatch(steps <-chan watchStep, want WatchBatch) {
	w.Helper()
	got := <-steps
	if len(got.Changes) == 0 {
		got.Changes = nil
	}
	if got.err != nil || !reflect.DeepEqual(got.WatchBatch, want) {
		w.Fatalf("got %+v and %v, want %+v", got.WatchBatch, got.err, want)
	}
}

func TestWatchDecodesChangesAndDropsResponsesWithoutNews(t *testing.T) {
	simulate(t, threeNodes, func(w *network) {
		db := w.connect()
		publish(w.view(1, 1, 2, 3), w.nodes...)
		steps := w.watch(w.Context(), db, WatchRequest{Keys: shardKeys[1:2], Cursor: "\uFEFFc0\r\n"})
		stream := w.nextWatch()
		cluster := metadata.ValueFromIncomingContext(stream.Context(), clusterHeader)
		if stream.node != w.nodes[1] || stream.request.Cursor != "c0" || !slices.Equal(cluster, oneNode) {
			w.Errorf("%s received %v for cluster %v", stream.node.address, stream.request, cluster)
		}
		stream.send(`kinds: "\1\2\77\3" keys: ["a", "b", "c", "d"] values: ["v", "", "", ""] terms: [1, 1, 1, 2]
			indexes: [3, 4, 5, 6] expiries_ms: [0, 0, 0, 9] cursor: "c1"`)
		w.wantBatch(steps, WatchBatch{Cursor: "c1", Changes: []Change{
			{ChangePut, Entry{Key: "a", Value: []byte("v"), Version: Version{1, 3}}, false},
			{ChangeDelete, Entry{Key: "b", Version: Version{1, 4}}, false},
			{ChangeTouch, Entry{Key: "d", Version: Version{2, 6}, ExpiresAt: time.UnixMilli(9)}, false},
		}})
		stream.send(`cursor: "c1"`)
		stream.send(`cursor: "c1" unreachable_groups: 2`)
		w.wantBatch(steps, WatchBatch{Cursor: "c1", UnreachableGroups: 2})
		stream.send(`kinds: "\1" cursor: "c2"`)
		wantCode(w.T, (<-steps).err, ErrInternal)
	})
}

func TestWatchResumesOnAnotherNodeAndReportsEachInterruptionOnce(t *testing.T) {
	simulate(t, twoNodes, func(w *network) {
		steps := w.watch(w.Context(), w.connect(), WatchRequest{Prefixes: []string{"p"}, Initial: true})
		stream := w.nextWatch()
		wantResumed := func(cursor string) {
			w.Helper()
			former := stream.node
			stream = w.nextWatch()
			if stream.node == former || stream.request.Cursor != cursor || !stream.request.Initial {
				w.Fatalf("%s received %v", stream.node.address, stream.request)
			}
		}
		stream.send("reset: true")
		w.wantBatch(steps, WatchBatch{Reset: true})
		stream.end <- nil
		w.wantBatch(steps, WatchBatch{})
		wantResumed("")
		stream.send("reset: true")
		stream.send(`cursor: "c1" synced: true`)
		stream.fail(norikvpb.ErrorCode_ERROR_CODE_UNAVAILABLE)
		w.wantBatch(steps, WatchBatch{Reset: true})
		w.wantBatch(steps, WatchBatch{Cursor: "c1", Synced: true})
		w.wantBatch(steps, WatchBatch{Cursor: "c1"})
		for _, code := range []codes.Code{codes.Canceled, codes.DeadlineExceeded, codes.ResourceExhausted} {
			wantResumed("c1")
			stream.end <- status.Error(code, "ended by the test")
		}
		wantResumed("c1")
		stream.send(`cursor: "c1" synced: true`)
		w.wantBatch(steps, WatchBatch{Cursor: "c1", Synced: true})
		stream.fail(norikvpb.ErrorCode_ERROR_CODE_COMPACTED)
		wantCode(w.T, (<-steps).err, ErrCompacted)
	})
}

func TestWatchTimesOutOnSilenceAtDoublingIntervalsButNotOnASlowConsumer(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		steps := w.watch(w.Context(), w.connect(), WatchRequest{Keys: shardKeys, Cursor: "c0", ProgressInterval: time.Second})
		for i, silence := range []time.Duration{3 * time.Second, 6 * time.Second, 12 * time.Second, 3 * time.Second} {
			stream, want := w.nextWatch(), WatchBatch{Cursor: fmt.Sprint(i), Synced: i == 3}
			stream.send(fmt.Sprintf("cursor: %q synced: %v", want.Cursor, want.Synced))
			time.Sleep(20 * time.Second)
			w.wantBatch(steps, want)
			start := time.Now()
			w.wantBatch(steps, WatchBatch{Cursor: want.Cursor})
			if time.Since(start) != silence {
				w.Errorf("stream %d was lost after %v, want %v", i, time.Since(start), silence)
			}
		}
	})
}

func TestOnlyTheFirstBatchHasADeadlineAndAFrozenNodeDoesNotUseItUp(t *testing.T) {
	simulate(t, twoNodes, func(w *network) {
		db := w.connect()
		publish(w.view(1, 1), w.nodes...)
		w.links[0].frozen.Store(true)
		ctx, cancel := context.WithCancel(w.Context())
		steps := w.watch(ctx, db, WatchRequest{Keys: []string{"key"}, Cursor: "c0"})
		slow := w.nextWatch()
		time.Sleep(2*connectTimeout + tick)
		slow.send(`cursor: "c" synced: true`)
		w.wantBatch(steps, WatchBatch{Cursor: "c", Synced: true})

		w.links[0].frozen.Store(false)
		for _, n := range w.nodes {
			n.server.Stop()
		}
		w.wantBatch(steps, WatchBatch{Cursor: "c"})
		err := (<-w.watch(w.Context(), db, anyKey)).err
		wantCode(w.T, err, ErrDeadlineExceeded)
		wantCode(w.T, err, ErrUnavailable)
		time.Sleep(2 * defaultTimeout)
		cancel()
		wantCode(w.T, (<-steps).err, ErrCancelled)
	})
}

func TestWatchFetchesItsTokenOnceMoreAfterARejection(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		var fetches atomic.Int32
		db := w.connect(WithTokenFunc(func(context.Context) (string, error) { return fmt.Sprint(fetches.Add(1)), nil }))
		steps := w.watch(w.Context(), db, anyKey)
		for _, want := range []string{"Bearer 2", "Bearer 3"} {
			stream := w.nextWatch()
			if got := metadata.ValueFromIncomingContext(stream.Context(), "authorization"); got[0] != want {
				w.Errorf("got %q, want %q", got, want)
			}
			stream.end <- status.Error(codes.Unauthenticated, "unknown token")
		}
		wantError(w.T, (<-steps).err, ErrUnauthenticated, "the token callback")
	})
}

func TestWatchIsNotSentToAForeignNode(t *testing.T) {
	countWarnings(t)
	simulate(t, oneNode, func(w *network) {
		db, n := w.connect(), w.nodes[0]
		n.cluster.Store(foreignCluster)
		n.cut <- struct{}{}
		synctest.Wait()
		wantCode(w.T, (<-w.watch(w.Context(), db, anyKey)).err, ErrClusterMismatch)
		if len(n.watches) > 0 {
			w.Error("the foreign node received the watch")
		}
	})
}

func TestStalledWatchIsBoundedAndBlocksNothingElse(t *testing.T) {
	stallWatch(t, 0, wideWindowBytes)
	stallWatch(t, watchesPerWideConnection, watchWindowBytes)
}

func stallWatch(t *testing.T, earlierWatches, window int) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		for range earlierWatches {
			w.watch(w.Context(), db, anyKey)
			w.nextWatch()
		}
		w.watch(w.Context(), db, anyKey)
		stalled := w.nextWatch()
		response := parsed(new(norikvpb.WatchResponse), `kinds: "\1" keys: "k" terms: 1 indexes: 1`)
		response.Values = [][]byte{make([]byte, 64<<10)}
		var sent atomic.Int32
		go func() {
			for sent.Load() < 1000 && stalled.SendMsg(response) == nil {
				sent.Add(1)
			}
		}()
		steps := w.watch(w.Context(), db, anyKey)
		w.nextWatch().send(`cursor: "c"`)
		w.wantBatch(steps, WatchBatch{Cursor: "c"})
		w.servePuts(db, 1)
		synctest.Wait()
		if bytes := int(sent.Load()) * len(response.Values[0]); bytes < window/2 || bytes > 2*window {
			w.Errorf("the node has sent %d bytes", bytes)
		}
	})
}

func TestWatchesBeyondOneConnectionStartAndEnd(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		var results []<-chan error
		for range 300 {
			results = append(results, start(func() error {
				for _, err := range db.Watch(w.Context(), anyKey) {
					return err
				}
				return nil
			}))
		}
		var streams []*nodeWatch
		for range results {
			streams = append(streams, w.nextWatch())
		}
		for _, stream := range streams {
			stream.send(`cursor: "c"`)
			<-stream.Context().Done()
		}
		for _, result := range results {
			w.wantSuccess(<-result)
		}
		if count := len(db.pipelines[0].watchPool.connections); count != 1 {
			w.Errorf("%d connections are left", count)
		}
		steps := w.watch(w.Context(), db, anyKey)
		w.nextWatch()
		db.Close()
		wantCode(w.T, (<-steps).err, ErrClientClosed)
		wantCode(w.T, (<-w.watch(w.Context(), db, anyKey)).err, ErrClientClosed)
	})
}

func TestInvalidWatchIsRejected(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		db := w.connect()
		for text, request := range map[string]WatchRequest{
			"has 0 keys":        {},
			"has 1025 keys":     {Prefixes: make([]string, watchRangesMax+1)},
			"The key is empty":  {Keys: []string{""}},
			"A prefix has":      {Prefixes: []string{string(make([]byte, keyBytesMax+1))}},
			"progress interval": {Keys: shardKeys, ProgressInterval: 1000},
			"cursor is damaged": {Keys: shardKeys, Cursor: "\xff"},
			"cursor is blank":   {Keys: shardKeys, Cursor: "\n"},
		} {
			wantError(w.T, (<-w.watch(w.Context(), db, request)).err, ErrInvalidArgument, text)
		}
	})
}

func TestAnExpiryIsAMarkedDelete(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		steps := w.watch(w.Context(), w.connect(), WatchRequest{Keys: []string{"l"}})
		stream := w.nextWatch()
		if !stream.request.Expiries {
			w.Error("the node was not asked to mark expiries")
		}
		stream.send(lockChange(4, 5) + `expiries_ms: 9 cursor: "c1"`)
		w.wantBatch(steps, WatchBatch{Cursor: "c1", Changes: []Change{
			{ChangeDelete, Entry{Key: "l", Version: Version{1, 5}, ExpiresAt: time.UnixMilli(9)}, true},
		}})
	})
}

func TestAWatchStartsAtItsCallAndALateLoopResumesThere(t *testing.T) {
	for _, before := range []string{"nothing", "a write", "a pause"} {
		simulate(t, oneNode, func(w *network) {
			db := w.connect()
			var batches iter.Seq2[WatchBatch, error]
			called := start(func() error { batches = db.Watch(w.Context(), WatchRequest{All: true}); return nil })
			stream := w.nextWatch()
			stream.send(`cursor: "start" synced: true`)
			<-called
			if before == "a write" {
				w.servePuts(db, 1)
			} else if before == "a pause" {
				<-stream.Context().Done()
			}
			steps := w.follow(func() iter.Seq2[WatchBatch, error] { return batches })
			w.wantBatch(steps, WatchBatch{Cursor: "start", Synced: before == "nothing"})
			if before != "nothing" {
				<-stream.Context().Done()
				if stream = w.nextWatch(); stream.request.Cursor != "start" || stream.request.Initial {
					w.Errorf("the loop sent %v", stream.request)
				}
			}
			stream.send(`cursor: "next" synced: true`)
			w.wantBatch(steps, WatchBatch{Cursor: "next", Synced: true})
			db.Close()
			wantCode(w.T, (<-steps).err, ErrClientClosed)
		})
	}
}

func TestBufferedBatchesAreNotSyncedAfterAPauseOfTheConsumer(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		steps, stream := w.watch(w.Context(), w.connect(), anyKey), w.nextWatch()
		for _, pause := range []time.Duration{0, time.Second, 0} {
			for i := range 10 {
				stream.send(fmt.Sprintf(`cursor: "%d" synced: true`, i))
			}
			time.Sleep(pause)
			for i := range 10 {
				w.wantBatch(steps, WatchBatch{Cursor: fmt.Sprint(i), Synced: pause == 0 || i == 0 || i == 9})
			}
			time.Sleep(drainedAfter)
		}
	})
}

func TestRunningWatchEndsOnlyWhenItsClusterStaysReplaced(t *testing.T) {
	countWarnings(t)
	simulate(t, oneNode, func(w *network) {
		steps, n := w.watch(w.Context(), w.connect(), anyKey), w.nodes[0]
		replace := func() {
			stream := w.nextWatch()
			stream.send(`cursor: "c" synced: true`)
			w.wantBatch(steps, WatchBatch{Cursor: "c", Synced: true})
			n.cluster.Store(foreignCluster)
			n.cut <- struct{}{}
			stream.end <- nil
			w.wantBatch(steps, WatchBatch{Cursor: "c"})
		}
		replace()
		time.Sleep(clusterGoneAfter * 2 / 3)
		n.cluster.Store(ownCluster)
		replace()
		since := time.Now()
		wantCode(w.T, (<-steps).err, ErrClusterMismatch)
		if time.Since(since) < clusterGoneAfter {
			w.Errorf("the watch has ended after %v", time.Since(since))
		}
	})
}

// hedgedWatch starts a watch whose first stream stays silent until a second one is open.
func (w *network) hedgedWatch() (<-chan watchStep, [2]*nodeWatch) {
	steps := w.watch(w.Context(), w.connect(), WatchRequest{Keys: shardKeys, Cursor: "c0", ProgressInterval: time.Second})
	return steps, [2]*nodeWatch{w.nextWatch(), w.nextWatch()}
}

func TestSlowFirstStreamIsKeptUntilEitherResponds(t *testing.T) {
	for winner := range 2 {
		for _, otherFails := range []bool{false, true} {
			simulate(t, twoNodes, func(w *network) {
				steps, streams := w.hedgedWatch()
				if otherFails {
					streams[1-winner].fail(norikvpb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED)
					synctest.Wait()
				}
				for _, cursor := range []string{"a", "b"} {
					streams[winner].send(fmt.Sprintf("cursor: %q synced: true", cursor))
					w.wantBatch(steps, WatchBatch{Cursor: cursor, Synced: true})
				}
				synctest.Wait()
				if streams[1-winner].Context().Err() == nil {
					w.Error("the other stream is still open")
				}
			})
		}
	}
}

func TestSlowFirstStreamReportsAPermanentError(t *testing.T) {
	simulate(t, oneNode, func(w *network) {
		steps, streams := w.hedgedWatch()
		streams[0].fail(norikvpb.ErrorCode_ERROR_CODE_COMPACTED)
		wantCode(w.T, (<-steps).err, ErrCompacted)
	})
}
