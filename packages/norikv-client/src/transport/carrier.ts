// What a pipeline needs from the gRPC stream or the upgraded connection that carries its frames.
import type { Socket } from 'node:net';
import { LIMITS, MessageSplitter } from 'norikv-protocol';
import type { Probed } from './channel-health.js';
import { statusMessage } from './grpc-status.js';

export const PIPELINE_PATH = '/norikv.v1.Kv/Pipeline';
/**
 * The size limit of the reused receive buffer. At 100,000 values per second a client receives 100 MB/s, and V8 runs a
 * major GC for every 64 MB of new buffers that survive briefly.
 */
const FRAME_MEMORY_BYTES = 1024 * 1024;

/** Why a stream ended. */
export interface StreamEnd {
  readonly message: string;
  /** The gRPC status, if the node sent one other than OK. */
  readonly status: number | undefined;
  /** The node sent OK, so every operation has had its result. */
  readonly isComplete?: boolean;
}

export interface Carrier {
  readonly unsentBytes: number;
  write(message: Uint8Array): void;
  /** Half-closes. The node finishes the operations in flight and then ends the stream. */
  end(): void;
  /** Resets the stream. No event follows. */
  close(): void;
}

export interface CarrierEvents {
  /** Bytes have arrived, possibly only part of a frame. */
  onData(): void;
  /** @throws ProtocolError, which ends the stream */
  onMessage(message: Uint8Array): void;
  /** A chunk has been read, or `unsentBytes` has fallen. */
  onProgress(): void;
  /** Called at most once. */
  onEnd(end: StreamEnd): void;
}

export interface StreamEvents extends CarrierEvents {
  /** A node has accepted the stream. */
  onOpen(isReady: boolean): void;
}

/** A connection to one node, over the network or within this process. */
export interface NodeConnection extends Probed {
  /** Fetches the ID that the cluster map has for this node or worker. Resolves to an empty string on failure. */
  fetchNodeId(): Promise<string>;
  close(): void;
}

/** The connection on which a pipeline starts. */
export interface PipelineOrigin {
  readonly headers: Readonly<Record<string, string>>;
  openStream(headers: Readonly<Record<string, string>>, events: StreamEvents): Carrier;
  /** Opens another connection to the same IP address and port. Absent if the connection has none. */
  dialBeside?(): Socket;
}

export const resultSplitter = (onMessage: (message: Uint8Array) => void): MessageSplitter =>
  new MessageSplitter(onMessage, LIMITS.responseBytesMax, FRAME_MEMORY_BYTES);

/** @param fallback the message if the trailers have none */
export const endOf = (trailers: Readonly<Record<string, unknown>>, fallback: string): StreamEnd => {
  if (trailers['grpc-status'] === undefined) return { message: fallback, status: undefined };
  const status = Number(trailers['grpc-status']);
  if (status === 0) return { message: fallback, status: undefined, isComplete: true };
  return { message: statusMessage(trailers) || fallback, status };
};
