// Rule 25, on real stores and small simulated disks in virtual time.
import { noopMeter } from 'nori-observe';
import { Rng } from 'nori-testkit';
import { afterEach, expect, test, vi } from 'vitest';
import { emptyingObstacle } from '../../../src/core/integrity/emptying-quorum.js';
import { ReplicaRepair } from '../../../src/core/integrity/repair.js';
import { RepairSource } from '../../../src/core/integrity/repair-source.js';
import { ReplicaEmptier } from '../../../src/core/integrity/replica-emptier.js';
import { sleep } from '../../../src/core/time/waiting.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { decodeRepairStep } from '../../../src/domain/peer-calls/repair-step.js';
import { silentLogger } from '../../../src/ports/logger.js';
import { ALONE, locatorOf } from '../fixture.js';
import { MIB, StoreCluster } from '../store-cluster.js';

const GROUP = asGroupId(1);
const rng = new Rng(1);
const VALUES = Array.from({ length: 8 }, () => rng.bytes(MIB / 8));

let cluster: StoreCluster;
let hosts = [];
let parts = new Map();
let beforeCall = () => {};
let levelRefusal: string | undefined;

const fail = () => Promise.reject(new NodeError('UNAVAILABLE', 'The node is down.'));

const serve = (nodeId) => {
  const call = async (to, _method, body) => {
    await beforeCall(decodeRepairStep(body), to, nodeId);
    return parts.get(to).source.handle(body);
  };
  const deps = {
    ...cluster.node(nodeId),
    ...{ peers: { nodeId, membersOf: () => hosts }, calls: { call }, nowMs: () => 0, bytesPerSecond: MIB },
    ...{ clock: cluster.clock, meter: noopMeter, logger: silentLogger, random: () => rng.next() },
    leaders: locatorOf(ALONE, cluster.node(nodeId).log, cluster.clock),
    levelRefusal: () => levelRefusal,
    isDamaged: (group) => repair.isDamaged(group),
    isSuspect: (group) => repair.isSuspect(group),
    isEmptying: (group) => emptier.isEmptying(group),
  };
  const repair = new ReplicaRepair(deps);
  const emptier = new ReplicaEmptier(deps);
  parts.set(nodeId, { repair, emptier, source: new RepairSource(deps) });
};

const stop = (nodeId) => cluster.complete(Promise.all(Object.values(parts.get(nodeId)).map((part) => part.close())));
const restart = async (nodeId, fs) => {
  await stop(nodeId);
  await cluster.restart(nodeId, fs);
  serve(nodeId);
};

const until = async (isDone) => {
  for (let waitedMs = 0; !isDone(); waitedMs += 50) {
    expect(waitedMs, obstacleOf('n3') ?? parts.get('n3').repair.status().damaged[0]?.reason).toBeLessThan(120_000);
    await cluster.pass(50);
  }
};

const put = async (key, value) => {
  const write = cluster.put(GROUP, value, Infinity, Uint8Array.of(key));
  await until(() => write.outcome === 'written');
};

const storeOf = (nodeId) => cluster.node(nodeId).store;
const isEmptied = (nodeId) => storeOf(nodeId).storage.snapshots.emptied.has(GROUP);
const hasAllKeys = (nodeId) =>
  VALUES.every((value, key) =>
    Buffer.from(value).equals(storeOf(nodeId).storage.get(GROUP, Uint8Array.of(key))?.value ?? Buffer.of()),
  );
const isHealed = (nodeId) => !isEmptied(nodeId) && !parts.get(nodeId).repair.isDamaged(GROUP);
const obstacleOf = (nodeId) => parts.get(nodeId).emptier.status()[0]?.reason;

const start = async (count = 3) => {
  hosts = Array.from({ length: count }, (_, i) => `n${i + 1}`);
  [cluster, parts, beforeCall, levelRefusal] = [new StoreCluster(() => hosts), new Map(), () => {}, undefined];
  await cluster.start(...hosts);
  hosts.forEach(serve);
  for (const [key, value] of VALUES.entries()) await put(key, value);
  await cluster.pass(500);
  for (const nodeId of hosts) await cluster.complete(storeOf(nodeId).storage.flush());
};

/** Requests the repair of a replica whose disk has room for only a part of a second copy. */
const needCopy = async (nodeId, freeBytes = MIB / 2) => {
  const fs = cluster.disk(nodeId);
  fs.capacityBytes = 1024 * MIB;
  fs.capacityBytes += freeBytes - (await fs.freeBytes('/'));
  parts.get(nodeId).repair.rebuild(GROUP);
};

/** Leaves n3 emptied, because its copies fail from then on. */
const emptyWithoutCopy = async () => {
  beforeCall = ({ kind }) => kind === 'open' && isEmptied('n3') && fail();
  await needCopy('n3');
  await until(() => isEmptied('n3'));
  await cluster.pass(500);
};

afterEach(async () => {
  for (const nodeId of hosts.splice(0)) await stop(nodeId);
  await cluster?.close();
  cluster = undefined;
});

test('after a power failure at any step, a replica has all its keys or serves none, and then heals (rule 25)', async () => {
  await start();
  const fs = cluster.disk('n3');
  const crashes = [];
  fs.onOperation = () => void crashes.push(fs.crash(rng));
  await needCopy('n3');
  await until(() => isHealed('n3'));
  fs.onOperation = undefined;
  const found = new Set();
  for (const crashed of crashes) {
    await restart('n3', crashed);
    found.add(isEmptied('n3'));
    if (isEmptied('n3')) expect(storeOf('n3').damage.staleRefusal(GROUP)).toBeDefined();
    await until(() => isHealed('n3'));
    expect(hasAllKeys('n3')).toBe(true);
  }
  expect(found.size).toBe(2);
});

test.each([
  ['another replica is silent', () => (beforeCall = (_, to) => to === 'n2' && fail()), 'node n2 does not respond'],
  ['another replica has diverged', () => parts.get('n2').repair.setDiverged(GROUP, true), 'node n2 is damaged'],
  ['another replica is cut off from the leader', () => cluster.network.disconnect('n1', 'n2'), 'node n2 is behind'],
  ['a member is too old', () => (levelRefusal = 'Upgrade n2.'), 'Upgrade n2.'],
  [
    'the reports are old',
    () => (beforeCall = ({ kind }) => kind === 'report' && sleep(cluster.clock, 6000)),
    'too late',
  ],
  [
    'another replica has a bad block that no read has met',
    async () => {
      const fs = cluster.disk('n1');
      const file = await fs.open(
        `/tables/${(await fs.readdir('/tables')).find((name) => name.endsWith('.sst'))}`,
        'write',
      );
      await file.write([new Uint8Array(8)], MIB - 1000);
      await file.close();
      beforeCall = ({ kind }, to, from) => kind === 'open' && (from === 'n1' || to === 'n1') && fail();
    },
    'node n1 is damaged',
  ],
])('a replica keeps its keys if %s (rule 25)', async (_, prepare, reason) => {
  await start();
  await prepare();
  await needCopy('n3');
  await until(() => obstacleOf('n3')?.includes(reason));
  await cluster.pass(10_000);
  expect([hasAllKeys('n3'), isHealed('n3')]).toEqual([true, false]);
});

test('a replica keeps its keys if the snapshot would not fit without them either (rule 25)', async () => {
  await start();
  await needCopy('n3', MIB / 16);
  await until(() => obstacleOf('n3')?.includes('Even without'));
  expect(hasAllKeys('n3')).toBe(true);
  cluster.disk('n3').capacityBytes = Infinity;
  await until(() => isHealed('n3'));
  expect(obstacleOf('n3')).toBeUndefined();
});

test('a replica that is emptied after a long wait copies without its backoff', async () => {
  await start();
  levelRefusal = 'The level is held.';
  await needCopy('n3');
  await cluster.pass(60_000);
  levelRefusal = undefined;
  await until(() => isEmptied('n3'));
  await cluster.pass(5000);
  expect(isHealed('n3')).toBe(true);
});

test('two replicas of five that ask at the same moment are emptied one after the other (rule 25)', async () => {
  await start(5);
  const arrived = new Set();
  for (const nodeId of ['n4', 'n5']) {
    // The flush comes just before the last round of reports.
    vi.spyOn(storeOf(nodeId).storage, 'flush').mockImplementationOnce(async () => {
      arrived.add(nodeId);
      while (arrived.size < 2) await sleep(cluster.clock, 1);
    });
  }
  beforeCall = () => sleep(cluster.clock, 20);
  await Promise.all([needCopy('n4'), needCopy('n5')]);
  await until(() => {
    expect(hosts.filter(isEmptied).length).toBeLessThan(2);
    return hosts.every(isHealed);
  });
  expect([arrived.size, hosts.every(hasAllKeys)]).toEqual([2, true]);
});

test.each([false, true])(
  'an emptied replica with the only complete log never leads, and keeps it (restart: %s) (rule 25)',
  async (restarts) => {
    await start();
    await emptyWithoutCopy();
    if (restarts) await restart('n3');
    cluster.network.disconnect('n1', 'n2');
    await put(100, Uint8Array.of(7));
    cluster.network.disconnect('n1', 'n3');
    for (let i = 0; i < 300; i++) {
      await cluster.pass(100);
      expect(storeOf('n3').leads(GROUP)).toBe(false);
    }
    expect(() => hasAllKeys('n3')).toThrow('is replacing its data');
    beforeCall = (_, to) => to === 'n1' && fail();
    await until(() => storeOf('n2').storage.get(GROUP, Uint8Array.of(100)) !== undefined);
    expect(hasAllKeys('n3')).toBe(true);
  },
);

test('a survivor that has restarted still supplies an emptied replica with a longer log (rule 25)', async () => {
  await start();
  // A follower stores its commit index only with the next entry. A copy from n2 would flush its applied state.
  await put(99, Uint8Array.of(7));
  await cluster.pass(500);
  beforeCall = ({ kind }, to) => kind === 'open' && (to === 'n2' || isEmptied('n3')) && fail();
  await needCopy('n3');
  await until(() => isEmptied('n3'));
  cluster.network.disconnect('n1', 'n2');
  await put(100, Uint8Array.of(7));
  await put(101, Uint8Array.of(7));
  cluster.network.disconnect('n1', 'n3');
  await restart('n2', cluster.disk('n2').crash(rng));
  beforeCall = (_, to) => to === 'n1' && fail();
  await until(() => storeOf('n2').storage.get(GROUP, Uint8Array.of(101)) !== undefined);
  expect(hasAllKeys('n3')).toBe(true);
});

test.each([
  [{ voters: [1, 2, 3] }, undefined],
  [{ voters: [1, 2, 3], learners: [4] }, 'the replicas of the group are changing'],
  [{ voters: [1, 2] }, 'the replicas of the group are changing'],
  [{ voters: [1, 3], learners: [2] }, 'the other replicas are not a majority'],
  [{ voters: [1, 2, 3], votersOutgoing: [1, 3] }, 'the other replicas are not a majority'],
])('with %j and intact replicas 1 and 2, the obstacle of 3 is: %s', (given, expected) => {
  const config = { votersOutgoing: [], learners: [], ...given };
  const reports = new Map([1, 2].map((replicaId) => [`n${replicaId}`, { state: 'intact', replicaId, config }]));
  expect(emptyingObstacle(3, reports, [])).toBe(expected);
});
