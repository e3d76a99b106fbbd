// Undoes sets of transactions that take several requests, with interruptions and other writers.
import { roundsFromEnv, seedFromEnv } from 'nori-testkit';
import type { NoriClient } from 'norikv-client';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { backUp, backUpWithGap, backupCount, bad, good, interruptAfter, planOf, start, stop } from './harness.js';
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

/** The undos share an event loop with the nodes, so more at once would make connections time out. */
const LEDGERS = 8;
const ROUNDS = Array.from({ length: roundsFromEnv(1, 8) }, (_, round) => round);

describe.each(ROUNDS)('random interruptions of large sets, round %i', (round) => {
  const ledgers = Array.from({ length: LEDGERS }, (_, at) => new Ledger(seedFromEnv() + round * LEDGERS + at));
  const all = (work: (ledger: Ledger, at: number) => Promise<unknown>) => Promise.all(ledgers.map(work));
  /** Loses a request, or the answer to the one before it. */
  const interrupt = async (name: string, { prefix, steps }: Ledger, losesAnswer: boolean, choices = {}) => {
    const { apply } = await planOf(name, prefix, choices);
    const hooks = losesAnswer ? [undefined, interruptAfter(steps.requests - 1)] : [interruptAfter(steps.requests)];
    await apply(...hooks).catch((error) => expect(error.message).toBe('lost'));
  };

  test.each([
    ['logs', () => {}],
    ['gap', (name) => backUpWithGap(name)],
  ])('no good write is lost, and only whole transactions end a plan (%s) (rule 26)', async (kind, afterRun) => {
    const name = `${kind}${round}`;
    for (const ledger of ledgers) ledger.reset(name);
    await all((ledger) => ledger.open(good));
    await backUp(name);
    await all((ledger) => ledger.charge(bad));
    await backUp(name);
    await all(async (ledger, at) => {
      await ledger.pay(good, ledger.steps.before);
      await interrupt(name, ledger, at % 2 === 1);
      await ledger.pay(good, ledger.steps.between);
    });
    await afterRun(name);

    const check = async (ledger: Ledger, isBack: boolean, isInDoubt = false) => {
      const before = await ledger.read(good);
      const { torn, isStored } = await (await planOf(name, ledger.prefix, { isBack })).apply();
      const after = await ledger.read(good);
      expect([torn, isStored], ledger.prefix).toEqual([Number(after.isTorn), after.isTorn]);
      const [isPossible, goal] = isBack
        ? [before.mayGoBack && !isInDoubt, { undone: 0 }]
        : [before.isFree, { kept: 0 }];
      expect(after, ledger.prefix).toMatchObject(isPossible ? goal : before);
    };
    await all(async (ledger, at) => {
      for (let repeat = 0; repeat < 2; repeat++) await check(ledger, false);
      if (!(await ledger.read(good)).isTorn) return;
      await ledger.pay(good, ledger.steps.afterwards);
      await interrupt(name, ledger, true, { isBack: true });
      // A gap hides who has written the keys of the request whose answer was lost.
      await check(ledger, true, kind === 'gap' && at % 2 === 1);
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
  const clients = [...(await planOf('runs', 'runs:', { from: 1, to: 3 })).selection.clients.keys()];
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
  expect(await (await planOf('runs', 'runs:', { to: 3 })).apply()).toMatchObject({ none: 1000, torn: 0 });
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
  expect(await (await planOf('narrow', 'narrow:', { to: 2 })).apply()).toMatchObject({ remove: 0, torn: 0 });
});

describe('a set that is connected through a key which returns to its old value', () => {
  const PREFIXES = ['finish:', 'split:', 'back:'];
  const keysOf = (prefix: string) => Array.from({ length: 500 }, (_, at) => prefix + at);
  const interrupt = async (prefix: string, choices = {}) =>
    expect((await planOf('clearing', prefix, choices)).apply(interruptAfter(1))).rejects.toThrow('lost');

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
    ['finish:', { forces: 'torn' }, ['finish:b7', 'finish:whole']],
    ['split:', { forces: 'all' }, ['split:b7']],
  ])(
    'is reported as torn, also after it was finished with a key left (%s) (rule 26)',
    async (prefix, choices, left) => {
      await interrupt(prefix);
      await good.put(`${prefix}b7`, '7');
      expect(await (await planOf('clearing', prefix)).apply()).toMatchObject({ remove: 0, torn: 1 });
      const finished = await (await planOf('clearing', prefix, choices)).apply();
      expect({ ...finished, left: finished.left.sort() }).toMatchObject({ remove: 499, isStored: false, left });
      expect((await planOf('clearing', prefix)).plan.torn.size).toBe(1);
    },
  );

  test('can be undone again after an interrupted undo of its undo (rule 26)', async () => {
    await (await planOf('clearing', 'back:')).apply();
    await backUp('clearing');
    await interrupt('back:', { from: 1, to: 2 });
    expect((await planOf('clearing', 'back:')).plan.torn.size).toBe(1);
    expect(await (await planOf('clearing', 'back:')).apply()).toMatchObject({ remove: 500, torn: 0 });
    expect(await good.count({ prefix: 'back:' })).toBe(1);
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
  expect(await (await planOf('twice', 'twice:', incident)).apply()).toMatchObject({ undone: 600, torn: 0 });
});
