// The part of a golden data directory that needs feature level 6: transactions, their stored outcomes, and the change
// history after a cursor.
import { type Change, NoriClient } from 'norikv-client';
import { expect } from 'vitest';
import type { NodeProcess } from '../node-process.js';

/** Of all keys that the transactions write. */
export const TXN_PREFIX = '{txn}';
const YEARS_100_MS = 100 * 365 * 86_400_000;

/** The golden files store it as JSON under these names. */
export interface GoldenTxns {
  /** From before the first transaction. */
  readonly cursor: string;
  /** As JSON of `Kv.Txn`. A call's sequence is its position, from 1. */
  readonly calls: { readonly request: object; readonly response: unknown }[];
  /** After the cursor. */
  readonly changes: string[];
}

const key = (name: string): string => Buffer.from(TXN_PREFIX + name).toString('base64');
const write = (kind: string, name: string, more = {}): object => ({ kind: `KIND_${kind}`, key: key(name), ...more });

/** Every kind of write, and every kind of outcome. `name` makes the keys unique. */
const requestsFor = (name: string): object[] => [
  { writes: [write('PUT', name, { value: 'dGV4dA==' }), write('INCREMENT', 'count', { by: 5, ttlMs: YEARS_100_MS })] },
  { reads: [key(name), key('absent')], writes: [write('TOUCH', name, { ttlMs: YEARS_100_MS })] },
  { checks: [{ kind: 'KIND_ABSENT', key: key(name) }], writes: [write('DELETE', name)] },
  { writes: [write('INCREMENT', 'count', { by: -100, min: 0 })] },
  { writes: [write('TOUCH', 'absent')] },
  { writes: [write('INCREMENT', name, { by: 1 })] },
  { writes: [write('DELETE', 'absent'), write('PUT', `${name} deleted`)] },
  { writes: [write('DELETE', `${name} deleted`)] },
];
const CHANGES_PER_ROUND = 5;

/** `ageMs` > 0 marks a retry. */
const send = async ({ rpc }: NodeProcess, request: object, sequence: number, ageMs: number): Promise<unknown> => {
  const identity = { clientId: Buffer.alloc(16, 6).toString('base64'), sequence, floor: 1, ageMs };
  const response = await fetch(`http://${rpc}/norikv.v1.Kv/Txn`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: JSON.stringify({ ...request, identity }),
  });
  const body = await response.json();
  // Earlier releases have recorded their refused increments without it.
  delete body.failure?.expiresAtMs;
  return response.ok ? body : { code: (body as { code: string }).code };
};

const describe = ({ kind, key, value = Buffer.of(), version, expiresAtMs }: Change): string =>
  [kind, Buffer.from(key), Buffer.from(value), version.term, version.index, expiresAtMs].join();

const readChanges = async (node: NodeProcess, cursor: string | undefined, count: number) => {
  await using client = await NoriClient.connect({ endpoints: node.rpc, timeoutMs: 60_000 });
  const changes: string[] = [];
  for await (const batch of client.watch({ prefix: TXN_PREFIX, cursor })) {
    changes.push(...batch.changes.map(describe));
    if (changes.length >= count) return { cursor: batch.cursor!, changes };
  }
  throw new Error('The watch has ended.');
};

/** Sends a round of transactions, and returns all that were sent so far. */
export const writeTxns = async (node: NodeProcess, earlier?: GoldenTxns): Promise<GoldenTxns> => {
  const { cursor } = earlier ?? (await readChanges(node, undefined, 0));
  const calls = [...(earlier?.calls ?? [])];
  for (const request of requestsFor(`key ${calls.length}`)) {
    calls.push({ request, response: await send(node, request, calls.length + 1, 0) });
  }
  const { changes } = await readChanges(node, cursor, (earlier?.changes.length ?? 0) + CHANGES_PER_ROUND);
  return { cursor, calls, changes };
};

/** Retries get their original responses and change nothing, the cursor resumes, and the counter continues. */
export const checkTxns = async (node: NodeProcess, { cursor, calls, changes }: GoldenTxns): Promise<void> => {
  for (const [i, { request, response }] of calls.entries())
    expect(await send(node, request, i + 1, 5)).toEqual(response);
  await send(node, { writes: [write('INCREMENT', 'count', { by: 1 })] }, calls.length + 1, 0);
  const found = await readChanges(node, cursor, changes.length + 1);
  expect(found.changes).toEqual([...changes, expect.stringContaining(`put,${TXN_PREFIX}count,11,`)]);
};
