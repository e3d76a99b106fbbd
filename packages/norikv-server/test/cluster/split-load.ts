// `norikv split` on real nodes, while the Node.js SDK counts, transfers and keeps a live map.
import { expect } from 'vitest';
import { norikv } from '../cli/norikv.js';
import { withRetries } from './requests.js';
import type { ServerCluster } from './server-cluster.js';

const WAIT = { timeout: 60_000, interval: 20 };
const COUNTERS = Array.from({ length: 8 }, (_, i) => `counter ${i}`);

export const splitUnderLoad = async (cluster: ServerCluster, flags: readonly string[] = []): Promise<void> => {
  const db = await cluster.client({ timeoutMs: WAIT.timeout });
  const map = await withRetries(() => db.liveMap({ prefix: 'counter ', as: 'text' }));
  const addInCallback = (key) =>
    db.transact(async (tx) => {
      const [own, twin] = await Promise.all([key, `twin of ${key}`].map((each) => tx.getString(each)));
      expect(twin).toBe(own);
      for (const each of [key, `twin of ${key}`]) tx.put(each, String(Number(own ?? 0) + 1));
    });
  const counts = COUNTERS.map(() => 0);
  let isDone = false;
  const count = async (key, at) => {
    for (; !isDone; counts[at]++) await withRetries(() => (at % 2 === 0 ? db.increment(key) : addInCallback(key)));
  };
  const progress = () => {
    const before = [...counts];
    return expect.poll(() => counts.every((each, at) => each > before[at] + 2), WAIT).toBe(true);
  };
  const split = async () => {
    await progress();
    const { code, stderr } = await norikv(['split', ...flags], { env: cluster.commandEnv });
    expect(code, stderr).toBe(0);
    await progress();
  };
  await Promise.all([...COUNTERS.map(count), split()].map((work) => work.finally(() => (isDone = true))));

  const expected = counts.map(String);
  expect(await Promise.all(COUNTERS.map((key) => db.getString(key)))).toEqual(expected);
  await expect.poll(() => COUNTERS.map((key) => map.get(key)?.value), WAIT).toEqual(expected);
  expect(cluster.runningNumbers).toEqual(cluster.numbers);
};
