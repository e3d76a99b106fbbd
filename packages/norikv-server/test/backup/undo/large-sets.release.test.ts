// Undoes sets of transactions that take several requests, with interruptions and other writers.
import { roundsFromEnv, seedFromEnv } from 'nori-testkit';
import type { NoriClient } from 'norikv-client';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { backUp, backupCount, bad, good, interruptAfter, planOf, start, stop, tornOf } from './harness.js';
import { Ledger } from './ledger.js';

vi.setConfig({ testTimeout: 300_000, hookTimeout: 300_000 });
beforeAll(start);
afterAll(stop);

/** Takes `by` from one key for each of the others. */
const move = (db: NoriClient, from: string, to: readonly string[], by = 1) =>
  db.txn({
    writes: [
      { type: 'increment', key: from, by: -by * to.length },
      ...to.map((key) => ({ type: 'increment', key, by })),
    ],
  });

describe('random interruptions of large sets', () => {
  const ledgers = Array.from({ length: roundsFromEnv(8, 64) }, (_, at) => new Ledger(seedFromEnv() + at));
  const all = (work: (ledger: Ledger) => Promise<unknown>) => Promise.all(ledgers.map(work));
  const interrupt = async (requests: number, ...selection: Parameters<typeof planOf>) => {
    const { apply } = await planOf(...selection);
    await apply(interruptAfter(requests)).catch((error) => expect(error.message).toBe('lost'));
  };

  test('no good write is lost, and a result is complete only if the transactions are whole (rule 26)', async () => {
    await all((ledger) => ledger.open(good));
    await backUp('large');
    await all((ledger) => ledger.charge(bad));
    await backUp('large');

    await all(async (ledger) => {
      const { prefix, steps } = ledger;
      const disturb = async () => {
        await ledger.pay(good, steps.before);
        await interrupt(steps.requests, 'large', prefix);
        await ledger.pay(good, steps.between);
      };
      // Only the watch sees what happens during the replay, as for a user who is no admin.
      const watched = await planOf('large', prefix, {}, disturb);
      const before = await ledger.read(good);
      const { torn } = await watched.apply();
      expect(await ledger.read(good), prefix).toEqual(
        before.undone === 0 && before.isFree ? expect.anything() : before,
      );
      if (before.isTorn) expect(torn, prefix).toBe('maybe');
      for (let repeat = 0; repeat < 2; repeat++) {
        const { isFree, isTorn } = await ledger.read(good);
        const result = await (await planOf('large', prefix)).apply();
        expect(result.torn, prefix).toBe(isTorn && !isFree ? 'yes' : '');
        expect(await ledger.read(good), prefix).toMatchObject(isFree ? { kept: 0 } : { undone: before.undone });
      }
    });

    await backUp('large');
    const clientsOf = async (prefix: string) => [
      ...(await planOf('large', prefix, { from: 1, to: 2 })).plan.clients.keys(),
    ];
    const [payer] = await clientsOf('payer');
    await all(async (ledger) => {
      const { prefix, steps } = ledger;
      const back = { from: 1, to: 2, clients: (await clientsOf(prefix)).filter((client) => client !== payer) };
      if (back.clients.length === 0) return;
      await ledger.pay(good, steps.afterwards);
      await interrupt(steps.requests, 'large', prefix, back);
      const { undone, mayGoBack } = await ledger.read(good);
      const { torn } = await (await planOf('large', prefix, back)).apply();
      const after = await ledger.read(good);
      expect(after.undone, prefix).toBe(mayGoBack ? 0 : undone);
      expect(torn, prefix).toBe(after.isTorn ? 'yes' : '');
      expect(tornOf((await planOf('large', prefix)).plan), prefix).toBe(torn);
    });
  });
});

test('an undo of only some requests of an earlier undo is left (rule 26)', async () => {
  const keys = ['a', 'b'].flatMap((name) => Array.from({ length: 500 }, (_, at) => `runs:${name}${at}`));
  await backUp('runs');
  await bad.txn({ writes: keys.map((key) => ({ type: 'put', key, value: 'bad' })) });
  await backUp('runs');
  await expect((await planOf('runs', 'runs:')).apply(interruptAfter(1))).rejects.toThrow('lost');
  await backUp('runs');
  await (await planOf('runs', 'runs:')).apply();
  await backUp('runs');
  const clients = [...(await planOf('runs', 'runs:', { from: 1, to: 3 })).plan.clients.keys()];
  for (const [prefix, choices] of [
    ['runs:', { from: 1, to: 2 }],
    ['runs:', { from: 2, to: 3 }],
    ['runs:', { from: 1, to: 3, clients: [clients[0]] }],
    ['runs:a', { from: 1, to: 3 }],
  ] as const) {
    expect((await planOf('runs', prefix, choices)).plan.counts).toMatchObject({ restore: 0, outside: 500 });
  }
  expect((await planOf('runs', 'runs:', { from: 1, to: 3, clients })).plan.counts.restore).toBe(1000);
  // A period that also covers the undo has nothing left to do.
  expect(await (await planOf('runs', 'runs:', { to: 3 })).apply()).toMatchObject({ undone: 1000, torn: '' });
});

test('a complete undo of the last of three transactions tears none', async () => {
  await backUp('narrow');
  await move(bad, 'narrow:d', ['narrow:a']);
  await move(bad, 'narrow:a', ['narrow:e']);
  await backUp('narrow');
  await move(bad, 'narrow:a', ['narrow:b']);
  await backUp('narrow');
  await move(good, 'elsewhere', ['narrow:d']);
  await (await planOf('narrow', 'narrow:', { from: 1, to: 2 })).apply();
  expect(await (await planOf('narrow', 'narrow:', { to: 2 })).apply()).toMatchObject({ remove: 0, torn: '' });
});

describe('a set that is connected through a key which returns to its old value', () => {
  const PREFIXES = ['finish:', 'split:', 'back:', 'again:', 'cross:'];
  const keysOf = (prefix: string) => Array.from({ length: 500 }, (_, at) => prefix + at);
  const interrupt = async (prefix: string, choices = {}) =>
    expect((await planOf('clearing', prefix, choices)).apply(interruptAfter(1))).rejects.toThrow('lost');

  /** Returns the new backup's position. */
  const backUpAgain = async () => {
    await backUp('clearing');
    return (await backupCount('clearing')) - 1;
  };
  const undoAfter = async (from: number) => [
    ...(await planOf('clearing', 'again:', { from, to: from + 1 })).plan.clients.keys(),
  ];

  beforeAll(async () => {
    for (const prefix of PREFIXES) await good.put(`${prefix}z`, '0');
    await backUp('clearing');
    for (const prefix of PREFIXES) {
      await move(bad, `${prefix}z`, keysOf(`${prefix}a`), -1);
      await move(bad, `${prefix}z`, keysOf(`${prefix}b`));
    }
    await move(bad, 'finish:whole', ['elsewhere']);
    await backUp('clearing');
  });

  test.each([
    ['finish:', { finishesTxns: true }, ['finish:b7', 'finish:whole']],
    ['split:', { splitsTxns: true }, ['split:b7']],
  ])(
    'is reported as torn, also after it was finished with a key left (%s) (rule 26)',
    async (prefix, choices, left) => {
      await interrupt(prefix);
      await good.put(`${prefix}b7`, '7');
      expect(await (await planOf('clearing', prefix)).apply()).toMatchObject({ remove: 0, torn: 'yes' });
      const finished = await (await planOf('clearing', prefix, choices)).apply();
      expect({ ...finished, left: finished.left.sort() }).toMatchObject({ remove: 499, torn: '', left });
      const { plan } = await planOf('clearing', prefix);
      expect([tornOf(plan), plan.undoClients.size]).toEqual(['yes', 2]);
    },
  );

  test('can be undone again after an interrupted undo of its undo (rule 26)', async () => {
    await (await planOf('clearing', 'back:')).apply();
    await backUp('clearing');
    await interrupt('back:', { from: 1, to: 2 });
    expect(tornOf((await planOf('clearing', 'back:')).plan)).toBe('yes');
    expect(await (await planOf('clearing', 'back:')).apply()).toMatchObject({ remove: 500, torn: '' });
    expect(await good.count({ prefix: 'back:' })).toBe(1);
  });

  test('is not torn again by an undo of going back, and can then be undone (rule 26)', async () => {
    await interrupt('again:');
    const last = await backUpAgain();
    await (await planOf('clearing', 'again:', { from: last - 1, to: last })).apply();
    await backUpAgain();
    const { plan } = await planOf('clearing', 'again:', {
      from: last - 1,
      to: last + 1,
      clients: await undoAfter(last),
    });
    expect(plan.counts).toMatchObject({ remove: 0, outside: 500 });
    await interrupt('again:');
    // The first command for going back does not apply to the second undo.
    expect((await planOf('clearing', 'again:', { from: last - 1, to: last })).plan.counts.restore).toBe(0);
    expect(await (await planOf('clearing', 'again:')).apply()).toMatchObject({ remove: 500, torn: '' });
  });

  test('is reported after a repeat and an undo of the first run have overlapped (rule 26)', async () => {
    await interrupt('cross:');
    const last = await backUpAgain();
    const back = { from: last - 1, to: last };
    const repeat = await planOf('clearing', 'cross:');
    await (await planOf('clearing', 'cross:', back)).apply();
    await repeat.apply();
    expect((await planOf('clearing', 'cross:', { ...back, finishesTxns: true })).plan.torn.size).toBe(1);
    for (const choices of [back, {}]) expect(tornOf((await planOf('clearing', 'cross:', choices)).plan)).toBe('yes');
    expect(await (await planOf('clearing', 'cross:')).apply()).toMatchObject({ remove: 500, torn: '' });
  });
});

test("a later undo that restores an application's value redoes nothing, though that equals the damage", async () => {
  const keys = Array.from({ length: 600 }, (_, at) => `twice:${at}`);
  await backUp('twice');
  const first = (await backupCount('twice')) - 1;
  await bad.txn({ writes: keys.map((key) => ({ type: 'put', key, value: 'closed' })) });
  await backUp('twice');
  const incident = { from: first, to: first + 1 };
  await (await planOf('twice', 'twice:', incident)).apply();
  await good.put('twice:7', 'closed');
  await backUp('twice');
  await bad.put('twice:7', 'bad');
  await backUp('twice');
  await (await planOf('twice', 'twice:', { from: first + 2, to: first + 3 })).apply();
  expect(await (await planOf('twice', 'twice:', incident)).apply()).toMatchObject({ undone: 600, torn: '' });
});
