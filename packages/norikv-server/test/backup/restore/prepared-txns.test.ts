// Backups whose cut falls into transactions over several groups.
import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { readKeys } from '../../../src/backup/restore/read-keys.js';
import type { Outcome } from '../../../src/domain/dedup/outcome.js';
import { check, putOf, txnOf } from '../../core/txns.js';
import { bytesOf, nodesOf, openRestored, planOf, restore, restoreAll, SourceGroups, textOf } from './source-groups.js';

const GROUPS = 4;

/**
 * `decided` has committed in its home, and is only prepared in its participant. `undecided` is only prepared. Both
 * share the lock of a key that they check.
 */
const openSource = async () => {
  const source = await SourceGroups.open(GROUPS);
  const tagIn = (group: number): string =>
    Array.from({ length: 50 }, (_, i) => `{${i}}`).find((tag) => source.router.groupOf(bytesOf(tag)) === group)!;
  const [low, high] = [tagIn(1), tagIn(GROUPS)];
  const [group, home] = [low, high].map((tag) => source.router.groupOf(bytesOf(tag)));
  const partOf = (key: string) => ({
    identity: undefined,
    operations: [],
    txn: txnOf({ checks: key.startsWith(low) ? [check(`${low}common`, 'absent')] : [], writes: [putOf(key, 'new')] }),
  });
  const attempt = { home: home!, term: 2, counter: 1 };
  await source.put(`${low}undecided`, 'old');
  const vote = (await source.write({
    ...partOf(`${low}decided`),
    step: { kind: 'prepare', attempt, shares: true },
  })) as Outcome;
  await source.write({
    ...partOf(`${low}undecided`),
    step: { kind: 'prepare', attempt: { ...attempt, counter: 2 }, shares: true },
  });
  const votes = [{ group: group!, term: vote.term, index: vote.index, verdict: vote.verdict!, bytes: 0 }];
  const layout = { checks: [0], reads: [], writes: [0, 1] };
  await source.write({ ...partOf(`${high}decided`), step: { kind: 'decide', attempt, layout, votes } });
  const rows = { [`${low}decided`]: 'new 2.4 0', [`${low}undecided`]: 'old 2.3 0', [`${high}decided`]: 'new 2.3 0' };
  return Object.assign(source, { low, high, group: group!, home: home!, rows });
};

/** Claims that the groups are so large that each is replayed on its own. */
const oneByOne = (source: SourceGroups) =>
  source.reader({
    groups: new Map(
      [...source.reader().backup.groups].map(([group, each]) => [group, { ...each, snapshotBytes: 2 ** 26 }]),
    ),
  });

test.each([GROUPS, 1, 24].flatMap((groupCount) => [true, false].map((inSnapshots) => ({ groupCount, inSnapshots }))))(
  'a restore into $groupCount groups has whole transactions and no locks (in snapshots: $inSnapshots) (rule 18)',
  async ({ groupCount, inSnapshots }) => {
    await using source = await openSource();
    if (inSnapshots) for (const group of source.machines.keys()) await source.snapshot(group);
    const fs = new MemoryFileSystem();
    expect(await restore(fs, oneByOne(source), { groupCount })).not.toHaveProperty('doubtfulTxns');
    await using restored = await openRestored(fs);
    expect(restored.rows()).toEqual(source.rows);
    expect([...restored.machines.values()].filter(({ txns }) => !txns.isEmpty)).toEqual([]);
  },
);

test.each([GROUPS, 9])('shares of %i groups have whole transactions, also without their home', async (groupCount) => {
  await using source = await openSource();
  const reader = oneByOne(source);
  const plan = await planOf(reader, { members: nodesOf('a,b,c,d,e,f'), groupCount });
  expect(plan.groups[0].filter((id) => !plan.groups.at(-1).includes(id))).not.toEqual([]);
  expect((await restoreAll(reader, plan)).rows).toEqual(source.rows);
});

test.each([GROUPS, 9])(
  "shares of %i groups settle two groups that are each other's homes (rule 18)",
  async (groupCount) => {
    await using source = await openSource();
    const { low, high, group: home, home: group } = source;
    const attempt = { home, term: 2, counter: 3 };
    const write = (step, key) =>
      source.write({ identity: undefined, operations: [], txn: txnOf({ writes: [putOf(key, 'new')] }), step });
    const { term, index, verdict } = await write({ kind: 'prepare', attempt }, `${high}order`);
    await write({ kind: 'prepare', attempt: { ...attempt, counter: 4 } }, `${high}undecided`);
    const layout = { checks: [], reads: [], writes: [0, 1] };
    await write(
      { kind: 'decide', attempt, layout, votes: [{ group, term, index, verdict, bytes: 0 }] },
      `${low}counter`,
    );
    const rows = { ...source.rows, [`${high}order`]: `new 2.${index} 0`, [`${low}counter`]: 'new 2.6 0' };
    const reader = oneByOne(source);
    for (const members of ['a', 'a,b,c,d,e,f']) {
      const plan = await planOf(reader, { members: nodesOf(members), groupCount });
      expect((await restoreAll(reader, plan)).rows).toEqual(rows);
    }
  },
);

test('an export has whole transactions, also if its prefix selects only a participant', async () => {
  await using source = await openSource();
  for (const prefix of ['', source.low]) {
    const fs = new MemoryFileSystem();
    const options = { reader: oneByOne(source), prefix: bytesOf(prefix), fs, clock: systemClock, tempDir: '/tmp' };
    const rows: Record<string, string> = {};
    for await (const batch of readKeys(options)) for (const { key, value } of batch) rows[textOf(key)] = textOf(value);
    const expected = Object.entries(source.rows).filter(([key]) => key.startsWith(prefix));
    expect(rows).toEqual(Object.fromEntries(expected.map(([key, row]) => [key, row.slice(0, 3)])));
    expect(await fs.readdir('/tmp')).toEqual([]);
  }
});

test('the restore of a recovery lists dropped parts, and commits whose part is lost', async () => {
  await using source = await openSource();
  const { low, group, home } = source;
  const doubtsOf = async () =>
    (await restore(new MemoryFileSystem(), source.reader({ kind: 'recovery' }))).doubtfulTxns;
  expect(await doubtsOf()).toEqual([{ kind: 'undecided', home, group, keys: [bytesOf(`${low}undecided`)] }]);
  source.archives.get(group)!.entries.length = 1;
  source.machines.get(group)!.index = 3;
  expect(await doubtsOf()).toEqual([{ kind: 'incomplete', home, group }]);
});

test.each([true, false])(
  'a part whose home is its own group is settled too (in snapshots: %s)',
  async (inSnapshots) => {
    await using source = await SourceGroups.open(1);
    const home = source.router.groupOf(bytesOf('decided'));
    const attempt = { home, term: 2, counter: 1 };
    const write = (step, ...writes) =>
      source.write({ identity: undefined, operations: [], txn: txnOf({ writes }), step });
    const { term, index, verdict } = await write({ kind: 'prepare', attempt }, putOf('decided', 'new'));
    await write({ kind: 'prepare', attempt: { ...attempt, counter: 2 } }, putOf('undecided', 'new'));
    const votes = [{ group: home, term, index, verdict, bytes: 0 }];
    await write({ kind: 'decide', attempt, layout: { checks: [], reads: [], writes: [0] }, votes });
    if (inSnapshots) await source.snapshot(home);
    for (const kind of ['full', 'recovery']) {
      const fs = new MemoryFileSystem();
      const { doubtfulTxns = [] } = await restore(fs, source.reader({ kind }));
      expect(doubtfulTxns.flatMap(({ keys }) => keys.map(textOf))).toEqual(kind === 'full' ? [] : ['undecided']);
      await using restored = await openRestored(fs);
      expect(restored.rows()).toEqual({ decided: `new ${term}.${index} 0` });
      expect(restored.machines.get(home).txns.isEmpty).toBe(true);
    }
  },
);
