package main

// The records and request distributions of the ycsb suite.
//
// Record number n has the ID scramble(n), so loading in numeric order inserts in random key order. Its value is the ID,
// an offset, and the bytes at that offset in a pool of random bytes, so a reader can verify any value without knowing
// which write produced it.

import (
	"encoding/binary"
	"encoding/hex"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
)

const (
	recordBytes    = 1024
	headerBytes    = 8
	bodyBytes      = recordBytes - headerBytes
	poolBytes      = 1 << 20
	keyPrefix      = "user"
	theta          = 0.99
	scrambledItems = 1e10
	exactTerms     = 1000
)

var (
	errMissingKey = errors.New("WRONG_MISSING_KEY")
	errValue      = errors.New("WRONG_VALUE")
	errScanOrder  = errors.New("WRONG_SCAN_ORDER")
	errScanGap    = errors.New("WRONG_SCAN_GAP")
	errScanLength = errors.New("WRONG_SCAN_LENGTH")
)

// scramble is a pseudorandom permutation of the 32-bit integers, so IDs never collide.
func scramble(number int) uint32 {
	bits := uint32(number+1) * 0x9e3779b1
	bits = (bits ^ bits>>16) * 0x85ebca6b
	bits = (bits ^ bits>>13) * 0xc2b2ae35
	return bits ^ bits>>16
}

var pool = sync.OnceValue(func() string {
	bytes := make([]byte, poolBytes+bodyBytes)
	for at := range bytes {
		bytes[at] = byte(scramble(at) >> 24)
	}
	return string(bytes)
})

func keyOf(id uint32) string {
	return keyPrefix + hex.EncodeToString(binary.BigEndian.AppendUint32(nil, id))
}

func newValue(id uint32) []byte {
	header := make([]byte, headerBytes, recordBytes)
	offset := rand.Uint32N(poolBytes)
	binary.BigEndian.PutUint32(header, id)
	binary.BigEndian.PutUint32(header[4:], offset)
	return append(header, pool()[offset:offset+bodyBytes]...)
}

func verifyValue(id uint32, value []byte) error {
	if len(value) != recordBytes || binary.BigEndian.Uint32(value) != id {
		return errValue
	}
	offset := binary.BigEndian.Uint32(value[4:])
	if offset >= poolBytes || string(value[headerBytes:]) != pool()[offset:offset+bodyBytes] {
		return errValue
	}
	return nil
}

func sortedIDs(count int) []uint32 {
	ids := make([]uint32, count)
	for number := range ids {
		ids[number] = scramble(number)
	}
	slices.Sort(ids)
	return ids
}

type scanned struct {
	Key   string
	Value []byte
}

// Checks that entries are the limit records from ids[rank] on. Later inserts may lie between them.
func verifyScan(ids []uint32, rank, limit int, entries []scanned) error {
	next, previous := rank, int64(ids[rank])-1
	for _, entry := range entries {
		id, err := strconv.ParseInt(entry.Key[len(keyPrefix):], 16, 64)
		if err != nil || id <= previous {
			return errScanOrder
		}
		if next < len(ids) && uint32(id) > ids[next] {
			return errScanGap
		}
		if next < len(ids) && uint32(id) == ids[next] {
			next++
		}
		if err := verifyValue(uint32(id), entry.Value); err != nil {
			return err
		}
		previous = id
	}
	if len(entries) > limit || (len(entries) < limit && next < len(ids)) {
		return errScanLength
	}
	return nil
}

// zeta is the sum of 1 / i^theta for i from 1 to count. Its tail is approximated by the integral.
func zeta(count float64) (sum float64) {
	exact := min(count, exactTerms)
	for i := 1.0; i <= exact; i++ {
		sum += math.Pow(i, -theta)
	}
	return sum + (math.Pow(count+0.5, 1-theta)-math.Pow(exact+0.5, 1-theta))/(1-theta)
}

// zipfianRanks draws ranks below count, by the method of Gray et al. (SIGMOD 1994), which YCSB uses.
func zipfianRanks(count float64) func() int {
	total, firstTwo := zeta(count), zeta(2)
	eta := (1 - math.Pow(2/count, 1-theta)) / (1 - firstTwo/total)
	return func() int {
		share := rand.Float64()
		switch {
		case share*total < 1:
			return 0
		case share*total < firstTwo:
			return 1
		}
		return int(count * math.Pow(1-eta*(1-share), 1/(1-theta)))
	}
}

// Returns a function that draws record numbers.
func distribution(name string, loaded int, acknowledged func() int) func() int {
	switch name {
	case "zipfian":
		rank := zipfianRanks(scrambledItems)
		return func() int { return int(scramble(rank())) % loaded }
	case "latest":
		rank := zipfianRanks(float64(loaded))
		return func() int { return acknowledged() - 1 - rank() }
	}
	return func() int { return rand.IntN(loaded) }
}
