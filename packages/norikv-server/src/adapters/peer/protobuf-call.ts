// Both sides of a peer call that a protobuf service defines (docs/formats/peer-call.md). A request is the name of an
// RPC of the service, followed by its request message. The response is its response message.
import {
  create,
  type DescMethod,
  type DescService,
  fromBinary,
  type MessageInitShape,
  type MessageShape,
  toBinary,
} from '@bufbuild/protobuf';
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { readText, writeText } from '../../domain/codec/byte-text.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import { NodeError } from '../../domain/node-error.js';
import type { CallHandler, PeerCalls, PeerMethod } from '../../ports/peer-calls.js';

/** A row of `PEER_CALLS` that has a service. */
export interface ProtobufCall<S extends DescService> {
  readonly method: PeerMethod;
  readonly service: S;
}

type Rpc<S extends DescService> = keyof S['method'] & string;

/** Calls an RPC on another node. @throws NodeError as `PeerCalls.call` does */
export type ProtobufCaller<S extends DescService> = <R extends Rpc<S>>(
  nodeId: string,
  rpc: R,
  request: MessageInitShape<S['method'][R]['input']>,
  timeoutMs: number,
) => Promise<MessageShape<S['method'][R]['output']>>;

export type ProtobufHandlers<S extends DescService> = {
  readonly [R in keyof S['method']]: (
    request: MessageShape<S['method'][R]['input']>,
  ) => Promise<MessageInitShape<S['method'][R]['output']>>;
};

const headers = new Map<string, Uint8Array>();

/** The encoded name of an RPC. It is cached, because transactions make several calls each. */
const headerOf = (name: string): Uint8Array => {
  let header = headers.get(name);
  if (header === undefined) {
    const to = new ByteWriter(64);
    writeText(name, to);
    header = to.view();
    headers.set(name, header);
  }
  return header;
};

export const protobufCaller =
  <S extends DescService>({ method, service }: ProtobufCall<S>, calls: PeerCalls): ProtobufCaller<S> =>
  (nodeId, rpc, request, timeoutMs) => {
    const { name, input, output }: DescMethod = service.method[rpc]!;
    const header = headerOf(name);
    const message = toBinary(input, create(input, request));
    const body = new Uint8Array(header.length + message.length);
    body.set(header);
    body.set(message, header.length);
    return calls.call(nodeId, method, body, timeoutMs).then((response) => fromBinary(output, response) as never);
  };

/** @param unknownRpc the message of the `UNIMPLEMENTED` error for an RPC that the service does not have */
export const protobufHandler =
  <S extends DescService>(
    { service }: ProtobufCall<S>,
    handlers: ProtobufHandlers<S>,
    unknownRpc: string,
  ): CallHandler =>
  async (body) => {
    const from = new ByteReader(body);
    const name = readText(from);
    const rpc = service.methods.find((each) => each.name === name);
    if (rpc === undefined) throw new NodeError('UNIMPLEMENTED', unknownRpc);
    const request = fromBinary(rpc.input, from.bytes(from.remaining));
    const response = await handlers[rpc.localName as Rpc<S>](request as never);
    return toBinary(rpc.output, create(rpc.output, response));
  };
