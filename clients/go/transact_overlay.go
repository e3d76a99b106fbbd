package norikv

import (
	"bytes"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// overlay holds the writes that were buffered when a scan began. The node puts the written keys into the pages, and the
// overlay their values and expiries. clients/views.md has the rules.
type overlay struct {
	request *norikvpb.ScanRequest
	writes  map[string]row
	nowMs   uint64
}

// newOverlay adds the written keys of the range to the request.
func newOverlay(request *norikvpb.ScanRequest, buffered []Operation) (*overlay, error) {
	o := &overlay{request: request, writes: map[string]row{}, nowMs: uint64(time.Now().UnixMilli())}
	for _, write := range buffered {
		switch key, kind := write.row.key, write.row.kind; {
		case !isInScan(request, key):
		case kind == kindDelete:
			request.RemovedKeys = append(request.RemovedKeys, bytesOf(key))
		case kind == kindTouch:
			o.writes[key] = write.row
		case kind == kindIncrement && (request.WithExpiry || !(request.KeysOnly || request.CountOnly)):
			return nil, incremented(key)
		default:
			o.writes[key], request.AddedKeys = write.row, append(request.AddedKeys, bytesOf(key))
		}
	}
	return o, nil
}

func incremented(key string) error {
	return invalid("The transaction has incremented this key. Read first, and then increment").withKeys(key)
}

func (o *overlay) apply(page *norikvpb.ScanResponse) {
	for _, entry := range page.Entries {
		write, isWritten := o.writes[string(entry.Key)]
		if write.kind == kindPut && !o.request.KeysOnly {
			entry.Value, entry.Version = bytes.Clone(write.value), nil
		}
		if isWritten && o.request.WithExpiry && !write.keepsTTL {
			if entry.ExpiresAtMs = new(write.newExpiryMs); write.ttlMs > 0 {
				entry.ExpiresAtMs = new(o.nowMs + write.ttlMs)
			}
		}
	}
}

func isInScan(request *norikvpb.ScanRequest, key string) bool {
	start, end := stringOf(request.Start), stringOf(request.End)
	return bytes.HasPrefix(bytesOf(key), request.Prefix) &&
		(key > start || (key == start && !request.StartExclusive)) &&
		(end == "" || key < end || (key == end && request.EndInclusive))
}
