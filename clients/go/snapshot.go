package norikv

import (
	"context"
	"iter"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

const (
	snapshotRenewal = 15 * time.Second
	// A scan whose loop takes no entry during this many renewals, or ten minutes, counts as abandoned.
	idleRenewalsMax = 40
	// A snapshot that cannot be closed ends by itself, so nobody waits long for that.
	snapshotCloseMax = time.Second
)

// InSnapshot makes a scan, count or page read all its keys at one instant, in a [Snapshot] that ends with the call.
func InSnapshot() ReadOption {
	return func(o *operation) error {
		o.inSnapshot = true
		return nil
	}
}

// Snapshot holds all keys at one instant. Keys do not expire in it. It is safe for concurrent use.
//
// It ends with Close, or a minute after its last read. Reads fail with [ErrCompacted] if the cluster has ended or lost
// it.
type Snapshot struct {
	client *Client
	view   *snapshotView
}

// snapshotView is what a core needs to close a snapshot. It does not keep a dropped Client from being collected.
type snapshotView struct {
	bytes    []byte
	isClosed atomic.Bool
	closing  sync.Once
}

// Snapshot opens a snapshot, which has every write acknowledged before this call. Close it soon, because the nodes keep
// overwritten values for it. ctx applies only to opening it.
//
// It fails with [ErrResourceExhausted] if too many are open, and with [ErrUnimplemented] if a node is too old.
func (c *Client) Snapshot(ctx context.Context) (*Snapshot, error) { return c.snapshot(ctx, false) }

// An implicit snapshot serves one scan. At their limit of snapshots, the nodes may end it if it is idle.
func (c *Client) snapshot(ctx context.Context, isImplicit bool) (*Snapshot, error) {
	if err := ctx.Err(); err != nil {
		return nil, contextError(err, "nothing was sent")
	}
	var snapshot *Snapshot
	opened := make(chan error, 1)
	go func() {
		var err error
		snapshot, err = c.openSnapshot(ctx, isImplicit)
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
func (c *Client) openSnapshot(ctx context.Context, isImplicit bool) (*Snapshot, error) {
	detached, cancel := context.WithDeadline(context.WithoutCancel(ctx), c.deadlineOf(ctx))
	defer cancel()
	request := &norikvpb.TxnRequest{OpenView: norikvpb.ViewKind_VIEW_KIND_SNAPSHOT, Implicit: isImplicit}
	response, err := c.sendToView(detached, request)
	if err != nil {
		return nil, err
	}
	s := &Snapshot{c, &snapshotView{bytes: response.View}}
	c.snapshots.Store(s.view, nil)
	runtime.AddCleanup(s, c.snapshots.Delete, any(s.view))
	return s, nil
}

// Close lets the nodes free the snapshot's space. It is idempotent, takes at most a second, and always returns nil.
func (s *Snapshot) Close() error {
	s.view.closing.Do(func() {
		s.view.isClosed.Store(true)
		ctx, cancel := context.WithTimeout(context.Background(), snapshotCloseMax)
		defer cancel()
		_, _ = s.client.sendToView(ctx, &norikvpb.TxnRequest{View: s.view.bytes, CloseView: true})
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

// Scan is like [Client.Scan]. It keeps the snapshot alive while the loop takes an entry at least every ten minutes.
func (s *Snapshot) Scan(ctx context.Context, keys Range, options ...ReadOption) iter.Seq2[Entry, error] {
	return scanIn(ctx, s, keys, options)
}

// Count is like [Client.Count].
func (s *Snapshot) Count(ctx context.Context, keys Range, options ...ReadOption) (int64, error) {
	return countIn(ctx, s, keys, options)
}

// Page is like [Client.Page].
func (s *Snapshot) Page(ctx context.Context, keys Range, cursor string, options ...ReadOption) (Page, error) {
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
	return readInParts(keys, func(request *norikvpb.TxnRequest) (*norikvpb.TxnResponse, error) {
		request.View = s.view.bytes
		return s.client.sendToView(ctx, request)
	})
}

var errStaleView = invalid("Reads in a snapshot or a transaction are never stale; remove Stale")

// scanSnapshot runs a scan in a snapshot of its own.
func (c *Client) scanSnapshot(ctx context.Context, scan *scan, take pageFunc) error {
	if scan.isStale() {
		return errStaleView
	}
	s, err := c.snapshot(ctx, true)
	if err != nil {
		return err
	}
	stop := context.AfterFunc(ctx, func() { s.Close() })
	defer func() {
		// A cancelled caller does not wait.
		if stop() {
			s.Close()
		}
	}()
	return s.runScan(ctx, scan, take)
}

func (s *Snapshot) runScan(ctx context.Context, scan *scan, take pageFunc) error {
	if scan.isStale() {
		return errStaleView
	}
	scan.request.View, scan.request.Consistency = s.view.bytes, 0
	running, stop := context.WithCancel(ctx)
	defer stop()
	go s.renew(running, scan)
	return scan.run(take, func() (*norikvpb.ScanResponse, error) {
		if err := s.checkOpen(ctx); err != nil {
			return nil, err
		}
		return s.client.fetchPage(ctx, scan.request)
	})
}

// renew keeps the snapshot alive while a slow loop works through a page. The next page reports a lost snapshot.
func (s *Snapshot) renew(ctx context.Context, scan *scan) {
	for s.client.sleep(ctx, snapshotRenewal) == nil && s.client.lifetime.Err() == nil && !s.view.isClosed.Load() {
		if scan.idleRenewals.Add(1) > idleRenewalsMax {
			return
		}
		attempt, cancel := context.WithTimeout(ctx, snapshotRenewal)
		_, _ = s.client.sendToView(attempt, &norikvpb.TxnRequest{View: s.view.bytes})
		cancel()
	}
}
