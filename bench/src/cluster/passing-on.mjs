// Measures the latency that forwarding adds, by sending each operation alternately to the key's leader and to another
// node.
import { loadKeyHasher } from 'norikv-protocol';
import { median } from '../median.mjs';
import { connectGrpc } from './grpc-calls.mjs';
import { keyAt, valuesOf } from './keys.mjs';
import { withCluster } from './preloaded.mjs';

const VALUE_BYTES = 100;
const KEYS = 1000;

/** Returns the index of the leader's node for each of the first `KEYS` keys. */
const leadersOf = async ({ endpoints, https }) => {
  const { shardLeaders, stores, shardCount } = await (await fetch(`${https[0]}/meta/cluster`)).json();
  const hasher = await loadKeyHasher();
  return Array.from({ length: KEYS }, (_, index) => {
    const leader = shardLeaders[hasher.shardOf(Buffer.from(keyAt(index)), shardCount)];
    return endpoints.indexOf(stores[leader - 1].address);
  });
};

/** Returns `{ addedMs, directMs, passedMs }`: medians for one caller on three nodes. */
export const passingOn = (operation) => (store, plan) =>
  withCluster(store, 3, { ...plan, valueBytes: VALUE_BYTES }, async (cluster) => {
    const leaders = await leadersOf(cluster);
    const drivers = await Promise.all(cluster.endpoints.map((endpoint) => connectGrpc({ endpoints: [endpoint] })));
    const [value] = valuesOf(1, VALUE_BYTES);
    const timed = async (at, key) => {
      const startMs = performance.now();
      await drivers[at][operation](key, value);
      return performance.now() - startMs;
    };
    const direct = [];
    const passed = [];
    const fromMs = performance.now() + plan.warmupS * 1000;
    const toMs = fromMs + plan.durationS * 1000;
    for (let turn = 0; performance.now() < toMs; turn++) {
      const key = Buffer.from(keyAt(turn % KEYS));
      const leader = leaders[turn % KEYS];
      const directMs = await timed(leader, key);
      const passedMs = await timed((leader + 1 + (turn % 2)) % drivers.length, key);
      if (performance.now() < fromMs) continue;
      direct.push(directMs);
      passed.push(passedMs);
    }
    for (const driver of drivers) driver.close();
    const [directMs, passedMs] = [median(direct), median(passed)];
    return { directMs, passedMs, addedMs: passedMs - directMs };
  });
