// Undoes writes that earlier undos have already set back or redone.
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { backUp, backUpWithGap, backupCount, bad, good, interruptAfter, planOf, start, stop } from './harness.js';

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });
beforeAll(start);
afterAll(stop);

const HOUR_MS = 3_600_000;

/** Returns the period between two new backups, in which `work` has run. */
const during = async (name: string, work: () => Promise<unknown>) => {
  await backUp(name);
  await work();
  await backUp(name);
  const to = (await backupCount(name)) - 1;
  return { from: to - 1, to };
};
const undo = async (name: string, period: object, before?: () => Promise<unknown>) =>
  (await planOf(name, `${name}:`, period)).apply(before);
const putAll = (keys: readonly string[], value: string) =>
  bad.txn({ writes: keys.map((key) => ({ type: 'put', key, value })) });
const valuesOf = async (name: string) =>
  (await good.page({ prefix: `${name}:`, as: 'text' })).entries.map(({ value }) => value);

test('a killed undo has overtaken no delete and no touch, whatever a gap hides afterwards (rule 26)', async () => {
  const keys = ['killed:deleted', 'killed:touched', 'killed:whole'];
  await putAll(keys, 'old');
  const incident = await during('killed', () =>
    Promise.all([bad.delete(keys[0]), ...keys.slice(1).map((key) => bad.put(key, 'bad'))]),
  );
  const { apply } = await planOf('killed', 'killed:', incident);
  const race = () => Promise.all([good.delete(keys[0]), good.touch(keys[1], { ttlMs: HOUR_MS })]);
  await expect(apply(race, interruptAfter(0))).rejects.toThrow('lost');
  await backUpWithGap('killed');
  expect(await undo('killed', incident)).toMatchObject({ restore: 1, left: keys.slice(0, 2) });
  const { entries } = await good.page({ prefix: 'killed:', withExpiry: true, as: 'text' });
  expect(entries).toMatchObject([{ key: keys[1], value: 'bad', expiresAtMs: expect.any(Number) }, { value: 'old' }]);
});

test('a key that expires after the plan is restored, unless it is deleted then (rule 26)', async () => {
  const keys = ['expiring:deleted', 'expiring:restored'];
  await putAll(keys, 'old');
  const incident = await during('expiring', () =>
    Promise.all(keys.map((key) => bad.put(key, 'bad', { ttlMs: 15_000 }))),
  );
  const { apply } = await planOf('expiring', 'expiring:', incident);
  await expect.poll(() => valuesOf('expiring'), { timeout: 60_000 }).toEqual([]);
  await good.delete(keys[0]);
  expect(await apply()).toMatchObject({ restore: 1, left: [keys[0]] });
});

test('keys that only share a request of an undo are no transaction', async () => {
  const keys = Array.from({ length: 50 }, (_, at) => `separate:${at}`);
  const incident = await during('separate', () => Promise.all(keys.map((key) => bad.put(key, 'bad'))));
  let touching: Promise<unknown> | undefined;
  const first = await during('separate', async () => {
    const result = await undo('separate', incident, () => (touching ??= good.touch(keys[7], { ttlMs: HOUR_MS })));
    expect(result).toMatchObject({ remove: 49, left: [keys[7]] });
  });
  await good.put(keys[8], 'good');
  // The period also has the touch.
  expect(await undo('separate', first)).toMatchObject({ restore: 48 + 1, transaction: 0, left: [keys[8]] });
});

test('an undo of an abandoned undo reports the set that it must leave (rule 26)', async () => {
  const keys = Array.from({ length: 600 }, (_, at) => `left:${at}`);
  const incident = await during('left', () => putAll(keys, 'bad'));
  const abandoned = await during('left', () => undo('left', incident, interruptAfter(1)).catch(() => {}));
  await good.put('left:0', 'good');
  expect(await undo('left', abandoned)).toMatchObject({ restore: 0, torn: 1 });
});

test('going back reports a set that was torn before its plan (rule 26)', async () => {
  const keys = Array.from({ length: 1200 }, (_, at) => `before:${at}`);
  const incident = await during('before', () =>
    putAll(keys.slice(0, 700), 'bad').then(() => putAll(keys.slice(699), 'bad')),
  );
  const interrupt = (choices) => expect(undo('before', choices, interruptAfter(1))).rejects.toThrow('lost');
  await interrupt(incident);
  // Another selection makes the harness abandon the plan.
  const again = { ...incident, clients: [''] };
  await interrupt(again);
  expect(await undo('before', { ...again, isBack: true })).toMatchObject({ restore: 500, torn: 1, isStored: false });
});

test('a period that began too late is widened after an undo of its undo', async () => {
  await good.put('late:k', 'old');
  const { from } = await during('late', () => bad.put('late:k', 'bad 1'));
  const narrow = await during('late', () => bad.put('late:k', 'bad 2'));
  const first = await during('late', () => undo('late', narrow));
  const { plan, selection } = await planOf('late', 'late:', { ...narrow, from });
  expect([plan.counts.changed, selection.meetsOtherUndo]).toEqual([1, true]);
  await undo('late', first);
  await undo('late', { ...narrow, from });
  expect(await valuesOf('late')).toEqual(['old']);
});

test('an abandoned undo tears its set under any prefix, until a later run has undone all of it (rule 26)', async () => {
  const keysOf = (name: string) => Array.from({ length: 300 }, (_, at) => `wide:${name}${at}`);
  const { from } = await during('wide', () => putAll(['wide:first', 'wide:z'], 'bad 1'));
  const narrow = await during('wide', () => putAll([...keysOf('a'), ...keysOf('b'), 'wide:z'], 'bad 2'));
  const interrupted = await during('wide', () => undo('wide', narrow, interruptAfter(1)).catch(() => {}));
  expect((await planOf('wide', 'wide:a', narrow)).plan.torn.size).toBe(1);
  expect(await (await planOf('wide', 'wide:z', narrow)).apply()).toMatchObject({ restore: 0, outside: 1 });
  await undo('wide', interrupted);
  await undo('wide', narrow);
  expect(await undo('wide', { ...narrow, from })).toMatchObject({ torn: 0, changed: 1 });
});

test("an application's writes that return the remaining keys do not finish a set (rule 26)", async () => {
  const keys = Array.from({ length: 650 }, (_, at) => `same:${1000 + at}`);
  const incident = await during('same', () => putAll(keys, 'bad'));
  await expect(undo('same', incident, interruptAfter(1))).rejects.toThrow('lost');
  const { entries } = await good.page({ prefix: 'same:', limit: 500, as: 'text' });
  await good.txn({
    checks: entries.map(({ key, version }) => ({ key, version })),
    writes: entries.map(({ key }) => ({ type: 'delete', key })),
  });
  expect(await undo('same', incident)).toMatchObject({ torn: 1 });
  expect(await undo('same', { ...incident, forces: 'torn' })).toMatchObject({ changed: 150 });
});

test("another incident's undo, or an increment, that gives the old value is no undo of this one (rule 26)", async () => {
  await putAll(['equal:j', 'equal:k', 'equal:n'], '100');
  const writes = [
    { type: 'delete', key: 'equal:k' },
    { type: 'increment', key: 'equal:j', by: 100 },
  ];
  const first = await during('equal', () => Promise.all([bad.txn({ writes }), bad.increment('equal:n', { by: -10 })]));
  await good.increment('equal:k', { by: 100 });
  await good.increment('equal:n', { by: 10 });
  await undo('equal', await during('equal', () => bad.delete('equal:k')));
  expect((await undo('equal', first)).left.sort()).toEqual(['equal:j', 'equal:k', 'equal:n']);
  expect(await valuesOf('equal')).toEqual(['200', '100', '100']);
});

test('a torn set is reported in a wider period whose writes cancel each other (rule 26)', async () => {
  const keys = Array.from({ length: 600 }, (_, at) => `nil:${at}`);
  await putAll(keys, 'old');
  const { from } = await during('nil', () => putAll(keys, 'bad'));
  const second = await during('nil', () => putAll(keys, 'old'));
  await expect(undo('nil', second, interruptAfter(1))).rejects.toThrow('lost');
  expect((await planOf('nil', 'nil:', { ...second, from })).plan.torn.size).toBe(1);
});

test('a narrower undo after a complete one leaves a key whose writes had cancelled each other (rule 26)', async () => {
  const move = (from: string, to: string) =>
    bad.txn({ writes: [from, to].map((name, at) => ({ type: 'increment', key: `sum:${name}`, by: at ? 10 : -10 })) });
  await putAll(['sum:a', 'sum:b', 'sum:c'], '100');
  const { from } = await during('sum', () => move('a', 'b'));
  const second = await during('sum', () => move('b', 'c'));
  await undo('sum', { ...second, from });
  expect(await undo('sum', second)).toMatchObject({ restore: 0, torn: 0 });
  expect(await valuesOf('sum')).toEqual(['100', '100', '100']);
});

test.each([
  ['refund', 'old', {}],
  ['split', 'old', { forces: 'all' }],
  ['absent', undefined, {}],
])('a narrower undo leaves writes that cancelled out in a complete one: %s (rule 26)', async (name, old, choices) => {
  const keys = [...'abcd'].map((key) => `${name}:${key}`);
  const reset = () => (old ? putAll(keys, old) : bad.txn({ writes: keys.map((key) => ({ type: 'delete', key })) }));
  await reset();
  const { from } = await during(name, () => putAll([...keys, `${name}:fee`], 'bad'));
  const second = await during(name, reset);
  const both = { ...second, ...choices, from };
  const wide = await during(name, async () => expect(await undo(name, both)).toMatchObject({ remove: 1, rewrite: 4 }));
  expect(await undo(name, both)).toMatchObject({ undone: 5, rewrite: 0, torn: 0 });
  expect(await undo(name, second)).toMatchObject({ restore: 0, changed: 4, torn: 0 });
  expect(await valuesOf(name)).toEqual(old ? keys.map(() => old) : []);
  await undo(name, wide);
  await undo(name, second);
  expect(await valuesOf(name)).toEqual(new Array(5).fill('bad'));
});

test('transactions that cancel each other entirely are not written', async () => {
  const keys = ['void:a', 'void:b'];
  await putAll(keys, 'old');
  const incident = await during('void', () => putAll(keys, 'bad').then(() => putAll(keys, 'old')));
  expect(await undo('void', incident, interruptAfter(0))).toMatchObject({ none: 2, rewrite: 0 });
});

test.each([
  ['first', 'z'],
  ['last', 'a'],
])('a repeat finishes a set whose %s request changes no value (rule 26)', async (name, fee) => {
  const keys = Array.from({ length: 500 }, (_, at) => `${name}:k${at}`);
  await putAll(keys, 'old');
  const { from } = await during(name, () => putAll([...keys, `${name}:${fee}`], 'bad'));
  const second = await during(name, () => putAll(keys, 'old'));
  await expect(undo(name, { ...second, from }, interruptAfter(1))).rejects.toThrow('lost');
  expect(await undo(name, { ...second, from })).toMatchObject({ undone: 500, torn: 0 });
  expect(await undo(name, second)).toMatchObject({ restore: 0, torn: 0 });
  expect(await good.getString(keys[0])).toBe('old');
  expect(await good.count({ prefix: `${name}:` })).toBe(500);
});

test('a new undo does not continue a complete one whose set it shares a key with (rule 26)', async () => {
  const keysOf = (name: string) => Array.from({ length: 600 }, (_, at) => `joined:${name}${at}`);
  await good.put('joined:status', 'same');
  const first = await during('joined', () => putAll([...keysOf('a'), 'joined:status'], 'same'));
  const clients = [...(await planOf('joined', 'joined:', first)).selection.clients.keys()];
  await undo('joined', first);
  const { to } = await during('joined', () => putAll([...keysOf('b'), 'joined:status'], 'same'));
  const both = { ...first, to, clients };
  await expect(undo('joined', both, interruptAfter(1))).rejects.toThrow('lost');
  expect((await planOf('joined', 'joined:', both)).plan.torn.size).toBe(1);
});

test('an undo that restores the damaged value of one key by coincidence redoes nothing (rule 26)', async () => {
  const move = (by: number) =>
    bad.txn({ writes: ['a', 'b'].map((name, at) => ({ type: 'increment', key: `luck:${name}`, by: at ? by : -by })) });
  await good.put('luck:a', '100');
  const { from } = await during('luck', () => move(5));
  const refund = await during('luck', () => move(-5));
  const { to } = await during('luck', () => undo('luck', refund));
  // `a` is 100 as after the refund, but `b` is absent instead of 0.
  await undo('luck', { from, to });
  expect(await undo('luck', refund)).toMatchObject({ restore: 0, torn: 0 });
  expect(await valuesOf('luck')).toEqual(['100']);
});

test('going back leaves a large set if an application may have written the keys of its last request (rule 26)', async () => {
  const keys = Array.from({ length: 600 }, (_, at) => `repair:${1000 + at}`);
  await putAll(keys, 'old');
  const incident = await during('repair', () => putAll(keys, 'bad'));
  await expect(undo('repair', incident, interruptAfter(1))).rejects.toThrow('lost');
  await good.txn({ writes: keys.slice(500).map((key) => ({ type: 'put', key, value: 'old' })) });
  await backUpWithGap('repair');
  expect(await undo('repair', { ...incident, isBack: true })).toMatchObject({ restore: 0, gap: 100, torn: 1 });
  expect(await undo('repair', incident)).toMatchObject({ restore: 0, torn: 0, isStored: false });
});

test("going back takes no application's write for its own, although a gap hides the marks (rule 26)", async () => {
  const keys = ['alike:flag', 'alike:a', 'alike:b'];
  await putAll(keys, 'old');
  const incident = await during('alike', () => Promise.all([bad.put(keys[0], 'bad'), putAll(keys.slice(1), 'bad')]));
  // The first run loses the request for the flag, and the second that for the transaction.
  await expect(undo('alike', incident, interruptAfter(0))).rejects.toThrow('lost');
  await good.put(keys[0], 'old');
  await backUpWithGap('alike');
  await expect(undo('alike', incident, interruptAfter(0))).rejects.toThrow('lost');
  await Promise.all(keys.slice(1).map((key) => good.put(key, 'old')));
  await backUpWithGap('alike');
  expect(await undo('alike', { ...incident, isBack: true })).toMatchObject({ restore: 0, gap: 3, torn: 0 });
  expect(await valuesOf('alike')).toEqual(['old', 'old', 'old']);
});
