// Three nodes grow to nine, lose a zone, get it back and shrink again, under writes. The test prints the longest write
// gap and the Raft snapshots of each phase. Both depend on the machine, so it asserts neither.
import { isDeepStrictEqual } from 'node:util';
import { sleep } from 'nori-testkit';
import { NoriClient, type Version } from 'norikv-client';
import { expect, test } from 'vitest';
import { norikv } from '../cli/norikv.js';
import type { NodeProcess } from '../node-process.js';
import { withRetries } from './requests.js';
import { MANY_GROUPS, NO_BALLAST, ServerCluster } from './server-cluster.js';

/** Allows for a slow machine. */
const TIMEOUT_MS = 150_000;
const GROUPS = 24;
const SHARDS = 1024;
const REPLACE_AFTER_S = 15;
/** Each writes its own key. Together they reach nearly every group. */
const WRITERS = 48;
const WRITE_PAUSE_MS = 400;
const UNAVAILABLE = ['QUORUM_UNAVAILABLE', 'OUTCOME_UNKNOWN'];
const ZONE_C = [3, 6, 9];
const NEWEST = [7, 8, 9];
const ALL = [1, 2, 3, 4, 5, 6, ...NEWEST];

const metricOf = async ({ http }: NodeProcess, pattern: RegExp): Promise<number> => {
  const metrics = await (await fetch(`${http}/metrics`)).text();
  return [...metrics.matchAll(pattern)].reduce((sum, [, count]) => sum + Number(count), 0);
};

/** Each writer counts up with conditional writes, so a write that is lost or applied twice fails the next one. */
const startWriters = (db: NoriClient) => {
  const counts = new Array<number>(WRITERS).fill(0);
  let [isStopped, longestMs] = [false, 0];
  /** Elections can be slow on a busy machine. A write that has failed then may still be applied. */
  const advance = async (key: string, count: number, version: Version): Promise<Version> => {
    for (let isRetry = false; ; isRetry = true) {
      try {
        return (await db.put(key, String(count + 1), { ifVersion: version })).version;
      } catch (error) {
        if (!UNAVAILABLE.includes(error.code) && !(isRetry && error.code === 'VERSION_MISMATCH')) throw error;
      }
      const found = (await withRetries(() => db.get(key)))!;
      if (isDeepStrictEqual(found.version, version)) continue;
      expect(new TextDecoder().decode(found.value)).toBe(String(count + 1));
      return found.version;
    }
  };
  const write = async (writer: number): Promise<void> => {
    const key = `writer ${writer}`;
    for (let { version } = await withRetries(() => db.put(key, '0')); !isStopped; await sleep(WRITE_PAUSE_MS)) {
      const startMs = performance.now();
      version = await advance(key, counts[writer]!, version);
      counts[writer]!++;
      longestMs = Math.max(longestMs, performance.now() - startMs);
    }
  };
  const done = Promise.all(counts.map((_, writer) => write(writer)));
  done.catch(() => {});
  return {
    done,
    /** Resolves when every writer has had a write acknowledged, with the longest wait since the previous call. */
    async longestGapMs(): Promise<number> {
      const before = [...counts];
      while (counts.some((count, writer) => count === before[writer])) await Promise.race([sleep(50), done]);
      const gapMs = longestMs;
      longestMs = 0;
      return gapMs;
    },
    async stop(): Promise<readonly number[]> {
      isStopped = true;
      await done;
      return counts;
    },
  };
};

test('three nodes grow to nine, lose a zone and shrink again', { timeout: 4 * TIMEOUT_MS }, async () => {
  const args = [...MANY_GROUPS, ...NO_BALLAST, '--replace-after-s', String(REPLACE_AFTER_S)];
  const cluster = await ServerCluster.create({ nodes: 3, plain: true, newPorts: true, args });
  const launch = (number: number) => cluster.startNode(number, { args: ['--zone', 'abc'[(number - 1) % 3]!] });
  /** Waits until no group is moving, and the running nodes have equally many. */
  const untilEven = (): Promise<void> => {
    const numbers = cluster.runningNumbers;
    const share = (3 * SHARDS) / numbers.length;
    const areEven = async (): Promise<boolean> => {
      const view = await cluster.view(numbers[0]!);
      const shardsOn = (number: number): number =>
        view.replicas.filter((position) => view.stores[position - 1]!.nodeId === `n${number}`).length;
      const isEven = numbers.every((number) => Math.abs(shardsOn(number) - share) < SHARDS / GROUPS / 2);
      return isEven && view.replicas.length === 3 * SHARDS;
    };
    return cluster.until(`${numbers.length} nodes have equal shares`, areEven, TIMEOUT_MS);
  };
  /** By process, so that a restart counts from 0. */
  const installed = new Map<NodeProcess, number>();
  const newSnapshots = async (): Promise<number> => {
    let count = 0;
    for (const node of cluster.running) {
      const total = await metricOf(node, /^norikv_raft_snapshots_installed_total\{.*of="shard".*\} (\d+)$/gm);
      count += total - (installed.get(node) ?? 0);
      installed.set(node, total);
    }
    return count;
  };

  await Promise.all([1, 2, 3].map(launch));
  await using db = await NoriClient.connect({ endpoints: cluster.endpoints, timeoutMs: 60_000 });
  const writers = startWriters(db);
  await writers.longestGapMs();
  const phase = async (name: string, change: () => Promise<unknown>): Promise<void> => {
    const startMs = performance.now();
    await Promise.race([change().then(untilEven), writers.done]);
    const [gapMs, seconds] = [await writers.longestGapMs(), (performance.now() - startMs) / 1000];
    const figures = `longest write gap ${Math.round(gapMs)} ms, ${await newSnapshots()} snapshots`;
    process.stdout.write(`${name}: ${figures}, ${Math.round(seconds)} s\n`);
  };

  await phase('six nodes join', () => Promise.all(ALL.slice(3).map(launch)));
  await phase('a zone is lost', () => Promise.all(ZONE_C.map((number) => cluster.kill(number))));
  await phase('its nodes return one by one', async () => {
    for (const number of ZONE_C) await launch(number);
  });
  await phase('six nodes leave', async () => {
    const through = ['--endpoints', NEWEST.map((number) => cluster.rpc(number)).join(',')];
    const leave = async (number: number): Promise<void> => {
      const { exited } = cluster.node(number)!;
      expect(await norikv([...through, 'decommission', `n${number}`])).toMatchObject({ code: 0 });
      expect(await exited).toMatchObject({ code: 4 });
    };
    await Promise.all(ALL.slice(0, 6).map(leave));
  });

  const counts = await writers.stop();
  const found = await db.getMany(counts.map((_, writer) => `writer ${writer}`));
  expect(found.map((each) => Number(new TextDecoder().decode(each?.value)))).toEqual(counts);
  const checked = await norikv(['check', '--endpoints', cluster.endpoints.join(',')]);
  expect(checked).toMatchObject({ code: 0, text: expect.stringContaining('EQUAL') });
});
