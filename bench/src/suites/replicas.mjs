import { setTimeout as sleep } from 'node:timers/promises';
import { connectClient } from '../cluster/client.mjs';
import { keysOfAllGroups } from '../cluster/keys.mjs';
import { load, VALUE_BYTES } from '../cluster/records.mjs';
import { setReplicas, withVariant } from '../cluster/variants.mjs';
import { Writers } from '../cluster/writers.mjs';
import { fineMilliseconds, seconds } from '../figures.mjs';
import { costRow, rateRow, zeroRow } from '../runner/rows.mjs';
import { goLoad } from '../sdks/rounds.mjs';

/** @typedef {import('../runner/rows.mjs').Workload} Workload */

/** Leaders are placed, and dropped replicas deleted, after the command has ended. */
const AFTERMATH_MS = 3000;

/** @type {(id: string, what: string, operation: string, callers: number) => Workload} */
const throughput = (id, what, operation, callers) => ({
  id,
  ...goLoad({ operation, callers }),
  rows: [rateRow(`${what}, ${callers} callers`)],
});

/** @type {(id: string, what: string, operation: string) => Workload} */
const latency = (id, what, operation) => ({
  id,
  ...goLoad({ operation: `${operation}-latency`, callers: 4, warmWith: operation }),
  rows: [costRow(`${what}, median`, 'p50Ms', fineMilliseconds)],
});

/** @type {(cluster: any, plan: any) => Promise<object>} Goes to five replicas and back, under puts. */
const raiseAndLower = async (cluster, { megabytes, callers }) => {
  const records = Math.ceil((megabytes * 1e6) / VALUE_BYTES);
  await load(cluster, records);
  const client = await connectClient(cluster.endpoints);
  const writers = new Writers(client, await keysOfAllGroups(), { records, callers });
  const change = async (factor) => {
    writers.longestGap = { fromMs: 0, toMs: 0 };
    const commandS = await setReplicas(cluster, factor);
    await sleep(AFTERMATH_MS);
    // A gap that is still open counts too.
    if (factor === 3) await writers.stop();
    return { commandS, gapS: (writers.longestGap.toMs - writers.longestGap.fromMs) / 1000 };
  };
  try {
    await sleep(AFTERMATH_MS);
    return { raise: await change(5), lower: await change(3), errors: writers.errors };
  } finally {
    await writers.stop();
    await client.close();
  }
};

/** @type {(groups: number, floor: number) => Workload} */
const change = (groups, floor) => ({
  id: `change-${groups}`,
  variants: ['nori', 'other'],
  measure: (variant, plan) => {
    const settings = { 'replication-groups': groups, ...plan.settings };
    return withVariant(variant, { ...plan, replicas: undefined, settings }, (cluster) => raiseAndLower(cluster, plan));
  },
  rows: [
    ...['raise', 'lower'].flatMap((step) => [
      costRow(
        `${step}, ${groups} ${groups === 1 ? 'group' : 'groups'}: longest write gap`,
        (result) => result[step].gapS,
        seconds,
        {
          floor,
          goal: floor / 2,
          summarize: (samples) => Math.max(...samples),
        },
      ),
      costRow('… duration of the command', (result) => result[step].commandS, seconds),
    ]),
    zeroRow('failed calls'),
  ],
});

/** @type {import('../runner/rows.mjs').Suite} */
export const replicas = {
  about: 'Five replicas beside five members of etcd, and the write gap while the factor changes',
  full: {
    rounds: 6,
    nodes: 5,
    replicas: 5,
    keys: 20_000,
    valueBytes: 1024,
    windowMs: 1500,
    warmupMs: 10_000,
    megabytes: 50,
    callers: 16,
  },
  quick: { rounds: 1, keys: 1000, windowMs: 300, warmupMs: 300, megabytes: 5 },
  workloads: [
    latency('put-1', "one caller's put", 'put'),
    throughput('put-64', 'puts', 'put', 64),
    throughput('put-512', 'puts', 'put', 512),
    latency('get-1', "one caller's get", 'get'),
    throughput('get-512', 'linearizable gets', 'get-linearizable', 512),
    change(1, 1),
    change(24, 3),
  ],
};
