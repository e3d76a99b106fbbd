// Three real nodes, and undos of their clients' writes from the backups that the command has taken.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { Credentials, NoriClient } from 'norikv-client';
import { expect, onTestFinished } from 'vitest';
import type { Archive } from '../../../src/backup/history/archive.js';
import { History } from '../../../src/backup/history/history.js';
import { ScratchSpace } from '../../../src/backup/history/scratch-space.js';
import { Repository } from '../../../src/backup/repository/repository.js';
import { UndoJournal } from '../../../src/backup/repository/undo-journal.js';
import type { ConditionalWrite } from '../../../src/backup/undo/apply.js';
import type { Selection, UndoChoices } from '../../../src/backup/undo/selection.js';
import { unfinishedPlan } from '../../../src/backup/undo/stored-plan.js';
import { openDestination } from '../../../src/cli/backup/destination.js';
import { UndoWork } from '../../../src/cli/history/undo-work.js';
import { startTestCluster, type TestCluster } from '../../../src/testing.js';
import { manifestsOf, newDestination, norikv } from '../../cli/norikv.js';
import { bytesOf, textOf } from '../restore/source-groups.js';

const dir = mkdtempSync(join(tmpdir(), 'norikv-undo-'));
export let cluster: TestCluster;
export let good: NoriClient;
export let bad: NoriClient;

export const start = async (): Promise<void> => {
  cluster = await startTestCluster({ nodes: 3, replicationGroups: 3 });
  good = cluster.client;
  bad = await NoriClient.connect(cluster.clientOptions);
};

export const stop = async (): Promise<void> => {
  await bad?.close();
  await cluster?.close();
  rmSync(dir, { recursive: true, force: true });
};

export const backUp = async (name: string, ...options: string[]): Promise<void> =>
  expect(
    await norikv(['backup', newDestination(join(dir, name)), '--endpoints', cluster.endpoints[0], ...options]),
  ).toMatchObject({
    code: 0,
  });

/** A full backup that lacks the log since the previous one, as after more writes than the log history holds. */
export const backUpWithGap = async (name: string): Promise<void> => {
  const before = manifestsOf(join(dir, name)).length;
  await backUp(name, '--full');
  for (const path of manifestsOf(join(dir, name)).slice(before, -1)) rmSync(path);
};

export const backupCount = async (name: string): Promise<number> =>
  (await (await Repository.open(await openDestination(join(dir, name)))).list()).length;

type Choices = Partial<UndoChoices> & { from?: number; to?: number; isBack?: boolean; isOfRelease080?: boolean };

const journalOf = async (name: string) =>
  UndoJournal.open(
    await openDestination(newDestination(join(dir, `journal-${Buffer.from(name).toString('hex')}`))),
    { keys: [], allowsPlaintext: true },
    crypto.randomUUID(),
  );

/**
 * From b1 to b2, unless `from` and `to` give other positions. It continues an unfinished plan with that selection, and
 * abandons one with another.
 */
export const planOf = async (name: string, text: string, choices: Choices = {}, afterReplay?: () => Promise<void>) => {
  const { from = 0, to = 1, clients = [], forces = 'none', includesLocks = false, isBack = false } = choices;
  const repository = await Repository.open(await openDestination(join(dir, name)));
  const archive: Archive = { backups: await repository.list(), read: (id: string) => repository.read(id) };
  const backups = await Promise.all(archive.backups.map(async ({ id }) => (await archive.read(id)).backup));
  const scratch = await ScratchSpace.open({ fs: new MemoryFileSystem(), clock: systemClock }, '/scratch');
  onTestFinished(() => scratch.close());
  const period = { since: backups[from], until: backups[to] };
  const client = await NoriClient.connect(cluster.clientOptions);
  onTestFinished(() => client.close());
  const { endpoints } = cluster;
  const session = { endpoints, timeoutMs: 60_000, credentials: async () => new Credentials({ endpoints }, {}) };
  // Tests undo under several prefixes at once, so each has its own journal.
  const journal = await journalOf(`${name} ${text.split(':')[0]}`);
  const options = JSON.stringify([text, from, to, clients]);
  const stored = await unfinishedPlan(journal);
  if (stored !== undefined && stored.options !== options) await journal.end();
  let pending = afterReplay;
  const work = await UndoWork.open({
    ...{ client, session, scratch, journal, archive, prefix: bytesOf(text) },
    async readHistory(query, extended) {
      const history = await History.read({ ...query, archive: extended, scratch, period });
      await pending?.();
      pending = undefined;
      return history;
    },
  });
  let selection: Selection | undefined;
  if (stored?.options === options)
    await work.resume(choices.isOfRelease080 ? { ...stored, hasExactExpiries: undefined } : stored, isBack, forces);
  else selection = await work.select({ clients, forces, includesLocks }, options);
  const { plan } = work;
  const left = [...plan.left];
  /** @param before runs just before each request, and `after` before its result is known */
  const apply = async (before?: (writes: readonly ConditionalWrite[]) => unknown, after?: () => unknown) => {
    const write = work.cluster.write.bind(work.cluster);
    work.cluster.write = async (writes, mark) => {
      await before?.(writes);
      const result = await write(writes, mark);
      await after?.();
      return result;
    };
    if (!work.isRefused) await work.apply(async (steps) => void left.push(...steps));
    const { counts } = work.run ?? plan;
    return { ...counts, torn: plan.torn.size, isStored: work.isStored, left: left.map(({ key }) => textOf(key)) };
  };
  return { plan, selection, apply };
};

/** Rejects each request after the first `count`. */
export const interruptAfter = (count: number) => {
  let sent = 0;
  return async () => {
    if (sent++ >= count) throw new Error('lost');
  };
};
