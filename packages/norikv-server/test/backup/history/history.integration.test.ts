// Histories and plans from archives that a real cluster produces only by chance: gaps, overlaps and open transactions.
import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, onTestFinished, test } from 'vitest';
import { findSegments } from '../../../src/backup/history/archive.js';
import { clientOf, countChanges, effectOf } from '../../../src/backup/history/change-counts.js';
import { History } from '../../../src/backup/history/history.js';
import { ScratchSpace } from '../../../src/backup/history/scratch-space.js';
import type { BackupReader } from '../../../src/backup/repository/backup.js';
import { Selection } from '../../../src/backup/undo/selection.js';
import { newAssignedId } from '../../../src/domain/kv/assigned-id.js';
import { check, incrementOf, putOf, touchOf, txnOf } from '../../core/txns.js';
import { bytesOf, operation, SourceGroups, START_MS, textOf } from '../restore/source-groups.js';

const CLIENT = 'c'.repeat(32);

/** A second passes before each request and backup. */
const open = async (groupCount = 1) => {
  const source = await SourceGroups.open(groupCount);
  onTestFinished(() => source.storage.close());
  const tags = Array.from({ length: groupCount }, (_, at) =>
    Array.from({ length: 50 }, (_, i) => `{${i}}`).find((tag) => source.router.groupOf(bytesOf(tag)) === at + 1),
  );
  for (const tag of tags) await source.put(tag, '');
  const readers: BackupReader[] = [];
  let sequence = 0;
  const identity = () => ({ clientId: CLIENT, sequence: ++sequence, floor: 1, ageMs: 0 });
  const send = (command) => {
    source.timeMs += 1000;
    return source.write({ operations: [], identity: identity(), ...command });
  };
  const archive = () => ({
    backups: readers.map(({ backup }) => backup),
    read: async (id: string) => readers[Number(id.slice(1)) - 1],
  });
  const read = async (since: string | number, until: string | number, prefix = '') => {
    const clock = { ...systemClock, now: () => source.timeMs };
    const scratch = await ScratchSpace.open({ fs: new MemoryFileSystem(), clock }, '/scratch');
    onTestFinished(() => scratch.close());
    const bound = (given: string | number) => archive().backups.find(({ id }) => id === given) ?? given;
    const period = { since: bound(since), until: bound(until) };
    const backups = archive().backups.slice(typeof since === 'string' ? Number(since.slice(1)) - 1 : 0);
    const query = { prefix: bytesOf(prefix), period, isKey: false, hasValues: true };
    const history = await History.read({ ...query, archive: { ...archive(), backups }, scratch });
    return {
      history,
      scratch,
      async changes() {
        const lines: string[] = [];
        await history.forEachChange((change) =>
          lines.push(`${textOf(change.key)} ${effectOf(change)} ${clientOf(change).slice(0, 7)}`),
        );
        return lines;
      },
      async plan(clients: string[] = []) {
        const { plan, hiddenKeys } = await Selection.of(history, scratch, {
          clients,
          forces: 'none',
          includesLocks: false,
        });
        const lines = [...plan.steps, ...plan.left].map(({ key, action, target }) =>
          `${action} ${textOf(key)} ${target && action !== 'remove' ? textOf(target.value) : ''}`.trim(),
        );
        return [...lines.sort(), hiddenKeys];
      },
    };
  };
  return {
    source,
    tags,
    identity,
    send,
    archive,
    read,
    write: (key: string, value?: string, ttlMs = 0) => send({ operations: [operation(key, value, { ttlMs })] }),
    backUp(header = {}) {
      source.timeMs += 1000;
      const archives = new Map(
        [...source.archives].map(([group, each]) => [group, { ...each, entries: [...each.entries] }]),
      );
      readers.push(source.reader.call({ ...source, archives }, { id: `b${readers.length + 1}`, ...header }));
    },
  };
};

test('a retry is one write, and a rejected request is none', async () => {
  const { send, identity, backUp, read } = await open();
  backUp();
  const put = { operations: [operation('a', '1')], identity: identity() };
  const increment = { txn: txnOf({ writes: [incrementOf('a', 1n)] }), identity: identity() };
  for (const command of [put, increment, put, increment]) await send(command);
  await send({ operations: [operation('a', '9', { ifAbsent: true })] });
  backUp();
  expect(await (await read('b1', 'b2')).changes()).toEqual(['a created ccccccc', 'a incremented ccccccc']);
});

test('a client ID may be shared until all nodes mark those that they assign (rule 26)', async () => {
  const { source, send, write, backUp, read } = await open();
  const mayShareIds = async (since: string, until: string) => {
    const { history, changes } = await read(since, until);
    await changes();
    return history.mayShareIds;
  };
  backUp();
  await write('a', 'bad');
  backUp();
  expect(await mayShareIds('b1', 'b2')).toBe(true);
  const markedSinceMs = source.timeMs;
  await write('b', 'bad');
  const clientId = newAssignedId((length) => new Uint8Array(length).fill(7));
  await send({ operations: [operation('c', 'bad')], identity: { clientId, sequence: 1, floor: 1, ageMs: 0 } });
  backUp({ markedSinceMs });
  expect([await mayShareIds('b1', 'b3'), await mayShareIds('b2', 'b3')]).toEqual([true, false]);
  expect(await (await read('b2', 'b3')).changes()).toEqual(['b created ccccccc', 'c created none']);
});

test('a gap may hide the beginning of an undo of a large set (rule 26)', async () => {
  const { source, send, write, backUp, read } = await open();
  backUp();
  for (const [prefix, length] of [
    ['large', 501],
    ['small', 500],
  ] as const)
    await send({ txn: txnOf({ writes: Array.from({ length }, (_, at) => putOf(prefix + at, 'bad')) }) });
  backUp();
  for (const key of ['large0', 'small0']) await write(key, 'newer');
  await source.snapshot(1);
  backUp();
  const hidden = async (prefix: string) => (await (await read('b1', 'b2', prefix)).plan()).at(-1);
  expect([await hidden('large'), await hidden('small')]).toEqual([1, 0]);
});

test('a period includes both of its times', async () => {
  const { write, backUp, read } = await open();
  backUp();
  for (const key of 'abcd') await write(key, 'new');
  backUp();
  expect(await (await read(START_MS + 3000, START_MS + 4000)).plan()).toEqual(['remove b', 'remove c', 0]);
});

test('an old value whose TTL has ended is not restored, and one that a short TTL has removed is', async () => {
  const { source, write, backUp, read } = await open();
  await write('a', 'old', 60_000);
  await write('b', 'old');
  backUp();
  await write('a', 'bad');
  await write('b', 'bad', 10);
  backUp();
  source.timeMs += 60_000;
  expect(await (await read('b1', 'b2')).plan()).toEqual(['remove a', 'restore b old', 0]);
});

test('a claim or a renewal before the period shows a lock (rule 26)', async () => {
  const { send, write, backUp, read } = await open();
  await send({ txn: txnOf({ checks: [check('a', 'absent')], writes: [putOf('a', 'host', 60_000)] }) });
  const version = await write('b', 'host', 60_000);
  await send({ txn: txnOf({ checks: [check('b', version)], writes: [touchOf('b', 60_000)] }) });
  await write('c', 'session', 60_000);
  backUp();
  for (const key of 'abc') await write(key);
  backUp();
  expect(await (await read('b1', 'b2')).plan()).toEqual(['lock a', 'lock b', 'restore c session', 0]);
});

test('a gap after the period hides only the writes of keys that are absent on both sides (rule 26)', async () => {
  const { source, write, backUp, read } = await open();
  for (const key of ['a1', 'a2', 'a3', 'b']) await write(key, 'old');
  backUp();
  for (const key of ['a1', 'a2', 'a3']) await write(key, 'bad');
  await write('b');
  backUp();
  await write('a2', 'newer');
  await write('a3');
  await source.snapshot(1);
  backUp();
  const { history, plan } = await read('b1', 'b2', 'a');
  expect(history.gaps).toMatchObject([{ afterId: 'b2', beforeId: 'b3', phase: 'after' }]);
  expect(await plan()).toEqual(['changed a2', 'changed a3', 'restore a1 old', 0]);
  expect(await (await read('b1', 'b2', 'b')).plan()).toEqual(['restore b old', 1]);
});

test('a gap in the period hides the writes of the keys that change in it (rule 26)', async () => {
  const { source, write, backUp, read } = await open();
  for (const key of 'abc') await write(key, 'old');
  backUp();
  await write('a', 'bad');
  const middleMs = source.timeMs;
  await write('b');
  await source.snapshot(1);
  await write('c', 'bad');
  backUp();
  const { changes, plan } = await read('b1', 'b2');
  expect(await changes()).toEqual(['a overwritten unknown', 'b deleted unknown', 'c overwritten ccccccc']);
  for (const clients of [[], [CLIENT]]) expect(await plan(clients)).toEqual(['restore c old', 2]);
  expect(await (await read('b1', middleMs)).plan()).toEqual([2]);
  expect(await (await read(middleMs + 1001, 'b2')).plan()).toEqual(['restore c old', 0]);
});

test('the snapshot of a lagging replica, or one after an election, leaves no gap', async () => {
  const { source, write, backUp, read } = await open();
  backUp();
  const first = source.archives.get(1);
  await source.snapshot(1);
  const lagging = source.archives.get(1);
  await write('a', '1');
  source.archives.set(1, { ...first, entries: [...first.entries, ...lagging.entries] });
  backUp();
  source.archives.set(1, lagging);
  await write('a', '2');
  backUp();
  source.elect(1);
  await source.snapshot(1);
  await write('a');
  backUp();
  const { history, changes } = await read('b1', 'b4');
  expect(history.gaps).toEqual([]);
  expect(await changes()).toEqual(['a created ccccccc', 'a overwritten ccccccc', 'a deleted ccccccc']);
});

test.each([1, 2])('refuses backups after a rollback, %i entries later (rule 26)', async (entries) => {
  const { source, write, backUp, read } = await open();
  for (const key of 'ab') await write(key, 'abandoned');
  backUp();
  source.machines.get(1).index -= 2;
  await source.snapshot(1);
  for (let i = 0; i < entries; i++) await write('a', 'other');
  backUp();
  await expect(read('b1', 'b2')).rejects.toMatchObject({ code: 'ARCHIVE_GAP' });
});

test('reports a period that begins before the first snapshot', async () => {
  const { source, backUp, read } = await open();
  await source.snapshot(1);
  backUp();
  expect((await read(START_MS, 'b1')).history.beginsMs).toBe(START_MS);
  expect((await read(START_MS + 1, 'b1')).history.beginsMs).toBeUndefined();
});

test('a part that is prepared at the last cut counts exactly if it is decided, and only once (rule 26)', async () => {
  const { tags, send, backUp, read } = await open(2);
  const [low, high] = tags;
  const attempt = { home: 2, term: 2, counter: 1 };
  const txn = (key: string) => txnOf({ writes: [putOf(key, 'bad')] });
  backUp();
  const vote = await send({ identity: undefined, txn: txn(`${low}a`), step: { kind: 'prepare', attempt } });
  await send({
    identity: undefined,
    txn: txn(`${low}b`),
    step: { kind: 'prepare', attempt: { ...attempt, counter: 2 } },
  });
  const layout = { checks: [], reads: [], writes: [0, 1] };
  await send({ txn: txn(`${high}a`), step: { kind: 'decide', attempt, layout, votes: [{ ...vote, group: 1 }] } });
  backUp();
  backUp();
  const { history, plan } = await read('b1', 'b2');
  history.addLater({ kind: 'put', key: bytesOf(`${low}a`), value: bytesOf('bad'), version: vote });
  expect(await plan([CLIENT])).toEqual([...[`remove ${low}a`, `remove ${high}a`].sort(), 0]);
  for (const tag of tags) expect(await (await read('b1', 'b2', tag)).plan([CLIENT])).toEqual([`outside ${tag}a`, 0]);
  expect(await (await read('b2', 'b3')).plan()).toEqual([0]);
});

test('an undecided delete of an absent key counts as a later write (rule 26)', async () => {
  const { tags, send, write, backUp, read } = await open(2);
  const key = `${tags[0]}a`;
  await write(key, 'old');
  backUp();
  await write(key);
  backUp();
  const txn = txnOf({ writes: [{ kind: 'delete', key: bytesOf(key) }] });
  await send({ identity: undefined, txn, step: { kind: 'prepare', attempt: { home: 2, term: 2, counter: 1 } } });
  backUp();
  expect(await (await read('b1', 'b2')).plan()).toEqual([`changed ${key}`, 0]);
});

test('a range record deletes the keys in its range that are absent then, unless it is selected (rule 26)', async () => {
  const { send, write, backUp, read } = await open();
  const record = (start: string, end: string, clientId = '') =>
    send({ identity: undefined, range: { start: bytesOf(start), end: bytesOf(end), clientId } });
  for (const key of 'abcdefg') await write(key, 'old');
  backUp();
  await record('', '');
  for (const key of 'abcdf') await write(key);
  await write('e', 'bad');
  await write('g', 'bad', 10);
  await record('b', 'c');
  await record('a', 'e', CLIENT);
  backUp();
  await record('d', 'f');
  await record('g', '');
  backUp();
  const lines = [...[...'bdg'].map((key) => `changed ${key}`), ...[...'acef'].map((key) => `restore ${key} old`)];
  expect(await (await read('b1', 'b2')).plan([CLIENT])).toEqual([...lines, 0]);
});

test('finds the snapshots among many backups without reading them all', async () => {
  const { source, backUp, archive } = await open(2);
  for (let at = 1; at <= 1000; at++) {
    backUp();
    if (at % 400 === 0) await source.snapshot(at / 400);
  }
  const { backups, read } = archive();
  const ids: string[] = [];
  const segments = await findSegments({ backups, read: (id) => ids.push(id) && read(id) });
  expect(segments.map(({ backup, groups }) => `${backup.id} ${groups}`)).toEqual(['b400 1', 'b800 2', 'b1000 1,2']);
  expect(ids.length).toBeLessThan(25);
});

test('counts by interval and client, also with more rows than it keeps in memory', async () => {
  const { backUp, read } = await open();
  backUp();
  const { scratch } = await read('b1', 'b1');
  const forEachChange = async (visit) => {
    for (let at = 0; at < 22_000; at++) {
      const timeMs = 10 * (at % 11_000) + (at < 11_000 ? 7 : 2);
      visit({ kind: 'delete', before: {}, origin: { timeMs, phase: 'within', clientId: CLIENT } });
    }
  };
  const rows = [...(await countChanges({ forEachChange }, scratch, [], 10))];
  expect(rows.map(({ firstMs, lastMs, deleted }) => `${firstMs} ${lastMs} ${deleted}`)).toEqual(
    Array.from({ length: 11_000 }, (_, at) => `${10 * at + 2} ${10 * at + 7} 2`),
  );
});
