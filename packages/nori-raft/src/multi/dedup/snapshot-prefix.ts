// Prepends the deduplication table to a snapshot, and splits it off again (docs/formats/raft-outcomes.md):
//
//   magic "nroc" | length u32 | outcomes | the state machine's own bytes

import { corruptState } from '../../errors.js';
import type { SnapshotSource } from '../ports.js';
import { WireWriter } from '../wire/wire-writer.js';
import { outcomeBytesMax } from './outcome-codec.js';
import type { OutcomeLimits } from './outcome-table.js';

const MAGIC = [0x6e, 0x72, 0x6f, 0x63];
const HEAD_BYTES = MAGIC.length + 4;

/** Returns `source` with `outcomes` prepended. */
export function withPrefix(outcomes: Uint8Array, source: SnapshotSource): SnapshotSource {
  const out = new WireWriter(HEAD_BYTES + outcomes.length);
  for (const byte of MAGIC) out.u8(byte);
  out.u32(outcomes.length);
  out.raw(outcomes);
  const { bytes } = out;
  const { term, index, config } = source;
  return {
    term,
    index,
    config,
    read: (offset) => readFrom(bytes, source, offset),
    passed: (offset) => source.passed?.(Math.max(0, offset - bytes.length)),
    release: () => source.release(),
  };
}

async function* readFrom(prefix: Uint8Array, source: SnapshotSource, offset: number): AsyncGenerator<Uint8Array> {
  if (offset < prefix.length) yield prefix.subarray(offset);
  yield* source.read(Math.max(0, offset - prefix.length));
}

/** A snapshot whose prefix has been read. */
export interface PrefixedChunks {
  readonly prefix: Uint8Array;
  readonly rest: AsyncIterable<Uint8Array>;
  /** Stops reading the rest. */
  cancel(): Promise<void>;
}

/**
 * Reads the prefix of a snapshot.
 * @throws RaftError RAFT_CORRUPT_STATE, and whatever `chunks` throws
 */
export async function readPrefixed(chunks: AsyncIterable<Uint8Array>, limits: OutcomeLimits): Promise<PrefixedChunks> {
  const iterator = chunks[Symbol.asyncIterator]();
  const cancel = async () => {
    await iterator.return?.();
  };
  try {
    const buffer = new ChunkBuffer(iterator);
    const head = await buffer.take(HEAD_BYTES);
    if (MAGIC.some((byte, i) => head[i] !== byte)) {
      throw corruptState('The snapshot has no deduplication table: its sender does not use exactlyOnce.');
    }
    const length = new DataView(head.buffer).getUint32(MAGIC.length, true);
    if (length > outcomeBytesMax(limits))
      throw corruptState(
        `The snapshot's deduplication table of ${length} bytes exceeds the limit.`,
        'Stop its sender.',
      );
    const prefix = await buffer.take(length);
    return { prefix, rest: restOf(buffer.left, iterator), cancel };
  } catch (error) {
    await cancel();
    throw error;
  }
}

async function* restOf(first: Uint8Array, iterator: AsyncIterator<Uint8Array>): AsyncGenerator<Uint8Array> {
  if (first.length > 0) yield first;
  yield* { [Symbol.asyncIterator]: () => iterator };
}

/** Reads exact byte counts from chunks. It allocates only for bytes that have arrived. */
class ChunkBuffer {
  readonly #iterator: AsyncIterator<Uint8Array>;
  #chunks: Uint8Array[] = [];
  #bytes = 0;

  constructor(iterator: AsyncIterator<Uint8Array>) {
    this.#iterator = iterator;
  }

  /** The bytes received and not yet taken. */
  get left(): Uint8Array {
    return this.#chunks[0] ?? new Uint8Array(0);
  }

  async take(count: number): Promise<Uint8Array> {
    while (this.#bytes < count) {
      const { value, done } = await this.#iterator.next();
      if (done === true)
        throw corruptState(
          'The snapshot ends inside its deduplication table: the sender produced a truncated snapshot.',
        );
      this.#chunks.push(value);
      this.#bytes += value.length;
    }
    const taken = new Uint8Array(count);
    let at = 0;
    let used = 0;
    while (at < count) {
      const chunk = this.#chunks[used]!;
      const part = chunk.subarray(0, count - at);
      taken.set(part, at);
      at += part.length;
      if (part.length < chunk.length) this.#chunks[used] = chunk.subarray(part.length);
      else used++;
    }
    this.#chunks.splice(0, used);
    this.#bytes -= count;
    return taken;
  }
}
