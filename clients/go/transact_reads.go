package norikv

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// keysNamedMax limits the keys in the message of a conflict.
const keysNamedMax = 5

// coveredPage is the part of a scanned range that one page has examined.
type coveredPage struct {
	keys    Range
	covered *norikvpb.KeyRange
}

// Get reads a key, or returns [ErrNotFound]. The entry has no expiry, and after a put of the key no version. A get
// after an increment of the key is an [ErrInvalidArgument].
func (tx *Tx) Get(key string) (Entry, error) { return onlyEntry(tx.read([]string{key})) }

// GetMany is like [Tx.Get], but reads up to 1,000 keys per round trip. Missing keys are absent from the map.
func (tx *Tx) GetMany(keys []string) (map[string]Entry, error) { return foundEntries(tx.read(keys)) }

// Scan is like [Client.Scan], and takes [KeysOnly]. It is an [ErrInvalidArgument] if the transaction has written in the
// range, but the loop may do so. Whole pages become conditions of the commit, so prefer a Limit to a break.
func (tx *Tx) Scan(keys Range, options ...ReadOption) iter.Seq2[Entry, error] {
	return scanIn(tx.ctx, tx, keys, options)
}

// Count is like [Client.Count], with the rules of [Tx.Scan].
func (tx *Tx) Count(keys Range) (int64, error) { return countIn(tx.ctx, tx, keys, nil) }

// Page is like [Client.Page], with the rules of [Tx.Scan].
func (tx *Tx) Page(keys Range, cursor string, options ...ReadOption) (Page, error) {
	return pageIn(tx.ctx, tx, keys, cursor, options)
}

func (tx *Tx) read(keys []string) ([]ReadResult, error) {
	var results []ReadResult
	var missing []string
	err := tx.use(func() error {
		for _, key := range keys {
			write, _ := tx.writes.get(key)
			switch earlier, wasRead := tx.reads.get(key); {
			case write.row.kind == kindIncrement:
				return invalid("The transaction has incremented key %q. Read first, and then increment", key)
			case write.row.isPutOrDelete():
				entry := Entry{Key: key, Value: write.row.value}
				results = append(results, ReadResult{entry, write.row.kind == kindPut})
			case wasRead:
				results = append(results, earlier)
			default:
				missing = append(missing, key)
			}
		}
		return checkKeys(missing)
	})
	if err == nil && len(missing) > 0 {
		var fetched []ReadResult
		err = tx.fetch(func() (err error) {
			fetched, err = readInParts(missing, tx.send)
			return namingConflict(err, func() string { return keysText(missing) })
		}, func() {
			for _, read := range fetched {
				tx.reads.set(read.Key, read)
			}
		})
		results = append(results, fetched...)
	}
	// The function may modify the values.
	for i := range results {
		results[i].Value = bytes.Clone(results[i].Value)
	}
	return results, err
}

// fetch calls request without the lock, and then record with it. An error of request fails the run.
func (tx *Tx) fetch(request func() error, record func()) error {
	if err := tx.use(func() error { tx.inFlight++; return nil }); err != nil {
		return err
	}
	err := request()
	return tx.use(func() error {
		tx.inFlight--
		if tx.failure = err; err == nil {
			record()
		}
		return err
	})
}

// send reads in the view. The first request opens it, and concurrent ones wait for that. A request without reads only
// ensures that the view is open.
func (tx *Tx) send(request *norikvpb.TxnRequest) (*norikvpb.TxnResponse, error) {
	tx.opening <- struct{}{}
	if request.View = tx.view; request.View != nil {
		<-tx.opening
		if len(request.Reads) == 0 {
			return nil, nil
		}
		return tx.client.sendToView(tx.ctx, request)
	}
	defer func() { <-tx.opening }()
	request.OpenView = norikvpb.ViewKind_VIEW_KIND_TRANSACTION
	response, err := tx.client.sendToView(tx.ctx, request)
	tx.view = response.GetView()
	return response, err
}

func (tx *Tx) runScan(ctx context.Context, s *scan, take pageFunc) error {
	if s.isStale() {
		return errStaleView
	}
	if s.request.WithExpiry || s.inSnapshot {
		return invalid("IncludeExpiry and InSnapshot do not apply in a transaction")
	}
	if err := tx.use(func() error { return tx.checkUnwritten(s) }); err != nil {
		return err
	}
	return s.run(take, func() (page *norikvpb.ScanResponse, err error) {
		err = tx.fetch(func() (err error) {
			page, err = tx.fetchPage(ctx, s)
			return namingConflict(err, s.keys.text)
		}, func() {
			tx.pages = append(tx.pages, coveredPage{s.keys, page.Covered})
		})
		return page, err
	})
}

func (tx *Tx) fetchPage(ctx context.Context, s *scan) (*norikvpb.ScanResponse, error) {
	hint := cmp.Or(s.keys.Prefix, string(s.request.Start))
	if _, err := tx.send(&norikvpb.TxnRequest{ScanPrefix: bytesOf(hint)}); err != nil {
		return nil, err
	}
	s.request.View, s.request.Consistency = tx.view, 0
	page, err := tx.client.fetchPage(ctx, s.request)
	if err == nil && page.Covered == nil {
		return nil, &Error{Code: ErrInternal, Message: "The node did not report the range of a page"}
	}
	return page, err
}

func (tx *Tx) checkUnwritten(s *scan) error {
	start, end := string(s.request.Start), string(s.request.End)
	if s.request.StartExclusive {
		start += "\x00"
	}
	for _, write := range tx.writes.list {
		key := write.row.key
		isInRange := strings.HasPrefix(key, s.keys.Prefix) && key >= start && (end == "" || key < end)
		if isInRange && write.row.kind != kindTouch {
			return invalid("The transaction has written key %q, which a scan or count of %s would miss. "+
				"Read first, and then write", key, s.keys.text())
		}
	}
	return nil
}

// namingConflict adds what was read to a conflict, and returns any other error unchanged.
func namingConflict(err error, subject func() string) error {
	if !errors.Is(err, ErrConflict) {
		return err
	}
	return &Error{Code: ErrConflict, Message: fmt.Sprintf("Conflict on %s: %s", subject(), messageOf(err))}
}

func keysText(keys []string) string {
	text := fmt.Sprintf("key %q", keys[0])
	for _, key := range keys[1:min(len(keys), keysNamedMax)] {
		text += fmt.Sprintf(" or %q", key)
	}
	if len(keys) > keysNamedMax {
		text += " or another"
	}
	return text
}

func (r Range) text() string {
	text := "all keys"
	if r.Prefix != "" {
		text = fmt.Sprintf("prefix %q", r.Prefix)
	}
	if r.Start != "" {
		text += fmt.Sprintf(" from %q", r.Start)
	}
	if r.End != "" {
		text += fmt.Sprintf(" to %q", r.End)
	}
	return text
}
