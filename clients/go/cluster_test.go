package norikv

import (
	"log"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

type warnings struct{ atomic.Int32 }

func (w *warnings) Write(line []byte) (int, error) {
	w.Add(1)
	return len(line), nil
}

func countWarnings(t *testing.T) *warnings {
	counted, before := new(warnings), log.Writer()
	log.SetOutput(counted)
	t.Cleanup(func() { log.SetOutput(before) })
	return counted
}

func TestConnectRefusesEndpointsOfDifferentClusters(t *testing.T) {
	for _, clusters := range [][]string{{ownCluster, foreignCluster}, {successorCluster, siblingCluster}} {
		simulate(t, clusters, func(w *network) {
			_, err := w.tryConnect()
			wantError(w.T, err, ErrClusterMismatch, clusters[0])
			wantError(w.T, err, ErrClusterMismatch, clusters[1])
		})
	}
}

func TestANodeOfAnOlderRevisionGetsNoOperation(t *testing.T) {
	simulate(t, twoNodes, func(w *network) {
		w.nodes[0].revision.Store(protocolRevision - 1)
		if served := w.servePuts(w.connect(), 10); served[w.nodes[0]] > 0 {
			w.Error("the client uses the older node")
		}
		w.nodes[1].revision.Store(protocolRevision - 1)
		wantError(w.T, errorOf(w.tryConnect()), ErrClusterMismatch, "Upgrade the nodes first")
	})
}

func TestClusterIDOption(t *testing.T) {
	simulate(t, []string{successorCluster}, func(w *network) {
		w.servePuts(w.connect(WithClusterID(" "+strings.ToUpper(successorCluster)+"\r\n")), 1)
		w.connect(WithClusterID(ownCluster))
		_, err := w.tryConnect(WithClusterID(foreignCluster))
		wantError(w.T, err, ErrClusterMismatch, "not to "+foreignCluster)
		for _, wrong := range []string{"", ownCluster[2:], "x" + ownCluster[1:], testToken} {
			_, err := w.tryConnect(WithClusterID(wrong))
			wantError(w.T, err, ErrInvalidArgument, "32 hex digits")
		}
	})
}

func TestSuccessorIsUpTo1024GenerationsAhead(t *testing.T) {
	former := ownCluster
	for generation, want := range map[string]bool{
		"fffe": false, "ffff": false, "0000": true, "03ff": true, "0400": false,
	} {
		text := "bbbbbbbbbbbb" + generation + former[16:]
		if got := must(parseClusterID(&text)).succeeds(must(parseClusterID(&former))); got != want {
			t.Errorf("generation %s: got %v", generation, got)
		}
	}
}

func TestForeignNodeIsSkippedWithOneWarning(t *testing.T) {
	warned := countWarnings(t)
	simulate(t, twoNodes, func(w *network) {
		db, own, foreign := w.connect(), w.nodes[0], w.nodes[1]
		foreign.cluster.Store(foreignCluster)
		foreign.cut <- struct{}{}
		time.Sleep(5 * time.Second)
		if served := w.servePuts(db, 10); served[foreign] > 0 || warned.Load() != 1 {
			w.Errorf("the node got %d puts, with %d warnings", served[foreign], warned.Load())
		}

		// A lost stream does not make the own node unreachable.
		result := w.put(db, "key")
		w.arrival()
		own.cut <- struct{}{}
		_, frame := w.arrival()
		own.done(frame)
		w.wantSuccess(<-result)

		own.server.Stop()
		synctest.Wait()
		wantError(w.T, <-w.put(db, "key"), ErrClusterMismatch, foreignCluster)
		foreign.cluster.Store(ownCluster)
		time.Sleep(2 * reconnectMax)
		w.servePuts(db, 1)
	})
}

func TestSuccessorGetsNoWriteThatTheFormerClusterMayHaveApplied(t *testing.T) {
	countWarnings(t)
	simulate(t, []string{ownCluster, ""}, func(w *network) {
		db, former, restored := w.connect(), w.nodes[0], w.nodes[1]
		w.refuseReplacements(former)
		write := w.put(db, "write")
		w.arrival()
		read := start(func() error { _, err := db.Get(w.Context(), "read"); return err })
		w.arrival()
		restored.cluster.Store(successorCluster)
		wantError(w.T, <-write, ErrOutcomeUnknown, "replaced")
		n, frame := w.arrival()
		if n != restored || len(frame.Keys) != 1 || string(frame.Keys[0]) != "read" {
			w.Fatalf("%s received %q", n.address, frame.Keys)
		}
		n.done(frame)
		w.wantSuccess(<-read)
		db.Close()
		db = w.connect()
		if served := w.servePuts(db, 10); served[former] > 0 {
			w.Error("a new client uses the former cluster")
		}
		restored.server.Stop()
		synctest.Wait()
		wantError(w.T, <-w.put(db, "key"), ErrClusterMismatch, "has replaced")
	})
}

func TestRejectedWriteIsAFirstAttemptForTheSuccessor(t *testing.T) {
	countWarnings(t)
	simulate(t, oneNode, func(w *network) {
		result := w.put(w.connect(), "key")
		n, frame := w.arrival()
		n.fail(frame, &norikvpb.ErrorDetail{Code: norikvpb.ErrorCode_ERROR_CODE_UNAVAILABLE, RetryAfterMs: 1000})
		n.cluster.Store(successorCluster)
		n.cut <- struct{}{}
		if _, frame = w.arrival(); len(frame.AgesMs) > 0 {
			w.Errorf("the write has the age %v", frame.AgesMs)
		}
		n.done(frame)
		w.wantSuccess(<-result)
	})
}

func TestOperationsWaitForANodeThatHasNoClusterYet(t *testing.T) {
	simulate(t, []string{""}, func(w *network) {
		db := w.connect()
		wantError(w.T, <-w.put(db, "key"), ErrUnavailable, "starting")
		w.nodes[0].cluster.Store(ownCluster)
		w.servePuts(db, 1)
	})
}
