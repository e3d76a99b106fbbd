package norikv

import (
	"context"
	"iter"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const (
	snapshotRenewal = 15 * time.Second
	// A scan whose loop takes no entry for a day counts as abandoned.
	idleRenewalsMax = int32(24 * time.Hour / snapshotRenewal)
	// A snapshot that cannot be closed ends by itself, so nobody waits long for that.
	snapshotCloseMax = time.Second
)

// Snapshot holds all keys, or those with a prefix, at one instant. Keys do not expire in it. It is safe for concurrent
// use.
//
// It ends with Close, or a minute after its last read. Reads fail with [ErrCompacted] if the cluster has ended or lost
// it.
type Snapshot struct {
	client *Client
	view   *snapshotView
}

// snapshotView is what a core needs to close a snapshot. It does not keep a dropped Client from being collected.
type snapshotView struct {
	bytes []byte
	// The prefix limits the reads, and routes renewals and the close.
	prefix   string
	isClosed atomic.Bool
	closing  sync.Once
}

// Snapshot opens a snapshot, which has every write acknowledged before this call. Close it soon, because the nodes keep
// overwritten values for it. ctx and the options, [Linearizable] or [Lease], apply only to opening it.
//
// It fails with [ErrResourceExhausted] if too many are open.
func (c *Client) Snapshot(ctx context.Context, options ...LevelOption) (*Snapshot, error) {
	return c.snapshotWith(ctx, "", options)
}

// SnapshotPrefix is like [Client.Snapshot], for the keys with a prefix. Other reads fail with [ErrInvalidArgument].
// With a whole hash tag in the prefix, the snapshot needs only that tag's Raft group.
func (c *Client) SnapshotPrefix(ctx context.Context, prefix string, options ...LevelOption) (*Snapshot, error) {
	if prefix == "" {
		return nil, invalid("The prefix is empty; for a snapshot of all keys, call Snapshot")
	}
	if len(prefix) > keyBytesMax {
		return nil, invalid("The prefix has %d bytes; the limit is %d", len(prefix), keyBytesMax)
	}
	return c.snapshotWith(ctx, prefix, options)
}

func (c *Client) snapshotWith(ctx context.Context, prefix string, options []LevelOption) (*Snapshot, error) {
	if err := c.checkCaller(ctx); err != nil {
		return nil, err
	}
	level, err := levelOf(options)
	if err != nil {
		return nil, err
	}
	if err := ctx.Err(); err != nil {
		return nil, contextError(err, "nothing was sent")
	}
	var snapshot *Snapshot
	opened := make(chan error, 1)
	go func() {
		var err error
		snapshot, err = c.openSnapshot(ctx, prefix, level)
		opened <- err
	}()
	select {
	case err := <-opened:
		return snapshot, err
	case <-ctx.Done():
	}
	if ctx.Err() == context.DeadlineExceeded {
		// The request has the same deadline, and its error has the cause.
		err := <-opened
		return snapshot, err
	}
	go func() {
		if <-opened == nil {
			snapshot.Close()
		}
	}()
	return nil, contextError(ctx.Err(), "opening a snapshot")
}

// openSnapshot ignores cancellation, because only the response lets the client close the snapshot.
func (c *Client) openSnapshot(ctx context.Context, prefix string, level norikvpb.Consistency) (*Snapshot, error) {
	detached, cancel := context.WithDeadline(context.WithoutCancel(ctx), c.deadlineOf(ctx))
	defer cancel()
	request := &norikvpb.TxnRequest{
		OpenView: norikvpb.ViewKind_VIEW_KIND_SNAPSHOT, Consistency: level, SnapshotPrefix: []byte(prefix),
	}
	response, err := c.sendToView(detached, request)
	if err != nil {
		return nil, err
	}
	return c.newSnapshot(response.View, prefix), nil
}

func (c *Client) newSnapshot(view []byte, prefix string) *Snapshot {
	s := &Snapshot{c, &snapshotView{bytes: view, prefix: prefix}}
	c.snapshots.Store(s.view, nil)
	runtime.AddCleanup(s, c.snapshots.Delete, any(s.view))
	return s
}

// signal renews or closes the snapshot, and ignores a failure.
func (s *Snapshot) signal(ctx context.Context, closes bool) {
	request := &norikvpb.TxnRequest{View: s.view.bytes, CloseView: closes, SnapshotPrefix: []byte(s.view.prefix)}
	_, _ = s.client.sendToView(ctx, request)
}

// Close lets the nodes free the snapshot's space. It is idempotent, takes at most a second, and always returns nil.
func (s *Snapshot) Close() error {
	s.view.closing.Do(func() {
		s.view.isClosed.Store(true)
		ctx, cancel := context.WithTimeout(context.Background(), snapshotCloseMax)
		defer cancel()
		s.signal(ctx, true)
		s.client.snapshots.Delete(s.view)
	})
	return nil
}

func (c *core) closeSnapshots() {
	var closing sync.WaitGroup
	for view := range c.snapshots.Range {
		s := &Snapshot{&Client{core: c}, view.(*snapshotView)}
		closing.Go(func() { s.Close() })
	}
	closing.Wait()
}

// Get reads a key. It returns [ErrNotFound] if the key did not exist.
func (s *Snapshot) Get(ctx context.Context, key string) (Entry, error) {
	return onlyEntry(s.read(ctx, []string{key}))
}

// GetMany reads any number of keys. Missing keys are absent from the map.
func (s *Snapshot) GetMany(ctx context.Context, keys []string) (map[string]Entry, error) {
	return foundEntries(s.read(ctx, keys))
}

// Scan is like [Client.Scan]. It keeps the snapshot alive while the loop takes an entry at least once a day.
func (s *Snapshot) Scan(ctx context.Context, keys Range, options ...ViewOption) iter.Seq2[Entry, error] {
	return scanIn(ctx, s, keys, options)
}

// Count is like [Client.Count].
func (s *Snapshot) Count(ctx context.Context, keys Range, options ...ViewOption) (int64, error) {
	return countIn(ctx, s, keys, options)
}

// Page is like [Client.Page].
func (s *Snapshot) Page(ctx context.Context, keys Range, cursor string, options ...ViewOption) (Page, error) {
	return pageIn(ctx, s, keys, cursor, options)
}

func (s *Snapshot) checkOpen(ctx context.Context) error {
	switch {
	case !s.view.isClosed.Load():
		return nil
	case s.client.lifetime.Err() != nil:
		return errClosed
	case ctx.Err() != nil:
		return contextError(ctx.Err(), "reading a snapshot")
	}
	return invalid("The snapshot is closed; finish its reads before you close it")
}

func (s *Snapshot) read(ctx context.Context, keys []string) ([]ReadResult, error) {
	if err := checkKeys(keys); err != nil {
		return nil, err
	}
	if err := s.checkOpen(ctx); err != nil {
		return nil, err
	}
	for _, key := range keys {
		if !strings.HasPrefix(key, s.view.prefix) {
			return nil, invalid("A key is outside the snapshot's prefix; open a snapshot with a shorter prefix, or none")
		}
	}
	return readInParts(keys, keepView, func(request *norikvpb.TxnRequest) (*norikvpb.TxnResponse, error) {
		request.View = s.view.bytes
		return s.client.sendToView(ctx, request)
	})
}

func (s *Snapshot) runScan(ctx context.Context, scan *scan, take pageFunc) error {
	has := func(bound string) bool { return strings.HasPrefix(bound, s.view.prefix) }
	if keys := scan.keys; !has(keys.Prefix) && (!has(keys.Start) || !has(keys.End)) {
		return invalid("The range reaches outside the snapshot's prefix; give the scan that prefix")
	}
	scan.request.View = s.view.bytes
	running, stop := context.WithCancel(ctx)
	defer stop()
	go s.renew(running, scan)
	return scan.run(take, func() (*norikvpb.ScanResponse, error) { return s.fetchPage(ctx, scan.request) })
}

func (s *Snapshot) fetchPage(ctx context.Context, request *norikvpb.ScanRequest) (*norikvpb.ScanResponse, error) {
	if err := s.checkOpen(ctx); err != nil {
		return nil, err
	}
	return s.client.fetchPage(ctx, request)
}

// renew keeps the snapshot alive while a slow loop works through a page. The next page reports a lost snapshot.
func (s *Snapshot) renew(ctx context.Context, scan *scan) {
	for s.client.sleep(ctx, snapshotRenewal) == nil && s.client.lifetime.Err() == nil && !s.view.isClosed.Load() {
		if scan.idleRenewals.Add(1) > idleRenewalsMax {
			return
		}
		attempt, cancel := context.WithTimeout(ctx, snapshotRenewal)
		s.signal(attempt, false)
		cancel()
	}
}
