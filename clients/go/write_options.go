package norikv

import "time"

// PutOption is [TTL], [ExpiresAt], [KeepTTL], [IfAbsent] or [IfVersion].
type PutOption interface{ applyToPut(*row) error }

// ExpiryOption is [TTL], [ExpiresAt] or [KeepTTL]. These are the options of [Tx.Put], and an update takes them too.
type ExpiryOption interface {
	PutOption
	UpdateOption
}

// DeleteOption is [IfVersion].
type DeleteOption interface{ applyToDelete(*row) error }

var errNilOption = invalid("An option is nil; omit it instead")

type expiryOption func(*row) error

func (o expiryOption) applyToPut(r *row) error { return o(r) }

func (o expiryOption) applyToUpdate(call *updateCall) error {
	call.expiry = append(call.expiry, o)
	return nil
}

type ttlOption struct{ expiryOption }

func (o ttlOption) applyToIncrement(increment *Operation) error { return o.applyToPut(&increment.row) }

// TTL makes the key expire after ttl, which must be positive, or never with [NoExpiry]. With an increment, it applies
// only if that creates the key. It is rounded up to whole milliseconds.
func TTL(ttl time.Duration) interface {
	ExpiryOption
	IncrementOption
} {
	return ttlOption{func(r *row) error {
		if ttl <= 0 {
			return invalid("The time to live is %v; it must be positive", ttl)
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
	}}
}

// KeepTTL makes a put keep the key's expiry, as an update does. If the key does not exist, the put fails with
// [ErrVersionMismatch], and a [Txn] is rejected with [ReasonAbsent]. It excludes [TTL] and [IfAbsent].
func KeepTTL() ExpiryOption {
	return expiryOption(func(r *row) error { r.keepsTTL = true; return nil })
}

// ExpiresAt makes the key of a put or an update expire at this time, by the cluster's clock. If the time has passed, the
// put still replaces the old value, and the key is then absent. The zero time means no expiry, as it does in an [Entry].
// It excludes [KeepTTL], and any other time excludes a [TTL] but [NoExpiry].
func ExpiresAt(at time.Time) ExpiryOption {
	return expiryOption(func(r *row) error {
		var ms uint64
		switch rounded := at.Add(time.Millisecond - 1); {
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
func IfAbsent() PutOption { return ifAbsent{} }

type ifAbsent struct{}

func (ifAbsent) applyToPut(r *row) error { r.ifAbsent = true; return nil }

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
