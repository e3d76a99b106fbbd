package norikv

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"iter"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// coveredPage is the part of a scanned range that one page has examined.
type coveredPage struct {
	hint    string
	covered *norikvpb.KeyRange
}

// Get reads a key, or returns [ErrNotFound]. The entry has no expiry, and after a put of the key no version. A get
// after an increment of the key is an [ErrInvalidArgument], unless the run has got, put or deleted the key before.
func (tx *Tx) Get(key string) (Entry, error) { return onlyEntry(tx.read([]string{key})) }

// GetWithExpiry is like [Tx.Get], and sets [Entry.ExpiresAt]. A touch of the key is then a conflict too.
func (tx *Tx) GetWithExpiry(key string) (Entry, error) {
	if err := checkKey(key); err != nil {
		return Entry{}, tx.failIfRefused(err)
	}
	// A touch keeps the version, so the check of a get could not protect an expiry. The range of a scan does.
	request := &norikvpb.ScanRequest{Start: []byte(key), End: []byte(key), EndInclusive: true, WithExpiry: true}
	s := &scan{keys: Range{Start: key, End: key, Limit: 1}, request: request}
	results := []ReadResult{{Entry: Entry{Key: key}}}
	err := tx.runScan(tx.ctx, s, s.eachEntry(func(entry Entry, _ error) bool {
		results[0] = ReadResult{entry, true}
		return true
	}))
	return onlyEntry(results, tx.failIfRefused(err))
}

// GetMany is like [Tx.Get], but reads up to 1,000 keys per round trip. Missing keys are absent from the map.
func (tx *Tx) GetMany(keys []string) (map[string]Entry, error) { return foundEntries(tx.read(keys)) }

// Scan is like [Client.Scan]. It sees the writes that were buffered when the loop began, and a put has the zero
// Version. An incremented key in the range is an [ErrInvalidArgument], unless only the keys are read. Whole pages become
// conditions of the commit, so prefer a Limit to a break.
func (tx *Tx) Scan(keys Range, options ...ViewOption) iter.Seq2[Entry, error] {
	return func(yield func(Entry, error) bool) {
		scanIn(tx.ctx, tx, keys, options)(func(entry Entry, err error) bool {
			return yield(entry, tx.failIfRefused(err))
		})
	}
}

// Count is like [Client.Count], with the rules of [Tx.Scan].
func (tx *Tx) Count(keys Range) (int64, error) {
	count, err := countIn[ViewOption](tx.ctx, tx, keys, nil)
	return count, tx.failIfRefused(err)
}

// Page is like [Client.Page], with the rules of [Tx.Scan].
func (tx *Tx) Page(keys Range, cursor string, options ...ViewOption) (Page, error) {
	page, err := pageIn(tx.ctx, tx, keys, cursor, options)
	return page, tx.failIfRefused(err)
}

// failIfRefused returns err, and makes it the failure of the run. A function that ignored it would take the zero value
// for the result of its read.
func (tx *Tx) failIfRefused(err error) error {
	if err != nil {
		_ = tx.use(func() error { tx.failure = err; return nil })
	}
	return err
}

func (tx *Tx) read(keys []string) ([]ReadResult, error) {
	var results []ReadResult
	var missing []string
	err := tx.use(func() error {
		for _, key := range keys {
			write, _ := tx.writes.get(key)
			switch earlier, wasRead := tx.reads.get(key); {
			case write.row.kind == kindIncrement && !wasRead:
				return incremented(key)
			case write.row.kind == kindIncrement:
				// The commit reports the bounds, because only it knows when the counter expires.
				write.min, write.max = nil, nil
				value, failure := write.addTo(earlier.Value, earlier.Found)
				if failure != nil {
					return failure
				}
				results = append(results, ReadResult{Entry{Key: key, Value: value}, true})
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
		err = tx.fetch(missing[0], func() (err error) {
			fetched, err = readInParts(missing, keepView, tx.send)
			return namingConflict(err, "a key", missing[0])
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
	return results, tx.failIfRefused(err)
}

// fetch calls request without the lock, and then record with it. An error of request fails the run.
func (tx *Tx) fetch(hint string, request func() error, record func()) error {
	if err := tx.use(func() error { tx.inFlight++; return nil }); err != nil {
		return err
	}
	err := request()
	return tx.use(func() error {
		tx.inFlight--
		if tx.failure = err; err == nil {
			record()
		} else {
			tx.contended = hint
		}
		return err
	})
}

// send reads in the view. The first request opens it, and concurrent ones wait for that.
func (tx *Tx) send(request *norikvpb.TxnRequest) (*norikvpb.TxnResponse, error) {
	return tx.sendUnlessOpen(request, false)
}

// sendUnlessOpen is send, except that with onlyToOpen it sends nothing in a view that is open.
func (tx *Tx) sendUnlessOpen(request *norikvpb.TxnRequest, onlyToOpen bool) (*norikvpb.TxnResponse, error) {
	request.Consistency = tx.level
	tx.opening <- struct{}{}
	if request.View = tx.view; request.View != nil {
		<-tx.opening
		if onlyToOpen {
			return nil, nil
		}
		return tx.client.sendToView(tx.ctx, request)
	}
	defer func() { <-tx.opening }()
	request.OpenView = norikvpb.ViewKind_VIEW_KIND_TRANSACTION
	request.Run, request.Contended, request.HasWritten = tx.number, bytesOf(tx.queueKey), tx.hasWritten
	response, err := tx.client.sendToView(tx.ctx, request)
	tx.view = response.GetView()
	return response, err
}

func (tx *Tx) runScan(ctx context.Context, s *scan, take pageFunc) error {
	var own *overlay
	err := tx.use(func() (err error) {
		own, err = newOverlay(s.request, tx.writes.list)
		return err
	})
	if err != nil {
		return err
	}
	hint := cmp.Or(s.keys.Prefix, string(s.request.Start))
	return s.run(take, func() (page *norikvpb.ScanResponse, err error) {
		err = tx.fetch(hint, func() (err error) {
			page, err = tx.fetchPage(ctx, s, hint)
			return namingConflict(err, "a range", hint)
		}, func() {
			tx.pages = append(tx.pages, coveredPage{hint, page.Covered})
		})
		if err == nil {
			own.apply(page)
		}
		return page, err
	})
}

func (tx *Tx) fetchPage(ctx context.Context, s *scan, hint string) (*norikvpb.ScanResponse, error) {
	opening := &norikvpb.TxnRequest{ScanPrefix: bytesOf(hint)}
	if key := s.request.Start; len(key) > 0 && bytes.Equal(key, s.request.End) {
		// A get of the key tells the node that the range needs only one leader.
		opening = &norikvpb.TxnRequest{Reads: [][]byte{key}}
	}
	if _, err := tx.sendUnlessOpen(opening, true); err != nil {
		return nil, err
	}
	s.request.View, s.request.Consistency = tx.view, cmp.Or(s.request.Consistency, tx.level)
	page, err := tx.client.fetchPage(ctx, s.request)
	if err == nil && page.Covered == nil {
		return nil, &Error{Code: ErrInternal, Message: "The node did not report the range of a page"}
	}
	return page, err
}

// namingConflict adds what was read to a conflict, and returns any other error unchanged.
func namingConflict(err error, subject, key string) error {
	if !errors.Is(err, ErrConflict) {
		return err
	}
	return &Error{Code: ErrConflict, Message: "Conflict on " + subject + ": " + messageOf(err), Key: key}
}
