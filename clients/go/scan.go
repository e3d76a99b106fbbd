package norikv

import (
	"cmp"
	"context"
	"iter"
	"strings"
	"sync/atomic"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const (
	pageEntries = 1000
	// pageKeys is the size of a page without values.
	pageKeys = 10_000
)

// Range selects the keys of a scan or count. It needs a Prefix, both bounds or All, so that a prefix or bound
// that is empty by mistake does not select other keys. A bound is a whole key, which starts with the prefix.
type Range struct {
	// Prefix limits the scan to keys with this prefix.
	Prefix string
	// Start is the inclusive lower bound. Empty means unbounded.
	Start string
	// After is the exclusive lower bound. Beside Start, the narrower applies.
	After string
	// End is the exclusive upper bound. Empty means unbounded.
	End string
	// Limit is the maximum number of entries. 0 means no limit.
	Limit int
	// Reverse scans in descending order.
	Reverse bool
	// All lets the Prefix be empty, which selects all keys within the bounds, if there are any.
	All bool

	// isOpen marks the range of a key format that has no prefix, and takes a bound from its type. It may hold the keys
	// of other formats, so it can be read but not deleted.
	isOpen bool
}

func (r Range) check() error {
	const lacksPrefix = "%s lacks the prefix. A bound is a whole key: put the prefix before it"
	switch longest := max(len(r.Prefix), len(r.Start), len(r.After), len(r.End)); {
	case r.Limit < 0:
		return invalid("The limit is %d; it must be positive, or 0 for none", r.Limit)
	case longest > keyBytesMax:
		return invalid("A bound has %d bytes; the limit is %d", longest, keyBytesMax)
	case r.Prefix == "" && (r.Start+r.After == "" || r.End == "") && !r.All && !r.isOpen:
		return invalid("The range has an empty prefix and lacks a bound. To select all keys, or to leave an end open, set All")
	case r.Start != "" && !strings.HasPrefix(r.Start, r.Prefix):
		return invalid(lacksPrefix, "Start")
	case r.After != "" && !strings.HasPrefix(r.After, r.Prefix):
		return invalid(lacksPrefix, "After")
	case r.End != "" && !strings.HasPrefix(r.End, r.Prefix) && r.End != successorOf(r.Prefix):
		return invalid(lacksPrefix, "End")
	}
	return nil
}

// successorOf returns the first key after all those with the prefix, or "" if there is none.
func successorOf(prefix string) string {
	for at := len(prefix) - 1; at >= 0; at-- {
		if prefix[at] != 0xff {
			return prefix[:at] + string([]byte{prefix[at] + 1})
		}
	}
	return ""
}

// Scan iterates over keys in byte order, as they were at one instant. With [NoSnapshot] or [Stale], each page has
// current data instead. If the node that holds that instant is lost after the first entry, the scan fails with
// [ErrCompacted], [ErrUnavailable] or [ErrDeadlineExceeded], and sets [Error.LastKey].
//
// The iteration ends after an error:
//
//	for entry, err := range db.Scan(ctx, norikv.Range{Prefix: "user:"}) {
//		if err != nil {
//			return err
//		}
//		fmt.Println(entry.Key)
//	}
func (c *Client) Scan(ctx context.Context, keys Range, options ...ReadOption) iter.Seq2[Entry, error] {
	// A function may make the call, or run the loop.
	refusal := c.checkCaller(ctx)
	return func(yield func(Entry, error) bool) {
		if err := cmp.Or(refusal, c.checkCaller(ctx)); err != nil {
			yield(Entry{}, err)
			return
		}
		scanIn(ctx, c, keys, options)(yield)
	}
}

// Count returns the number of keys in a range, up to its Limit, without reading values. Like [Client.Scan], it reads
// at one instant. It starts again if it loses that.
func (c *Client) Count(ctx context.Context, keys Range, options ...ReadOption) (int64, error) {
	if err := c.checkCaller(ctx); err != nil {
		return 0, err
	}
	return countIn(ctx, c, keys, options)
}

// scan is one pass over a range.
type scan struct {
	keys Range
	// request asks for the next page.
	request *norikvpb.ScanRequest
	readSettings
	// count is the sum of the pages of a count, and lastKey the last key that a scan has delivered.
	count   int64
	lastKey string
	// idleRenewals counts the renewals of a snapshot since the caller last took an entry.
	idleRenewals atomic.Int32
}

// pageFunc takes a page, and reports whether the scan should continue.
type pageFunc func(*norikvpb.ScanResponse) bool

// scanSource is a Client, a Snapshot or a Tx.
type scanSource interface {
	runScan(context.Context, *scan, pageFunc) error
}

func scanIn[O ReadOption](ctx context.Context, source scanSource, keys Range, options []O) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		s, err := newScan(keys, options)
		if err == nil {
			err = source.runScan(ctx, s, s.eachEntry(yield))
		}
		if err != nil {
			yield(Entry{}, err)
		}
	}
}

func countIn[O ReadOption](ctx context.Context, source scanSource, keys Range, options []O) (int64, error) {
	s, err := newScan(keys, options)
	if err != nil {
		return 0, err
	}
	s.request.CountOnly, s.request.KeysOnly, s.request.WithExpiry = true, false, false
	err = source.runScan(ctx, s, func(page *norikvpb.ScanResponse) bool {
		s.count += int64(keysIn(page))
		return true
	})
	if err != nil {
		return 0, err
	}
	return s.count, nil
}

func (c *Client) runScan(ctx context.Context, s *scan, take pageFunc) error {
	if !s.noSnapshot && !s.isStale() {
		return c.scanInstant(ctx, s, take)
	}
	return s.run(take, func() (*norikvpb.ScanResponse, error) { return c.fetchPage(ctx, s.request) })
}

func (c *Client) fetchPage(ctx context.Context, request *norikvpb.ScanRequest) (*norikvpb.ScanResponse, error) {
	page := new(norikvpb.ScanResponse)
	err := c.exchange(ctx, kindScan, "", demands{scan: request}, request, page)
	return page, err
}

// run fetches pages up to the limit or the end of the range.
func (s *scan) run(take pageFunc, fetch func() (*norikvpb.ScanResponse, error)) error {
	request, limit, size := s.request, s.keys.Limit, pageEntries
	if request.KeysOnly || request.CountOnly {
		size = pageKeys
	}
	for left := limit; limit == 0 || left > 0; {
		// The node chooses the page size of an unlimited count. With a cursor, all requests have the caller's limit.
		if limit > 0 {
			request.Limit = uint32(min(left, size))
		} else if !request.CountOnly && request.Cursor == nil {
			request.Limit = uint32(size)
		}
		page, err := fetch()
		if err != nil || !take(page) || len(page.NextToken) == 0 {
			return err
		}
		left -= keysIn(page)
		request.Token = page.NextToken
	}
	return nil
}

func (s *scan) eachEntry(yield func(Entry, error) bool) pageFunc {
	return func(page *norikvpb.ScanResponse) bool {
		for _, e := range page.Entries {
			entry := Entry{Key: string(e.Key), ExpiresAt: expiryOf(e.GetExpiresAtMs())}
			if !s.request.KeysOnly {
				entry.Value, entry.Version = orEmpty(e.Value), versionOf(e.Version)
			}
			s.idleRenewals.Store(0)
			s.lastKey = entry.Key
			if !yield(entry, nil) {
				return false
			}
		}
		return true
	}
}

// keysIn counts the keys of a page, which has either entries or a count.
func keysIn(page *norikvpb.ScanResponse) int { return int(page.Count) + len(page.Entries) }

func newScan[O ReadOption](r Range, options []O) (*scan, error) {
	var read readSettings
	if err := read.apply(options); err != nil {
		return nil, err
	}
	if err := r.check(); err != nil {
		return nil, err
	}
	if r.After < r.Start {
		r.After = ""
	} else {
		r.Start = ""
	}
	request := &norikvpb.ScanRequest{
		Prefix:         []byte(r.Prefix),
		Reverse:        r.Reverse,
		WithExpiry:     read.withExpiry,
		KeysOnly:       read.keysOnly,
		Consistency:    read.consistency,
		MaxStalenessMs: read.maxStalenessMs,
	}
	if start := cmp.Or(r.Start, r.After); start != "" {
		request.Start, request.StartExclusive = []byte(start), r.After != ""
	}
	if r.End != "" {
		request.End = []byte(r.End)
	}
	return &scan{keys: r, request: request, readSettings: read}, nil
}
