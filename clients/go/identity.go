package norikv

// identity issues the idempotency keys of a client's writes. The floor is the lowest sequence that is neither completed
// nor abandoned. Nodes keep the outcomes from the floor upwards and return the first outcome to a retry. They reject
// sequences below the floor, so that an abandoned write is not applied late.
type identity struct {
	id [16]byte
	// first is the floor. resolved[i] is the state of sequence first+i.
	first    uint64
	resolved []bool
}

func (w *identity) next() uint64 {
	w.resolved = append(w.resolved, false)
	return w.first + uint64(len(w.resolved)) - 1
}

// resolve marks a write that will never be sent again.
func (w *identity) resolve(sequence uint64) {
	w.resolved[sequence-w.first] = true
	for len(w.resolved) > 0 && w.resolved[0] {
		w.resolved = w.resolved[1:]
		w.first++
	}
}
