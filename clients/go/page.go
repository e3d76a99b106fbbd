package norikv

import (
	"cmp"
	"context"
	"encoding/base64"
	"hash/fnv"
	"strings"
)

const (
	pageLimitDefault = 100
	pageLimitMax     = 10_000

	// All SDKs share the format of a cursor, which is in clients/views.md.
	cursorAscending  = 1
	cursorDescending = 2
	cursorHashBytes  = 4
)

// Page is a part of a range.
type Page struct {
	Entries []Entry
	// Cursor selects the next page. It is URL-safe, and empty on the last page.
	Cursor string
}

// Page reads the entries after a cursor, or the first ones if the cursor is empty. The range's Limit is the size of the
// page: up to 10,000, or 100 if it is 0. The options are those of [Client.Scan], but it reads at one instant only
// with [InSnapshot].
//
// A cursor does not expire, and cannot select keys outside the range, so it may come from an untrusted caller. One that
// is damaged, or from another prefix or direction, is an [ErrInvalidArgument].
func (c *Client) Page(ctx context.Context, keys Range, cursor string, options ...ReadOption) (Page, error) {
	return pageIn(ctx, c, keys, cursor, options)
}

func pageIn(ctx context.Context, source scanSource, keys Range, cursor string, options []ReadOption) (Page, error) {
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
	if cursor = strings.TrimSpace(cursor); cursor != "" {
		// Anyone can forge a cursor, so it may only narrow the range.
		switch key := keys.keyOf(cursor); {
		case key == "":
			return Page{}, invalid("The cursor is not from a page with this prefix and direction; " +
				"pass an empty one for the first page")
		case keys.Reverse && (keys.End == "" || key < keys.End):
			s.request.End = []byte(key)
		case !keys.Reverse && key >= keys.Start:
			s.request.Start, s.request.StartExclusive = []byte(key), true
		}
	}
	entries := []Entry{}
	err = source.runScan(ctx, s, s.eachEntry(func(entry Entry, _ error) bool {
		entries = append(entries, entry)
		return true
	}))
	if err != nil {
		return Page{}, err
	}
	if len(entries) <= size {
		return Page{Entries: entries}, nil
	}
	return Page{entries[:size], keys.cursorAfter(entries[size-1].Key)}, nil
}

func (r Range) cursorAfter(key string) string {
	cursor := []byte{cursorAscending}
	if r.Reverse {
		cursor[0] = cursorDescending
	}
	hash := fnv.New32a()
	hash.Write(cursor)
	hash.Write(bytesOf(key))
	return base64.RawURLEncoding.EncodeToString(hash.Sum(append(cursor, strings.TrimPrefix(key, r.Prefix)...)))
}

// keyOf returns the key of a cursor, or "" if the cursor is invalid.
func (r Range) keyOf(cursor string) string {
	decoded, err := base64.RawURLEncoding.DecodeString(cursor)
	if err != nil || len(decoded) <= cursorHashBytes {
		return ""
	}
	key := r.Prefix + string(decoded[1:len(decoded)-cursorHashBytes])
	if len(key) > keyBytesMax || r.cursorAfter(key) != cursor {
		return ""
	}
	return key
}
