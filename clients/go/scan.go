package norikv

import (
	"context"
	"iter"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const (
	pageEntries = 1000
	// pageKeys is the size of a page without values.
	pageKeys = 10_000
	// pageDeletes is the page and batch size of a prefix delete.
	// A Raft group keeps 1,024 outcomes per client for retries, and other callers need some.
	pageDeletes = 256
)

// Range selects the keys of a scan or count. The zero value selects all keys.
type Range struct {
	// Prefix limits the scan to keys with this prefix.
	Prefix string
	// Start is the inclusive lower bound. Empty means unbounded.
	Start string
	// End is the exclusive upper bound. Empty means unbounded.
	End string
	// Limit is the maximum number of entries. 0 means no limit.
	Limit int
	// Reverse scans in descending order.
	Reverse bool
}

// Scan iterates over keys in byte order, fetching one page at a time. It is not a snapshot. The iteration ends after an
// error:
//
//	for entry, err := range db.Scan(ctx, norikv.Range{Prefix: "user:"}) {
//		if err != nil {
//			return err
//		}
//		fmt.Println(entry.Key)
//	}
func (c *Client) Scan(ctx context.Context, keys Range, options ...ReadOption) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		request, err := keys.request(options)
		if err != nil {
			yield(Entry{}, err)
			return
		}
		for page, err := range c.pages(ctx, request, keys.Limit) {
			if err != nil {
				yield(Entry{}, err)
				return
			}
			for _, e := range page.Entries {
				entry := Entry{Key: string(e.Key), ExpiresAt: expiryOf(e.GetExpiresAtMs())}
				// An older node sends values even if they were not requested.
				if !request.KeysOnly {
					entry.Value, entry.Version = e.Value, versionOf(e.Version)
				}
				if !yield(entry, nil) {
					return
				}
			}
		}
	}
}

// Count returns the number of keys in a range, up to its Limit, without reading values. Like [Client.Scan], it runs in
// pages and is not a snapshot.
func (c *Client) Count(ctx context.Context, keys Range, options ...ReadOption) (int64, error) {
	request, err := keys.request(options)
	if err != nil {
		return 0, err
	}
	request.CountOnly, request.KeysOnly, request.WithExpiry = true, false, false
	var count int64
	for page, err := range c.pages(ctx, request, keys.Limit) {
		if err != nil {
			return 0, err
		}
		count += int64(keysIn(page))
	}
	return count, nil
}

// pages fetches pages until they hold limit keys, or all pages if limit is 0. It modifies request.
func (c *Client) pages(
	ctx context.Context, request *norikvpb.ScanRequest, limit int,
) iter.Seq2[*norikvpb.ScanResponse, error] {
	size := pageEntries
	if request.ForDelete {
		size = pageDeletes
	} else if request.KeysOnly || request.CountOnly {
		size = pageKeys
	}
	return func(yield func(*norikvpb.ScanResponse, error) bool) {
		for left := limit; limit == 0 || left > 0; {
			// The node chooses the page size of an unlimited count.
			if limit > 0 {
				request.Limit = uint32(min(left, size))
			} else if !request.CountOnly {
				request.Limit = uint32(size)
			}
			page := new(norikvpb.ScanResponse)
			err := c.exchange(ctx, kindScan, "", demands{scan: request}, request, page)
			if err == nil && request.WithExpiry && len(page.Entries) > 0 && page.Entries[0].ExpiresAtMs == nil {
				err = &Error{Code: ErrUnimplemented, Message: "The node does not return expiries; upgrade all nodes"}
			}
			if !yield(page, err) || err != nil || len(page.NextToken) == 0 {
				return
			}
			left -= keysIn(page)
			request.Token = page.NextToken
		}
	}
}

// keysIn also counts entries, which an older node sends instead of a count.
func keysIn(page *norikvpb.ScanResponse) int { return int(page.Count) + len(page.Entries) }

func (r Range) request(options []ReadOption) (*norikvpb.ScanRequest, error) {
	var read operation
	if err := read.applyReadOptions(options); err != nil {
		return nil, err
	}
	if r.Limit < 0 {
		return nil, invalid("The limit is %d; it must be positive, or 0 for none", r.Limit)
	}
	for _, bound := range []string{r.Prefix, r.Start, r.End} {
		if len(bound) > keyBytesMax {
			return nil, invalid("A bound has %d bytes; the limit is %d", len(bound), keyBytesMax)
		}
	}
	request := &norikvpb.ScanRequest{
		Prefix:         []byte(r.Prefix),
		Reverse:        r.Reverse,
		WithExpiry:     read.withExpiry,
		KeysOnly:       read.keysOnly,
		Consistency:    read.consistency,
		MaxStalenessMs: read.maxStalenessMs,
	}
	if r.Start != "" {
		request.Start = []byte(r.Start)
	}
	if r.End != "" {
		request.End = []byte(r.End)
	}
	return request, nil
}
