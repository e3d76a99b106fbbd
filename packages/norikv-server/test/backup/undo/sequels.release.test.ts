// Undoes writes that earlier undos have already set back or redone.
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { undoIncomplete } from '../../../src/cli/history/torn-report.js';
import { backUp, backupCount, bad, good, interruptAfter, planOf, start, stop, tornOf } from './harness.js';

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

test('a redo is known as one after the undo has overtaken a touch (rule 26)', async () => {
  const keys = ['touch:a', 'touch:b'];
  await putAll(keys, 'old');
  const incident = await during('touch', () => putAll(keys, 'bad'));
  let touching: Promise<unknown> | undefined;
  const touch = () => (touching ??= good.touch('touch:b', { ttlMs: HOUR_MS }).then(() => backUp('touch')));
  const { to } = await during('touch', () => undo('touch', incident, touch));
  await undo('touch', { from: to - 1, to });
  expect(await undo('touch', incident)).toMatchObject({ undone: 0, changed: 1, transaction: 1 });
  expect(await valuesOf('touch')).toEqual(['bad', 'bad']);
});

test('a repeat lists the changes that a killed undo has overtaken and not made again (rule 26)', async () => {
  const keys = ['killed:deleted', 'killed:touched'];
  await putAll(keys, 'old');
  const writes = [
    { type: 'delete', key: keys[0] },
    { type: 'put', key: keys[1], value: 'bad' },
  ];
  const incident = await during('killed', () => bad.txn({ writes }));
  const interrupt = interruptAfter(1);
  const race = async () => {
    await interrupt();
    await good.put(keys[0], 'good');
    await good.delete(keys[0]);
    await good.touch(keys[1], { ttlMs: HOUR_MS });
  };
  await expect(undo('killed', incident, race)).rejects.toThrow('lost');
  expect(await undo('killed', incident)).toMatchObject({ overtaken: 2, left: keys });
  await good.delete(keys[0]);
  expect(await undo('killed', incident)).toMatchObject({ left: [keys[1]] });
});

test('a period that began too late is widened after an undo of its undo', async () => {
  await good.put('late:k', 'old');
  const { from } = await during('late', () => bad.put('late:k', 'bad 1'));
  const narrow = await during('late', () => bad.put('late:k', 'bad 2'));
  const first = await during('late', () => undo('late', narrow));
  const { plan } = await planOf('late', 'late:', { ...narrow, from });
  expect([plan.counts.changed, plan.meetsOtherUndo]).toEqual([1, true]);
  await undo('late', first);
  await undo('late', { ...narrow, from });
  expect(await valuesOf('late')).toEqual(['old']);
});

test('an interrupted undo tears its set under any prefix, until a later run has undone all of it (rule 26)', async () => {
  const keysOf = (name: string) => Array.from({ length: 300 }, (_, at) => `wide:${name}${at}`);
  const { from } = await during('wide', () => putAll(['wide:first', 'wide:z'], 'bad 1'));
  const narrow = await during('wide', () => putAll([...keysOf('a'), ...keysOf('b'), 'wide:z'], 'bad 2'));
  const interrupted = await during('wide', () => undo('wide', narrow, interruptAfter(1)).catch(() => {}));
  expect(tornOf((await planOf('wide', 'wide:a', narrow)).plan)).toBe('yes');
  expect(tornOf((await planOf('wide', 'wide:z', narrow)).plan)).toBe('maybe');
  await undo('wide', interrupted);
  await undo('wide', narrow);
  expect(await undo('wide', { ...narrow, from })).toMatchObject({ torn: '', changed: 1 });
});

test('going back is offered only until an application writes a key that was set back', async () => {
  const keys = Array.from({ length: 600 }, (_, at) => `offer:${at}`);
  const incident = await during('offer', () => putAll(keys, 'bad'));
  await expect(undo('offer', incident, interruptAfter(1))).rejects.toThrow('lost');
  const situation = { flags: { from: 'backups', prefix: 'offer:' }, hasLogs: true };
  const advice = async () => undoIncomplete((await planOf('offer', 'offer:', incident)).plan, situation).message;
  expect(await advice()).toMatch(/To go back instead, run/);
  const { plan } = await planOf('offer', 'offer:', incident);
  expect(undoIncomplete(plan, { ...situation, hasLogs: false }).message).toMatch(/have an admin repeat/);
  await good.put('offer:0', 'good');
  expect(await advice()).toMatch(/To finish, repeat.*Going back is no longer possible/);
});

test('without the logs, a set may be torn under a narrower prefix, or by a large redo (rule 26)', async () => {
  const keys = Array.from({ length: 600 }, (_, at) => `blind:${at < 500 ? 'a' : 'b'}${at}`);
  const interrupt = (prefix: string, period: object) => async () =>
    expect((await planOf('blind', prefix, period)).apply(interruptAfter(1))).rejects.toThrow('lost');
  const incident = await during('blind', async () => {
    await putAll(keys, 'bad');
    for (const name of 'abc') await putAll([`redo:${name}`, 'redo:z'], name.repeat(700_000));
  });
  // Only the watch sees what happens during the replay, as for a user who is no admin.
  expect(tornOf((await planOf('blind', 'blind:a', incident, interrupt('blind:', incident))).plan)).toBe('maybe');
  const undone = await during('blind', async () => (await planOf('blind', 'redo:', incident)).apply());
  expect(tornOf((await planOf('blind', 'redo:', incident, interrupt('redo:', undone))).plan)).toBe('maybe');
});

test("an application's writes that return the remaining keys do not finish a set (rule 26)", async () => {
  const keys = Array.from({ length: 650 }, (_, at) => `same:${1000 + at}`);
  const incident = await during('same', () => putAll(keys, 'bad'));
  const disturb = async () => {
    await expect(undo('same', incident, interruptAfter(1))).rejects.toThrow('lost');
    const { entries } = await good.page({ prefix: 'same:', limit: 500, as: 'text' });
    await good.txn({
      checks: entries.map(({ key, version }) => ({ key, version })),
      writes: entries.map(({ key }) => ({ type: 'delete', key })),
    });
  };
  expect(tornOf((await planOf('same', 'same:', incident, disturb)).plan)).toBe('maybe');
  expect(await undo('same', incident)).toMatchObject({ torn: 'yes' });
  expect(await undo('same', { ...incident, finishesTxns: true })).toMatchObject({ changed: 150 });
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
  expect(tornOf((await planOf('nil', 'nil:', { ...second, from })).plan)).toBe('yes');
});

test('an interrupted undo of another period is reported, although it restores other values (rule 26)', async () => {
  const keys = Array.from({ length: 600 }, (_, at) => `other:${at}`);
  const first = await during('other', () => putAll(keys, 'bad 1'));
  const second = await during('other', () => putAll(keys, 'bad 2'));
  const both = { ...second, from: first.from };
  const interrupt = (period: object) => () => expect(undo('other', period, interruptAfter(1))).rejects.toThrow('lost');
  const tornIn = async (choices: object, duringReplay?: () => Promise<void>) =>
    tornOf((await planOf('other', 'other:', choices, duringReplay)).plan);
  const narrow = await during('other', async () =>
    expect(await tornIn({ ...both, lacksLogs: true }, interrupt(second))).toBe('maybe'),
  );
  await undo('other', narrow);
  const wide = await during('other', interrupt(both));
  expect(await undo('other', { ...first, finishesTxns: true })).toMatchObject({ restore: 0, remove: 0, torn: 'maybe' });
  await undo('other', wide);
  expect(await tornIn(first)).toBe('');
});

test('an unrelated undo of a key does not hide the unfinished one before it (rule 26)', async () => {
  const keys = Array.from({ length: 600 }, (_, at) => `hub:b${at}`);
  const { from } = await during('hub', () => putAll(['hub:a', ...keys], 'bad 1'));
  const middle = await during('hub', () => putAll(['hub:a', 'hub:y'], 'bad 2'));
  const { to } = await during('hub', () => putAll(['hub:a', 'hub:z'], 'bad 3'));
  await expect(undo('hub', { from, to }, interruptAfter(1))).rejects.toThrow('lost');
  await undo('hub', await during('hub', () => bad.put('hub:a', 'unrelated')));
  expect(await undo('hub', middle)).toMatchObject({ torn: 'maybe' });
});

test("without the logs, an application's write to a large set is in doubt only until a backup (rule 26)", async () => {
  const keys = Array.from({ length: 600 }, (_, at) => `doubt:${at}`);
  const incident = { ...(await during('doubt', () => putAll(keys, 'bad'))), lacksLogs: true, finishesTxns: true };
  const resultAfter = async (write: () => Promise<unknown>) =>
    (await planOf('doubt', 'doubt:', incident, async () => void (await write()))).apply();
  // It gives the old state, as an undo would.
  expect(await resultAfter(() => good.delete('doubt:0'))).toMatchObject({ remove: 0, torn: 'maybe' });
  expect(await resultAfter(() => good.put('doubt:1', 'good'))).toMatchObject({ remove: 0, torn: '' });
});

test("without the logs, the check after a complete run takes the run's writes for its own", async () => {
  const keys = Array.from({ length: 600 }, (_, at) => `own:${at}`);
  const incident = await during('own', () => putAll(keys, 'bad'));
  const choices = { ...incident, lacksLogs: true, isAfterRun: true };
  const { plan } = await planOf('own', 'own:', choices, async () => void (await undo('own', incident)));
  expect(tornOf(plan)).toBe('');
});

test('a run with a narrower selection leaves an interrupted undo to its repeat (rule 26)', async () => {
  const keysOf = (name: string, length: number) => Array.from({ length }, (_, at) => `part:${name}${at}`);
  const putAsOther = (keys: string[]) =>
    good.txn({ writes: keys.map((key) => ({ type: 'put', key, value: 'other' })) });
  const { from } = await during('part', () => putAsOther([...keysOf('a', 100), 'part:z2']));
  const second = await during('part', () => putAll([...keysOf('b', 600), 'part:z3'], 'bad'));
  // The only key of both clients is among the last that an undo writes.
  const { to } = await during('part', async () => {
    await putAsOther(['part:z1', 'part:z2']);
    await putAll(['part:z1', 'part:z3'], 'bad');
  });
  const clients = [...(await planOf('part', 'part:', second)).plan.clients.keys()];
  await expect(undo('part', { from, to }, interruptAfter(1))).rejects.toThrow('lost');
  expect(await undo('part', { from, to, clients })).toMatchObject({ restore: 0, remove: 0, torn: 'yes' });
  expect(await undo('part', { from, to })).toMatchObject({ remove: 203, torn: '' });
  // The repeat has finished it, so it puts no transaction under another prefix in doubt.
  const later = await during('part', () => putAll(['part:other:a', 'elsewhere'], 'bad'));
  expect(tornOf((await planOf('part', 'part:other:', later)).plan)).toBe('');
});

test('a narrower undo after a complete one leaves a key whose writes had cancelled each other (rule 26)', async () => {
  const move = (from: string, to: string) =>
    bad.txn({ writes: [from, to].map((name, at) => ({ type: 'increment', key: `sum:${name}`, by: at ? 10 : -10 })) });
  await putAll(['sum:a', 'sum:b', 'sum:c'], '100');
  const { from } = await during('sum', () => move('a', 'b'));
  const second = await during('sum', () => move('b', 'c'));
  await undo('sum', { ...second, from });
  expect(await undo('sum', second)).toMatchObject({ restore: 0, torn: '' });
  expect(await valuesOf('sum')).toEqual(['100', '100', '100']);
});

test.each([
  ['refund', 'old', {}],
  ['split', 'old', { splitsTxns: true }],
  ['absent', undefined, {}],
])('a narrower undo leaves writes that cancelled out in a complete one: %s (rule 26)', async (name, old, choices) => {
  const keys = [...'abcd'].map((key) => `${name}:${key}`);
  const reset = () => (old ? putAll(keys, old) : bad.txn({ writes: keys.map((key) => ({ type: 'delete', key })) }));
  await reset();
  const { from } = await during(name, () => putAll([...keys, `${name}:fee`], 'bad'));
  const second = await during(name, reset);
  const both = { ...second, ...choices, from };
  const wide = await during(name, async () => expect(await undo(name, both)).toMatchObject({ remove: 1, rewrite: 4 }));
  expect(await undo(name, both)).toMatchObject({ undone: 5, rewrite: 0, torn: '' });
  expect(await undo(name, second)).toMatchObject({ restore: 0, changed: 4, torn: '' });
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
  expect(await undo(name, { ...second, from })).toMatchObject({ undone: 500, torn: '' });
  expect(await undo(name, second)).toMatchObject({ restore: 0, torn: '' });
  expect(await good.getString(keys[0])).toBe('old');
  expect(await good.count({ prefix: `${name}:` })).toBe(500);
});

test('a new undo does not continue a complete one whose set it shares a key with (rule 26)', async () => {
  const keysOf = (name: string) => Array.from({ length: 600 }, (_, at) => `joined:${name}${at}`);
  await good.put('joined:status', 'same');
  const first = await during('joined', () => putAll([...keysOf('a'), 'joined:status'], 'same'));
  const clients = [...(await planOf('joined', 'joined:', first)).plan.clients.keys()];
  await undo('joined', first);
  const { to } = await during('joined', () => putAll([...keysOf('b'), 'joined:status'], 'same'));
  const both = { ...first, to, clients };
  await expect(undo('joined', both, interruptAfter(1))).rejects.toThrow('lost');
  expect(tornOf((await planOf('joined', 'joined:', both)).plan)).toBe('yes');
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
  expect(await undo('luck', refund)).toMatchObject({ restore: 0, torn: '' });
  expect(await valuesOf('luck')).toEqual(['100']);
});

test('a plan knows of an unfinished wider undo that has not reached its keys, until that is taken back (rule 26)', async () => {
  const keys = Array.from({ length: 500 }, (_, at) => `ahead:a${at}`);
  const { from } = await during('ahead', () => putAll([...keys, 'ahead:z'], 'bad 1'));
  const second = await during('ahead', () => bad.put('ahead:z', 'bad 2'));
  const both = { ...second, from };
  const wide = await during('ahead', () => expect(undo('ahead', both, interruptAfter(1))).rejects.toThrow('lost'));
  const later = await during('ahead', () => bad.put('ahead:other', 'bad 3'));
  const isHeldUp = async (period: object) => (await planOf('ahead', 'ahead:', period)).plan.foreignUndoMs !== undefined;
  expect(await Promise.all([second, both, wide, later].map(isHeldUp))).toEqual([true, false, false, false]);
  await undo('ahead', wide);
  expect(await isHeldUp(second)).toBe(false);
});
