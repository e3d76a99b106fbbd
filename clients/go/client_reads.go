package norikv

import (
	"context"
	"math"
)

// clientRead is what the function of a transaction has read of a key through the client. If it then puts or deletes the
// key, the commit checks that. clients/views.md has the rules.
type clientRead struct {
	key string
	// version is zero if the key was absent.
	version Version
	// since and at are the values of writeClock at the start and at the end of the read.
	since, at int64
}

func (r clientRead) check() Check {
	if r.version == (Version{}) {
		return Absent(r.key)
	}
	return HasVersion(r.key, r.version)
}

// trackReads attributes the results of a read that has just ended to the functions that have made it, in the same ways
// as a write. If there are none, it does not call results. since is the value of writeClock at its start.
func (c *core) trackReads(ctx context.Context, since int64, results func() []clientRead) {
	if c.transactCount.Load() > 0 {
		c.track(ctx, func(request *ownWrite) {
			request.reads = results()
			for i := range request.reads {
				request.reads[i].since, request.reads[i].at = since, request.startedAt
			}
		})
	}
}

// readsOf returns those of the results whose keys were not also written.
func readsOf(results []ReadResult, isWritten func(key string) bool) (reads []clientRead) {
	for _, result := range results {
		if !isWritten(result.Key) {
			reads = append(reads, clientRead{key: result.Key, version: result.Version})
		}
	}
	return reads
}

// checkReads returns the first read of each key that precedes a put or delete through tx. A read does not count if the
// function has since written its key through the client: its check would fail in every run, and each would apply that
// write again. lost describes the first read between two writes through tx, which has missed the earlier one.
func (r *reruns) checkReads(writes *keyed[Operation]) (_ []clientRead, lost *Error) {
	reads, writtenAt := r.clientRequests()
	var checked keyed[clientRead]
	for _, read := range reads {
		write, isWritten := writes.get(read.key)
		if !isWritten || read.at > write.replacedAt {
			continue
		}
		if read.at > write.changedAt && lost == nil {
			lost = invalid("Read key %s through tx. The function read it through the client between two writes "+
				"through tx, which would lose the first write", quoted(read.key))
		}
		if first, ok := checked.get(read.key); read.since >= writtenAt[read.key] && (!ok || first.at > read.at) {
			checked.set(read.key, read)
		}
	}
	return checked.list, lost
}

// clientRequests returns the reads of the current run and, if there are any, when the function's latest write of each
// key has ended. One that is still in flight may overtake the commit.
func (r *reruns) clientRequests() (reads []clientRead, writtenAt map[string]int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.reads) == 0 {
		return nil, nil
	}
	writtenAt = map[string]int64{}
	for _, write := range r.writes {
		keys, endedAt, _ := write.state()
		if endedAt == 0 {
			endedAt = math.MaxInt64
		}
		for _, each := range keys {
			if !each.isTouch {
				writtenAt[each.key] = max(writtenAt[each.key], endedAt)
			}
		}
	}
	return r.reads, writtenAt
}
