package norikv

import (
	"slices"
	"testing"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

func TestLargeValuesAtTheStartDoNotKeepLaterRequestsSmall(t *testing.T) {
	keys, requests := slices.Repeat([]string{"k"}, 5000), 0
	results, err := readInParts(keys, closeView, func(request *norikvpb.TxnRequest) (*norikvpb.TxnResponse, error) {
		count := len(request.Reads)
		if requests++; requests == 1 {
			count = 1
		}
		return &norikvpb.TxnResponse{Reads: slices.Repeat([]*norikvpb.GetResponse{{}}, count)}, nil
	})
	if err != nil || len(results) != len(keys) || requests != 15 {
		t.Fatalf("got %d results in %d requests, and the error %v", len(results), requests, err)
	}
}
