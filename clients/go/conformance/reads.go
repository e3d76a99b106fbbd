package main

import (
	"errors"
	"iter"

	norikv "github.com/norikv/norikv/clients/go"
)

// The responses to reads, on a client or in a view.

func got(entry norikv.Entry, err error) (response, error) {
	if errors.Is(err, norikv.ErrNotFound) {
		return response{"value": nil}, nil
	}
	result := valueOf(entry)
	if entry.Version == (norikv.Version{}) {
		delete(result, "version")
	}
	return result, err
}

func (r request) gotMany(found map[string]norikv.Entry, err error) (response, error) {
	values, entries := make([]any, len(r.Keys)), make([]response, len(r.Keys))
	for i, key := range r.Keys {
		if entry, ok := found[string(key)]; ok {
			values[i], entries[i] = notNil(entry.Value), valueOf(entry)
		}
	}
	return response{"values": values, "entries": entries}, err
}

func counted(count int64, err error) (response, error) { return response{"count": count}, err }

func scanned(scan iter.Seq2[norikv.Entry, error]) (response, error) {
	var all norikv.Page
	for entry, err := range scan {
		if err != nil {
			return nil, err
		}
		all.Entries = append(all.Entries, entry)
	}
	return paged(all, nil)
}

func paged(page norikv.Page, err error) (response, error) {
	entries := make([]response, len(page.Entries))
	for i, entry := range page.Entries {
		entries[i] = valueOf(entry)
		if entry.Value == nil && entry.Version == (norikv.Version{}) {
			entries[i] = withExpiry(response{}, entry.ExpiresAt)
		}
		entries[i]["key"] = []byte(entry.Key)
	}
	result := response{"entries": entries}
	if page.Previous != "" {
		result["previous"] = page.Previous
	}
	if page.Cursor != "" {
		result["cursor"] = page.Cursor
	}
	return result, err
}
