package norikv

import (
	"cmp"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// PutOption is [TTL], [ExpiresAt], [KeepTTL], [IfAbsent] or [IfVersion], or for an update [MaxAttempts],
// [Linearizable] or [Lease].
type PutOption interface {
	// The embedding lets TTL apply to increments.
	IncrementOption
	applyToPut(*row) error
}

// IncrementOption is [Min], [Max] or [TTL].
type IncrementOption interface{ applyToIncrement(*Operation) error }

// DeleteOption is [IfVersion].
type DeleteOption interface{ applyToDelete(*row) error }

// ReadOption is [Linearizable], [Lease], [Stale], [IncludeExpiry], [KeysOnly], [InSnapshot] or [NoSnapshot].
// Transactions, updates and snapshots take only the first two.
type ReadOption func(*operation) error

func (o ReadOption) applyToPut(*row) error {
	return invalid("A read option applies to reads and to Update; a plain write reads nothing")
}

func (o ReadOption) applyToIncrement(*Operation) error { return o.applyToPut(nil) }

type putOption func(*row) error

func (o putOption) applyToPut(r *row) error { return o(r) }

func (o putOption) applyToIncrement(increment *Operation) error { return o(&increment.row) }

// TTL makes the key expire after ttl, which is at least 1ms, or never with [NoExpiry]. With an increment, it applies
// only if that creates the key. It is rounded up to whole milliseconds.
func TTL(ttl time.Duration) PutOption {
	return putOption(func(r *row) error {
		if ttl < time.Millisecond {
			return invalid("The time to live is %v; it must be at least 1ms. "+
				"Give a number its unit, as in 3600*time.Second", ttl)
		}
		var ttlMs uint64
		if ttl != NoExpiry {
			ttlMs = uint64((ttl - 1).Milliseconds()) + 1
		}
		if r.hasTTLOption() && r.ttlMs != ttlMs {
			return invalid("TTL is given twice, with different values; pass only one")
		}
		r.persists, r.ttlMs = ttl == NoExpiry, ttlMs
		return nil
	})
}

// ExpiresAt makes the key of a put or an update expire at this time, by the cluster's clock. If the time has passed, the
// put still replaces the old value, and the key is then absent. The zero time means no expiry, as it does in an [Entry].
// It excludes [KeepTTL], and any other time excludes a [TTL] but [NoExpiry].
func ExpiresAt(at time.Time) PutOption {
	return putOption(func(r *row) error {
		var ms uint64
		switch rounded := at.Add(time.Millisecond - 1); {
		case r.kind != kindPut:
			return invalid("ExpiresAt applies only to a put or an update; use TTL")
		case rounded.UTC().Year() > 9999:
			return invalid("ExpiresAt is %v; it must be before the year 10000", at)
		case rounded.After(time.UnixMilli(1)):
			ms = uint64(rounded.UnixMilli())
		case !at.IsZero():
			ms = 1
		}
		if r.hasExpiry && r.newExpiryMs != ms {
			return invalid("ExpiresAt is given twice, with different values; pass only one")
		}
		r.hasExpiry, r.newExpiryMs = true, ms
		return nil
	})
}

// IfAbsent writes only if the key does not exist. Otherwise the call fails with [ErrAlreadyExists].
func IfAbsent() PutOption {
	return putOption(func(r *row) error {
		r.ifAbsent = true
		return nil
	})
}

// VersionOption is a condition for puts, deletes and touches. See [IfVersion].
type VersionOption struct{ version Version }

// IfVersion writes or deletes only if the key has this version. Otherwise the call fails with [ErrVersionMismatch].
//
// An absent key has no version, and the zero Version is an [ErrInvalidArgument]. [Client.Update] handles absent keys.
func IfVersion(version Version) VersionOption { return VersionOption{version} }

func (o VersionOption) applyToPut(r *row) error {
	if err := o.version.check(); err != nil {
		return err
	}
	if r.hasVersion && r.ifVersion != o.version {
		return invalid("IfVersion is given with both %v and %v; pass only one", r.ifVersion, o.version)
	}
	r.hasVersion, r.ifVersion = true, o.version
	return nil
}

func (o VersionOption) applyToDelete(r *row) error { return o.applyToPut(r) }

func (o VersionOption) applyToIncrement(increment *Operation) error {
	return o.applyToPut(&increment.row)
}

// Linearizable confirms the read with a quorum, without relying on clocks. It is the default.
func Linearizable() ReadOption {
	return func(o *operation) error {
		return o.setConsistency(norikvpb.Consistency_CONSISTENCY_LINEARIZABLE, 0)
	}
}

// Lease lets the leader serve the read under its lease, which saves the round trip to a quorum. The result may be
// outdated if the leader's clocks have stopped during a pause.
func Lease() ReadOption {
	return func(o *operation) error {
		return o.setConsistency(norikvpb.Consistency_CONSISTENCY_LEASE, 0)
	}
}

// Stale reads from any replica, which may lack the latest writes. The result includes every write acknowledged at least
// maxStaleness ago. 0 means no bound.
func Stale(maxStaleness time.Duration) ReadOption {
	return func(o *operation) error {
		ms := maxStaleness.Milliseconds()
		if maxStaleness < 0 || ms > 1<<32-1 || (ms == 0 && maxStaleness > 0) {
			return invalid("maxStaleness is %v; it must be 0 for no bound, or from 1ms to 49 days", maxStaleness)
		}
		return o.setConsistency(norikvpb.Consistency_CONSISTENCY_STALE_OK, uint32(ms))
	}
}

// IncludeExpiry makes a scan set [Entry.ExpiresAt]. Gets always do.
func IncludeExpiry() ReadOption {
	return func(o *operation) error {
		o.withExpiry = true
		return nil
	}
}

// KeysOnly makes a scan read no values, so its entries have a nil Value and the zero Version. A get rejects it.
func KeysOnly() ReadOption {
	return func(o *operation) error {
		o.keysOnly = true
		return nil
	}
}

// InSnapshot makes a read show all its keys at one instant. That is the default of Scan, Count and GetMany, but not of
// Page.
func InSnapshot() ReadOption {
	return func(o *operation) error {
		o.inSnapshot = true
		return nil
	}
}

// NoSnapshot makes a scan or count read current data page by page, and GetMany read each key separately. They may then
// see a part of a transaction, but they continue through the loss of any node.
func NoSnapshot() ReadOption {
	return func(o *operation) error {
		o.noSnapshot = true
		return nil
	}
}

// level is never 0, which a node of 0.7.0 takes for a lease.
func (o *operation) level() norikvpb.Consistency {
	return cmp.Or(o.consistency, norikvpb.Consistency_CONSISTENCY_LINEARIZABLE)
}

// txnLevelOf returns the level for a TxnRequest, in which 0 means linearizable.
func txnLevelOf(options []ReadOption) (norikvpb.Consistency, error) {
	var read operation
	switch err := read.applyReadOptions(options); {
	case err != nil:
		return 0, err
	case read.consistency == norikvpb.Consistency_CONSISTENCY_STALE_OK:
		return 0, errStaleView
	case read.withExpiry || read.keysOnly || read.inSnapshot || read.noSnapshot:
		return 0, invalid("The only read options of a transaction, an update or a snapshot are Linearizable and Lease")
	}
	return read.txnLevel(), nil
}

func (o *operation) txnLevel() norikvpb.Consistency {
	if o.consistency == norikvpb.Consistency_CONSISTENCY_LEASE {
		return o.consistency
	}
	return 0
}

func (o *operation) setConsistency(consistency norikvpb.Consistency, maxStalenessMs uint32) error {
	if o.consistency != 0 && o.consistency != consistency {
		return invalid("Linearizable, Lease and Stale are mutually exclusive")
	}
	o.consistency, o.maxStalenessMs = consistency, maxStalenessMs
	return nil
}

func (o *operation) applyReadOptions(options []ReadOption) error {
	for _, option := range options {
		if option == nil {
			return errNilOption
		}
		if err := option(o); err != nil {
			return err
		}
	}
	if o.inSnapshot && o.noSnapshot {
		return invalid("InSnapshot and NoSnapshot are mutually exclusive")
	}
	return nil
}

func (o *operation) applyGetOptions(options []ReadOption) error {
	err := o.applyGetManyOptions(options)
	if err == nil && (o.inSnapshot || o.noSnapshot) {
		return invalid("InSnapshot and NoSnapshot apply to reads of several keys; for a snapshot, call Client.Snapshot")
	}
	return err
}

func (o *operation) applyGetManyOptions(options []ReadOption) error {
	err := o.applyReadOptions(options)
	if err == nil && o.keysOnly {
		return invalid("KeysOnly is an option of Scan; a get always reads the value")
	}
	return err
}

var errNilOption = invalid("An option is nil; omit it instead")
