// Scan workloads and their oracles: paged scans are complete and ordered, and a page shows an atomic batch whole.
import type { Rng } from 'nori-testkit';
import type { ReadConsistency } from '../../src/ports/kv.js';
import type { Caller } from './caller.js';
import type { Simulation } from './simulation.js';

const CONSISTENCIES: readonly ReadConsistency[] = ['stale_ok', 'lease', 'linearizable'];
const FIXED_PREFIX = 'fixed ';
const FIXED_KEYS = 36;
const LARGE_BYTES = 200 * 1024;
/** More pages than this mean that the scan makes no progress. */
const PAGES_MAX = 1000;

interface Paging {
  readonly prefix: string;
  readonly consistency: ReadConsistency;
  readonly reverse: boolean;
  readonly limit: number;
}

/** A key and the virtual time at which its page was requested. */
interface Seen {
  readonly key: string;
  readonly value: string;
  readonly callAt: number;
  readonly returnAt: number;
}

const describe = ({ prefix, consistency, reverse, limit }: Paging): string =>
  `The ${reverse ? 'reverse' : 'forward'} ${consistency} scan of "${prefix}" with limit ${limit}`;

/** Follows the tokens to the end, each page through any node. Undefined: a page could not be read. */
const scanAll = async (sim: Simulation, caller: Caller, paging: Paging): Promise<Seen[] | undefined> => {
  const seen: Seen[] = [];
  let token: Uint8Array = new Uint8Array(0);
  for (let pages = 0; pages < PAGES_MAX; pages++) {
    const callAt = caller.nowMs();
    const page = await caller.send({ kind: 'scan', key: paging.prefix, ...paging, token });
    if (page.kind !== 'page') return undefined;
    if (page.entries.length > paging.limit) throw new Error(`${describe(paging)} exceeded its limit`);
    for (const { key, value } of page.entries) {
      const last = seen.at(-1)?.key;
      if (last !== undefined && (paging.reverse ? key >= last : key <= last)) {
        throw new Error(`${describe(paging)} returned ${key} after ${last}`);
      }
      seen.push({ key, value, callAt, returnAt: caller.nowMs() });
    }
    token = page.nextToken;
    if (token.length === 0) return seen;
    if (sim.isOver) return undefined;
  }
  throw new Error(`${describe(paging)} did not end after ${PAGES_MAX} pages`);
};

/**
 * Writes keys that never change again, with deleted and expiring keys between them. They are in the tables of all
 * replicas afterwards, so even a stale scan must return every one.
 */
export const writeFixedKeys = async (sim: Simulation, rng: Rng): Promise<ReadonlyMap<string, string>> => {
  const fixed = new Map<string, string>();
  const writes = Array.from({ length: FIXED_KEYS }, async (_, i) => {
    const caller = sim.newCaller('forwarded');
    const key = `${FIXED_PREFIX}${String(i).padStart(2, '0')}`;
    const isLarge = sim.profile.hasLargeValues === true && rng.chance(0.3);
    const value = `${i}${'.'.repeat(rng.int(isLarge ? LARGE_BYTES : rng.pick([10, 10, 4000])))}`;
    fixed.set(key, value);
    await caller.sendUntilDone({ kind: 'put', key, value });
    if (rng.chance(0.5)) return;
    await caller.sendUntilDone({ kind: 'put', key: `${key}+`, value: '', ttlMs: rng.range(1, 5000) });
    if (rng.chance(0.4)) await caller.sendUntilDone({ kind: 'delete', key: `${key}+` });
  });
  await Promise.all(writes);
  await sim.converge([...fixed.keys()]);
  await Promise.all(sim.nodes.map((node) => node.flush()));
  return fixed;
};

/** @throws Error unless the scan returns exactly the fixed keys */
export const scanFixedKeys = async (
  sim: Simulation,
  caller: Caller,
  rng: Rng,
  fixed: ReadonlyMap<string, string>,
): Promise<void> => {
  const paging = {
    prefix: rng.chance(0.7) ? `${FIXED_PREFIX}${rng.int(3)}` : FIXED_PREFIX,
    // Several nodes may serve one group in a stale scan, and short pages end at many places.
    consistency: rng.chance(0.5) ? 'stale_ok' : rng.pick(CONSISTENCIES),
    reverse: rng.chance(0.5),
    limit: rng.pick([1, 1, 1, 1, 2, 3, 7, 200]),
  };
  const seen = await scanAll(sim, caller, paging);
  if (seen === undefined) return;
  const found = new Map(seen.map(({ key, value }) => [key, value]));
  for (const [key, value] of fixed) {
    if (!key.startsWith(paging.prefix) || found.get(key) === value) continue;
    throw new Error(`${describe(paging)} ${found.has(key) ? 'returned a wrong value for' : 'skipped'} ${key}`);
  }
  const stray = seen.find(({ key }) => !key.startsWith(paging.prefix) || !fixed.has(key.replace(/\+$/, '')));
  if (stray !== undefined) throw new Error(`${describe(paging)} returned ${stray.key}`);
};

/** Scans keys that are being written, and adds each one, present or absent, to the history as a read. */
export const scanLiveKeys = async (sim: Simulation, caller: Caller, rng: Rng): Promise<void> => {
  const paging = {
    prefix: rng.pick(['{s', '{s0}', '{s1}']),
    consistency: rng.pick(['lease', 'linearizable'] as const),
    reverse: rng.chance(0.5),
    limit: rng.pick([3, 20, 200]),
  };
  const callAt = caller.nowMs();
  const seen = await scanAll(sim, caller, paging);
  if (seen === undefined) return;
  const found = new Map(seen.map((entry) => [entry.key, entry]));
  for (const key of sim.families.flat()) {
    if (!key.startsWith(paging.prefix)) continue;
    // Tokens are opaque, so an absent key is attributed to the whole scan rather than to one page.
    const entry = found.get(key);
    caller.recordRead(key, entry?.value, entry?.callAt ?? callAt, entry?.returnAt ?? caller.nowMs());
  }
};

/**
 * Replaces a lease and its two companions in one batch, at about the time when the previous lease expires, and scans
 * their hash tag concurrently. @throws Error when a page mixes two batches
 */
export const scanDuringBatch = async (sim: Simulation, caller: Caller, rng: Rng, round: number): Promise<void> => {
  const prefix = `{batch ${caller.name}}`;
  const ttlMs = rng.range(20, 300);
  const value = `round ${round}`;
  const puts = [
    { key: `${prefix}holder`, value },
    { key: `${prefix}lease`, value, ttlMs },
    { key: `${prefix}owner`, value },
  ];
  const scan = async (): Promise<void> => {
    const paging = { prefix, consistency: rng.pick(CONSISTENCIES), reverse: rng.chance(0.5), limit: 10 };
    await sim.pause(rng.next() * 5);
    const page = await caller.send({ kind: 'scan', key: prefix, ...paging, token: new Uint8Array(0) });
    if (page.kind !== 'page' || page.nextToken.length > 0 || page.entries.length === 0) return;
    const companions = page.entries.filter(({ key }) => key !== `${prefix}lease`);
    if (companions.length === 2 && new Set(page.entries.map((entry) => entry.value)).size === 1) return;
    throw new Error(`${describe(paging)} returned part of a batch: ${JSON.stringify(page.entries)}`);
  };
  await Promise.all([caller.send({ kind: 'batch', key: prefix, puts }), scan(), scan()]);
  await sim.pause(ttlMs + rng.range(-10, 200));
};
