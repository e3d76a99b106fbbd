// Finds the node of a new cluster that has data. The others' states are replaced, but nobody says what an empty state
// looks like, and it may hold a seed or a start time. So each node describes its state, and one is chosen only if it
// has everything that the others have. Members of all versions must describe a state alike.
import { types } from 'node:util';
import { crc32c } from 'nori-io';
import { isBytes } from '../../realms.js';
import { hashScalar, mix } from '../checks/outcomes.js';
import { type MachineSnapshots, UndefinedState } from '../commands/machine-snapshots.js';
import type { InitialState } from '../messages.js';

/** An object with more keys is a collection of records. The values in smaller ones may be seeds. */
const FIELDS_MAX = 32;
/** In collections, only this many values may be seeds, and only if they look like a random value or a time. */
const SEEDS_IN_COLLECTIONS_MAX = 4;
const SAMPLES_MAX = 64;
/** Bytes that may be an empty state: a short text, or a database's pages with only its schema. */
const BLANK_TEXT_BYTES = 256;
const BLANK_PAGES_BYTES = 16 * 1024;
/** Streams of bytes that differ only in a seed have sizes within this. A row of a database adds more. */
const SEED_BYTES = 8;

type Description = Omit<InitialState, 'source'>;

export interface OwnDescription extends Description {
  /** All its values look random, and lie outside any collection. */
  readonly hasOnlySeeds: boolean;
}

export const NO_STATE: OwnDescription = {
  origin: 'values',
  checksum: 0,
  size: 0,
  mayBeBlank: true,
  shape: 0,
  samples: [],
  seedItems: 0,
  hasOnlySeeds: true,
};

/** Hashes each value with its path. Of a possible seed, only the path counts. */
class Shape {
  size = 0;
  hash = 0;
  readonly seeds: number[] = [];
  readonly records: number[] = [];
  seedItems = 0;
  randomFields = 0;

  add(value: unknown, path: number, isInCollection: boolean): void {
    if (typeof value !== 'object' || value === null || isBytes(value) || types.isDate(value)) {
      if (isBytes(value) ? value.length > 0 : value) this.#addScalar(value, path, isInCollection);
    } else if (Array.isArray(value) || types.isSet(value)) {
      for (const element of value) this.add(element, mix(path, 1), true);
    } else {
      const entries = types.isMap(value) ? value : Object.entries(value);
      const isCollection = isInCollection || !Array.isArray(entries) || entries.length > FIELDS_MAX;
      for (const [key, field] of entries) this.#addEntry(hashScalar(path, key), field, isCollection);
    }
  }

  #addEntry(path: number, value: unknown, isInCollection: boolean): void {
    const { size } = this;
    this.add(value, path, isInCollection);
    // A key is data, even if its value is empty.
    if (isInCollection && size === this.size) this.#count(path, this.records);
  }

  #addScalar(value: unknown, path: number, isInCollection: boolean): void {
    const isSeed = !isInCollection || (looksRandom(value) && this.seedItems < SEEDS_IN_COLLECTIONS_MAX);
    if (isSeed && isInCollection) this.seedItems++;
    else if (isSeed && looksRandom(value)) this.randomFields++;
    if (isSeed) this.#count(path, this.seeds);
    else this.#count(hashScalar(path, value), this.records);
  }

  #count(hash: number, samples: number[]): void {
    this.size++;
    this.hash = (this.hash + mix(hash, 0)) >>> 0;
    if (samples.length < SAMPLES_MAX) samples.push(hash);
  }
}

function looksRandom(value: unknown): boolean {
  if (typeof value === 'number') return !Number.isInteger(value) || Math.abs(value) >= 2 ** 16;
  if (typeof value === 'string') return value.length >= 8 && /\d/.test(value);
  return typeof value !== 'boolean';
}

export async function describeState(snapshots: MachineSnapshots): Promise<OwnDescription> {
  const shape = new Shape();
  const values: unknown[] = [];
  let checksum = 0;
  let bytes = 0;
  let nonZero = 0;
  try {
    return await snapshots.read(
      async ({ kind, chunks }) => {
        for await (const chunk of chunks) {
          checksum = crc32c(chunk, 0, chunk.length, checksum);
          bytes += chunk.length;
          if (kind === 'bytes') nonZero += countNonZero(chunk);
          for (const value of values.splice(0)) shape.add(value, 0, kind === 'values');
        }
        if (kind === 'bytes') {
          const mayBeBlank = nonZero <= BLANK_TEXT_BYTES || (nonZero <= BLANK_PAGES_BYTES && 2 * nonZero < bytes);
          return { ...NO_STATE, origin: 'bytes', checksum, size: nonZero, mayBeBlank, hasOnlySeeds: false };
        }
        const { size, hash, seeds, records, seedItems, randomFields } = shape;
        const samples = [...seeds, ...records];
        const findings = { mayBeBlank: records.length === 0, hasOnlySeeds: randomFields === size };
        return { origin: 'values', checksum, size, shape: hash, samples, seedItems, ...findings };
      },
      (value) => values.push(value),
    );
  } catch (error) {
    if (error instanceof UndefinedState) return NO_STATE;
    throw error;
  }
}

function countNonZero(bytes: Uint8Array): number {
  let count = 0;
  for (const byte of bytes) if (byte !== 0) count++;
  return count;
}

/**
 * Whether replacing `other` by `source` loses no data. Every new machine has its seeds, so what exceeds the least that
 * any node has is data.
 */
function includes(source: Description, other: Description, least: Pick<Description, 'size' | 'seedItems'>): boolean {
  if (other.size === 0 || other.checksum === source.checksum) return true;
  if (other.origin === 'bytes') return other.mayBeBlank && least.size > 0 && other.size <= least.size + SEED_BYTES;
  if (other.seedItems > least.seedItems) return false;
  if (source.origin !== 'values') return other.mayBeBlank;
  if (other.shape === source.shape) return true;
  const unmatched = [...source.samples];
  const isMatched = (hash: number): boolean => {
    const at = unmatched.indexOf(hash);
    return at >= 0 && unmatched.splice(at, 1).length > 0;
  };
  return other.samples.length === other.size && other.samples.every(isMatched);
}

/**
 * Whether a replaced state is surely no loss. Nothing tells a count from a seed, or a few rows from an empty database,
 * unless another node has the same.
 * @param source undefined if the cluster existed before
 */
export function needsNoWarning(
  own: OwnDescription,
  source: Description | undefined,
  others: readonly Description[],
): boolean {
  if (own.hasOnlySeeds) return true;
  const hasTwin = others.some(({ checksum }) => checksum === own.checksum);
  if (source === undefined || source.origin === 'backup') return own.mayBeBlank;
  return hasTwin && (own.mayBeBlank || includes(source, own, own));
}

/**
 * Chooses the node whose state a new cluster begins with. All nodes choose the same one.
 * @param states of the nodes, sorted by their IDs
 * @returns its ID, or why none can be chosen
 */
export function chooseSource(states: ReadonlyMap<string, InitialState>): { id: string } | { problem: string } {
  const nodes = [...states].map(([id, state]) => ({ id, ...state }));
  const named = [...new Set(nodes.map(({ source }) => source).filter(Boolean))];
  const backups = nodes.filter(({ origin }) => origin === 'backup');
  if (named.length > 1) return { problem: `The nodes have different values of bootstrapFrom: ${named.join(', ')}.` };
  const [id] = named;
  if (id !== undefined) {
    if (!states.has(id)) return { problem: `bootstrapFrom is ${id}, which is not among the peers, or runs 0.6.0.` };
    if (backups.length === 0 || states.get(id)!.origin === 'backup') return { id };
    return { problem: `bootstrapFrom is ${id}, but ${backups[0]!.id} has restoreFrom. Remove one of the options.` };
  }
  const copies = (checksum: number): number => nodes.filter((node) => node.checksum === checksum).length;
  const candidates = backups.length > 0 ? backups : nodes;
  // Among states of one size, equal ones are what a new machine has.
  const source = candidates.toSorted((a, b) => b.size - a.size || copies(a.checksum) - copies(b.checksum))[0]!;
  const least = {
    size: Math.min(...nodes.map(({ size }) => size)),
    seedItems: Math.min(...nodes.map(({ seedItems }) => seedItems)),
  };
  const isLost = (node: Description): boolean =>
    node.origin === 'backup' ? node.checksum !== source.checksum : !includes(source, node, least);
  const rivals = candidates.filter(isLost);
  if (rivals.length === 0) return { id: source.id };
  const ids = [source, ...rivals].map((node) => node.id).sort();
  return {
    problem:
      `${ids.join(', ')} start with different data, and a cluster has only one state. Restart a node with the option ` +
      'bootstrapFrom, set to the ID of the one whose data counts.',
  };
}
