package norikv

import (
	"bytes"
	"slices"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// overlay holds the writes that were buffered when a scan began, and that none of its pages has covered yet.
// clients/views.md has the rules.
type overlay struct {
	request *norikvpb.ScanRequest
	writes  []row
	nowMs   uint64
}

func newOverlay(request *norikvpb.ScanRequest, buffered []Operation) (*overlay, error) {
	o := &overlay{request: request, nowMs: uint64(time.Now().UnixMilli())}
	for _, write := range buffered {
		switch kind := write.row.kind; {
		case !isInScan(request, write.row.key), kind == kindTouch && !request.WithExpiry:
		case kind == kindIncrement && (request.WithExpiry || !(request.KeysOnly || request.CountOnly)):
			return nil, incremented(write.row.key)
		default:
			o.writes = append(o.writes, write.row)
		}
	}
	if len(o.writes) > 0 && request.CountOnly {
		// Only the keys show whether a put adds one.
		request.CountOnly, request.KeysOnly = false, true
	}
	return o, nil
}

func incremented(key string) error {
	return invalid("The transaction has incremented this key. Read first, and then increment").withKeys(key)
}

// widenRequest asks for one more entry per delete, so that deleted keys cost no further requests.
func (o *overlay) widenRequest() {
	for _, write := range o.writes {
		if write.kind == kindDelete && o.request.Limit < pageKeys {
			o.request.Limit++
		}
	}
}

func (o *overlay) apply(page *norikvpb.ScanResponse) {
	direction := 1
	if o.request.Reverse {
		direction = -1
	}
	compare := func(entry *norikvpb.ScanEntry, key []byte) int { return direction * bytes.Compare(entry.Key, key) }
	o.writes = slices.DeleteFunc(o.writes, func(write row) bool {
		if !isCovered(page.Covered, write.key) {
			return false
		}
		at, found := slices.BinarySearchFunc(page.Entries, bytesOf(write.key), compare)
		switch {
		case found && write.kind == kindDelete:
			page.Entries = slices.Delete(page.Entries, at, at+1)
		case found:
			o.change(page.Entries[at], write)
		case write.kind == kindPut || write.kind == kindIncrement:
			page.Entries = slices.Insert(page.Entries, at, &norikvpb.ScanEntry{Key: bytesOf(write.key)})
			o.change(page.Entries[at], write)
		}
		return true
	})
}

func (o *overlay) change(entry *norikvpb.ScanEntry, write row) {
	if write.kind == kindPut && !o.request.KeysOnly {
		entry.Value, entry.Version = append([]byte{}, write.value...), nil
	}
	if o.request.WithExpiry && !write.keepsTTL {
		if entry.ExpiresAtMs = nil; write.ttlMs > 0 {
			entry.ExpiresAtMs = new(o.nowMs + write.ttlMs)
		} else if write.newExpiryMs > 0 {
			entry.ExpiresAtMs = new(write.newExpiryMs)
		}
	}
}

func isInScan(request *norikvpb.ScanRequest, key string) bool {
	start, end := stringOf(request.Start), stringOf(request.End)
	return bytes.HasPrefix(bytesOf(key), request.Prefix) &&
		(key > start || (key == start && !request.StartExclusive)) &&
		(end == "" || key < end || (key == end && request.EndInclusive))
}

func isCovered(covered *norikvpb.KeyRange, key string) bool {
	return key >= stringOf(covered.Start) && (len(covered.End) == 0 || key < stringOf(covered.End))
}
