// Servers that hold all keys of the `cluster`, `placement` and `transactions` suites.
import { setTimeout as sleep } from 'node:timers/promises';
import { generate } from './generate.mjs';
import { sharedCluster, storeOf, untilIdle, withVariant } from './variants.mjs';

const PRELOAD = { task: 'write-all', operation: 'put', callers: 512 };
/** Time for the flushes and compactions of the preload to finish. */
const SETTLE_MS_PER_MB = 30;

/** The part of a job that describes the data. */
export const dataOf = ({ keys, valueBytes }) => ({ keys, valueBytes });

const preload = (variant, { endpoints, servers }, plan) =>
  generate(storeOf(variant), { ...dataOf(plan), ...PRELOAD, endpoints }, servers);

/** Runs `use(cluster)` on new servers. */
export const withCluster = (variant, nodes, plan, use) =>
  withVariant(variant, { ...plan, nodes }, async (cluster) => {
    await preload(variant, cluster, plan);
    await sleep((plan.keys * plan.valueBytes * SETTLE_MS_PER_MB) / 1e6);
    return use(cluster);
  });

/** The same for a workload that leaves the servers healthy, so that the next one can use them. */
export const withReusableCluster = async (variant, nodes, plan, use) => {
  const cluster = await sharedCluster(variant, { ...plan, nodes }, (empty) => preload(variant, empty, plan));
  await untilIdle();
  return use(cluster);
};
