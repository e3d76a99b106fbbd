// A replica that was removed from its group is deleted permanently, even if the node crashes meanwhile.
import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { MultiRaft, type PeerReceiver, type PeerTransport, type StateMachine } from 'nori-raft';
import { WalStorage } from 'nori-raft/wal-storage';
import { Rng, seedFromEnv } from 'nori-testkit';
import { afterEach, expect, test } from 'vitest';
import { noPeers } from '../../../src/adapters/raft/no-peers.js';
import { votersOnly } from '../../../src/domain/cluster/group-config.js';
import { type GroupId, META_GROUP } from '../../../src/domain/cluster/groups.js';
import { ByteWriter } from '../../../src/domain/codec/byte-writer.js';
import { encodeCommands } from '../../../src/domain/kv/command.js';
import { watchKeyStreams } from '../../key-streams.js';
import { type Fixture, get, openFixture, put, scanAll, utf8 } from '../fixture.js';

const KEYS = 60;

let fixture: Fixture | undefined;
afterEach(async () => {
  await fixture?.store.close({ flush: false }).catch(() => {});
  fixture = undefined;
});

const keysOf = async ({ node }: Fixture): Promise<string[]> =>
  (await scanAll(node, { consistency: 'stale_ok' })).map(([key]) => key);

test('retiring deletes the data of that group only, also across a restart', async () => {
  const fs = new MemoryFileSystem();
  fixture = await openFixture({ fs });
  for (let i = 0; i < KEYS; i++) await put(fixture.node, `key ${i}`, 'x');
  const groups = [...fixture.log.localReplicas()].map(({ group }) => group).filter((group) => group !== META_GROUP);
  const [gone, kept] = [groups.slice(0, 10), groups.slice(10)];
  const before = await keysOf(fixture);
  await Promise.all(gone.map((group) => fixture!.log.retire(group)));
  const after = await keysOf(fixture);
  expect([...fixture.store.activeGroups()].length).toBe(kept.length);
  expect(after.length).toBeLessThan(before.length);
  const lost = before.find((key) => !after.includes(key))!;
  // The read must fail, not report the key as absent.
  await expect(get(fixture.node, lost)).rejects.toMatchObject({
    code: expect.stringMatching(/NOT_LEADER|UNAVAILABLE/),
  });
  await fixture.store.close({ flush: true });
  fixture = await openFixture({ fs });
  expect(await keysOf(fixture)).toEqual(after);
  expect([...fixture.log.localReplicas()].map(({ group }) => group).sort()).toEqual(kept.sort());
});

test('a crash during retirement leaves each replica complete or absent', async () => {
  const seed = seedFromEnv();
  const rng = new Rng(seed);
  for (let round = 0; round < 20; round++) {
    const fs = new MemoryFileSystem();
    const keyStreams = round % 2 === 1 ? watchKeyStreams() : undefined;
    const first = await openFixture({ fs, keyStreams });
    for (let i = 0; i < KEYS; i++) await put(first.node, `key ${i}`, 'x');
    const before = await keysOf(first);
    const groups = [...first.log.localReplicas()].map(({ group }) => group).filter((group) => group !== META_GROUP);
    const retiring = groups.slice(0, 10).map((group) => first.log.retire(group).catch(() => {}));
    for (let turns = rng.int(60); turns > 0; turns--) await new Promise((resolve) => setImmediate(resolve));
    const after = fs.crash(rng);
    await Promise.all(retiring);
    await first.store.close({ flush: false }).catch(() => {});
    fixture = await openFixture({ fs: after, keyStreams });
    const held = new Set([...fixture.log.localReplicas()].map(({ group }) => group));
    expect([...fixture.store.activeGroups()].length, `seed ${seed}`).toBe(
      groups.filter((group) => held.has(group)).length,
    );
    const found = await keysOf(fixture);
    for (const key of before) {
      const isThere = found.includes(key);
      const value = await get(fixture.node, key).then(
        (result) => result?.value,
        () => 'no replica',
      );
      expect([isThere, value], `seed ${seed}, ${key}`).toEqual(isThere ? [true, 'x'] : [false, 'no replica']);
    }
    await fixture.store.close({ flush: false });
    fixture = undefined;
  }
});

test('a new replica of the same group starts empty, however soon it is created', async () => {
  const fs = new MemoryFileSystem();
  let replicaId = 1;
  const replicaIdOf = () => replicaId;
  fixture = await openFixture({ fs, replicaIdOf });
  for (let i = 0; i < KEYS; i++) await put(fixture.node, `key ${i}`, 'old');
  const groups = [...fixture.log.localReplicas()].map(({ group }) => group);
  const { log, node } = fixture;
  replicaId = 2;
  const retiring = groups.map((group) => log.retire(group));
  await Promise.all(Array.from({ length: KEYS / 2 }, (_, i) => put(node, `key ${i}`, 'new')));
  await Promise.all(retiring);
  const expected = Array.from({ length: KEYS / 2 }, (_, i) => `key ${i}`).sort();
  expect(await keysOf(fixture)).toEqual(expected);
  await fixture.store.close({ flush: true });
  fixture = await openFixture({ fs, replicaIdOf });
  expect(await keysOf(fixture)).toEqual(expected);
});

test('a node starts with superseded replicas and then retires them', async () => {
  const fs = new MemoryFileSystem();
  const first = await openFixture({ fs, replicaIdOf: () => 1 });
  for (let i = 0; i < KEYS; i++) await put(first.node, `key ${i}`, 'old');
  await first.store.close({ flush: false });
  fixture = await openFixture({ fs, replicaIdOf: () => 2 });
  const { log, node } = fixture;
  for (const { group, replicaId } of [...log.localReplicas()]) {
    expect(replicaId).toBe(1);
    await log.retire(group);
  }
  await put(node, 'key 0', 'new');
  expect(await keysOf(fixture)).toEqual(['key 0']);
});

/** Proposes a put directly to a group's log, as a leader on another node would. */
const append = ({ log }: Fixture, group: GroupId, key: string, value: string): void => {
  const to = new ByteWriter();
  to.varint(Date.now());
  const put = { kind: 'put', key: utf8(key), value: utf8(value), ttlMs: 0, ifAbsent: false } as const;
  encodeCommands([{ identity: undefined, operations: [{ ...put, ifVersion: undefined, tag: 0 }] }], to, 2);
  log.propose([{ group, data: to.view(), context: [{ operations: [], settled: () => {} }] }]);
};

test('committed entries that waited for the storage are not applied after retirement', async () => {
  const fs = new MemoryFileSystem();
  fixture = await openFixture({ fs });
  for (let i = 0; i < KEYS; i++) await put(fixture.node, `key ${i}`, 'x');
  const { log, store } = fixture;
  const [busy, gone] = [...log.localReplicas()].map(({ group }) => group).filter((group) => group !== META_GROUP);
  const turns = async (count: number) => {
    for (let left = count; left > 0; left--) await new Promise((resolve) => setImmediate(resolve));
  };
  let release!: () => void;
  const held = new Promise<void>((resolve) => {
    release = resolve;
  });
  fs.onOperation = ({ kind, path }) => (kind === 'datasync' && path.includes('/tables/') ? held : undefined);
  for (let i = 0; !store.storage.stalled; i++) {
    append(fixture, busy!, `large ${i}`, 'x'.repeat(30_000));
    await turns(5);
  }
  append(fixture, gone!, 'late', 'x');
  await turns(5);
  const retiring = log.retire(gone!);
  await turns(20);
  release();
  await retiring;
  await turns(20);
  expect(store.storage.get(gone!, utf8('late'))).toBeUndefined();
  expect(store.isActive(gone!)).toBe(false);
});

/** The message that another node's replica sends to n1 when a group starts. */
const greetingOf = async (groupId: number): Promise<Uint8Array> => {
  const [fs, nodeId] = [new MemoryFileSystem(), 'n2'];
  const wal = { dir: '/log', nodeId, clusterId: '00112233445566778899aabbccddeeff', random: Math.random };
  const storage = await WalStorage.open({ ...wal, fs, clock: systemClock, lock: false });
  const config = votersOnly([1, 2]);
  const stateMachine: StateMachine<undefined> = {
    mark: { term: 1, index: 1, config },
    apply: (entries) => entries.map(() => undefined),
    applied: () => {},
    durableIndex: () => 1,
    snapshot: () => ({ term: 1, index: 1, config, read: async function* () {}, release: () => {} }),
    stage: async () => ({ install: async () => {}, discard: async () => {} }),
  };
  let said!: (frame: Uint8Array) => void;
  const greeting = new Promise<Uint8Array>((resolve) => {
    said = resolve;
  });
  const transport: PeerTransport = {
    ...noPeers(nodeId),
    send: (_to, _lane, frame) => {
      said(frame.slice());
      return true;
    },
  };
  const raft = await MultiRaft.open({ nodeId, clock: systemClock, random: Math.random, storage, transport });
  const peers = new Map([
    [1, 'n1'],
    [2, nodeId],
  ]);
  await raft.createGroup({ groupId, replicaId: 2, peers, bootstrap: true, preferredLeader: 2, stateMachine });
  const frame = await greeting;
  await raft.close();
  return frame;
};

test('a new replica starts empty when it is requested right after a crash during retirement', async () => {
  const fs = new MemoryFileSystem();
  const first = await openFixture({ fs, replicaIdOf: () => 1 });
  for (let i = 0; i < KEYS; i++) await put(first.node, `key ${i}`, 'old');
  const [group] = [...first.log.localReplicas()].map((held) => held.group).filter((each) => each !== META_GROUP);
  await first.store.storage.flush();
  let died: MemoryFileSystem | undefined;
  fs.onOperation = ({ path }) => {
    if (path.includes('/tables/')) died ??= fs.kill();
  };
  await first.log.retire(group!);
  await first.store.close({ flush: false });
  const greeting = await greetingOf(group!);
  let receiver: PeerReceiver | undefined;
  const transport: PeerTransport = {
    ...noPeers('n1'),
    start: async (given) => {
      receiver = given;
    },
  };
  const greet = () => receiver?.onFrame('n2', 'control', greeting);
  died!.onOperation = ({ path }) => {
    if (path.includes('/tables/')) greet();
  };
  fixture = await openFixture({ fs: died!, replicaIdOf: (each) => (each === group ? 2 : 1), transport });
  greet();
  await fixture.log.awaitLeader(group!);
  expect(fixture.log.leaderTerm(group!)).toBeGreaterThan(0);
  expect(fixture.store.position(group!)?.config?.voters ?? [2]).toEqual([2]);
});
