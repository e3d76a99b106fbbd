package main

import (
	"math"
	"testing"
)

func TestZipfianHasTheSharesOfYCSB(t *testing.T) {
	const draws, precomputed = 1_000_000, 26.469028
	draw, hottest := distribution("zipfian", 2e6, nil), 0.0
	for range draws {
		if draw() == int(scramble(0))%2e6 {
			hottest++
		}
	}
	if total := zeta(1e10); math.Abs(total-precomputed) > 1e-5 || math.Abs(draws/hottest/precomputed-1) > 0.1 {
		t.Errorf("zeta is %f, and the hottest record got %f draws", total, hottest)
	}
}

func TestVerificationRejectsWrongValues(t *testing.T) {
	damaged := newValue(7)
	damaged[recordBytes-1] ^= 1
	for at, value := range [][]byte{newValue(7), nil, newValue(8), newValue(7)[:1000], damaged} {
		if err := verifyValue(7, value); (err == nil) != (at == 0) {
			t.Errorf("value %d: %v", at, err)
		}
	}
}

func TestVerificationRejectsWrongScans(t *testing.T) {
	ids := sortedIDs(100)
	for want, cases := range map[error][][]int{
		nil: {{5, 6, 7}}, errScanGap: {{5, 7, 8}, {6, 7, 8}}, errScanOrder: {{4, 5, 6}, {5, 5, 6}},
		errScanLength: {{5, 6}, {5, 6, 7, 8}},
	} {
		for _, ranks := range cases {
			var entries []scanned
			for _, rank := range ranks {
				entries = append(entries, scanned{keyOf(ids[rank]), newValue(ids[rank])})
			}
			if got := verifyScan(ids, 5, 3, entries); got != want {
				t.Errorf("three keys from rank 5 are %v: got %v, want %v", ranks, got, want)
			}
		}
	}
}
