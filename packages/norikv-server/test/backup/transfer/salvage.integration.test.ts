// A salvage of real stores with corrupt tables, through the service's messages and in virtual time.
import { noopMeter } from 'nori-observe';
import { Rng } from 'nori-testkit';
import { afterEach, expect, test, vi } from 'vitest';
import { relayedMember, serveRelay } from '../../../src/adapters/backup/peer-relay.js';
import { Salvage, type SalvageGap } from '../../../src/backup/transfer/salvage.js';
import { BackupService } from '../../../src/core/backup/backup-service.js';
import { ReplicaReader } from '../../../src/core/backup/replica-reader.js';
import { ReplicaReservations } from '../../../src/core/backup/replica-reservations.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { silentLogger } from '../../../src/ports/logger.js';
import { StoreCluster } from '../../core/store-cluster.js';

const rng = new Rng(1);
const keyAt = (i: number): string => `k${String(i).padStart(3, '0')}`;
const KEYS = Array.from({ length: 30 }, (_, i) => keyAt(i));

let cluster: StoreCluster;
let hosts: string[];
let groups: number[];
/** The acknowledged values, as hex. */
let model: Map<string, string>;
let beforeCall: (nodeId: string, isRead: boolean) => void;

afterEach(() => cluster.close());

const storeOf = (nodeId: string) => cluster.node(nodeId).store;
const flush = () => cluster.complete(Promise.all(hosts.map((nodeId) => storeOf(nodeId).storage.flush())));

/** By default, each value fills a block. */
const put = async (keys: string[], { group = 1, bytes = 20_000 } = {}): Promise<void> => {
  const writes = keys.map((key) => {
    const value = Buffer.from(rng.bytes(bytes));
    model.set(key, value.toString('hex'));
    return cluster.put(group, value, Number.POSITIVE_INFINITY, Buffer.from(key));
  });
  while (writes.some(({ outcome }) => outcome === 'pending')) await cluster.pass(50);
  expect(writes.every(({ outcome }) => outcome === 'written')).toBe(true);
  await cluster.pass(500);
};

const start = async (count: number, groupIds = [1]): Promise<void> => {
  [hosts, groups, model, beforeCall] = [['n1', 'n2', 'n3'].slice(0, count), groupIds, new Map(), () => {}];
  cluster = new StoreCluster(() => hosts);
  await cluster.start(...hosts);
  await put(KEYS);
  await flush();
};

/** Flips a byte of the key's present value, and returns its table. */
const damage = async (nodeId: string, key: string): Promise<string> => {
  const fs = cluster.disk(nodeId);
  for (const name of (await fs.readdir('/tables')).filter((each) => each.endsWith('.sst'))) {
    const file = fs.openSync(`/tables/${name}`, 'write');
    const bytes = Buffer.alloc(file.sizeSync());
    file.readSync(bytes, 0);
    const at = bytes.indexOf(model.get(key)!.slice(64, 128), 0, 'hex');
    if (at >= 0) file.writeSync(Uint8Array.of(bytes[at]! ^ 1), at);
    file.closeSync();
    if (at >= 0) return `/tables/${name}`;
  }
  throw new Error(`${key} is in no table of ${nodeId}`);
};

const memberOf = (nodeId: string) => {
  const { clock } = cluster;
  const deps = { ...cluster.node(nodeId), clock, nowMs: () => clock.now(), meter: noopMeter, logger: silentLogger };
  const descriptorOf = () => ({ replicas: hosts.map((host) => ({ nodeId: host })) });
  const state = { groups, epoch: 1, nodes: new Map(), groupIds: () => groups, descriptorOf };
  const service = new BackupService(nodeId);
  service.open({
    ...{ reader: new ReplicaReader(deps), reservations: new ReplicaReservations(deps), fence: {} },
    ...{ meta: { state, users: { encode: () => new Uint8Array(0) } }, peers: { initialMembersOf: () => hosts } },
    ...{ isLayoutOutdated: () => false, metaConfig: () => undefined, connected: () => [], clientP99Ms: () => 0 },
  });
  const call = async (_to: string, _method: number, body: Uint8Array): Promise<Uint8Array> => {
    beforeCall(nodeId, Buffer.from(body).includes('ReadReplica'));
    return serveRelay(service.local)(body);
  };
  return relayedMember({ reachable: () => hosts, call }, nodeId);
};

const covers = ({ start, end }: SalvageGap, key: string): boolean =>
  Buffer.from(key).compare(start) >= 0 && (end === undefined || Buffer.from(key).compare(end) < 0);

/** Also checks that no key is repeated, and that a gap accounts for each missing or wrong one. */
const salvage = async (prefix = '') => {
  const source = { layout: async () => ({ members: hosts, groupCount: groups.length }), node: memberOf };
  const reader = await cluster.complete(Salvage.begin(source, cluster.clock));
  const rows = new Map<string, { value: string; expiresAtMs: number }>();
  const read = async (): Promise<void> => {
    for await (const { key, value, expiresAtMs } of reader.rows(Buffer.from(prefix))) {
      expect(rows.has(`${Buffer.from(key)}`)).toBe(false);
      rows.set(`${Buffer.from(key)}`, { value: Buffer.from(value).toString('hex'), expiresAtMs });
    }
  };
  await cluster.complete(read());
  const { gaps } = reader;
  const missing = [...model.keys()].filter((key) => key.startsWith(prefix) && !rows.has(key));
  const wrong = [...rows].flatMap(([key, { value }]) => (model.get(key) === value ? [] : key));
  expect(missing.filter((key) => !gaps.some((gap) => covers(gap, key)))).toEqual([]);
  expect(wrong.filter((key) => !gaps.some((gap) => gap.kind === 'outdated' && covers(gap, key)))).toEqual([]);
  return { rows, missing, wrong, gaps };
};

const fail = (nodeIds: string[], code: NodeError['code'] = 'UNAVAILABLE'): void => {
  beforeCall = (nodeId, isRead) => {
    if (nodeIds.includes(nodeId) && (isRead || code === 'UNAVAILABLE')) throw new NodeError(code, 'It is down.');
  };
};

const halt = (nodeId: string): void =>
  void vi.spyOn(storeOf(nodeId).applier, 'applyAll').mockImplementation(() => {
    throw new NodeError('CORRUPTION', 'A stored value is unreadable.');
  });

test('saves every key if one node is lost and the others have different bad blocks', async () => {
  await start(3);
  await put(['large1', 'large2', 'large3'], { bytes: 600_000 });
  for (const i of [0, 7, 8, 20]) await damage('n1', keyAt(i));
  for (const i of [1, 9, 29]) await damage('n2', keyAt(i));
  fail(['n3']);
  expect(await salvage()).toMatchObject({ missing: [], gaps: [] });
});

test.each([1, 3])('lists the blocks that are bad on all of %i nodes, and joins adjacent ones', async (count) => {
  await start(count);
  const lost = [0, 11, 12, 13, 29].map(keyAt);
  for (const nodeId of hosts) for (const key of lost) await damage(nodeId, key);
  const { missing, gaps } = await salvage();
  expect(missing).toEqual(lost);
  expect(gaps.map((gap) => KEYS.filter((key) => covers(gap, key)).length)).toEqual([1, 3, 1]);
  expect(await salvage('k005')).toMatchObject({ rows: { size: 1 }, gaps: [] });
  const bounds = { start: Buffer.from('k012'), end: new TextEncoder().encode('k013') };
  expect(await salvage('k012')).toMatchObject({ rows: { size: 0 }, gaps: [bounds] });
});

test.each(['bad block', 'missing table'])(
  'a %s reveals no older value, and hides no newer (rule 12)',
  async (fault) => {
    await start(1);
    await put(['k005', 'k015', 'k025'], { bytes: 100 });
    storeOf('n1').storage.stageDelete(1, Buffer.from('k010'));
    storeOf('n1').storage.commit();
    model.delete('k010');
    await flush();
    const table = await damage('n1', 'k005');
    await put(['k015']);
    if (fault === 'missing table') {
      const fs = cluster.disk('n1').kill();
      await fs.unlink(table);
      await cluster.restart('n1', fs);
    }
    const { rows, missing, gaps } = await salvage();
    expect(gaps).toMatchObject([{ kind: 'unreadable', reason: 'n1 is damaged' }]);
    expect(['k004', 'k005', 'k010', 'k015', 'k026'].filter((key) => rows.has(key))).toEqual(['k004', 'k015', 'k026']);
    if (fault === 'bad block') expect(missing).toEqual(['k005', 'k025']);
  },
);

test('a block that spans two groups is a gap in each, and an unused group has none', async () => {
  await start(3, [1, 2, 3, 4]);
  await put(['z'], { bytes: 100 });
  await put(['a'], { group: 2, bytes: 100 });
  await flush();
  await put(['b'], { group: 2 });
  await put(['c'], { group: 4 });
  for (const nodeId of hosts) await damage(nodeId, 'z');
  expect(await salvage()).toMatchObject({ missing: ['z', 'a'], gaps: [{ group: 1, end: undefined }, { group: 2 }] });
});

test('a minority vouches neither for its keys nor for an unused group', async () => {
  await start(3, [1, 2]);
  fail(['n1', 'n2']);
  const gaps = [{ reason: expect.stringContaining('too few replicas') }, { group: 2, kind: 'unreadable' }];
  expect(await salvage()).toMatchObject({ missing: [], gaps });
});

test('reads from a replica that is behind only what the others cannot, and lists it (rule 12)', async () => {
  await start(3);
  halt('n3');
  await put(['k005', 'k006']);
  await flush();
  for (const nodeId of ['n1', 'n2']) await damage(nodeId, 'k005');
  const gaps = [{ kind: 'outdated', reason: expect.stringContaining('read from n3') }];
  expect(await salvage()).toMatchObject({ missing: [], wrong: ['k005'], gaps });
});

test('lists a whole group whose responding replicas have unapplied entries', async () => {
  await start(3);
  for (const nodeId of ['n2', 'n3']) halt(nodeId);
  await put(['k005']);
  fail(['n1']);
  expect(await salvage()).toMatchObject({ wrong: ['k005'], gaps: [{ start: { length: 0 }, end: undefined }] });
});

test.each([
  ['is emptied', () => cluster.complete(storeOf('n3').storage.snapshots.empty(1, Uint8Array.of(1))), /n3 has no data/],
  ['has diverged', () => storeOf('n3').damage.diverged.add(1), /n3 has diverged/],
])('a replica that %s fills no gap', async (_, prepare, reason) => {
  await start(3);
  for (const nodeId of ['n1', 'n2']) await damage(nodeId, 'k005');
  await prepare();
  const gaps = [{ kind: 'unreadable', reason: expect.stringMatching(reason) }];
  expect(await salvage()).toMatchObject({ missing: ['k005'], gaps });
});

test('fails if no member can be read, or the cluster is split meanwhile', async () => {
  await start(1);
  fail(hosts);
  await expect(salvage()).rejects.toThrow('It is down');
  beforeCall = (_, isRead) => isRead && groups.push(2);
  await expect(salvage()).rejects.toThrow('After a split');
});

test('lists a key that an unresolved transaction writes', async () => {
  await start(1);
  const writes = [{ kind: 'delete', key: Buffer.from('k005'), value: new Uint8Array(0) }];
  vi.spyOn(storeOf('n1').tableOf(1)!, 'parts', 'get').mockReturnValue(new Map([['attempt', { index: 2, writes }]]));
  const { gaps } = await salvage();
  expect(gaps.map((gap) => [gap.kind, ...KEYS.filter((key) => covers(gap, key))])).toEqual([['outdated', 'k005']]);
});

test('keeps expiries, and leaves out a key that has expired only by the clock', async () => {
  await start(1);
  const { storage } = storeOf('n1');
  const nowMs = cluster.clock.now();
  storage.stagePut(1, Buffer.from('ttl:gone'), Uint8Array.of(1), 2, 2, nowMs);
  storage.stagePut(1, Buffer.from('ttl:live'), Uint8Array.of(1), 2, 2, nowMs + 60_000);
  storage.commit();
  model.set('ttl:live', '01');
  expect([...(await salvage('ttl:')).rows]).toEqual([['ttl:live', { value: '01', expiresAtMs: nowMs + 60_000 }]]);
});
