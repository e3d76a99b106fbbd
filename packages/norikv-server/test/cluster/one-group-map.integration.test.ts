// With one Raft group, a live map shows no part of a transaction without the rest.
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import { freePorts } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { expect, onTestFinished, test } from 'vitest';
import { startNode } from '../../src/node.js';
import { silentLogger } from '../../src/ports/logger.js';
import { testConfig } from '../../src/testing/test-config.js';

/** More than a page of an initial state, when they are large. */
const KEYS = Array.from({ length: 20 }, (_, i) => `key:${i}`);
const PADDING = ' '.repeat(80_000);

test('a live map has all writes of one transaction, also while it loads and after a range commit', async () => {
  const [rpc, http, peer, gossip] = await freePorts(4);
  const config = { ...testConfig([{ rpc, http, peer, gossip }], 0, 'n1', '/data', undefined), replicationGroups: 1 };
  const fs = new MemoryFileSystem();
  const node = await startNode(config, { logger: silentLogger, fs, executor: inlineExecutor(fs) });
  onTestFinished(() => node.stop('the test has ended'));
  const db = await NoriClient.connect({ endpoints: `127.0.0.1:${rpc}`, timeoutMs: 60_000 });
  onTestFinished(() => db.close());
  const writeAll = (round: number) =>
    db.transact(async (tx) => {
      if (round % 2 === 1) await tx.count({ prefix: 'other:' });
      for (const key of KEYS) tx.put(key, round + (round < 3 ? PADDING : ''));
    });

  await writeAll(0);
  const seen: number[][] = [];
  const look = (map) => seen.push(KEYS.map((key) => map.get(key)?.value));
  const loading = db.liveMap({ prefix: 'key:', as: 'json', onChange: () => void loading.then(look) });
  const loaded = loading.then(look);
  for (let round = 1; round <= 12; round++) await writeAll(round);
  await loaded;
  await expect.poll(() => seen.at(-1)[0], { timeout: 60_000 }).toBe(12);
  expect(seen.filter((rounds) => new Set(rounds).size > 1)).toEqual([]);
});
