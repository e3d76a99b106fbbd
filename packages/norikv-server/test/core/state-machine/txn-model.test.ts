// Random transactions and plain writes on a real store, against a model that executes them one at a time.
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { expect, test } from 'vitest';
import type { Store } from '../../../src/core/store/store.js';
import type { Txn, TxnCheck, TxnRead, TxnResult, TxnWrite, TxnWriteResult } from '../../../src/domain/kv/txn.js';
import type { Version } from '../../../src/domain/kv/version.js';
import type { NodeError } from '../../../src/domain/node-error.js';
import { HeldClock, openFixture, put, text, utf8 } from '../fixture.js';
import { check, deleteOf, incrementOf, putOf, requestOf, touchOf, txnOf } from '../txns.js';

const seed = seedFromEnv();
const ROUNDS = roundsFromEnv(10, 50);
const KEYS = Array.from({ length: 8 }, (_, i) => `{t}${i}`);
const INT64_MAX = 2n ** 63n - 1n;
const VALUES = ['0', '7', '-3', '007', `${INT64_MAX}`, `${-INT64_MAX}`, 'text', ''];

/** A result, or the code of an error. */
type Response = TxnResult | string;

class Model {
  readonly keys = new Map<string, TxnRead>();

  /** @param version the one that the store has assigned */
  execute({ checks, reads, writes }: Txn, nowMs: number, version: Version): Response {
    for (const [key, { expiresAtMs }] of this.keys) if (expiresAtMs > 0 && expiresAtMs <= nowMs) this.keys.delete(key);
    const find = (key: Uint8Array) => this.keys.get(text(key));
    for (const [index, each] of checks.entries()) {
      const current = find(each.key)?.version;
      const holds =
        each.kind === 'version' ? each.version.index === current?.index : !current === (each.kind === 'absent');
      if (!holds) return { ok: false, reason: 'check', index, current };
    }
    const results: TxnWriteResult[] = [];
    const after = new Map<string, TxnRead | undefined>();
    for (const [index, write] of writes.entries()) {
      const old = find(write.key);
      let next: TxnRead | undefined;
      let value = 0n;
      const expiresAtMs = write.kind === 'delete' || write.ttlMs === 0 ? 0 : nowMs + write.ttlMs;
      if (write.kind === 'put') next = { value: write.value, version, expiresAtMs };
      if (write.kind === 'touch') {
        if (old === undefined) return { ok: false, reason: 'absent', index, current: undefined };
        next = { ...old, expiresAtMs };
      }
      if (write.kind === 'increment') {
        if (old !== undefined && !/^-?\d+$/.test(text(old.value))) return 'NOT_A_NUMBER';
        value = BigInt(old === undefined ? 0 : text(old.value)) + write.by;
        if (value < (write.min ?? value) || value > (write.max ?? value)) {
          return {
            ok: false,
            reason: 'bounds',
            index,
            current: old?.version,
            expiresAtMs: old?.expiresAtMs || undefined,
          };
        }
        if (value > INT64_MAX || value < -INT64_MAX - 1n) return 'OUT_OF_RANGE';
        next = { value: utf8(`${value}`), version, expiresAtMs: old === undefined ? expiresAtMs : old.expiresAtMs };
      }
      after.set(text(write.key), next);
      const deleted = write.kind === 'delete' && old !== undefined;
      results.push({ version: next?.version ?? version, deleted, value, expiresAtMs: next?.expiresAtMs ?? 0 });
    }
    const found = reads.map(find);
    for (const [key, next] of after) next === undefined ? this.keys.delete(key) : this.keys.set(key, next);
    return { ok: true, reads: found, writes: results };
  }
}

const randomTxn = (rng: Rng, model: Model, writeCount: number): Txn => {
  const randomCheck = (): TxnCheck => {
    const key = rng.pick(KEYS);
    return check(key, rng.pick(['present', 'absent', model.keys.get(key)?.version ?? 'absent'] as const));
  };
  const randomWrite = (key: string): TxnWrite => {
    const ttlMs = rng.pick([0, 0, 10, 25]);
    const bounds = { min: rng.pick([undefined, undefined, 0n]), max: rng.pick([undefined, undefined, 8n]) };
    const increment = incrementOf(key, BigInt(rng.int(7) - 3), { ...bounds, ttlMs });
    return rng.pick([putOf(key, rng.pick(VALUES), ttlMs), deleteOf(key), touchOf(key, ttlMs), increment, increment]);
  };
  return txnOf({
    checks: Array.from({ length: rng.pick([0, 0, 1, 2]) }, randomCheck),
    reads: Array.from({ length: rng.int(3) }, () => rng.pick(KEYS)),
    writes: [...new Set(Array.from({ length: writeCount }, () => rng.pick(KEYS)))].map(randomWrite),
  });
};

/** Replaces the state of each group with its own snapshot. */
const reinstall = async (store: Store): Promise<void> => {
  for (const group of [...store.activeGroups()]) {
    const { term, index, config } = store.position(group)!;
    const snapshot = store.snapshots.take(group, { term, index, config: config! });
    await (await store.snapshots.stage(group, snapshot.read(0))).install();
    snapshot.release();
  }
};

/** With plain arrays as values, whichever kind of buffer the store returns. */
const comparable = (response: Response): unknown =>
  typeof response === 'string' || !response.ok
    ? response
    : { ...response, reads: response.reads.map((read) => read && { ...read, value: [...read.value] }) };

test.each([
  { hasGroupPerShard: true, diskReads: 'sync' },
  { hasGroupPerShard: false, diskReads: 'async' },
] as const)(`transactions match the model across retries, restarts and snapshots (%o, seed ${seed})`, async (mode) => {
  const rng = new Rng(seed);
  const [fs, clock, model] = [new MemoryFileSystem(), new HeldClock(), new Model()];
  const { hasGroupPerShard, diskReads } = mode;
  const open = () => openFixture({ fs, clock, hasGroupPerShard, blockCacheBytes: 0, tableReads: { diskReads } });
  let { node, store } = await open();
  const send = (txn: Txn, sequence: number, ageMs: number): Promise<Response> =>
    node
      .txn(requestOf({}, { txn, identity: { clientId: 'ab'.repeat(16), sequence, floor: 1, ageMs } }))
      .catch(({ code }: NodeError) => code);
  const sendAsPut = async (key: string, value: string): Promise<Response> => {
    const { term, index } = await put(node, key, value);
    return { ok: true, reads: [], writes: [{ version: { term, index }, deleted: false, value: 0n, expiresAtMs: 0 }] };
  };
  const compare = (txn: Txn, response: Response): void => {
    const written = typeof response !== 'string' && response.ok ? response.writes : [];
    const version = written.find((_, i) => txn.writes[i]!.kind !== 'touch')?.version ?? { term: 0, index: 0 };
    expect(comparable(response)).toEqual(comparable(model.execute(txn, clock.now(), version)));
  };
  /** By sequence. */
  const sent = new Map<number, { txn: Txn; response: Promise<Response> }>();
  try {
    for (let round = 0; round < ROUNDS; round++) {
      // These are queued together, so they share entries wherever the packer lets them.
      const batch = Array.from({ length: 1 + rng.int(7) }, () => {
        const [key, value] = [rng.pick(KEYS), rng.pick(VALUES)];
        if (rng.int(5) === 0) return { txn: txnOf({ writes: [putOf(key, value)] }), response: sendAsPut(key, value) };
        const txn = randomTxn(rng, model, 1 + rng.int(3));
        const sequence = sent.size + 1;
        sent.set(sequence, { txn, response: send(txn, sequence, 0) });
        return sent.get(sequence)!;
      });
      for (const { txn, response } of batch) compare(txn, await response);
      clock.advance(rng.pick([0, 5, 10]));
      const readOnly = randomTxn(rng, model, 0);
      compare(readOnly, await send(readOnly, 1, 0));
      if (rng.int(4) === 0) await node.flush();
      if (rng.int(12) === 0) await reinstall(store);
      if (rng.int(12) === 0) {
        await store.close({ flush: false });
        ({ node, store } = await open());
      }
      if (sent.size === 0) continue;
      const sequence = Math.max(1, sent.size - rng.int(40));
      const { txn, response } = sent.get(sequence)!;
      // The expiry of a refused increment is not stored, so a retry may report a later one.
      const stored = (each: Response) => comparable(each.ok === false ? { ...each, expiresAtMs: undefined } : each);
      expect(stored(await send(txn, sequence, 1))).toEqual(stored(await response));
    }
    const all = txnOf({ reads: KEYS });
    compare(all, await send(all, 1, 0));
  } finally {
    await store.close({ flush: false });
  }
});
