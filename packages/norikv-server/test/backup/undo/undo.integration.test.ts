// Undoes the writes of real clients on real nodes, from the backups that the command has taken.
import { Rng, roundsFromEnv, seedFromEnv, sleep } from 'nori-testkit';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { textOf } from '../restore/source-groups.js';
import { backUp, backUpWithGap, bad, cluster, good, interruptAfter, planOf, start, stop } from './harness.js';
import { HOUR_MS, Model, type State, type Write } from './model.js';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 300_000 });
beforeAll(start);
afterAll(stop);

/** A write without a client ID, which two of the three nodes forward. */
const writeOverRest = async (node: number, { type, key, value, ttlMs }: Write): Promise<void> => {
  const url = `${cluster.httpEndpoints[node]}/kv/${encodeURIComponent(key)}${ttlMs ? `?ttl_ms=${ttlMs}` : ''}`;
  const response = await fetch(url, { method: type.toUpperCase(), body: value });
  expect(type === 'put' ? [200] : [200, 404], await response.text()).toContain(response.status);
};

const stored = async (prefix: string): Promise<Map<string, State>> => {
  const keys = new Map<string, State>();
  for await (const { key, value, expiresAtMs } of good.scan({ prefix, withExpiry: true, as: 'text' })) {
    keys.set(key, { value, hours: expiresAtMs ? Math.ceil((expiresAtMs - Date.now()) / HOUR_MS - 0.01) : 0 });
  }
  return keys;
};

class Scenario {
  readonly model = new Model();
  readonly rng: Rng;
  readonly prefix: string;
  readonly selects: 'all' | 'bad' | 'rest';
  readonly splitsTxns: boolean;
  readonly #keys: string[];
  #value = 0;

  constructor(readonly seed: number) {
    this.rng = new Rng(seed);
    this.prefix = `${seed}:${this.rng.chance(0.3) ? `{${seed}}` : 'in'}:`;
    this.selects = (['bad', 'rest', 'bad', 'all'] as const)[seed % 4];
    this.splitsTxns = this.rng.chance(0.2);
    this.#keys = Array.from(
      { length: this.rng.pick([12, 40, 80]) },
      (_, at) => (at % 12 === 0 ? `${seed}:out:` : this.prefix) + at,
    );
  }

  async write(count: number, phase: 'logged' | 'period' | 'watched'): Promise<void> {
    const { rng } = this;
    for (let i = 0; i < count; i++) {
      const client = rng.chance(0.75) ? bad : good;
      if (phase !== 'watched' && rng.chance(0.08)) {
        await this.#deleteRange(client, phase === 'period');
        continue;
      }
      const writes = rng
        .shuffle(this.#keys)
        .slice(0, rng.pick([1, 1, 2, 2, 3]))
        .map((key) => this.#writeOf(key));
      const [{ type, key, value, ttlMs }] = writes;
      if (rng.chance(0.1)) {
        expect(await client.txn({ checks: [{ key: `absent${i}`, present: true }], writes })).toMatchObject({
          ok: false,
        });
        continue;
      }
      const isPlain = writes.every((write) => write.type === 'put' || write.type === 'delete');
      const isRest = isPlain && writes.length === 1 && rng.chance(this.selects === 'rest' ? 0.8 : 0.3);
      if (isRest) await writeOverRest(rng.pick([0, 1, 2]), writes[0]);
      else if (isPlain && writes.length === 1)
        await (type === 'put' ? client.put(key, value, { ttlMs }) : client.delete(key));
      else if (isPlain && writes.every((write) => write.key.includes('{'))) await client.batch(writes);
      else expect(await client.txn({ writes })).toMatchObject({ ok: true });
      if (writes.some((write) => write.ttlMs === 1)) await sleep(5);
      const writer = isRest ? 'rest' : client === bad ? 'bad' : 'good';
      this.model.apply(writes, phase === 'period' && [writer, 'all'].includes(this.selects), phase !== 'watched');
    }
  }

  async #deleteRange(client: typeof good, isInPeriod: boolean): Promise<void> {
    const prefix = `${this.prefix}${this.rng.range(1, 8)}`;
    const isRest = this.rng.chance(0.3);
    if (isRest) {
      const url = `${this.rng.pick(cluster.httpEndpoints)}/kv/?prefix=${encodeURIComponent(prefix)}`;
      const response = await fetch(url, { method: 'DELETE' });
      expect(response.status, await response.text()).toBe(200);
    } else await client.deletePrefix(prefix);
    const writer = isRest ? 'rest' : client === bad ? 'bad' : 'good';
    const keys = this.#keys.filter((key) => key.startsWith(prefix));
    this.model.deleteRange(keys, isInPeriod && [writer, 'all'].includes(this.selects));
  }

  #writeOf(key: string): Write {
    const type = this.rng.pick([
      'put',
      'put',
      'delete',
      'increment',
      this.model.keys.has(key) ? 'touch' : 'put',
    ] as const);
    const ttlMs = this.rng.chance(0.2) ? 1 : HOUR_MS * ++this.#value;
    if (type !== 'put') return type === 'touch' ? { type, key, ttlMs } : { type, key };
    // Few values, so that keys return to earlier ones.
    return { type, key, value: String(this.rng.pick([0, 1, 2])), ...(this.rng.chance(0.5) && { ttlMs }) };
  }
}

describe('random histories', () => {
  const scenarios = Array.from({ length: roundsFromEnv(8, 200) }, (_, at) => new Scenario(seedFromEnv() + at));

  beforeAll(async () => {
    for (const [count, phase] of [
      [25, 'logged'],
      [25, 'period'],
      [3, 'logged'],
    ] as const) {
      await Promise.all([bad.put('marker', ''), ...scenarios.map((scenario) => scenario.write(count, phase))]);
      await backUp('random');
    }
  });

  let badId: string | undefined;

  test.each(scenarios)('an undo beside other writers equals the model, seed $seed (rule 26)', async (scenario) => {
    const { model, rng, prefix, splitsTxns, seed } = scenario;
    badId ??= [...(await planOf('random', 'marker')).selection.clients.keys()][0];
    const forces = splitsTxns ? 'all' : 'none';
    const choices = { forces, clients: { all: [], bad: [badId], rest: ['none'] }[scenario.selects] };
    await scenario.write(2, 'logged');
    const { apply } = await planOf('random', prefix, choices, () => scenario.write(1, 'watched'));
    await scenario.write(1, 'watched');
    const { left } = await apply(async (writes) => {
      if (!rng.chance(0.15)) return;
      const key = textOf(rng.pick(writes).key);
      model.apply([{ type: 'put', key, value: '7' }], false, false);
      await good.put(key, '7');
    });
    const expected = model.undone(prefix, splitsTxns);
    expect(await stored(`${seed}:`)).toEqual(expected);
    // Whatever stays damaged for the sake of a transaction is listed.
    const split = model.undone(prefix, true);
    for (const key of new Set([...split.keys(), ...expected.keys()])) {
      if (!left.includes(key)) expect(expected.get(key), key).toEqual(split.get(key));
    }
    expect((await planOf('random', prefix, choices)).plan.counts).toMatchObject({ restore: 0, remove: 0 });
  });
});

describe('directed histories', () => {
  const LARGE = ['interrupted:', 'changed:', 'raced:', 'twice:'];
  const LARGE_KEYS = 600;
  const DELETED = ['waiting:', 'racing:', 'delete:', 'txn:', 'parts:', 'absent:', 'range:', 'planned:'];

  beforeAll(async () => {
    for (const key of [...DELETED, 'touched:'].map((prefix) => `${prefix}k`)) await good.put(key, 'old');
    await good.lock('held:lock', { ttlMs: HOUR_MS, value: 'host' });
    const released = await good.lock('held:released', { ttlMs: HOUR_MS, value: 'host' });
    await good.lock('held:unnamed', { ttlMs: HOUR_MS });
    await good.put('held:session', 'data', { ttlMs: HOUR_MS });
    await backUp('directed');
    await released.release();
    for (const prefix of [...DELETED, 'held:']) await bad.deletePrefix(prefix);
    await bad.lock('held:new', { ttlMs: HOUR_MS, value: 'host' });
    await bad.put('touched:k', 'bad');
    for (const prefix of LARGE) {
      await bad.txn({
        writes: Array.from({ length: LARGE_KEYS }, (_, at) => ({ type: 'put', key: prefix + at, value: 'bad' })),
      });
    }
    await backUp('directed');
  });

  const putAndDelete = (key: string) => good.put(key, 'newer').then(() => good.delete(key));

  test('a key that is written and deleted after the plan is not written at all (rule 26)', async () => {
    const { apply } = await planOf('directed', 'waiting:');
    await putAndDelete('waiting:k');
    expect(await apply(() => Promise.reject(new Error('A write was sent')))).toMatchObject({ left: ['waiting:k'] });
  });

  test('a key that is written and deleted just before its restore stays deleted (rule 26)', async () => {
    const { apply } = await planOf('directed', 'racing:');
    const result = await apply(() => putAndDelete('racing:k'));
    expect(result).toMatchObject({ restore: 0, left: ['racing:k'] });
    expect(await good.get('racing:k')).toBeUndefined();
  });

  test('a key that is touched just before its restore is left (rule 26)', async () => {
    const { apply } = await planOf('directed', 'touched:');
    expect(await apply(() => good.touch('touched:k', { ttlMs: 5 * HOUR_MS }))).toMatchObject({ left: ['touched:k'] });
    expect([...(await stored('touched:')).values()]).toEqual([{ value: 'bad', hours: 5 }]);
  });

  test('locks are neither revived nor removed unless they are included (rule 26)', async () => {
    const left = ['held:lock', 'held:new', 'held:released', 'held:unnamed'];
    expect(await (await planOf('directed', 'held:')).apply()).toMatchObject({ restore: 1, lock: 4, left });
    expect([...(await stored('held:')).keys()]).toEqual(['held:new', 'held:session']);
    expect(await (await planOf('directed', 'held:', { includesLocks: true })).apply()).toMatchObject({
      restore: 3,
      remove: 1,
    });
  });

  test('a repeated undo completes a transaction that needs several requests', async () => {
    const { plan, apply } = await planOf('directed', 'interrupted:');
    expect(plan.nonAtomicKeys).toBe(LARGE_KEYS);
    await expect(apply(async ({ length }) => length < 500 && Promise.reject(new Error('lost')))).rejects.toThrow(
      'lost',
    );
    expect(await (await planOf('directed', 'interrupted:')).apply()).toMatchObject({
      remove: 100,
      undone: 500,
      torn: 0,
      left: [],
    });
    expect(await good.count({ prefix: 'interrupted:' })).toBe(0);
  });

  test('such a transaction is left whole if a key changes after the plan (rule 26)', async () => {
    const { apply } = await planOf('directed', 'changed:');
    await good.put('changed:99', 'newer');
    expect(await apply()).toMatchObject({ remove: 0, changed: 1, transaction: LARGE_KEYS - 1, torn: 0 });
  });

  test('such a transaction is reported if a key changes between its requests (rule 26)', async () => {
    const { apply } = await planOf('directed', 'raced:');
    expect(await apply(() => good.put('raced:99', 'newer'))).toMatchObject({ remove: 500, torn: 1 });
  });

  test.each([
    ['delete:', (key) => good.delete(key)],
    ['range:', () => good.deletePrefix('range:')],
    ['txn:', (key) => good.txn({ checks: [{ key, absent: true }], writes: [{ type: 'delete', key }] })],
    ['parts:', (key) => good.transact(async (tx) => tx.count({ prefix: 'none:' }).then(() => tx.delete(key)))],
  ])('the delete of an absent key just before its restore wins (%s) (rule 26)', async (prefix, remove) => {
    const { apply } = await planOf('directed', prefix);
    const isAbsent = async () => expect(await good.get(`${prefix}k`)).toBeUndefined();
    expect(await apply(() => remove(`${prefix}k`), isAbsent)).toMatchObject({ restore: 0, left: [`${prefix}k`] });
    await isAbsent();
  });

  test('a transaction that deletes an absent key in its own range has no conflict (rule 21)', async () => {
    let runs = 0;
    await good.transact(async (tx) => {
      runs++;
      if ((await tx.count({ prefix: 'own:' })) === 0) tx.delete('own:k');
    });
    expect(runs).toBe(1);
  });

  test('an absent key that is deleted after the plan is not written at all (rule 26)', async () => {
    const { apply } = await planOf('directed', 'absent:');
    await good.delete('absent:k');
    expect(await apply(interruptAfter(0))).toMatchObject({ left: ['absent:k'] });
  });

  test('an absent key in a range that is deleted after the plan is not written at all (rule 26)', async () => {
    const { apply } = await planOf('directed', 'planned:');
    await good.deletePrefix('planned:');
    expect(await apply(interruptAfter(0))).toMatchObject({ left: ['planned:k'] });
  });

  test('a command stops once another has continued its plan (rule 26)', async () => {
    const first = await planOf('directed', 'twice:');
    await expect(first.apply(interruptAfter(1))).rejects.toThrow('lost');
    const [forward, back] = [await planOf('directed', 'twice:'), await planOf('directed', 'twice:', { isBack: true })];
    expect(await back.apply()).toMatchObject({ restore: 500, torn: 0, isStored: false });
    await expect(forward.apply()).rejects.toMatchObject({ code: 'UNDO_CONFLICT' });
    expect(await good.count({ prefix: 'twice:' })).toBe(LARGE_KEYS);
  });
});

describe('range deletes', () => {
  const keysOf = (prefix: string, length: number) => Array.from({ length }, (_, at) => `${prefix}${1000 + at}`);
  const TENANTS = ['shop:ann:', 'shop:bob:'];

  beforeAll(async () => {
    const all = [...TENANTS, 'resumed:', 'small:'].flatMap((prefix) => keysOf(prefix, 20));
    await Promise.all([...all, ...keysOf('large:', 1100)].map((key) => good.put(key, 'old')));
    await good.put('running:k', 'old');
    await backUp('ranges');
    await bad.put('running:k', 'bad');
    for (const prefix of [...TENANTS, 'resumed:']) await Promise.all(keysOf(prefix, 10).map((key) => bad.delete(key)));
    for (const prefix of ['small:', 'large:']) await bad.deletePrefix(prefix);
    await backUp('ranges');
    await good.deletePrefix('shop:ann:');
    await backUp('ranges');
  });

  test('an undo restores no key of a range that was deleted later (rule 26)', async () => {
    expect(await (await planOf('ranges', 'shop:')).apply()).toMatchObject({ restore: 10, changed: 10 });
    expect(await Promise.all(TENANTS.map((prefix) => good.count({ prefix })))).toEqual([0, 20]);
  });

  test('nor does the repeat of an interrupted one (rule 26)', async () => {
    await expect((await planOf('ranges', 'resumed:')).apply(interruptAfter(0))).rejects.toThrow('lost');
    await good.deletePrefix('resumed:');
    expect(await (await planOf('ranges', 'resumed:')).apply()).toMatchObject({ restore: 0, changed: 10 });
  });

  test('an undo does not hide a key from a delete that has already read its version (rule 26)', async () => {
    const range = { prefix: new TextEncoder().encode('running:'), startExclusive: false, endInclusive: false };
    const send = (step) => good.sendTxn({ checks: [], reads: [], writes: [], deleteRange: { ...range, step } });
    const { apply } = await planOf('ranges', 'running:');
    const { nextStep } = await send(undefined);
    expect(await apply()).toMatchObject({ restore: 0, left: ['running:k'] });
    expect(await send(nextStep)).toMatchObject({ deleted: 1 });
  });

  test.each([
    ['small:', 20],
    ['large:', 1100],
  ])('a later write of one key does not keep the others of a deleted range (%s) (rule 26)', async (prefix, count) => {
    await good.put(`${prefix}1007`, 'newer');
    expect(await (await planOf('ranges', prefix)).apply()).toMatchObject({
      restore: count - 1,
      left: [`${prefix}1007`],
    });
  });
});

describe('an undo of release 0.8.0, which shifts the expiries that it restores', () => {
  const keys = ['shifted:k', ...Array.from({ length: 600 }, (_, at) => `killed:${at}`)];
  const shift = (writes) => {
    for (const write of writes) write.target = { ...write.target, expiresAtMs: write.target.expiresAtMs + 40 };
  };

  beforeAll(async () => {
    await good.txn({ writes: keys.map((key) => ({ type: 'put', key, value: 'old', ttlMs: HOUR_MS })) });
    await backUp('shifted');
    await bad.put(keys[0], 'bad');
    await bad.txn({ writes: keys.slice(1).map((key) => ({ type: 'put', key, value: 'bad' })) });
    await backUp('shifted');
  });

  test('counts as done', async () => {
    await (await planOf('shifted', 'shifted:')).apply(shift);
    expect((await planOf('shifted', 'shifted:')).plan.counts).toMatchObject({ undone: 1, changed: 0 });
  });

  test('is finished after a gap', async () => {
    await expect((await planOf('shifted', 'killed:')).apply(shift, interruptAfter(0))).rejects.toThrow('lost');
    await backUpWithGap('shifted');
    const { apply } = await planOf('shifted', 'killed:', { isOfRelease080: true });
    expect(await apply()).toMatchObject({ restore: 100, undone: 500, torn: 0, left: [] });
  });
});
