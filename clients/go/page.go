package norikv

import (
	"cmp"
	"context"
	"encoding/base64"
	"hash/fnv"
	"slices"
	"strings"
)

const (
	pageLimitDefault = 100
	pageLimitMax     = 10_000

	// All SDKs share the format of a cursor, which is in clients/views.md.
	cursorDescending = 1
	cursorBackward   = 2
	cursorWithoutKey = 4
	cursorHashBytes  = 4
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
	size := cmp.Or(keys.Limit, pageLimitDefault)
	if size < 0 || size > pageLimitMax {
		return Page{}, invalid("The limit is %d; a page has from 1 to %d entries", size, pageLimitMax)
	}
	// One more entry shows whether there is a next page.
	keys.Limit = size + 1
	s, err := newScan(keys, options)
	if err != nil {
		return Page{}, err
	}
	if _, isClient := source.(*Client); isClient && !s.inSnapshot {
		s.noSnapshot = true
	}
	from, err := keys.positionOf(strings.TrimSpace(cursor))
	if err != nil {
		return Page{}, err
	}
	// Anyone can forge a cursor, so it may only narrow the range.
	switch s.request.Reverse = keys.Reverse != from.isBackward; {
	case from.key == "":
	case s.request.Reverse && (keys.End == "" || from.key < keys.End):
		s.request.End = []byte(from.key)
	case !s.request.Reverse && from.key >= string(s.request.Start):
		s.request.Start, s.request.StartExclusive = []byte(from.key), true
	}
	entries := []Entry{}
	err = source.runScan(ctx, s, s.eachEntry(func(entry Entry, _ error) bool {
		entries = append(entries, entry)
		return true
	}))
	if err != nil {
		return Page{}, err
	}
	var onward, back string
	if len(entries) > size {
		entries = entries[:size]
		onward = keys.cursorAt(pagePosition{from.isBackward, entries[size-1].Key})
	}
	if from.key != "" {
		opposite := pagePosition{isBackward: !from.isBackward}
		if len(entries) > 0 {
			opposite.key = entries[0].Key
		}
		back = keys.cursorAt(opposite)
	}
	if from.isBackward {
		slices.Reverse(entries)
		return Page{Entries: entries, Cursor: back, Previous: onward}, nil
	}
	return Page{Entries: entries, Cursor: onward, Previous: back}, nil
}

// pagePosition is where a page begins, and whether it extends towards the start of the listing. Without a key, it
// begins at an end.
type pagePosition struct {
	isBackward bool
	key        string
}

func (r Range) cursorAt(position pagePosition) string {
	cursor := []byte{1}
	if r.Reverse {
		cursor[0] += cursorDescending
	}
	if position.isBackward {
		cursor[0] += cursorBackward
	}
	if position.key == "" {
		cursor[0] += cursorWithoutKey
	}
	hash := fnv.New32a()
	hash.Write(cursor)
	hash.Write(bytesOf(cmp.Or(position.key, r.Prefix)))
	return base64.RawURLEncoding.EncodeToString(hash.Sum(append(cursor, strings.TrimPrefix(position.key, r.Prefix)...)))
}

func (r Range) positionOf(cursor string) (position pagePosition, err error) {
	if cursor == "" {
		return position, nil
	}
	if decoded, err := base64.RawURLEncoding.DecodeString(cursor); err == nil && len(decoded) > cursorHashBytes {
		flags := decoded[0] - 1
		position.isBackward = flags&cursorBackward != 0
		if flags&cursorWithoutKey == 0 {
			position.key = r.Prefix + string(decoded[1:len(decoded)-cursorHashBytes])
		}
		if len(position.key) <= keyBytesMax && r.cursorAt(position) == cursor {
			return position, nil
		}
	}
	return position, invalid("The cursor is not from a page with this prefix and direction; " +
		"pass an empty one for the first page")
}
