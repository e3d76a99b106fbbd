// Finds the node of a new cluster that has data. The others' states are replaced, and nothing tells data from a seed or
// a start time. So a node is chosen only if every other state is empty or equal to its own.
import { types } from 'node:util';
import { crc32c } from 'nori-io';
import { isBytes } from '../../realms.js';
import { type MachineSnapshots, UndefinedState } from '../commands/machine-snapshots.js';
import type { InitialState } from '../messages.js';

/** An object with more keys is a collection, in which each key is data. */
const FIELDS_MAX = 32;

/** A node's state, as it announces it. */
export type Description = Omit<InitialState, 'source'>;

export const NO_STATE: Description = { origin: 'values', checksum: 0, size: 0 };

/** Counts the items of collections, and the other values that are not empty, zero or false. */
function sizeOf(value: unknown): number {
  if (isBytes(value)) return Math.min(value.length, 1);
  if (typeof value !== 'object' || value === null || types.isDate(value)) return value ? 1 : 0;
  if (types.isMap(value) || types.isSet(value)) return value.size;
  const values = Object.values(value);
  if (values.length > FIELDS_MAX) return values.length;
  // An array may be a tuple of collections, but each of its scalars is an item.
  const isItem = (each: unknown): boolean => Array.isArray(value) && !isCollection(each);
  return values.reduce<number>((size, each) => size + (isItem(each) ? 1 : sizeOf(each)), 0);
}

const isCollection = (value: unknown): boolean => Array.isArray(value) || types.isMap(value) || types.isSet(value);

export async function describeState(snapshots: MachineSnapshots): Promise<Description> {
  const values: unknown[] = [];
  let checksum = 0;
  let size = 0;
  try {
    return await snapshots.read(
      async ({ kind, chunks }) => {
        for await (const chunk of chunks) {
          checksum = crc32c(chunk, 0, chunk.length, checksum);
          if (kind === 'bytes') size += countNonZero(chunk);
          for (const value of values.splice(0)) size += sizeOf(kind === 'values' ? [value] : value);
        }
        return { origin: kind === 'bytes' ? 'bytes' : 'values', checksum, size };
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
    if (!states.has(id)) return { problem: `bootstrapFrom is ${id}, which is not among the peers.` };
    if (backups.length === 0 || states.get(id)!.origin === 'backup') return { id };
    return { problem: `bootstrapFrom is ${id}, but ${backups[0]!.id} has restoreFrom. Remove one of the options.` };
  }
  const candidates = backups.length > 0 ? backups : nodes.filter(({ size }) => size > 0);
  const source = candidates[0] ?? nodes[0]!;
  if (candidates.every(({ checksum }) => checksum === source.checksum)) return { id: source.id };
  const ids = candidates.map((node) => node.id);
  return {
    problem:
      `${ids.join(', ')} start with different data, and a cluster has only one state. Restart a node with the option ` +
      'bootstrapFrom, set to the ID of the one whose data counts. A random seed or a start time is data too.',
  };
}
