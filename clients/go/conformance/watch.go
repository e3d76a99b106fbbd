package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	norikv "github.com/norikv/norikv/clients/go"
)

// watches holds each *watch by name.
var watches sync.Map

// watch hands over one batch at a time. After batches is closed, err says why.
type watch struct {
	batches chan norikv.WatchBatch
	err     error
	cancel  context.CancelFunc
	// start begins the loop, at the first watchNext.
	start func()
}

func openWatch(ctx context.Context, db *norikv.Client, r request) *watch {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	w := &watch{batches: make(chan norikv.WatchBatch), cancel: cancel}
	selection := norikv.WatchRequest{
		Keys: stringsOf(r.Keys), Prefixes: stringsOf(r.Prefixes), Initial: r.Initial, Cursor: r.Cursor,
		ProgressInterval: time.Duration(r.ProgressIntervalMs) * time.Millisecond,
		All:              r.Keys == nil && r.Prefixes == nil, Partial: r.Partial,
	}
	batches := db.Watch(ctx, selection)
	read := func() {
		defer close(w.batches)
		for batch, err := range batches {
			if w.err = err; err != nil {
				return
			}
			select {
			case w.batches <- batch:
			case <-ctx.Done():
			}
		}
	}
	w.start = sync.OnceFunc(func() { go read() })
	return w
}

func useWatch(ctx context.Context, db *norikv.Client, r request) (response, error) {
	if r.Op == "watchOpen" {
		watches.Store(r.Name, openWatch(ctx, db, r))
		return response{}, nil
	}
	named, _ := watches.Load(r.Name)
	w, ok := named.(*watch)
	if !ok {
		return nil, fmt.Errorf("no watch is named %q", r.Name)
	}
	if r.Op == "watchClose" {
		w.cancel()
		return response{}, nil
	}
	w.start()
	batch, ok := <-w.batches
	if !ok {
		return nil, w.err
	}
	changes := make([]response, len(batch.Changes))
	for i, change := range batch.Changes {
		changes[i] = valueOf(change.Entry)
		changes[i]["kind"], changes[i]["key"] = change.Kind, []byte(change.Key)
		if change.Expired {
			changes[i]["expired"] = true
		}
		if change.Kind != norikv.ChangePut {
			delete(changes[i], "value")
		}
	}
	result := response{
		"changes": changes, "synced": batch.Synced, "reset": batch.Reset, "unreachableGroups": batch.UnreachableGroups,
	}
	if batch.Cursor != "" {
		result["cursor"] = batch.Cursor
	}
	if batch.Whole {
		result["whole"] = true
	}
	if batch.Resume != "" {
		result["resume"] = batch.Resume
	}
	return result, nil
}
