package norikv

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

func TestStaleGetsAreSpreadOverCurrentReplicasUnderLoad(t *testing.T) {
	const none, leader, follower = 0, 1, 2
	type roles = []norikvpb.NodeRole
	simulate(t, threeNodes, func(w *network) {
		db := w.connect()
		publish(w.view(1, 1), w.nodes...)
		for _, each := range []struct {
			name   string
			roles  roles
			gets   int
			option GetOption
			want   []int
		}{
			{"nodes without a role", nil, 192, Stale(0), []int{192, 0, 0}},
			{"a heavy caller", roles{leader, follower, follower}, 192, Stale(0), []int{64, 64, 64}},
			{"a light caller", nil, 64, Stale(0), []int{64, 0, 0}},
			{"a wide bound", nil, 192, Stale(time.Second), []int{64, 64, 64}},
			{"a tight bound", nil, 192, Stale(time.Second / 2), []int{192, 0, 0}},
			{"linearizable gets", nil, 192, Linearizable(), []int{192, 0, 0}},
			{"a lagging replica", roles{leader, none}, 192, Stale(0), []int{96, 0, 96}},
			{"several leaders", roles{follower, follower}, 192, Stale(0), []int{64, 64, 64}},
		} {
			for at, role := range each.roles {
				w.nodes[at].results <- &norikvpb.ResultFrame{Role: &role}
			}
			synctest.Wait()
			for range each.gets {
				go func() { _, _ = db.Get(context.Background(), "key", each.option) }()
			}
			synctest.Wait()
			got := make([]int, len(w.nodes))
			for left := each.gets; left > 0; {
				n, frame := w.arrival()
				got[slices.Index(w.nodes, n)] += len(frame.Keys)
				left -= len(frame.Keys)
				n.done(frame)
			}
			if !slices.Equal(got, each.want) {
				w.Errorf("with %s, the nodes got %v, want %v", each.name, got, each.want)
			}
		}
	})
}

func TestDistanceFollowsTheLatestChecksAndDiscountsLoad(t *testing.T) {
	var d distance
	for _, each := range []struct {
		name            string
		isLoaded        bool
		samples         []time.Duration
		fastest, median time.Duration
	}{
		{"too few checks", false, []time.Duration{90, 1}, 0, 0},
		{"noise", false, []time.Duration{20, 2, 40, 3, 1}, 1, 3},
		{"a heavy load", true, slices.Repeat([]time.Duration{80}, 7), 3, 9},
		{"a longer route", false, slices.Repeat([]time.Duration{80}, 7), 80, 80},
		{"a shorter route", true, []time.Duration{2}, 2, 80},
	} {
		d.isLoaded = each.isLoaded
		for _, sample := range each.samples {
			d.record(sample * time.Millisecond)
		}
		if d.fastest != each.fastest*time.Millisecond || d.median != each.median*time.Millisecond {
			t.Errorf("after %s, the fastest is %v and the median %v", each.name, d.fastest, d.median)
		}
	}
}
