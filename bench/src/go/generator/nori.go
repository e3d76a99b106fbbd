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

func dialNori(endpoint string) *grpc.ClientConn {
	conn, err := grpc.NewClient(endpoint, grpc.WithTransportCredentials(insecure.NewCredentials()),
		grpc.WithDefaultCallOptions(grpc.ForceCodec(asTheyAre{})))
	if err != nil {
		fail(err)
	}
	return conn
}

// Appends a protobuf `bytes` field.
func appendField(to []byte, number byte, data string) []byte {
	var length [binary.MaxVarintLen64]byte
	to = append(to, number<<3|2)
	to = append(to, length[:binary.PutUvarint(length[:], uint64(len(data)))]...)
	return append(to, data...)
}

func performNori(ctx context.Context, conn *grpc.ClientConn, operation, key, value string) (bool, error) {
	var answer []byte
	request := appendField(make([]byte, 0, len(key)+len(value)+16), 1, key)
	if operation == "put" {
		return true, conn.Invoke(ctx, "/norikv.v1.Kv/Put", appendField(request, 2, value), &answer)
	}
	err := conn.Invoke(ctx, "/norikv.v1.Kv/Get", request, &answer)
	// The response for a missing key is empty.
	return len(answer) > 0, err
}
