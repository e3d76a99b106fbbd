// TCP framing: a big-endian u32 length, then an envelope. A connection carries one request and one reply.
import { connect, type Socket } from 'node:net';
import { clearTimeout, setTimeout } from 'nori-observe/time';
import type { HostPort } from '../address.js';
import { FRAME_BYTES_MAX } from '../wire/limits.js';

/** Assembles the single frame that arrives on a socket. */
export class FrameCollector {
  readonly #chunks: Uint8Array[] = [];
  #bytes = 0;
  #wanted: number | undefined;

  /** Number of buffered bytes. */
  get bytes(): number {
    return this.#bytes;
  }

  /** Returns the frame once it is complete. @throws RangeError if it is too long, empty, or followed by more data */
  add(chunk: Uint8Array): Uint8Array | undefined {
    this.#chunks.push(chunk);
    this.#bytes += chunk.length;
    if (this.#bytes < 4) return undefined;
    if (this.#wanted === undefined) {
      const [head] = this.#chunks;
      const length = head!.length >= 4 ? Buffer.from(head!.buffer, head!.byteOffset, 4) : Buffer.concat(this.#chunks);
      this.#wanted = length.readUInt32BE(0);
    }
    if (this.#wanted === 0 || this.#wanted > FRAME_BYTES_MAX || this.#bytes > 4 + this.#wanted) {
      throw new RangeError(`Invalid frame of ${this.#wanted} bytes`);
    }
    if (this.#bytes < 4 + this.#wanted) return undefined;
    const all = Buffer.concat(this.#chunks);
    return new Uint8Array(all.buffer, all.byteOffset + 4, this.#wanted);
  }
}

/** Writes a frame. The requester must not half-close, or the peer would close the connection before it replies. */
export function writeFrame(socket: Socket, frame: Uint8Array): void {
  const head = new Uint8Array(4);
  new DataView(head.buffer).setUint32(0, frame.length);
  socket.cork();
  socket.write(head);
  socket.write(frame);
  socket.uncork();
}

export type RequestOutcome =
  | { readonly reply: Uint8Array }
  | { readonly failure: 'failed' | 'no-answer'; readonly message: string }
  | { readonly failure: 'closed' };

/** Sends one request and calls `done` once with the result. Returns a function that cancels it. */
export function requestFrame(
  { host, port }: HostPort,
  frame: Uint8Array,
  timeoutMs: number,
  done: (outcome: RequestOutcome) => void,
): () => void {
  const socket = connect({ host, port, noDelay: true });
  const collector = new FrameCollector();
  let isDone = false;
  const finish = (outcome: RequestOutcome | undefined) => {
    if (isDone) return;
    isDone = true;
    clearTimeout(timer);
    socket.destroy();
    if (outcome !== undefined) done(outcome);
  };
  const timer = setTimeout(
    () => finish({ failure: 'no-answer', message: `no response within ${Math.round(timeoutMs)} ms` }),
    timeoutMs,
  );
  socket.once('connect', () => writeFrame(socket, frame));
  socket.on('data', (chunk: Buffer) => {
    try {
      const reply = collector.add(chunk);
      if (reply !== undefined) finish({ reply });
    } catch (error) {
      finish({ failure: 'failed', message: (error as Error).message });
    }
  });
  socket.on('error', (error) => finish({ failure: 'failed', message: error.message }));
  socket.on('close', () => finish({ failure: 'closed' }));
  return () => finish(undefined);
}
