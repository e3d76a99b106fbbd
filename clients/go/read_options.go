package norikv

import (
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// Each kind of call has an interface for its options, so an option that a call cannot take does not compile.

// ReadOption is an option of a client's scan, page or count: [Linearizable], [Lease], [Stale], [IncludeExpiry],
// [KeysOnly], [InSnapshot] or [NoSnapshot].
type ReadOption interface{ applyToRead(*readSettings) error }

// GetManyOption is any [ReadOption] but [KeysOnly].
type GetManyOption interface {
	ReadOption
	isForGetMany()
}

// GetOption is [Linearizable], [Lease], [Stale] or [IncludeExpiry].
type GetOption interface {
	GetManyOption
	isForGet()
}

// ViewOption is an option of a scan in a [Snapshot] or a [Tx]: any [ReadOption] but [Stale] and [NoSnapshot].
type ViewOption interface {
	ReadOption
	isForView()
}

// An option embeds one of these if that call takes it.
type (
	forGetMany struct{}
	forGet     struct{ forGetMany }
)

func (forGetMany) isForGetMany() {}
func (forGet) isForGet()         {}

// LevelOption is [Linearizable] or [Lease]. Every call that reads takes it.
type LevelOption struct {
	forGet
	isLease bool
}

// Linearizable confirms the read with a quorum, without relying on clocks. It is the default.
func Linearizable() LevelOption { return LevelOption{} }

// Lease lets the leader serve the read under its lease, which saves the round trip to a quorum. The result may be
// outdated if the leader's clocks have stopped during a pause.
func Lease() LevelOption { return LevelOption{isLease: true} }

func (o LevelOption) applyToRead(s *readSettings) error {
	if o.isLease {
		return s.setConsistency(norikvpb.Consistency_CONSISTENCY_LEASE, 0)
	}
	return s.setConsistency(norikvpb.Consistency_CONSISTENCY_LINEARIZABLE, 0)
}

// Stale reads from any replica, which may lack the latest writes. The result includes every write acknowledged at least
// maxStaleness ago. 0 means no bound.
func Stale(maxStaleness time.Duration) GetOption { return staleOption{bound: maxStaleness} }

type staleOption struct {
	forGet
	bound time.Duration
}

func (o staleOption) applyToRead(s *readSettings) error {
	ms := o.bound.Milliseconds()
	if o.bound < 0 || ms > 1<<32-1 || (ms == 0 && o.bound > 0) {
		return invalid("maxStaleness is %v; it must be 0 for no bound, or from 1ms to 49 days", o.bound)
	}
	return s.setConsistency(norikvpb.Consistency_CONSISTENCY_STALE_OK, uint32(ms))
}

// IncludeExpiry makes a scan set [Entry.ExpiresAt]. Gets always do.
func IncludeExpiry() interface {
	GetOption
	ViewOption
} {
	return includeExpiry{}
}

// KeysOnly makes a scan read no values, so its entries have a nil Value and the zero Version.
func KeysOnly() ViewOption { return keysOnly{} }

// InSnapshot makes a read show all its keys at one instant. That is the default of every read but [Client.Page].
func InSnapshot() interface {
	GetManyOption
	ViewOption
} {
	return inSnapshot{}
}

// NoSnapshot makes a scan or count read current data page by page, and GetMany read each key separately. They may then
// see a part of a transaction, but they continue through the loss of any node.
func NoSnapshot() GetManyOption { return noSnapshot{} }

type (
	includeExpiry struct{ forGet }
	keysOnly      struct{}
	inSnapshot    struct{ forGetMany }
	noSnapshot    struct{ forGetMany }
)

func (includeExpiry) applyToRead(s *readSettings) error { s.withExpiry = true; return nil }
func (keysOnly) applyToRead(s *readSettings) error      { s.keysOnly = true; return nil }
func (inSnapshot) applyToRead(s *readSettings) error    { s.inSnapshot = true; return nil }
func (noSnapshot) applyToRead(s *readSettings) error    { s.noSnapshot = true; return nil }

func (LevelOption) isForView()   {}
func (includeExpiry) isForView() {}
func (keysOnly) isForView()      {}
func (inSnapshot) isForView()    {}

// readSettings is the effect of a call's read options. The consistency 0 means linearizable.
type readSettings struct {
	consistency                                  norikvpb.Consistency
	maxStalenessMs                               uint32
	withExpiry, keysOnly, inSnapshot, noSnapshot bool
}

func (s *readSettings) apply[O ReadOption](options []O) error {
	for _, option := range options {
		if ReadOption(option) == nil {
			return errNilOption
		}
		if err := option.applyToRead(s); err != nil {
			return err
		}
	}
	if s.inSnapshot && (s.noSnapshot || s.isStale()) {
		return invalid("InSnapshot excludes NoSnapshot and Stale")
	}
	return nil
}

func (s *readSettings) setConsistency(consistency norikvpb.Consistency, maxStalenessMs uint32) error {
	if s.consistency != 0 && s.consistency != consistency {
		return invalid("Linearizable, Lease and Stale are mutually exclusive")
	}
	s.consistency, s.maxStalenessMs = consistency, maxStalenessMs
	return nil
}

func (s *readSettings) isStale() bool {
	return s.consistency == norikvpb.Consistency_CONSISTENCY_STALE_OK
}

func levelOf(options []LevelOption) (norikvpb.Consistency, error) {
	var read readSettings
	err := read.apply(options)
	return read.consistency, err
}
