package norikv

import "context"

// clientRead is what the function of a transaction has read of a key through the client. If it then puts or deletes the
// key, the commit checks that. clients/views.md has the rules.
type clientRead struct {
	key string
	// version is zero if the key was absent.
	version Version
	// at is the value of writeClock at the end of the read.
	at int64
}

func (r clientRead) check() Check {
	if r.version == (Version{}) {
		return Absent(r.key)
	}
	return HasVersion(r.key, r.version)
}

// trackReads attributes the results of a read that has just ended to the functions that have made it, in the same ways
// as a write. If there are none, it does not call results.
func (c *core) trackReads(ctx context.Context, results func() []clientRead) {
	if c.transactCount.Load() > 0 {
		c.track(ctx, func(request *ownWrite) { request.reads = results() })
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

// addReads keeps the first read of each key. The caller holds r.mu.
func (r *reruns) addReads(request *ownWrite) {
	if r.reads == nil {
		r.reads = map[string]clientRead{}
	}
	for _, read := range request.reads {
		if earlier, ok := r.reads[read.key]; !ok || earlier.at > request.startedAt {
			read.at = request.startedAt
			r.reads[read.key] = read
		}
	}
}

// checkReads returns the reads that precede a put or delete of their key, and notes them for countConflict.
func (r *reruns) checkReads(writes []Operation) []clientRead {
	r.mu.Lock()
	defer r.mu.Unlock()
	var checked []clientRead
	for i := range writes {
		if read, ok := r.reads[writes[i].row.key]; ok && read.at <= writes[i].replacedAt {
			checked = append(checked, read)
			r.checked.set(read.key, read)
		}
	}
	return checked
}
