package main

import (
	"context"
	"math"
	"slices"
	"strings"

	norikv "github.com/norikv/norikv/clients/go"
)

// setJSON treats an update like a put, because the SDK has no JSON update.
func setJSON(ctx context.Context, db *norikv.Client, r request) error {
	key := string(r.Key)
	if r.To == "nan" {
		r.To = []float64{1, math.NaN()}
	}
	if r.Via == "transact" {
		_, err := db.Transact(ctx, func(tx *norikv.Tx) (any, error) {
			record, err := tx.GetJSON[map[string]any](key)
			if err != nil {
				return nil, err
			}
			record[r.Field] = r.To
			return nil, tx.PutJSON(key, record)
		})
		return err
	}
	record, err := db.GetJSON[map[string]any](ctx, key)
	if err != nil {
		return err
	}
	record[r.Field] = r.To
	_, err = db.PutJSON(ctx, key, record)
	return err
}

func listJSON(ctx context.Context, db *norikv.Client, r request) (response, error) {
	list := scanAll
	if r.Op == "watchJson" {
		list = watchAll
	}
	entries, err := list(ctx, db, string(r.Prefix))
	values := make([]any, len(entries))
	for i := 0; i < len(entries) && err == nil; i++ {
		values[i], err = entries[i].DecodeJSON[any]()
	}
	return response{"json": values}, err
}

func scanAll(ctx context.Context, db *norikv.Client, prefix string) ([]norikv.Entry, error) {
	page, err := db.Page(ctx, norikv.Range{Prefix: prefix}, "")
	return page.Entries, err
}

func watchAll(ctx context.Context, db *norikv.Client, prefix string) ([]norikv.Entry, error) {
	var entries []norikv.Entry
	for batch, err := range db.Watch(ctx, norikv.WatchRequest{Prefixes: []string{prefix}, Initial: true}) {
		if err != nil {
			return nil, err
		}
		for _, change := range batch.Changes {
			entries = append(entries, change.Entry)
		}
		if batch.Synced {
			break
		}
	}
	slices.SortFunc(entries, func(a, b norikv.Entry) int { return strings.Compare(a.Key, b.Key) })
	return entries, nil
}
