package main

import (
	"context"
	"maps"
	"testing"
	"time"

	norikv "github.com/norikv/norikv/clients/go"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

func TestOnlyRefusalsHaveAKnownOutcome(t *testing.T) {
	for err, want := range map[error]bool{
		&norikv.Error{Code: norikv.ErrOutcomeUnknown}:    true,
		&norikv.Error{Code: norikv.ErrDeadlineExceeded}:  false,
		&norikv.Error{Code: norikv.ErrResourceExhausted}: false,
		context.DeadlineExceeded:                         true,
		rpctypes.ErrTimeout:                              true,
		rpctypes.ErrTooManyRequests:                      false,
	} {
		if isUnknown(err) != want {
			t.Errorf("isUnknown(%v) is not %v", err, want)
		}
	}
}

func TestWindowLeavesOutTheWarmUpAndTheDrain(t *testing.T) {
	at := time.UnixMilli
	measured := window{from: at(1000), to: at(2000), timeout: 2 * time.Second}
	measured.record(at(0), at(0), at(500), nil)
	measured.record(at(900), at(900), at(1100), nil)
	measured.record(at(1000), at(1200), at(1300), nil)
	measured.record(at(1400), at(1400), at(1401), rpctypes.ErrTooManyRequests)
	measured.record(at(1400), at(1400), at(1500), rpctypes.ErrTimeout)
	measured.record(at(1900), at(1900), at(2100), nil)
	measured.record(at(1900), at(2100), at(2200), nil)
	want := map[string]float64{
		"offeredPerS": 4, "goodPerS": 2, "failedPercent": 50, "unknownPercent": 50, "p50Ms": 300, "p99Ms": 2000,
	}
	if got := measured.result(); !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
