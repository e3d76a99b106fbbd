// Times a stale `getMany` of the Node.js client, which reaches each node through a proxy that adds a delay.
import { FaultProxy } from 'nori-testkit';
import { median } from '../median.mjs';
import { inRounds } from '../runner/compare.mjs';
import { connectClient, ROOTS } from './client.mjs';
import { freePorts } from './servers.mjs';
import { withVariant } from './variants.mjs';

/** @typedef {import('../runner/rows.mjs').Plan} Plan */

export const STALE_KEYS = 200;
const KEYS = Array.from({ length: STALE_KEYS }, (_, i) => `key ${i}`);
const LOCAL_MS = 2;

/** @type {(db: import('norikv-client').NoriClient, durationMs: number) => Promise<number>} */
const medianMs = async (db, durationMs) => {
  const times = [];
  for (const endMs = performance.now() + durationMs; performance.now() < endMs;) {
    const startMs = performance.now();
    await db.getMany(KEYS, { consistency: 'stale_ok' });
    times.push(performance.now() - startMs);
  }
  return median(times);
};

/**
 * In the variant `regions`, only one node is beside the client. In `local`, all are.
 * @type {(plan: Plan, near: 'leader' | 'follower') => Promise<import('../runner/compare.mjs').Runs>}
 */
export const staleGetsInRegions = async (plan, near) => {
  const proxies = {};
  for (const [at, port] of (await freePorts(plan.nodes)).entries()) {
    proxies[`n${at + 1}`] = Object.assign(await FaultProxy.open(), { target: `127.0.0.1:${port}` });
  }
  const endpoints = Object.values(proxies).map(({ address }) => address);
  const flagsOf = (name) => [`--rpc-addr=${proxies[name].target}`, `--rpc-advertise=${proxies[name].address}`];
  const measure = async (cluster, variant) => {
    const leader = (await cluster.leader()).name;
    const beside = Object.keys(proxies).find((name) => (name === leader) === (near === 'leader'));
    for (const [name, proxy] of Object.entries(proxies)) {
      proxy.link().delayMs = (variant === 'local' || name === beside ? LOCAL_MS : plan.roundTripMs) / 2;
    }
    const db = await connectClient(endpoints, ROOTS.get(cluster.endpoints[0]));
    try {
      await Promise.all(KEYS.map((key) => db.put(key, new Uint8Array(plan.valueBytes))));
      await medianMs(db, plan.windowMs);
      return { p50Ms: await medianMs(db, plan.windowMs) };
    } finally {
      await db.close();
    }
  };
  return withVariant('nori', { ...plan, flagsOf }, (cluster) =>
    inRounds(plan, (variant) => measure(cluster, variant)),
  ).finally(() => Promise.all(Object.values(proxies).map((proxy) => proxy.close())));
};
