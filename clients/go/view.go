package norikv

import (
	"context"

	"github.com/norikv/norikv/clients/go/norikvpb"
)

// Snapshots and callback transactions both read through a view. clients/views.md has the protocol.

// noKey is the key of a row whose request has none.
const noKey = "\x00"

// sendToView opens, reads, renews or closes a view. Without one, it sends the first request of a GetMany.
func (c *Client) sendToView(ctx context.Context, request *norikvpb.TxnRequest) (*norikvpb.TxnResponse, error) {
	key, d, opens := noKey, demands{}, request.OpenView != 0
	if request.View == nil && !opens {
		key = c.homeOf(keysOf(request))
	} else if len(request.Reads) > 0 {
		key = stringOf(request.Reads[0])
	} else if len(request.ScanPrefix) > 0 {
		key = stringOf(request.ScanPrefix)
	} else {
		d.scan = &norikvpb.ScanRequest{Prefix: request.SnapshotPrefix}
	}
	if opens {
		// Contended transactions wait in a queue, and snapshots for the next cut.
		d.wait = heldAttemptMax
	}
	response := new(norikvpb.TxnResponse)
	switch err := c.exchange(ctx, kindReadOnlyTxn, key, d, request, response); {
	case err != nil:
		return nil, err
	case response.Failure != nil || (opens && len(response.View) == 0):
		return nil, errTxnResponse
	}
	return response, nil
}

// What the node does with the view after the last key of readInParts.
const (
	keepView  = norikvpb.GetMany_GET_MANY_KEEP
	closeView = norikvpb.GetMany_GET_MANY_LAST
)

// readInParts gets any number of keys. Each response has the first results that fit in it.
func readInParts(
	keys []string, atEnd norikvpb.GetMany, send func(*norikvpb.TxnRequest) (*norikvpb.TxnResponse, error),
) ([]ReadResult, error) {
	results := make([]ReadResult, 0, len(keys))
	for size := txnOperationsMax; len(keys) > 0; {
		part := make([][]byte, min(size, len(keys)))
		for i := range part {
			part[i] = bytesOf(keys[i])
		}
		request := &norikvpb.TxnRequest{Reads: part, GetMany: keepView}
		if len(part) == len(keys) {
			request.GetMany = atEnd
		}
		response, err := send(request)
		if err != nil {
			return nil, err
		}
		count := len(response.Reads)
		if count == 0 || count > len(part) {
			return nil, errTxnResponse
		}
		for i, read := range response.Reads {
			results = append(results, readResultOf(keys[i], read))
		}
		keys = keys[count:]
		if count < size {
			size = count
		} else {
			size = min(2*size, txnOperationsMax)
		}
	}
	return results, nil
}

func checkKeys(keys []string) error {
	for _, key := range keys {
		if err := checkKey(key); err != nil {
			return err
		}
	}
	return nil
}

func onlyEntry(results []ReadResult, err error) (Entry, error) {
	if err != nil {
		return Entry{}, err
	}
	if !results[0].Found {
		return Entry{}, notFound(results[0].Key)
	}
	return results[0].Entry, nil
}

func foundEntries(results []ReadResult, err error) (map[string]Entry, error) {
	if err != nil {
		return nil, err
	}
	found := make(map[string]Entry, len(results))
	for _, result := range results {
		if result.Found {
			found[result.Key] = result.Entry
		}
	}
	return found, nil
}
