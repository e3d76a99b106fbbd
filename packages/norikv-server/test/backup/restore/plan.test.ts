// Plans, their files, and the shares that nodes restore from them.
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, roundsFromEnv, seedFromEnv } from 'nori-testkit';
import { isSuccessorClusterId } from 'norikv-protocol';
import { afterAll, describe, expect, test } from 'vitest';
import { AtomicFile } from '../../../src/adapters/storage/atomic-file.js';
import { openDataDir } from '../../../src/adapters/storage/data-dir.js';
import { metaConfigOf, placeReplicas, workersOf, zonesOf } from '../../../src/backup/restore/initial-cluster.js';
import { clusterIdOf, decodePlan, encodePlan } from '../../../src/backup/restore/plan-file.js';
import { compareSettings, parseMembers } from '../../../src/cli/restore/members.js';
import { loadConfig } from '../../../src/config/load.js';
import { IdentityGuard } from '../../../src/core/cluster/identity-guard.js';
import { mixedRestoreError } from '../../../src/core/cluster/mixed-restore.js';
import { MetaGroup } from '../../../src/core/meta/meta-group.js';
import { decodeCapabilities } from '../../../src/domain/cluster/capabilities.js';
import { FEATURE_LEVEL } from '../../../src/domain/cluster/features.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';
import { planChanges } from '../../../src/domain/cluster/placement-plan.js';
import { UserTable } from '../../../src/domain/users/user-table.js';
import { incrementOf, txnOf } from '../../core/txns.js';
import {
  DATA_DIR,
  nodesOf,
  openRestored,
  planOf,
  restore,
  restoreAll,
  SourceGroups,
  START_MS,
} from './source-groups.js';

const SEED = seedFromEnv();
const HOUR_MS = 3_600_000;
const MIB = 1024 * 1024;
const SIX = nodesOf('n1=a,n2=b,n3=c,n4=a,n5=b,n6=c');
const GOLDEN = new URL('./golden/restore-plan-1', import.meta.url);

const source = await SourceGroups.open(24);
afterAll(() => source.storage.close());
for (let i = 0; i < 96; i++) {
  await source.put(`key ${i}`, 'value', { ttlMs: i % 2 === 0 ? 0 : 1.5 * HOUR_MS });
  if (i === 60) for (const group of source.machines.keys()) await source.snapshot(group);
}
const change = { kind: 'add', name: 'app', isAdmin: true, grants: [], tokens: [] } as const;
source.users = source.users.apply({ expectedRevision: 0, changeId: 7, change }) as UserTable;

const clockAt = (nowMs: number) => ({ ...systemClock, now: () => nowMs });
const metaOf = async (fs: MemoryFileSystem): Promise<MetaState> =>
  (await MetaGroup.open(new AtomicFile(fs, `${DATA_DIR}/store-0/meta`), systemClock)).state;
const stateOf = (nodes: ReturnType<typeof nodesOf>, groupCount: number): MetaState => {
  const settings = { shardCount: 1024, groupCount, replicationFactor: Math.min(3, nodes.length), protocolVersion: 1 };
  const cluster = {
    members: nodes.flatMap(workersOf),
    zoneOf: zonesOf(nodes),
    capabilities: decodeCapabilities('1+supports.11.level.3'),
  };
  const layout = placeReplicas(nodes, groupCount);
  return MetaState.restored(settings, { ...cluster, layout }, { users: UserTable.EMPTY, level: 3 }, 3);
};

describe('the shares of a plan', () => {
  test.each([
    { members: SIX, groupCount: 24 },
    { members: nodesOf('n1:2,n2:3,n3,n4'), groupCount: 72 },
    { members: nodesOf('n1:2,n2'), groupCount: 1 },
  ])('are equal as $groupCount groups, with clocks an hour apart (rule 4)', async ({ members, groupCount }) => {
    // The cut lies in the future of some nodes, and keys expire between their clocks.
    const reader = source.reader({ timeMs: START_MS + 2 * HOUR_MS });
    const plan = await planOf(reader, { members, groupCount, nowMs: START_MS + HOUR_MS });
    const { rows, disks } = await restoreAll(reader, plan, (at) => ({ clock: clockAt(START_MS + (at % 3) * HOUR_MS) }));
    const whole = new MemoryFileSystem();
    await restore(whole, source.reader());
    await using expected = await openRestored(whole);
    expect([rows, Object.keys(rows).length]).toEqual([expected.rows(), 96]);
    const state = await metaOf(disks.get('n1')!);
    expect([[...state.users.users.keys()], state.zoneOf('n2')]).toEqual([['app'], members[1]!.zone]);
    expect(state.level).toBe(FEATURE_LEVEL);
  });

  test('all have the level that only one group of a recovery needs', async () => {
    await using small = await SourceGroups.open(4);
    await small.write({ identity: undefined, operations: [], txn: txnOf({ writes: [incrementOf('n')] }) });
    const reader = small.reader({ kind: 'recovery', featureLevel: 3 });
    const { disks } = await restoreAll(reader, await planOf(reader, { members: SIX }));
    expect((await metaOf(disks.get('n6')!)).level).toBe(FEATURE_LEVEL);
  });

  test('owe no event for an expired key, which the compactions of only some nodes may have dropped', async () => {
    await using small = await SourceGroups.open(1);
    await small.put('a', 'one');
    const [[group, machine]] = small.machines;
    Object.assign(machine, { recordsEffects: true, expiriesSince: 1, timeMs: START_MS + 5000 });
    await small.snapshot(group);
    expect(machine.horizonMs).toBe(START_MS);
    const fs = new MemoryFileSystem();
    await restore(fs, small.reader());
    await using restored = await openRestored(fs);
    expect(restored.machines.get(group)!.horizonMs).toBe(START_MS + 5000);
  });

  test('with workers can be restored again after a power failure', async () => {
    const reader = source.reader();
    const plan = await planOf(reader, { members: nodesOf('n1:3,n2,n3'), groupCount: 3 });
    const fs = new MemoryFileSystem();
    let crashed!: MemoryFileSystem;
    await restore(fs, reader, { plan, beforeCommit: async () => void (crashed = fs.crash(new Rng(SEED))) });
    await expect(openDataDir({ fs: crashed, dir: DATA_DIR, nodeId: 'n1', nowMs: 0 })).rejects.toThrow(
      'was interrupted',
    );
    const { rows } = await restoreAll(reader, plan, (at) => (at === 0 ? { fs: crashed } : {}));
    expect(Object.keys(rows)).toHaveLength(96);
  });

  test('are placed so that the cluster moves no replica or leader, and survives the loss of a zone', () => {
    const rng = new Rng(SEED);
    for (let round = 0; round < 60; round++) {
      const [count, zones, workers] = [1 + rng.int(9), rng.pick([0, 2, 3, 4]), rng.pick([1, 1, 4])];
      const nodes = Array.from({ length: count }, (_, at) => {
        return { id: `n${at}`, zone: zones === 0 ? '' : `z${at % zones}`, workers: 1 + rng.int(workers) };
      });
      const state = stateOf(nodes, rng.pick([1, 5, 24, 72]));
      const context = `NORI_SEED=${SEED}: ${JSON.stringify(nodes)}`;
      expect(
        planChanges(state, () => 'up', 8),
        context,
      ).toEqual([]);
      const { voters } = metaConfigOf(state);
      const voting = [...state.nodes.values()].filter(({ number }) => voters.includes(number));
      if (zones < 3 || count < 3) continue;
      for (const ids of [
        voting.map(({ id }) => id),
        ...state.groups.map((each) => each.replicas.map((r) => r.nodeId)),
      ]) {
        const inZone = (id: string): number => ids.filter((other) => state.zoneOf(other) === state.zoneOf(id)).length;
        expect(2 * Math.max(...ids.map(inZone)), context).toBeLessThan(ids.length);
      }
    }
  });
});

describe('a node refuses a plan, and leaves nothing', async () => {
  const reader = source.reader();
  const plan = await planOf(reader, { members: SIX, nowMs: START_MS });
  const clock = clockAt(START_MS);
  const large = source.reader({
    featureLevel: 11,
    groups: new Map([...reader.backup.groups].map(([group, each]) => [group, { ...each, snapshotBytes: 16 * MIB }])),
  });
  let asked = 0;

  test.each([
    ['for a node that it lacks', { nodeId: 'n7' }, /n7 is not in the plan, whose members are n1, n2.* this node\. If/],
    ['after a day', { clock: clockAt(START_MS + 24 * HOUR_MS + 1) }, /24 hours old/],
    ['from the future', { clock: clockAt(START_MS - 25 * HOUR_MS) }, /25 hours ahead/],
    ['of another release', { plan: { ...plan, release: '0.0.1+level.3' } }, /written by norikv 0.0.1/],
    ['with the backup of another cluster', { reader: source.reader({ clusterId: 'bb' }) }, /b1 is of cluster bb/],
    ['with other users', { reader: source.reader({ users: UserTable.EMPTY.encode() }) }, /has other contents/],
    ['with other groups', { reader: large }, /has other contents/],
    ['that it has run before', { wasRestored: async () => true }, /n1 has already been restored/],
    ['that another machine completes meanwhile', { wasRestored: async () => asked++ > 0 }, /already been restored/],
  ])('%s', async (_, more, message) => {
    const fs = new MemoryFileSystem();
    const refusal = { code: 'RESTORE_REFUSED', message: expect.stringMatching(message) };
    await expect(restore(fs, reader, { plan, clock, ...more })).rejects.toMatchObject(refusal);
    expect(await fs.readdir('/')).toEqual([]);
  });

  test('without room for its share, a further group and compactions', async () => {
    const fs = new MemoryFileSystem({ capacityBytes: 200 * MIB });
    const restoring = restore(fs, large, { plan: await planOf(large, { members: SIX }) });
    await expect(restoring).rejects.toThrow(/The share of n1 in backup b1 needs 257 MiB .* has 200 MiB free/);
    expect(fs.stats().bytesWritten).toBe(0);
  });

  test('in a directory that has a share already', async () => {
    const fs = new MemoryFileSystem();
    await restore(fs, reader, { plan, clock });
    const { mutations } = fs.stats();
    await expect(restore(fs, reader, { plan, clock })).rejects.toThrow(/already holds node n1 .* Start the node/);
    await expect(restore(fs, reader, { plan, clock, nodeId: 'n2' })).rejects.toThrow(/node n1 .* Check --node-id/);
    expect(fs.stats().mutations).toBe(mutations);
  });
});

describe('a plan file', async () => {
  const members = nodesOf('db1=east:2,db2=west,db3=north');
  const plan = await planOf(source.reader(), { members, groupCount: 4, replaces: true, nowMs: START_MS });
  const text = `${JSON.stringify(encodePlan(plan), undefined, 2)}\n`;
  const decode = (saved: string | Buffer) => decodePlan(Buffer.from(saved), 'plan.json');

  // NORI_UPDATE_GOLDEN=restore-plan-1 writes the file if it is missing.
  test('of format 1 keeps its bytes, its cluster ID and its digest of the backup', () => {
    if (process.env.NORI_UPDATE_GOLDEN === 'restore-plan-1' && !existsSync(GOLDEN)) {
      mkdirSync(new URL('.', GOLDEN), { recursive: true });
      writeFileSync(GOLDEN, text);
    }
    const golden = readFileSync(GOLDEN, 'utf8');
    const found = decode(golden);
    expect(found).toMatchObject({ members, backup: plan.backup, term: START_MS / 1000, replaces: true });
    expect(`${JSON.stringify(encodePlan(found), undefined, 2)}\n`).toBe(golden);
    expect(clusterIdOf(found)).toBe(`${JSON.parse(golden).sha256.slice(0, 12)}aaab${'a'.repeat(16)}`);
  });

  test('of format 2 keeps its bytes, and succeeds the newest cluster', () => {
    const golden = readFileSync(new URL('restore-plan-2', GOLDEN), 'utf8');
    const found = decode(golden);
    expect(`${JSON.stringify(encodePlan(found), undefined, 2)}\n`).toBe(golden);
    expect(clusterIdOf(found)).toBe(`${JSON.parse(golden).sha256.slice(0, 12)}aaad${'a'.repeat(16)}`);
  });

  test('of format 3 keeps its bytes, and names the backup of its users', () => {
    const file = new URL('restore-plan-3', GOLDEN);
    if (process.env.NORI_UPDATE_GOLDEN === 'restore-plan-3' && !existsSync(file)) writeFileSync(file, text);
    const golden = readFileSync(file, 'utf8');
    const found = decode(golden);
    expect(found.users).toEqual(plan.users);
    expect(`${JSON.stringify(encodePlan(found), undefined, 2)}\n`).toBe(golden);
  });

  test('gives a cluster ID that no other plan has (rule 4)', () => {
    const others = [{ nonce: '0'.repeat(32) }, { term: 5 }, { groups: plan.groups.toReversed() }, { replaces: false }];
    const ids = [plan, ...others.map((other) => ({ ...plan, ...other }))].map(clusterIdOf);
    expect(new Set(ids).size).toBe(5);
    expect(ids.map((id) => isSuccessorClusterId(id, plan.backup.clusterId))).toEqual([true, true, true, true, false]);
  });

  test.each([
    ['a byte order mark and CRLF', `\ufeff${text.replaceAll('\n', '\r\n')}`],
    ['other key order', JSON.stringify(Object.fromEntries(Object.entries(JSON.parse(text)).reverse()))],
    ['an escaped plus', text.replace('+', '\\u002B')],
  ])('may be saved with %s', (_, saved) => expect(decode(saved)).toEqual(plan));

  test.each([
    ['', 'is empty'],
    [Buffer.from(`\ufeff${text}`, 'utf16le'), 'is not UTF-8'],
    [text.slice(0, -9), 'cut off'],
    [`Using the latest backup\n${text}`, 'other text around the plan'],
    ['node-id: db1', 'is not a restore plan'],
    ['{"sha256":"00"}', 'is not a restore plan'],
    [text.replace('"restorePlan": 3', '"restorePlan": 4'), 'has plan format 4'],
    [text.replaceAll('db3', 'db4'), 'was edited'],
    [text.replace('{', '{"note": 1,'), 'was edited'],
    [JSON.stringify(encodePlan({ ...plan, groups: [['db1', 'db1~1', 'db2']] })), 'on different members'],
    [JSON.stringify(encodePlan({ ...plan, members: [] })), 'is malformed'],
  ])('is refused if it is bad (case %#)', (saved, message) => expect(() => decode(saved)).toThrow(message));

  test('with any byte changed is refused, or is the same plan', () => {
    const rng = new Rng(SEED);
    for (let round = roundsFromEnv(500, 20_000); round > 0; round--) {
      const bytes = Buffer.from(text);
      bytes[rng.int(bytes.length)] = rng.int(rng.pick([128, 256]));
      let found = plan;
      try {
        found = decode(bytes);
      } catch (error) {
        expect(error, `NORI_SEED=${SEED}`).toMatchObject({ code: 'RESTORE_REFUSED' });
      }
      expect(found, `NORI_SEED=${SEED}`).toEqual(plan);
    }
  });
});

describe('--members', () => {
  test.each(['a=east:2,b', ' "a = east : 2, b," ', '\ufeffa=east:2\r\nb\r\n'])('accepts %j', (text) => {
    const members = [{ id: 'a', zone: 'east', workers: 2 }];
    expect(parseMembers(text, 3)).toEqual([...members, { id: 'b', zone: '', workers: 3 }]);
  });

  test.each([
    ['', 'list 1 to'],
    ['a b c', 'separate them with commas'],
    ['a=,b', '"a=" is not valid'],
    ['a~1', 'is not valid'],
    ['a:7447', 'not addresses'],
    ['a:0', 'must end in 1 to 72'],
    ['a,b,a=east', 'a is listed twice'],
    ['a:40,b:40', '80 workers together'],
  ])('refuses %j', (text, message) => expect(() => parseMembers(text, 1)).toThrow(message));

  test("is compared with a node's own settings", async () => {
    const compare = async (flags: object, member: string) =>
      compareSettings(await loadConfig({ flags, env: {}, readText: async () => '' }), nodesOf(member)[0]!);
    expect([await compare({}, 'n1=a:2'), await compare({ zone: 'a' }, 'n1=a')]).toEqual([[], []]);
    expect(await compare({ zone: 'a' }, 'n1')).toEqual([expect.stringContaining('which the plan lacks')]);
    await expect(compare({ zone: 'b' }, 'n1=a')).rejects.toThrow('zone a for node n1, but --zone sets b');
    await expect(compare({ workers: 1 }, 'n1:2')).rejects.toThrow('workers 2 for node n1, but --workers sets 1');
    expect(() => parseMembers('a:2,b', undefined)).toThrow('workers is auto');
  });
});

test('a restored node gives up only before its first start, and unless most running members have its plan', () => {
  const state = stateOf(nodesOf('n1,n2,n3'), 3);
  const errorWith = (own: string[], foreign: string[]) => {
    const seen = new Map(own.map((id) => [id, { presence: 'alive' }]));
    const foreignNodes = foreign.map((nodeId) => ({ nodeId, descriptor: { clusterId: 'bb' } }));
    return mixedRestoreError({ nodeId: 'n1', descriptor: { clusterId: 'aa' }, seen, foreignNodes }, state)?.message;
  };
  expect(errorWith([], ['n2', 'n3'])).toContain('into cluster aa, but other members of its plan belong to another: n2');
  expect(errorWith([], ['n2'])).toContain('n2 to bb');
  expect([errorWith([], []), errorWith([], ['x']), errorWith(['n2'], ['n2', 'n3'])]).toEqual(
    new Array(3).fill(undefined),
  );
  state.apply({ type: 'register', node: { ...state.nodes.get('n1')!, incarnation: 'log.1.a' } }, 4);
  expect(errorWith([], ['n2', 'n3'])).toBeUndefined();
});

test('a restored node exits at the first refusal of its log, even if it has found a leader among the others', () => {
  const state = stateOf(nodesOf('n1,n2,n3'), 3);
  const codes: string[] = [];
  const guard = new IdentityGuard({ nodeId: 'n1', clock: systemClock, state: () => state });
  const peers = { connected: () => ['n2'], metaLeader: () => 'n2', gossipAddressOf: () => 'n3:7449' };
  guard.attach({ ...peers, fail: ({ code }) => codes.push(code) });
  guard.onOutdated('n3', 'log.1.a');
  expect(codes).toEqual(['DATA_OUTDATED']);
});
