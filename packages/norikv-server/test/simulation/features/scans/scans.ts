// Scan workloads and their oracles: paged scans are complete and ordered, and a page shows an atomic batch whole.

import type { Rng } from 'nori-testkit';
import type { ReadConsistency } from '../../../../src/ports/kv.js';
import type { Caller } from '../../clients/caller.js';
import type { ScanOutput } from '../../clients/requesters.js';
import { GENERAL_FAULTS, someFaults } from '../../faults/faults.js';
import type { Simulation } from '../../runner/simulation.js';
import type { Fault, Feature } from '../feature.js';
import { describeScan, type Paging, SCAN_OUTPUTS, scanAll } from './paging.js';
import { fillAndDeletePrefix } from './prefixes.js';

const CONSISTENCIES: readonly ReadConsistency[] = ['stale_ok', 'lease', 'linearizable'];
const FIXED_PREFIX = 'fixed ';
const FIXED_KEYS = 36;
const LARGE_BYTES = 200 * 1024;
const BURST_SCANNERS = 6;

const drawOutput = (rng: Rng): ScanOutput => (rng.chance(0.4) ? 'entries' : rng.pick(SCAN_OUTPUTS));

/**
 * Writes keys that never change again, with deleted and expiring keys between them. They are in the tables of all
 * replicas afterwards, so even a stale scan must return every one.
 */
const writeFixedKeys = async (sim: Simulation, rng: Rng): Promise<ReadonlyMap<string, string>> => {
  const fixed = new Map<string, string>();
  const writes = Array.from({ length: FIXED_KEYS }, async (_, i) => {
    const caller = sim.newCaller('forwarded');
    const key = `${FIXED_PREFIX}${String(i).padStart(2, '0')}`;
    const isLarge = sim.profile.has.largeValues && rng.chance(0.3);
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
const scanFixedKeys = async (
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
    output: drawOutput(rng),
  };
  const scanned = await scanAll(sim, caller, paging);
  if (scanned === undefined) return;
  const { seen, count } = scanned;
  const expected = [...fixed].filter(([key]) => key.startsWith(paging.prefix));
  if (paging.output === 'count') {
    // An expiring key may follow each fixed one. prefixes.ts checks exact counts.
    if (count >= expected.length && count <= 2 * expected.length) return;
    throw new Error(`${describeScan(paging)} returned ${count} for ${expected.length} fixed keys`);
  }
  const found = new Map(seen.map(({ key, value }) => [key, value]));
  for (const [key, value] of expected) {
    if (found.get(key) === (paging.output === 'keys' ? '' : value)) continue;
    throw new Error(`${describeScan(paging)} ${found.has(key) ? 'returned a wrong value for' : 'skipped'} ${key}`);
  }
  const stray = seen.find(({ key }) => !key.startsWith(paging.prefix) || !fixed.has(key.replace(/\+$/, '')));
  if (stray !== undefined) throw new Error(`${describeScan(paging)} returned ${stray.key}`);
};

/** Scans keys that are being written, and adds each one, present or absent, to the history as a read. */
const scanLiveKeys = async (sim: Simulation, caller: Caller, rng: Rng): Promise<void> => {
  const output = drawOutput(rng);
  const paging = {
    // A count says which keys exist only if its prefix has a single one.
    prefix: rng.pick(output === 'count' ? sim.families[rng.int(2)]! : ['{s', '{s0}', '{s1}']),
    output,
    consistency: rng.pick(['lease', 'linearizable'] as const),
    reverse: rng.chance(0.5),
    limit: rng.pick([3, 20, 200]),
  };
  const callAt = caller.nowMs();
  const scanned = await scanAll(sim, caller, paging);
  if (scanned === undefined) return;
  const { seen, count } = scanned;
  if (output === 'count' && count > 1) throw new Error(`${describeScan(paging)} returned ${count}`);
  sim.count(`${output} in the history`);
  const found = new Map(seen.map((entry) => [entry.key, entry]));
  for (const key of sim.families.flat()) {
    if (!key.startsWith(paging.prefix)) continue;
    // Tokens are opaque, so an absent key is attributed to the whole scan rather than to one page.
    const entry = found.get(key);
    const interval = [entry?.callAt ?? callAt, entry?.returnAt ?? caller.nowMs()] as const;
    const isPresent = output === 'count' ? count > 0 : entry !== undefined;
    if (isPresent && output !== 'entries') caller.recordPresence(key, ...interval);
    else caller.recordRead(key, entry?.value, ...interval);
  }
};

/**
 * Replaces a lease and its two companions in one batch, at about the time when the previous lease expires, and scans
 * their hash tag concurrently. @throws Error when a page mixes two batches
 */
const scanDuringBatch = async (sim: Simulation, caller: Caller, rng: Rng, round: number): Promise<void> => {
  const prefix = `{batch ${caller.name}}`;
  const ttlMs = rng.range(20, 300);
  const value = `round ${round}`;
  const puts = [
    { key: `${prefix}holder`, value },
    { key: `${prefix}lease`, value, ttlMs },
    { key: `${prefix}owner`, value },
  ];
  const scan = async (): Promise<void> => {
    const consistency = rng.pick(CONSISTENCIES);
    const paging: Paging = { prefix, consistency, reverse: rng.chance(0.5), output: 'entries', limit: 10 };
    await sim.pause(rng.next() * 5);
    const page = await caller.send({ kind: 'scan', key: prefix, ...paging, token: new Uint8Array(0) });
    if (page.kind !== 'page' || page.nextToken.length > 0 || page.entries.length === 0) return;
    const companions = page.entries.filter(({ key }) => key !== `${prefix}lease`);
    if (companions.length === 2 && new Set(page.entries.map((entry) => entry.value)).size === 1) return;
    throw new Error(`${describeScan(paging)} returned part of a batch: ${JSON.stringify(page.entries)}`);
  };
  await Promise.all([caller.send({ kind: 'batch', key: prefix, puts }), scan(), scan()]);
  await sim.pause(ttlMs + rng.range(-10, 200));
};

/** The keys that scans must return, with their values. */
const fixedKeys = new WeakMap<Simulation, ReadonlyMap<string, string>>();

/** Many scans meet short pauses and late messages, so they hedge their reads, and two nodes serve the same group. */
const scansHedged: Fault = async (sim, rng) => {
  let isOver = false;
  const scanOften = async (caller: Caller, own: Rng): Promise<void> => {
    while (!isOver) await Promise.all([scanFixedKeys(sim, caller, own, fixedKeys.get(sim)!), sim.pause(50)]);
  };
  for (let i = 0; i < BURST_SCANNERS; i++) sim.background(scanOften(sim.newCaller('forwarded'), rng.fork()));
  await Promise.all([GENERAL_FAULTS.paused(sim, rng.fork()), GENERAL_FAULTS.jitter(sim, rng.fork())]);
  isOver = true;
};

export const scans: Feature = {
  kind: 'workload',
  weight: 1.5,
  workloads: {
    scan: {
      callers: ['forwarded', 'forwarded', 'forwarded'],
      async step(sim, caller, rng) {
        if (rng.chance(0.6)) await scanFixedKeys(sim, caller, rng, fixedKeys.get(sim)!);
        else await scanLiveKeys(sim, caller, rng);
        await sim.pause(rng.next() * 3 * sim.profile.restMs);
      },
    },
    prefix: { callers: ['sdk'], writes: true, step: fillAndDeletePrefix },
    batch: { callers: ['forwarded'], step: scanDuringBatch },
  },
  faults: [{ scansHedged, ...someFaults('jitter', 'paused', 'slowLink', 'slowDisk') }],
  attach: (sim, rng) => ({ fill: async () => fixedKeys.set(sim, await writeFixedKeys(sim, rng)) }),
  events: {
    common: ['exact entries checked', 'exact keys checked', 'exact count checked', 'prefix deleted'],
    rare: ['entries in the history', 'keys in the history', 'count in the history'],
  },
};
