// Plain unary gRPC calls to NoriKV, without its SDK. The two messages are encoded manually to avoid code generation.
package main

import (
	"context"
	"encoding/binary"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// A pass-through codec for messages that are already encoded.
type asTheyAre struct{}

func (asTheyAre) Marshal(message any) ([]byte, error) { return message.([]byte), nil }
func (asTheyAre) Unmarshal(data []byte, into any) error {
	*into.(*[]byte) = data
	return nil
}
func (asTheyAre) Name() string { return "proto" }

// Appends a protobuf `bytes` field.
func appendField(to []byte, number byte, data string) []byte {
	var length [binary.MaxVarintLen64]byte
	to = append(to, number<<3|2)
	to = append(to, length[:binary.PutUvarint(length[:], uint64(len(data)))]...)
	return append(to, data...)
}

// connectGrpc spreads the callers over several connections to one node.
func connectGrpc(endpoint string, values func() string, count int) store {
	connections := perCaller(count, func(int) *grpc.ClientConn {
		return must(grpc.NewClient(endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithDefaultCallOptions(grpc.ForceCodec(asTheyAre{}))))
	})()
	return store{operations: map[string]operation{
		"put": func(ctx context.Context, caller int, key string) error {
			value := values()
			request := appendField(appendField(make([]byte, 0, len(key)+len(value)+16), 1, key), 2, value)
			return connections[caller%count].Invoke(ctx, "/norikv.v1.Kv/Put", request, new([]byte))
		},
		"get": func(ctx context.Context, caller int, key string) error {
			var response []byte
			err := connections[caller%count].Invoke(ctx, "/norikv.v1.Kv/Get", appendField(nil, 1, key), &response)
			// The response for a missing key is empty.
			if err == nil && len(response) == 0 {
				return errMissingKey
			}
			return err
		},
	}}
}
