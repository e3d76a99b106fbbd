// Helpers for the B+ tree tests: entries as plain objects.
import { compareKeys } from '../../src/base/bytes.js';
import { BTree, BTreePosition, EMPTY_BYTES } from '../../src/memtable/btree.js';
import { hex } from '../support.js';

export interface Entry {
  readonly key: Uint8Array;
  readonly seq: number;
  readonly kind: number;
  readonly expiresAtMs: number;
  readonly value: Uint8Array;
}

/** A tree that doubles its memory when it needs more. */
export const growingTree = (): BTree =>
  BTree.create(new SharedArrayBuffer(EMPTY_BYTES), (needBytes) => new SharedArrayBuffer(needBytes * 2));

export const describeAt = (tree: BTree, entry: number): unknown[] => {
  const start = tree.keyStartOf(entry);
  const key = tree.bytes.slice(start, start + tree.keyLengthOf(entry));
  return [hex(key), tree.seqOf(entry), tree.kindOf(entry), tree.expiresAtOf(entry), hex(tree.copyValue(entry))];
};

export const describeEntry = ({ key, seq, kind, expiresAtMs, value }: Entry): unknown[] => [
  hex(key),
  seq,
  kind,
  expiresAtMs,
  hex(value),
];

export const order = (a: Entry, b: Entry): number => compareKeys(a.key, b.key) || b.seq - a.seq;

export const upwards = (tree: BTree): unknown[] => {
  const found: unknown[] = [];
  const position = new BTreePosition();
  for (tree.first(position); position.entry !== 0; tree.next(position)) found.push(describeAt(tree, position.entry));
  return found;
};
