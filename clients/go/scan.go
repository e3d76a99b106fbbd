package norikv

import (
	"context"
	"iter"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const pageEntries = 1000

// Range selects the keys of a scan. The zero value selects all keys.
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
		for left := keys.Limit; err == nil; {
			request.Limit = pageEntries
			if keys.Limit > 0 {
				request.Limit = uint32(min(left, pageEntries))
			}
			page := new(norikvpb.ScanResponse)
			if err = c.exchange(ctx, kindScan, "", demands{}, request, page); err != nil {
				break
			}
			if request.WithExpiry && len(page.Entries) > 0 && page.Entries[0].ExpiresAtMs == nil {
				err = &Error{Code: ErrUnimplemented, Message: "The node does not return expiries; upgrade all nodes"}
				break
			}
			for _, e := range page.Entries {
				if !yield(Entry{string(e.Key), e.Value, versionOf(e.Version), expiryOf(e.GetExpiresAtMs())}, nil) {
					return
				}
			}
			left -= len(page.Entries)
			if len(page.NextToken) == 0 || (keys.Limit > 0 && left <= 0) {
				return
			}
			request.Token = page.NextToken
		}
		yield(Entry{}, err)
	}
}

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
