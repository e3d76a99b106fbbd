import { Buffer } from 'node:buffer';
import { isBytes } from '../realms.js';
import { extensionType, hasSpecialKey, kindOf, stateValueEncoder, within } from './values.js';

/** A container with more weight is encoded piece by piece. A value weighs 1, and 1 more per 64 bytes. */
const LARGE_WEIGHT = 1024;
/** A few milliseconds of work. */
const SLICE_WEIGHT = 8192;
/**
 * The first byte of MessagePack's headers for up to 15 elements, and for a length of 16 bits. That for 32 follows it.
 */
const ARRAY = [0x90, 0xdc] as const;
const MAP = [0x80, 0xde] as const;
const EXTENSION_16 = 0xc8;

interface Container {
  readonly size: number;
  readonly entries: Iterable<readonly [unknown, unknown]>;
  /** An array of the values, a map, or an array of `[key, value]`. */
  readonly layout: 'elements' | 'fields' | 'pairs';
  readonly extension?: Parameters<typeof extensionType>[0];
}

/**
 * Encodes states in slices, so that a large one does not block the event loop. The bytes equal those of `encodeState`,
 * because members of all versions compare their checksums. The library encodes runs of small values, and this class
 * only writes the headers of the large containers around them.
 */
export class StateEncoder {
  /** The size of what has been added and not taken. */
  bytes = 0;
  readonly #encoder = stateValueEncoder();
  /** Listing many keys is the one step that cannot be sliced, so it happens once. */
  readonly #manyKeys = new Map<object, string[]>();
  #parts: Uint8Array[] = [];
  #room = SLICE_WEIGHT;

  /**
   * Encodes a value, and pauses after each slice. The value must not change meanwhile.
   * @throws TypeError, which names the part that is not plain data
   */
  *add(value: unknown): Generator<void> {
    try {
      yield* this.#write(value, 0);
    } catch (error) {
      throw this.#encoder.explain(error);
    }
    if (this.#manyKeys.size > 0) this.#manyKeys.clear();
  }

  take(): Uint8Array[] {
    const parts = this.#parts;
    this.#parts = [];
    this.bytes = 0;
    return parts;
  }

  *#write(value: unknown, depth: number): Generator<void> {
    const container = this.#weigh(value, 0) > LARGE_WEIGHT ? this.#containerOf(value) : undefined;
    if (container === undefined) {
      this.#push(this.#encoder.bytesOf(this.#encoder.prepare(value, depth)));
      return;
    }
    this.#encoder.checkDepth(depth + 1);
    const { size, layout, extension } = container;
    const headerAt = this.#parts.push(new Uint8Array(0)) - 1;
    const startBytes = this.bytes;
    this.#push(header(layout === 'fields' ? MAP : ARRAY, size));
    yield* this.#writeEntries(container, depth + 1);
    if (extension === undefined) return;
    // Its data has at least as many bytes as weight, so the shorter forms do not apply.
    const prefix = Buffer.concat([
      sized(EXTENSION_16, this.bytes - startBytes),
      Uint8Array.of(extensionType(extension)),
    ]);
    this.#parts[headerAt] = prefix;
    this.bytes += prefix.length;
  }

  *#writeEntries({ entries, layout }: Container, depth: number): Generator<void> {
    const encoder = this.#encoder;
    const run: unknown[] = [];
    for (const [key, value] of entries) {
      const weight = this.#weigh(value, layout === 'elements' ? 0 : this.#weigh(key, 0));
      if (weight > LARGE_WEIGHT) {
        this.#flush(run);
        yield* this.#writeLargeEntry(layout, key, value, depth);
      } else if (layout === 'pairs') run.push([encoder.prepare(key, depth), encoder.child(key, value, depth)]);
      else if (layout === 'fields') run.push(key, encoder.child(key, value, depth));
      else run.push(encoder.child(key, value, depth));
      this.#room -= weight;
      if (this.#room > 0) continue;
      this.#flush(run);
      this.#room = SLICE_WEIGHT;
      yield;
    }
    this.#flush(run);
  }

  *#writeLargeEntry(layout: Container['layout'], key: unknown, value: unknown, depth: number): Generator<void> {
    if (layout === 'pairs') this.#push(header(ARRAY, 2));
    if (layout !== 'elements') yield* this.#write(key, depth);
    try {
      yield* this.#write(value, depth);
    } catch (error) {
      throw within(key, error);
    }
  }

  /** Writes and removes the elements of `run`. */
  #flush(run: unknown[]): void {
    this.#push(this.#encoder.bytesOf(run).subarray(header(ARRAY, run.length).length));
    run.length = 0;
  }

  #push(part: Uint8Array): void {
    this.#parts.push(part);
    this.bytes += part.length;
  }

  #containerOf(value: unknown): Container | undefined {
    const kind = typeof value === 'object' && value !== null ? kindOf(value) : '';
    if (kind === 'Map') {
      const map = value as Map<unknown, unknown>;
      return { size: map.size, entries: map, layout: 'pairs', extension: kind };
    }
    if (kind === 'Set') {
      const set = value as Set<unknown>;
      return { size: set.size, entries: numbered(set), layout: 'elements', extension: kind };
    }
    if (kind === 'Array') {
      const array = value as unknown[];
      return { size: array.length, entries: array.entries(), layout: 'elements' };
    }
    if (kind !== 'Object' && kind !== undefined) return undefined;
    const keys = this.#keysOf(value as object);
    const fields = { size: keys.length, entries: fieldsOf(value as Record<string, unknown>, keys) };
    if (kind === undefined) return { ...fields, layout: 'pairs', extension: 'nullPrototype' };
    return hasSpecialKey(keys) ? { ...fields, layout: 'pairs', extension: 'object' } : { ...fields, layout: 'fields' };
  }

  /** Adds the weight of a value to `before`, and stops once the sum is large. */
  #weigh(value: unknown, before: number): number {
    if (typeof value === 'string' || isBytes(value)) return before + 1 + Math.floor(value.length / 64);
    let weight = before + 1;
    if (typeof value !== 'object' || value === null) return weight;
    if (Symbol.iterator in value) {
      for (const element of value as Iterable<unknown>) {
        if (weight > LARGE_WEIGHT) break;
        weight = this.#weigh(element, weight);
      }
      return weight;
    }
    for (const key of this.#keysOf(value)) {
      if (weight > LARGE_WEIGHT) break;
      weight = this.#weigh((value as Record<string, unknown>)[key], weight);
    }
    return weight;
  }

  #keysOf(object: object): string[] {
    const keys = this.#manyKeys.get(object) ?? Object.keys(object);
    if (keys.length > LARGE_WEIGHT) this.#manyKeys.set(object, keys);
    return keys;
  }
}

function header([short, long]: readonly [number, number], size: number): Uint8Array {
  return size < 16 ? Uint8Array.of(short + size) : sized(long, size);
}

function sized(marker16: number, size: number): Uint8Array {
  if (size < 2 ** 16) return Uint8Array.of(marker16, size >>> 8, size);
  if (size >= 2 ** 32) throw new RangeError('a Map or Set of the state exceeds 4 GiB. Return a stream');
  return Uint8Array.of(marker16 + 1, size >>> 24, size >>> 16, size >>> 8, size);
}

function* numbered(elements: Iterable<unknown>): Generator<[number, unknown]> {
  let position = 0;
  for (const element of elements) yield [position++, element];
}

function* fieldsOf(fields: Record<string, unknown>, keys: readonly string[]): Generator<[string, unknown]> {
  for (const key of keys) yield [key, fields[key]];
}
