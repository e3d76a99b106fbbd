"""Unary calls of norikv.v1.Kv through gRPC's C library, which Python, Ruby, PHP and others share.

Usage: call_kv.py TARGET SERVICE-CONFIG

Reads `METHOD REQUEST` from each line of stdin, with the request in hex. Writes one line per call: the response in
hex, or the error.
"""

import sys

import grpc

channel = grpc.insecure_channel(sys.argv[1], options=[('grpc.service_config', sys.argv[2])])
for line in sys.stdin:
    method, request = line.split()
    try:
        print(channel.unary_unary('/norikv.v1.Kv/' + method)(bytes.fromhex(request), timeout=30).hex(), flush=True)
    except grpc.RpcError as error:
        print(error.code().name, error.details(), flush=True)
