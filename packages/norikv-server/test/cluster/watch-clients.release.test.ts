// What the Node and web clients report when their consumer has paused, and when their cluster is replaced.
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { sleep } from 'nori-testkit';
import { NoriClient as WebClient } from 'norikv-client/web';
import { expect, onTestFinished, test } from 'vitest';
import { newDestination, norikv } from '../cli/norikv.js';
import { NO_BALLAST, ServerCluster } from './server-cluster.js';

const timeoutMs = 60_000;
const POLL = { timeout: timeoutMs };

const start = async () => {
  const one = await ServerCluster.start({ nodes: 1, args: NO_BALLAST });
  onTestFinished(() => one.close());
  const db = await one.client({ timeoutMs });
  const web = await WebClient.connect({ endpoints: `http://${one.rpc(1)}`, timeoutMs });
  onTestFinished(() => web.close());
  return { one, db, clients: [db, web] as Pick<WebClient, keyof WebClient>[] };
};

test('a batch that waited in the client with others behind it is not synced', async () => {
  const { db, clients } = await start();
  for (const client of clients) {
    const feed = client.watch({ key: 'a' });
    await feed.next();
    for (let i = 0; i < 20; i++) await db.put('a', '').then(() => sleep(100));
    let seen = 0;
    for await (const { changes, synced } of feed) {
      seen += changes.length;
      if (synced) break;
    }
    expect(seen).toBe(20);
  }
});

test('a live map follows a restored cluster, and ends at an unrelated one', { timeout: 180_000 }, async () => {
  const { one, db, clients } = await start();
  const [dataDir, backups] = [join(one.dir, 'n1'), join(one.dir, 'backups')];
  /** Returns the codes with which a watch of each client ends. */
  const replace = async (prepare?: () => Promise<void>): Promise<unknown[]> => {
    const feeds = clients.map((client) => client.watch({}));
    await Promise.all(feeds.map((feed) => feed.next()));
    const ends = feeds.map(async (feed) => {
      while (!(await feed.next()).done);
    });
    const codes = Promise.all(ends.map((end) => end.catch(({ code }) => code)));
    await one.kill(1);
    await rm(dataDir, { recursive: true });
    await prepare?.();
    await one.startNode(1);
    return codes;
  };
  const run = async (...args: string[]): Promise<void> => expect(await norikv(args)).toMatchObject({ code: 0 });
  await db.put('saved', '');
  await run('backup', newDestination(backups), '--endpoints', one.rpc(1));
  await db.put('lost', '');
  const maps = await Promise.all(clients.map((client) => client.liveMap({ onError: () => {} })));
  const states = (): Set<string> => new Set(maps.map((map) => `${[...map.keys()]} ${map.stale} ${map.error?.code}`));

  const restore = () => run('restore', backups, '--node-id', 'n1', '--data-dir', dataDir, '--replace');
  expect(await replace(restore)).toEqual(['COMPACTED', 'COMPACTED']);
  await expect.poll(states, POLL).toEqual(new Set(['saved false undefined']));
  expect(await replace()).toEqual(['CLUSTER_MISMATCH', 'CLUSTER_MISMATCH']);
  await expect.poll(states, POLL).toEqual(new Set(['saved true CLUSTER_MISMATCH']));
});
