package norikv

import (
	"context"
	"slices"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const (
	pageLimitMax   = 10_000
	cursorBytesMax = 4096
)

// Page is a part of a range.
type Page struct {
	Entries []Entry
	// Cursor selects the next page. It is URL-safe, and empty on the last page.
	Cursor string
	// Previous is the cursor of the previous page. It is empty on the first page.
	Previous string
}

// Page reads the page that a cursor selects, or the first one if the cursor is empty. The range's Limit is the size of the
// page: up to 10,000, or 100 if it is 0. The options are those of [Client.Scan], but it reads at one instant only
// with [InSnapshot].
//
// A cursor does not expire, and cannot select keys outside the range, so it may come from an untrusted caller. One that
// is damaged, or from another prefix or direction, is an [ErrInvalidArgument].
func (c *Client) Page(ctx context.Context, keys Range, cursor string, options ...ReadOption) (Page, error) {
	if err := c.checkCaller(ctx); err != nil {
		return Page{}, err
	}
	return pageIn(ctx, c, keys, cursor, options)
}

func pageIn[O ReadOption](ctx context.Context, source scanSource, keys Range, cursor string, options []O) (Page, error) {
	if keys.Limit > pageLimitMax {
		return Page{}, invalid("The limit is %d; a page has from 1 to %d entries", keys.Limit, pageLimitMax)
	}
	if len(cursor) > cursorBytesMax {
		return Page{}, invalid("The cursor is not from a page with this prefix and direction; " +
			"pass an empty one for the first page")
	}
	s, err := newScan(keys, options)
	if err != nil {
		return Page{}, err
	}
	if _, isClient := source.(*Client); isClient && !s.inSnapshot {
		s.noSnapshot = true
	}
	// The node ends the page at its limit.
	s.request.Cursor, s.request.Limit, s.keys.Limit = []byte(cursor), uint32(keys.Limit), 0
	entries := []Entry{}
	take := s.eachEntry(func(entry Entry, _ error) bool {
		entries = append(entries, entry)
		return true
	})
	var last *norikvpb.ScanResponse
	err = source.runScan(ctx, s, func(response *norikvpb.ScanResponse) bool {
		last = response
		return take(response)
	})
	if err != nil {
		return Page{}, err
	}
	if last.Backward {
		slices.Reverse(entries)
	}
	return Page{Entries: entries, Cursor: last.Cursor, Previous: last.Previous}, nil
}
