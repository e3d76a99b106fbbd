// Three real nodes, and undos of their clients' writes from the backups that the command has taken.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { sleep } from 'nori-testkit';
import { Credentials, NoriClient } from 'norikv-client';
import { expect, onTestFinished } from 'vitest';
import type { Archive } from '../../../src/backup/history/archive.js';
import { History } from '../../../src/backup/history/history.js';
import { ScratchSpace } from '../../../src/backup/history/scratch-space.js';
import { Repository } from '../../../src/backup/repository/repository.js';
import { type ConditionalWrite, type Part, UndoRun } from '../../../src/backup/undo/apply.js';
import { type UndoChoices, UndoPlan } from '../../../src/backup/undo/plan.js';
import { openDestination } from '../../../src/cli/backup/destination.js';
import { LiveCluster } from '../../../src/cli/history/live-cluster.js';
import { startTestCluster, type TestCluster } from '../../../src/testing.js';
import { norikv } from '../../cli/norikv.js';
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

export const backUp = async (name: string): Promise<void> =>
  expect(await norikv(['backup', join(dir, name), '--endpoints', cluster.endpoints[0]])).toMatchObject({ code: 0 });

export const backupCount = async (name: string): Promise<number> =>
  (await (await Repository.open(await openDestination(join(dir, name)))).list()).length;

/** From b1 to b2, unless `from` and `to` give other positions. */
export const planOf = async (
  name: string,
  text: string,
  { from = 0, to = 1, ...choices }: Partial<UndoChoices> & { from?: number; to?: number } = {},
  duringReplay?: () => Promise<void>,
) => {
  const repository = await Repository.open(await openDestination(join(dir, name)));
  const archive: Archive = { backups: await repository.list(), read: (id: string) => repository.read(id) };
  const backups = await Promise.all(archive.backups.map(async ({ id }) => (await archive.read(id)).backup));
  const scratch = await ScratchSpace.open({ fs: new MemoryFileSystem(), clock: systemClock }, '/scratch');
  onTestFinished(() => scratch.close());
  const prefix = bytesOf(text);
  const period = { since: backups[from], until: backups[to] };
  const client = await NoriClient.connect(cluster.clientOptions);
  onTestFinished(() => client.close());
  const { endpoints } = cluster;
  const session = { endpoints, timeoutMs: 60_000, credentials: async () => new Credentials({ endpoints }, {}) };
  const { archive: extended, cluster: live } = await LiveCluster.attach(archive, prefix, {
    client,
    session,
    scratch,
  });
  if (duringReplay) await live.following(scratch, () => duringReplay().then(() => sleep(20)), 1);
  const history = await History.read({ archive: extended, scratch, prefix, period, isKey: false, hasValues: true });
  for await (const changes of live.catchUp()) for (const change of changes) history.addLater(change);
  const plan = await UndoPlan.make(history, scratch, {
    clients: [],
    splitsTxns: false,
    includesLocks: false,
    ...choices,
  });
  const left = [...plan.left];
  /** @param before runs just before each request */
  const apply = async (before?: (writes: readonly ConditionalWrite[]) => Promise<unknown>) => {
    const write = async (writes: readonly ConditionalWrite[], part?: Part) => {
      await before?.(writes);
      return live.write(writes, part);
    };
    const run = new UndoRun(
      plan,
      { catchUp: () => live.catchUp(), newSetId: () => live.newSetId(), write },
      scratch,
      async (steps) => void left.push(...steps),
    );
    await run.run();
    return { ...run.counts, torn: tornOf(plan), left: left.map(({ key }) => textOf(key)) };
  };
  return { plan, apply };
};

export const tornOf = ({ torn }: UndoPlan) =>
  [...torn.values()].map(({ isCertain }) => (isCertain ? 'yes' : 'maybe')).join();

/** Rejects each request after the first `count`. */
export const interruptAfter = (count: number) => {
  let sent = 0;
  return async () => {
    if (sent++ >= count) throw new Error('lost');
  };
};
