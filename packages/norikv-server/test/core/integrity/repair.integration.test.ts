// The exchange between a repairing replica and its sources, on real stores in virtual time.

import { noopMeter } from 'nori-observe';
import { Rng } from 'nori-testkit';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { HeldSnapshot } from '../../../src/core/backup/held-snapshot.js';
import { ReplicaRepair } from '../../../src/core/integrity/repair.js';
import { RepairSlots } from '../../../src/core/integrity/repair-slots.js';
import { RepairSource } from '../../../src/core/integrity/repair-source.js';
import { sleep, within } from '../../../src/core/time/waiting.js';
import { FEATURE_LEVEL } from '../../../src/domain/cluster/features.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { NodeError } from '../../../src/domain/node-error.js';
import {
  decodeRepairOffer,
  decodeRepairStep,
  encodeRepairStep,
  type RepairStep,
} from '../../../src/domain/peer-calls/repair-step.js';
import { silentLogger } from '../../../src/ports/logger.js';
import type { PeerCalls } from '../../../src/ports/peer-calls.js';
import { ALONE, locatorOf } from '../fixture.js';
import { MIB, StoreCluster } from '../store-cluster.js';

const GROUP = asGroupId(1);
const HOSTS = ['n1', 'n2', 'n3'];
const KEY = Uint8Array.of(1);
const rng = new Rng(1);

let cluster: StoreCluster;
let repairs: Map<string, ReplicaRepair>;
let sources: Map<string, RepairSource>;
/** The calls that were made, and what happens before each is delivered. */
let steps: (RepairStep & { readonly to: string })[];
let beforeCall: (step: RepairStep, to: string) => unknown;

const startSource = (nodeId: string): void => {
  sources.get(nodeId)?.close();
  const source = new RepairSource({
    ...cluster.node(nodeId),
    featureLevel: () => FEATURE_LEVEL,
    isSuspect: (group) => repairs.get(nodeId)!.isSuspect(group),
    ...{ bytesPerSecond: MIB, clock: cluster.clock, random: () => rng.next(), meter: noopMeter },
  });
  sources.set(nodeId, source);
};

const calls: PeerCalls = {
  reachable: () => HOSTS,
  call: async (to, _method, body, timeoutMs) => {
    const step = decodeRepairStep(body);
    steps.push({ ...step, to });
    await beforeCall(step, to);
    const response = await within(cluster.clock, timeoutMs, sources.get(to)!.handle(body));
    if (response === undefined) throw new NodeError('DEADLINE_EXCEEDED', 'The call timed out.');
    return response;
  },
};

beforeEach(async () => {
  cluster = new StoreCluster(() => HOSTS);
  [repairs, sources, steps, beforeCall] = [new Map(), new Map(), [], () => {}];
  await cluster.start(...HOSTS);
  for (const nodeId of HOSTS) {
    const repair = new ReplicaRepair({
      ...cluster.node(nodeId),
      ...{ peers: { nodeId, membersOf: () => HOSTS }, calls, nowMs: () => cluster.clock.now() },
      ...{ clock: cluster.clock, meter: noopMeter, logger: silentLogger },
      leaders: locatorOf(ALONE, cluster.node(nodeId).log, cluster.clock),
    });
    repairs.set(nodeId, repair);
    startSource(nodeId);
  }
  await put(Uint8Array.of(7));
});

afterEach(async () => {
  for (const source of sources.values()) source.close();
  await cluster.complete(Promise.all(Array.from(repairs.values(), (repair) => repair.close())));
  await cluster.close();
});

const until = async (isDone: () => boolean): Promise<void> => {
  for (let waitedMs = 0; !isDone(); waitedMs += 50) {
    expect(waitedMs).toBeLessThan(60_000);
    await cluster.pass(50);
  }
};

const put = async (value: Uint8Array, key = KEY): Promise<void> => {
  const write = cluster.put(GROUP, value, Number.POSITIVE_INFINITY, key);
  await until(() => write.outcome !== 'pending');
  expect(write.outcome).toBe('written');
  await cluster.pass(500);
};

const valueOn = (nodeId: string): number | undefined => cluster.node(nodeId).store.storage.get(GROUP, KEY)?.value[0];
const status = () => repairs.get('n3')!.status();
const opened = (): string[] => steps.flatMap(({ kind, to }) => (kind === 'open' ? to : []));
const ask = (to: string, step: RepairStep) => cluster.complete(sources.get(to)!.handle(encodeRepairStep(step)));

/** Changes the key on n3 behind the log's back, and requests the repair. */
const rebuildDiverged = (from?: readonly string[]): void => {
  const { storage } = cluster.node('n3').store;
  storage.stagePut(GROUP, KEY, Uint8Array.of(0), 1, 1, 0);
  storage.commit();
  repairs.get('n3')!.rebuild(GROUP, from);
};

const repaired = async (): Promise<void> => {
  await until(() => status().repaired === 1);
  expect([valueOn('n3'), status().damaged]).toEqual([valueOn('n1'), []]);
};

test.each([
  ['a follower', undefined, 'n2'],
  ['the given nodes only', ['n1'], 'n1'],
])('a diverged replica is rebuilt from %s', async (_, from, source) => {
  const { diverged } = cluster.node('n3').store.damage;
  rebuildDiverged(from);
  expect([...diverged]).toEqual([GROUP]);
  await repaired();
  expect([...diverged]).toEqual([]);
  expect(opened()).toEqual([source]);
});

test('a replica that halts although no table is known to be corrupt is rebuilt', async () => {
  vi.spyOn(cluster.node('n3').store.applier, 'applyAll').mockImplementationOnce(() => {
    throw new NodeError('CORRUPTION', 'A stored value cannot be decoded.');
  });
  await put(Uint8Array.of(8));
  await repaired();
  expect(valueOn('n3')).toBe(8);
});

test('a diverged replica is no source, and gives up leadership', async () => {
  repairs.get('n1')!.setDiverged(GROUP, true);
  repairs.get('n2')!.setDiverged(GROUP, true);
  await until(() => cluster.node('n3').store.leads(GROUP));
  rebuildDiverged();
  await until(() => status().damaged[0]?.state === 'no_copy');
  repairs.get('n1')!.setDiverged(GROUP, false);
  await repaired();
  expect(opened()).toEqual(['n1']);
});

test('a copy keeps to the rate limit, and entries committed meanwhile are applied afterwards', async () => {
  for (let i = 0; i < 3; i++) await put(rng.bytes(MIB), Uint8Array.of(2, i));
  const startedMs = cluster.clock.monotonic();
  rebuildDiverged();
  await until(() => opened().length > 0);
  await put(Uint8Array.of(8));
  expect(valueOn('n3')).toBe(0);
  await until(() => valueOn('n3') === 8);
  await repaired();
  expect(cluster.clock.monotonic() - startedMs).toBeGreaterThanOrEqual(3_000);
});

test('a copy whose source restarts is repeated from another node', async () => {
  beforeCall = ({ kind }, to) => kind === 'read' && to === 'n2' && startSource('n2');
  rebuildDiverged();
  await repaired();
  expect(opened()).toEqual(['n2', 'n1']);
});

test('a repair completes although its source takes longer for a read than the first timeout', async () => {
  const { read } = HeldSnapshot.prototype;
  const slowRead = vi.spyOn(HeldSnapshot.prototype, 'read').mockImplementation(async function (...args) {
    await sleep(cluster.clock, 45_000);
    return read.apply(this, args);
  });
  onTestFinished(() => slowRead.mockRestore());
  rebuildDiverged(['n2']);
  await cluster.pass(60_000);
  await repaired();
  expect(opened()).toEqual(['n2', 'n2']);
});

test('a repair survives a late duplicate of every call', async () => {
  await put(rng.bytes(MIB), Uint8Array.of(2));
  const repeat = (step: RepairStep, to: string) => sources.get(to)!.handle(encodeRepairStep(step));
  beforeCall = (step, to) => cluster.clock.setTimer(100, () => void repeat(step, to).catch(() => {}));
  rebuildDiverged();
  await repaired();
});

test('a repair waits for disk space, and deletes nothing meanwhile', async () => {
  await put(rng.bytes(MIB), Uint8Array.of(2));
  const fault = cluster
    .disk('n3')
    .inject({ on: 'write', path: /snapshots/, code: 'IO_NO_SPACE', times: Number.POSITIVE_INFINITY });
  rebuildDiverged();
  await until(() => status().damaged[0]!.reason.includes('the disk is full'));
  expect(valueOn('n3')).toBe(0);
  fault.remove();
  await repaired();
});

test('a repair ends without a trace when its replica leaves the node', async () => {
  const { log, store } = cluster.node('n3');
  let retiring: Promise<void> | undefined;
  beforeCall = ({ kind }) => kind === 'read' && (retiring ??= log.retire(GROUP));
  rebuildDiverged();
  await until(() => retiring !== undefined && status().damaged.length === 0);
  await cluster.pass(2_000);
  expect([status().repaired, store.isActive(GROUP), store.damage.of(GROUP)]).toEqual([0, false, undefined]);
});

describe('a table that is corrupted between its creation and its installation', () => {
  const VALUE = new Uint8Array(2_000).fill(8);
  const storage = () => cluster.node('n3').store.storage;
  const flush = (nodeId = 'n3'): Promise<void> => cluster.complete(cluster.node(nodeId).store.storage.flush());
  const tableCount = (): number =>
    storage()
      .stats()
      .levelTables.reduce((sum, tables) => sum + tables, 0);
  let failure: Error | undefined;

  beforeEach(() => {
    failure = undefined;
    void cluster.node('n3').log.failed.then((error) => {
      failure = error;
    });
  });

  /** Flips a bit in a new table of n3, after `skipped` others, when it is synced. Its `path` is then set. */
  const corruptNewTable = (part: 'footer' | 'data', skipped = 0): { path?: string } => {
    const fs = cluster.disk('n3');
    const corrupted: { path?: string } = {};
    let left = skipped;
    fs.onOperation = async ({ kind, path }) => {
      if (kind !== 'datasync' || !/^\/tables\/\d+\.sst$/.test(path) || left-- !== 0) return;
      const offset = part === 'data' ? 500 : (await fs.stat(path))!.sizeBytes - 20;
      const file = fs.openSync(path, 'write');
      const byte = new Uint8Array(1);
      await file.read(byte, offset);
      file.writeSync(Uint8Array.of(byte[0]! ^ 1), offset);
      await file.close();
      corrupted.path = path;
    };
    return corrupted;
  };

  test('fails its flush, which is repeated from the memtable', async () => {
    const corrupted = corruptNewTable('footer');
    await expect(flush()).rejects.toMatchObject({ code: 'LSM_CORRUPT_TABLE' });
    expect([tableCount(), valueOn('n3')]).toEqual([0, 7]);
    await until(() => tableCount() === 1);
    expect([valueOn('n3'), status().damaged, status().repaired, failure]).toEqual([7, [], 0, undefined]);
    expect(await cluster.disk('n3').stat(corrupted.path!)).toBeDefined();
    await cluster.restart('n3');
    expect([valueOn('n3'), await cluster.disk('n3').stat(corrupted.path!)]).toEqual([7, undefined]);
  });

  test('fails its compaction, which is repeated from its inputs', async () => {
    const L0_TRIGGER = 8;
    const corrupted = corruptNewTable('footer', L0_TRIGGER);
    for (let i = 1; i <= L0_TRIGGER; i++) {
      await put(Uint8Array.of(i));
      await flush();
    }
    await until(() => corrupted.path !== undefined);
    await cluster.pass(100);
    expect([tableCount(), valueOn('n3')]).toEqual([L0_TRIGGER, L0_TRIGGER]);
    await until(() => tableCount() < L0_TRIGGER);
    expect([valueOn('n3'), status().damaged, status().repaired, failure]).toEqual([L0_TRIGGER, [], 0, undefined]);
  });

  test('is installed if only a data block is corrupt, and is repaired once it is read', async () => {
    await put(VALUE);
    corruptNewTable('data');
    await flush();
    expect(() => valueOn('n3')).toThrow(expect.objectContaining({ code: 'CORRUPTION' }));
    await repaired();
    expect([valueOn('n3'), failure]).toEqual([8, undefined]);
  });

  test('fails the copy of a repair, which starts over', async () => {
    corruptNewTable('footer');
    rebuildDiverged();
    await repaired();
    expect([opened().length, failure]).toEqual([2, undefined]);
  });

  test.each([
    ['belongs to a Raft snapshot', 0],
    ['is flushed for a Raft snapshot', 1],
  ])('stops the node if it %s, and the node catches up after a restart', async (_, skipped) => {
    const others = ['n1', 'n2'];
    for (const other of others) cluster.network.disconnect('n3', other);
    await put(VALUE);
    // The others give up on n3, and truncate their logs.
    await cluster.pass(320_000);
    for (const other of others) await flush(other);
    await cluster.pass(20_000);
    const corrupted = corruptNewTable('footer', skipped);
    for (const other of others) cluster.network.reconnect('n3', other);
    await until(() => failure !== undefined || valueOn('n3') !== 7);
    expect(valueOn('n3')).toBe(7);
    expect(failure?.message).toMatch(/\.sst/);
    expect(corrupted.path).toBeDefined();
    await cluster.restart('n3');
    await until(() => valueOn('n3') === 8);
    expect(storage().integrity.damage()).toEqual([]);
  });
});

test('a source limits its sessions, expires abandoned ones, and refuses an index that it lacks', async () => {
  const open = async (indexMin = 0) => decodeRepairOffer(await ask('n2', { kind: 'open', group: GROUP, indexMin }));
  expect(await open(1_000)).toEqual({ kind: 'behind' });
  const first = await open();
  for (let i = 1; i < 8; i++) await open();
  expect(await open()).toEqual({ kind: 'busy' });
  await cluster.pass(30_000);
  expect([first.kind, (await open()).kind]).toEqual(['ready', 'ready']);
  const session = first.kind === 'ready' ? first.session : 0;
  await expect(ask('n2', { kind: 'read', session, offset: 0 })).rejects.toMatchObject({ code: 'UNAVAILABLE' });
});

test('copies wait for a slot in order, and a cancelled one takes none', async () => {
  const slots = new RepairSlots(1);
  const cancel = new AbortController();
  const events: string[] = [];
  const copy = (name: string, signal = new AbortController().signal) =>
    slots.run(signal, async () => {
      events.push(name);
      await new Promise<void>((resolve) => cluster.clock.setTimer(10, resolve));
      events.push('done');
    });
  const copies = Promise.allSettled([copy('a'), copy('b', cancel.signal), copy('c')]);
  cancel.abort();
  await cluster.complete(copies);
  expect(events).toEqual(['a', 'done', 'c', 'done']);
});
