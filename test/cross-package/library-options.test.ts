// Every public call of the libraries refuses an unknown option, and a condition, prefix or security setting without a
// value. The last test fails for an export or a method that is in none of the tables.
import { systemClock as clock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { workspacePackages } from '../support/workspace.js';
import { WITHOUT_OPTIONS } from './calls-without-options.js';

/** The exports of all entry points, by package. */
const exported = {};
for (const { folder, manifest } of workspacePackages().filter(({ folder }) => folder.startsWith('nori-'))) {
  const entries = Object.keys(manifest.exports).filter((entry) => !/package\.json|lsm-worker/.test(entry));
  const load = (entry) => import(`../../packages/${folder}/src/${entry.slice(2) || 'index'}.ts`);
  exported[folder.slice('nori-'.length)] = Object.assign({}, ...(await Promise.all(entries.map(load))));
}
const { io, wal, sstable, lsm, raft, swim, observe, testkit } = exported;

const fs = new MemoryFileSystem();
const random = () => 0.5;
const bytes = (text) => Buffer.from(text);
const K = bytes('k');
const PUT = { type: 'put', key: 'k', value: 'new' };
const fresh = { fs, dir: '/new' };
const newTable = { fs, path: '/new' };
const machine = { apply() {}, snapshot: () => [], restore() {} };
const newNode = { ...fresh, id: 'a', peers: { a: `127.0.0.1:${await testkit.freePort()}` }, machine };
const tcp = { nodeId: 'a', clusterId: 'c', incarnation: 'i', listen: '127.0.0.1:0', clock, random };
const member = { id: 'a', bind: '127.0.0.1:0' };
const pem = { ca: 'ca', cert: 'cert', key: 'key' };
const registry = new observe.MetricRegistry();
// Each exporter is refused before it uses this.
const url = '';
// biome-ignore lint/suspicious/noImplicitAnyLet: tests have no types
let db, space, log, table, writer, gossip, node, multi, group, storage;

beforeAll(async () => {
  db = await lsm.Lsm.open({ fs, dir: '/db' });
  space = await db.openKeyspace('space');
  for (const store of [db, space]) await store.put('k', 'old');
  log = await wal.Wal.open({ fs, dir: '/log' });
  await sstable.writeTable({ fs, path: '/table' }, [['k', 'old']]);
  table = await sstable.SSTableReader.open({ fs, path: '/table' });
  writer = await sstable.SSTableWriter.create({ fs, path: '/written' });
  gossip = await swim.Swim.start(member);
  const peers = { a: `127.0.0.1:${await testkit.freePort()}` };
  node = (await raft.RaftNode.open({ ...newNode, dir: '/node', peers })).on('warning', () => {});
  storage = await raft.WalStorage.open({ fs, dir: '/multi', nodeId: 'a', random });
  multi = await raft.MultiRaft.open({ nodeId: 'a', clock, random, storage, transport: new raft.TcpTransport(tcp) });
  const config = { voters: [1], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
  const stateMachine = { mark: { term: 1, index: 1, config }, apply: () => [], applied() {}, durableIndex: () => 1 };
  group = await multi.createGroup({ groupId: 1, replicaId: 1, stateMachine, peers: new Map(), bootstrap: true });
});

afterAll(async () => {
  const values = [await db.getString('k'), await space.getString('k')];
  await writer.abandon();
  for (const each of [db, log, table, gossip, node, multi, storage]) await each.close();
  expect([values, log.end - log.start < 100, await fs.stat('/new')]).toEqual([['old', 'old'], true, undefined]);
});

const rows = (owner, names, call) =>
  Object.fromEntries(names.split(' ').map((name) => [`${owner}.${name}`, (o) => call(name, o)]));
const inBoth = (calls) =>
  Object.fromEntries(
    Object.entries(calls).flatMap(([name, call]) => [
      [`lsm.KeyedStore.${name}`, (o) => call(db, o)],
      [`lsm.KeyedStore.${name} of a keyspace`, (o) => call(space, o)],
    ]),
  );
const methods = (names, call) =>
  Object.fromEntries(names.split(' ').map((name) => [name, (store, o) => call(store[name].bind(store), o)]));

// A row's title begins with the call. Its function passes `o` as options, or as a part of them.
const CONDITIONAL = inBoth({
  ...methods('put putJson', (call, o) => call('k', 'new', o)),
  delete: (store, o) => store.delete('k', o),
  'batch put': (store, o) => store.batch([{ ...PUT, ...o }]),
  'batch delete': (store, o) => store.batch([{ type: 'delete', key: 'k', ...o }]),
  'batch check': (store, o) => store.batch([{ type: 'check', key: 'k', ...o }, PUT]),
});

const DELETING = {
  ...inBoth({
    deleteRange: (store, o) => store.deleteRange({ gte: 'a', ...o }),
    'batch deleteRange': (store, o) => store.batch([{ type: 'deleteRange', gte: 'a', ...o }]),
    'ingest replace': (store, o) => store.ingest([], { replace: { gte: 'a', ...o } }),
  }),
};

const RANGED = {
  ...DELETING,
  ...inBoth({
    ...methods('scan scanSync keys keysSync cursor approximateSize sampleLiveShare', (call, o) => call(o)),
    freeableSize: (store, o) => store.freeableSize(o, 0),
    mergedCursor: (store, o) => store.mergedCursor([K], o),
    exportTables: (store, o) => store.exportTables('/new', o),
  }),
  'sstable.SSTableReader.entries': (o) => table.entries(o),
};

const WITH_DIR = {
  'lsm.Lsm.open': (o) => lsm.Lsm.open({ ...fresh, ...o }),
  'lsm.repair': (o) => lsm.repair({ ...fresh, ...o }),
  'wal.Wal.open': (o) => wal.Wal.open({ ...fresh, ...o }),
  ...rows('wal', 'readLog salvageLog', (name, o) => wal[name]({ ...fresh, ...o })),
  'raft.WalStorage.open': (o) => raft.WalStorage.open({ ...fresh, nodeId: 'a', random, ...o }),
};

const ENCRYPTING = {
  ...WITH_DIR,
  ...rows('sstable.SSTableWriter', 'create createSync', (name, o) =>
    sstable.SSTableWriter[name]({ ...newTable, ...o }),
  ),
  ...rows('sstable.SSTableReader', 'open openSync openDeferred', (name, o) =>
    sstable.SSTableReader[name]({ ...newTable, ...o }),
  ),
  'sstable.writeTable': (o) => sstable.writeTable({ ...newTable, ...o }, []),
};

const RAFT_NODE = rows('raft.RaftNode', 'open recover rewind', (name, o) => raft.RaftNode[name]({ ...newNode, ...o }));
const WITH_TLS = { ...RAFT_NODE, 'raft.TcpTransport': (o) => new raft.TcpTransport({ ...tcp, ...o }) };

const METERS = {
  MetricRegistry: registry,
  RecordingMeter: new observe.RecordingMeter(),
  InstanceMeter: new observe.InstanceMeter(registry),
};

const ALL = {
  ...CONDITIONAL,
  ...RANGED,
  ...ENCRYPTING,
  ...WITH_TLS,
  ...inBoth({
    ...methods('get getString getJson getSync getEntry readEntry getCachedEntry', (call, o) => call('k', o)),
    getMany: (store, o) => store.getMany(['k'], o),
    batch: (store, o) => store.batch([PUT], o),
    'deleteRange options': (store, o) => store.deleteRange({ gte: 'a' }, o),
    'scan after its range': (store, o) => store.scan({}, o),
    'approximateSize options': (store, o) => store.approximateSize({}, o),
    ingest: (store, o) => store.ingest([], o),
    snapshot: (store, o) => store.snapshot(o),
  }),
  ...rows('lsm.Lsm', 'openKeyspace keyspace dropKeyspace', (name, o) => db[name]('space', o)),
  ...rows('lsm.Lsm', 'compact scrub', (name, o) => db[name](o)),
  'lsm.Lsm.checkpoint': (o) => db.checkpoint('/new', o),
  'lsm.Lsm.apply': (o) => db.apply(new lsm.WriteBatch(), o),
  'lsm.Lsm.open expiry': (o) => lsm.Lsm.open({ ...fresh, expiry: o }),
  'lsm.Lsm.open compactionFilter': (o) => lsm.Lsm.open({ ...fresh, compactionFilter: o }),
  'lsm.Lsm.open after its options': (o) => lsm.Lsm.open(fresh, o),
  'lsm.WriteBatch.put': (o) => new lsm.WriteBatch().put(K, K, 0, o),
  'lsm.WriteBatch.delete': (o) => new lsm.WriteBatch().delete(K, o),
  'lsm.WriteBatch.deleteRange': (o) => new lsm.WriteBatch().deleteRange(K, K, o),
  'lsm.inlineExecutor': (o) => lsm.inlineExecutor(fs, o),

  'io.MemoryFileSystem': (o) => new io.MemoryFileSystem(o),
  'io.bytesByKey': (o) => io.bytesByKey(fs, '/db', o),

  'wal.Wal.append': (o) => log.append(new Uint8Array(100), o),
  'wal.Wal.appendBatch': (o) => log.appendBatch([new Uint8Array(100)], o),
  ...rows('wal.Wal', 'follow dropSegmentsBefore truncateFrom', (name, o) => log[name](0, o)),
  ...rows('wal.Wal', 'readFrom readBatches', (name, o) => log[name](0, o).next()),

  'sstable.BlockCache': (o) => new sstable.BlockCache({ bytesMax: 1, ...o }),
  'sstable.KeyFile.open': (o) => sstable.KeyFile.open({ ...newTable, table, ...o }),
  'sstable.buildKeyFile': (o) => sstable.buildKeyFile({ ...newTable, table, ...o }).next(),
  'sstable.SSTableWriter.create keyFile': (o) => sstable.SSTableWriter.create({ ...newTable, keyFile: o }),
  'sstable.SSTableWriter.put': (o) => writer.put('k', 'v', o),
  ...rows('sstable.SSTableReader', 'cursor verify', (name, o) => table[name](o)),

  ...rows('raft', 'RaftCore MemoryNodeNetwork', (name, o) => new raft[name](o)),
  'raft.RaftCore lease': (o) => new raft.RaftCore({ lease: o }),
  'raft.exactlyOnce': (o) => raft.exactlyOnce({}, o),
  'raft.MultiRaft.open': (o) => raft.MultiRaft.open(o),
  ...rows('raft.MultiRaft', 'createGroup createDriver', (name, o) => multi[name](o)),
  'raft.MultiRaft.setLeaderPenalties': (o) => multi.setLeaderPenalties(new Map(), o),
  ...rows('raft.RaftGroup', 'propose changeConfig', (name, o) => group[name](K, o)),
  'raft.RaftGroup.read': (o) => group.read(o),
  'raft.GroupHistory.pin': (o) => group.history.pin(1, o),
  'raft.TcpTransport tls': (o) => new raft.TcpTransport({ ...tcp, tls: { ...pem, ...o } }),
  'raft.TcpTransport.setCertificates': (o) => new raft.TcpTransport(tcp).setCertificates(o),
  'raft.RaftNode.open tls': (o) => raft.RaftNode.open({ ...newNode, tls: { ...pem, ...o } }),
  ...rows('raft.RaftNode', 'read snapshot close setCertificates', (name, o) => node[name](o)),
  ...rows('raft.RaftNode', 'propose removeMember transferLeadership backup', (name, o) => node[name]('/new', o)),
  'raft.RaftNode.addMember': (o) => node.addMember('b', newNode.peers.a, o),

  'swim.Swim.start': (o) => swim.Swim.start({ ...member, ...o }),
  'swim.Swim.start protocol': (o) => swim.Swim.start({ ...member, protocol: o }),
  'swim.Swim.start lifeguard': (o) => swim.Swim.start({ ...member, protocol: { lifeguard: o } }),
  'swim.Swim.join': (o) => gossip.join([], o),
  ...rows('swim', 'SwimCore Simulation', (name, o) => new swim[name](o)),
  'swim.Simulation network': (o) => new swim.Simulation({ network: o }),
  ...rows('swim', 'resolveProtocol measureDetection measureLoad measureSpread tryLifeguard', (name, o) =>
    swim[name](o),
  ),

  'observe.MetricRegistry': (o) => new observe.MetricRegistry(o),
  ...Object.assign(
    ...Object.entries(METERS).map(([owner, meter]) =>
      rows(`observe.${owner}`, 'counter gauge histogram', (name, o) => meter[name](name, {}, o)),
    ),
  ),
  'observe.openTelemetryMeter': (o) => observe.openTelemetryMeter({}).histogram('name', {}, o),
  'observe.promClientMeter': (o) => observe.promClientMeter({ register: {} }).histogram('name', {}, o),
  ...rows('observe', 'renderPrometheus renderOpenMetrics', (name, o) => observe[name](registry, o)),
  ...rows('observe', 'OtlpLogsExporter OtlpSpansExporter', (name, o) => new observe[name]({ url, ...o })),
  'observe.OtlpMetricsExporter': (o) => new observe.OtlpMetricsExporter(registry, { url, ...o }),
  'observe.OtlpLogsExporter tls': (o) => new observe.OtlpLogsExporter({ url, tls: o }),

  ...rows('testkit', 'SimulatedDisk SimulatedNetwork VirtualClock', (name, o) => new testkit[name](o)),
  ...rows('testkit', 'freePorts reservePorts', (name, o) => testkit[name](1, o)),
  ...rows('testkit', 'until eventually', (name, o) => testkit[name](() => true, o)),
  'testkit.FaultProxy.open': (o) => testkit.FaultProxy.open(o),
  'testkit.checkLinearizability': (o) => testkit.checkLinearizability(testkit.registerMap, [], o),
};

const refusals = (what, calls, name, values, message) =>
  describe(what, () =>
    test.each(Object.entries(calls))('%s', async (_, call) => {
      for (const value of values) await expect((async () => call({ [name]: value }))()).rejects.toThrow(message);
    }),
  );

const ABSENT = [undefined, null, ''];
refusals('an unknown option', ALL, 'dryRun', [true, undefined], 'has no option "dryRun"');
refusals('an absent ifVersion', CONDITIONAL, 'ifVersion', ABSENT, 'ifVersion');
refusals('an absent ifAbsent', CONDITIONAL, 'ifAbsent', ABSENT, 'ifAbsent');
refusals('an absent prefix', RANGED, 'prefix', [...ABSENT, new Uint8Array(0)], /prefix|bounds/);
refusals('an absent bound of a delete', DELETING, 'lt', [undefined, null], 'bound');
refusals('absent encryptionKeys', ENCRYPTING, 'encryptionKeys', [...ABSENT, []], 'encryptionKeys');
refusals('an absent dir', { ...WITH_DIR, ...RAFT_NODE }, 'dir', ABSENT, 'dir must be');
refusals('an absent tls', WITH_TLS, 'tls', [...ABSENT, {}, { ...pem, key: undefined }], 'tls');
refusals('absent keys', { 'Swim.start': ALL['swim.Swim.start'] }, 'keys', [...ABSENT, []], 'keys');

test('a duration with a fraction is rounded up', async () => {
  expect(swim.resolveProtocol({ probeIntervalMs: 2000 / 3, probeTimeoutMs: 100.1 })).toMatchObject({
    probeIntervalMs: 667,
    probeTimeoutMs: 101,
  });
  await (await wal.Wal.open({ fs, dir: '/fractions', syncIntervalMs: 0.5, slowSyncMs: 0.5, lockWaitMs: 0.5 })).close();
  const expiring = await db.openKeyspace('fractions', { ttlMs: 60_000.5 });
  await expiring.put('k', 'v');
  expect(Number.isInteger((await expiring.getEntry('k')).expiresAtMs)).toBe(true);
});

test('an empty prefix of a merged cursor, and an encrypted file system without keys, are refused', () => {
  expect(() => db.mergedCursor([bytes('')])).toThrow('is empty');
  expect(() => io.encryptedFileSystem(fs, undefined)).toThrow('undefined');
});

test('every export and method has a row, or is known to take no options', () => {
  const known = new Set(Object.keys(ALL).map((title) => title.split(' ')[0]));
  for (const [owner, names] of Object.entries(WITHOUT_OPTIONS)) {
    for (const name of names.trim().split(/\s+/)) known.add(`${owner}.${name}`);
  }
  const methodsOf = (holder) =>
    Object.entries(Object.getOwnPropertyDescriptors(holder ?? {}))
      .filter(([name, { value }]) => typeof value === 'function' && !/^(constructor$|_)/.test(name))
      .map(([name]) => name);
  const calls = Object.entries(exported).flatMap(([owner, exports]) =>
    Object.entries(exports)
      .filter(([, value]) => typeof value === 'function' && !(value.prototype instanceof Error))
      .flatMap(([name, value]) => [
        `${owner}.${name}`,
        ...[...methodsOf(value), ...methodsOf(value.prototype)].map((method) => `${owner}.${name}.${method}`),
      ]),
  );
  // NoriLevel follows abstract-level, which ignores unknown options.
  expect(calls.filter((call) => !known.has(call) && !call.startsWith('lsm.NoriLevel'))).toEqual([]);
});
