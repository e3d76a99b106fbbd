package norikv

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// Code classifies an error. The values that nodes return are the same in all SDKs.
//
// A Code is itself an error, so it works with [errors.Is]:
//
//	if errors.Is(err, norikv.ErrVersionMismatch) { … }
type Code string

const (
	// ErrNotFound means that the key does not exist.
	ErrNotFound Code = "NOT_FOUND"
	// ErrInvalidArgument means that the call is invalid. The message names the argument.
	ErrInvalidArgument Code = "INVALID_ARGUMENT"
	// ErrVersionMismatch means that the IfVersion condition failed, or that [KeepTTL] has found no key.
	// [Error.Current] is the key's version.
	ErrVersionMismatch Code = "VERSION_MISMATCH"
	// ErrAlreadyExists means that the IfAbsent condition failed. [Error.Current] is the key's version.
	ErrAlreadyExists Code = "ALREADY_EXISTS"
	// ErrCrossShard is a code of the protocol that no call returns.
	ErrCrossShard Code = "CROSS_SHARD"
	// ErrNotLeader means that no leader was found before the deadline. Retry later.
	ErrNotLeader Code = "NOT_LEADER"
	// ErrQuorumUnavailable means that the key's Raft group has no quorum. The request was not applied.
	ErrQuorumUnavailable Code = "QUORUM_UNAVAILABLE"
	// ErrDeadlineExceeded means that the operation timed out. A write was not applied. If the context or the client's
	// timeout ended the call, the error also matches [context.DeadlineExceeded]. If no node was reachable, it also
	// matches [ErrUnavailable].
	ErrDeadlineExceeded Code = "DEADLINE_EXCEEDED"
	// ErrCancelled means that the context was cancelled during a read, or before a write was sent. The error also
	// matches [context.Canceled].
	ErrCancelled Code = "CANCELLED"
	// ErrResourceExhausted means that a node's disk, memory or queue is full. The request was not applied.
	ErrResourceExhausted Code = "RESOURCE_EXHAUSTED"
	// ErrOutcomeUnknown means that the write may or may not have been applied. Read the key before you retry.
	ErrOutcomeUnknown Code = "OUTCOME_UNKNOWN"
	// ErrStaleSequence means that a node rejected a write that the client had abandoned. It was not applied.
	ErrStaleSequence Code = "STALE_SEQUENCE"
	// ErrUnavailable means that no node could serve the request before the deadline, or that TLS failed with every
	// node. The message has the cause.
	ErrUnavailable Code = "UNAVAILABLE"
	// ErrCorruption means that stored data failed its checksum. The message names the file; restore the node's data.
	ErrCorruption Code = "CORRUPTION"
	// ErrInternal indicates a bug. Please report it.
	ErrInternal Code = "INTERNAL"
	// ErrUnimplemented means that the node's version does not support the request. Upgrade it.
	ErrUnimplemented Code = "UNIMPLEMENTED"
	// ErrUnauthenticated means that the token is missing, unknown or dropped, or that the node requires TLS. The
	// request was not applied.
	ErrUnauthenticated Code = "UNAUTHENTICATED"
	// ErrPermissionDenied means that the user has no grant for a key or range. The request was not applied.
	ErrPermissionDenied Code = "PERMISSION_DENIED"
	// ErrNotANumber means that an incremented key does not hold a 64-bit integer in decimal. Nothing was written.
	ErrNotANumber Code = "NOT_A_NUMBER"
	// ErrOutOfRange means that an increment would overflow, or that [Client.Increment] would exceed its bounds. Nothing
	// was written.
	ErrOutOfRange Code = "OUT_OF_RANGE"
	// ErrCompacted means that the changes after a watch's cursor are no longer available. Watch again with
	// [WatchRequest.Initial] and no cursor. It also means that a [Snapshot] has ended or is lost; open a new one.
	ErrCompacted Code = "COMPACTED"
	// ErrConflict means that what a [Tx] reads has changed since its first read. Return it from the function, which
	// [Client.Transact] then runs again. From a transaction or an update, it means that [MaxAttempts] was reached.
	ErrConflict Code = "CONFLICT"
	// ErrLocked means that [Client.TryLock] has found the lock held.
	ErrLocked Code = "LOCKED"
	// ErrLockLost means that a [Lock] was not renewed in time, or that its key was deleted or overwritten.
	ErrLockLost Code = "LOCK_LOST"
	// ErrUnlocked means that [Lock.Unlock] was called.
	ErrUnlocked Code = "UNLOCKED"
	// ErrClusterMismatch means that the endpoints belong to different clusters, or that only nodes of another cluster
	// or of an older protocol revision are reachable. The request was not applied. See [WithClusterID].
	ErrClusterMismatch Code = "CLUSTER_MISMATCH"
	// ErrClientClosed means that [Client.Close] was called.
	ErrClientClosed Code = "CLIENT_CLOSED"

	// Callers never see this code: the write is retried, or fails with ErrOutcomeUnknown.
	commitTimeout Code = "COMMIT_TIMEOUT"
)

var codeNames = map[norikvpb.ErrorCode]Code{
	norikvpb.ErrorCode_ERROR_CODE_INVALID_ARGUMENT:   ErrInvalidArgument,
	norikvpb.ErrorCode_ERROR_CODE_VERSION_MISMATCH:   ErrVersionMismatch,
	norikvpb.ErrorCode_ERROR_CODE_ALREADY_EXISTS:     ErrAlreadyExists,
	norikvpb.ErrorCode_ERROR_CODE_CROSS_SHARD:        ErrCrossShard,
	norikvpb.ErrorCode_ERROR_CODE_NOT_LEADER:         ErrNotLeader,
	norikvpb.ErrorCode_ERROR_CODE_QUORUM_UNAVAILABLE: ErrQuorumUnavailable,
	norikvpb.ErrorCode_ERROR_CODE_COMMIT_TIMEOUT:     commitTimeout,
	norikvpb.ErrorCode_ERROR_CODE_DEADLINE_EXCEEDED:  ErrDeadlineExceeded,
	norikvpb.ErrorCode_ERROR_CODE_CANCELLED:          ErrCancelled,
	norikvpb.ErrorCode_ERROR_CODE_RESOURCE_EXHAUSTED: ErrResourceExhausted,
	norikvpb.ErrorCode_ERROR_CODE_OUTCOME_UNKNOWN:    ErrOutcomeUnknown,
	norikvpb.ErrorCode_ERROR_CODE_STALE_SEQUENCE:     ErrStaleSequence,
	norikvpb.ErrorCode_ERROR_CODE_UNAVAILABLE:        ErrUnavailable,
	norikvpb.ErrorCode_ERROR_CODE_CORRUPTION:         ErrCorruption,
	norikvpb.ErrorCode_ERROR_CODE_UNIMPLEMENTED:      ErrUnimplemented,
	norikvpb.ErrorCode_ERROR_CODE_UNAUTHENTICATED:    ErrUnauthenticated,
	norikvpb.ErrorCode_ERROR_CODE_PERMISSION_DENIED:  ErrPermissionDenied,
	norikvpb.ErrorCode_ERROR_CODE_NOT_A_NUMBER:       ErrNotANumber,
	norikvpb.ErrorCode_ERROR_CODE_OUT_OF_RANGE:       ErrOutOfRange,
	norikvpb.ErrorCode_ERROR_CODE_COMPACTED:          ErrCompacted,
	norikvpb.ErrorCode_ERROR_CODE_CONFLICT:           ErrConflict,
}

// Error returns the name of the code.
func (c Code) Error() string { return string(c) }

// Error is the error type of every failed call. Extract it with [errors.As], or test for a [Code] with [errors.Is].
type Error struct {
	Code Code
	// Message is a human-readable description. It quotes no key and no value, so it is safe to log.
	Message string
	// Key is the key that the error concerns. It is empty if there is none, or several. After a conflict on a range,
	// it is the prefix, or else the lower bound.
	Key string `json:",omitzero"`
	// Current is the key's version for ErrVersionMismatch and ErrAlreadyExists. It is zero if the key does not exist.
	Current Version
	// RetryAfter is the retry delay that the node requested, or 0. For ErrOutOfRange it is the time until ExpiresAt.
	RetryAfter time.Duration
	// ExpiresAt is when the counter of an ErrOutOfRange expires, in cluster time, or zero if it does not.
	ExpiresAt time.Time `json:",omitzero"`
	// LastKey is the last key that a scan has delivered before it lost its snapshot.
	LastKey string `json:",omitzero"`

	cause error
	// writeIndex is the position of the failed write in its request, if the node has reported one.
	writeIndex *uint32
	// final means that a retry cannot help, whatever the code.
	final bool
	// unreachable means that the deadline passed while no node was reachable.
	unreachable bool
}

func (e *Error) Error() string { return fmt.Sprintf("norikv: %s: %s", e.Code, e.Message) }

// Is reports whether target is the error's [Code]. A timeout while no node was reachable is also [ErrUnavailable].
func (e *Error) Is(target error) bool {
	code, ok := target.(Code)
	return ok && (code == e.Code || (code == ErrUnavailable && e.unreachable))
}

// Unwrap returns the error of the context or the token callback, if that ended the call. An error of the json package
// may quote the value, so only [errors.As] and [errors.Is] reach it.
func (e *Error) Unwrap() error { return e.cause }

func notFound(key string) *Error {
	return &Error{Code: ErrNotFound, Message: "The key does not exist", Key: key}
}

func invalid(format string, args ...any) *Error {
	return &Error{Code: ErrInvalidArgument, Message: fmt.Sprintf(format, args...)}
}

// contextError converts the error of a context. where describes the state of the operation.
func contextError(cause error, where string) *Error {
	if errors.Is(cause, context.DeadlineExceeded) {
		return &Error{Code: ErrDeadlineExceeded, Message: "Timed out: " + where, cause: cause}
	}
	return &Error{Code: ErrCancelled, Message: "The operation was cancelled: " + where, cause: cause}
}

func fromDetail(detail *norikvpb.ErrorDetail) *Error {
	code, known := codeNames[detail.GetCode()]
	if !known {
		code = ErrInternal
	}
	return &Error{
		Code:       code,
		Message:    detail.GetMessage(),
		Current:    versionOf(detail.GetCurrent()),
		RetryAfter: time.Duration(detail.GetRetryAfterMs()) * time.Millisecond,
		writeIndex: detail.WriteIndex,
	}
}

// isDefinitive reports whether the code is the final outcome of a write, even if an earlier attempt with the same
// sequence was lost. Other codes, including denials, describe only one attempt.
func (c Code) isDefinitive() bool {
	switch c {
	case ErrInvalidArgument, ErrVersionMismatch, ErrAlreadyExists, ErrCrossShard, ErrNotANumber, ErrOutOfRange,
		ErrOutcomeUnknown:
		return true
	}
	return false
}

// isTransient reports whether a new call may succeed once the cluster has recovered.
func (e *Error) isTransient() bool {
	switch e.Code {
	case ErrUnavailable, ErrNotLeader, ErrQuorumUnavailable, ErrResourceExhausted, ErrDeadlineExceeded, ErrCancelled:
		return !e.final
	}
	return false
}
