// Rule 25, on real stores and small simulated disks in virtual time.
import { noopMeter } from 'nori-observe';
import { Rng } from 'nori-testkit';
import { afterEach, expect, test, vi } from 'vitest';
import { emptyingObstacle } from '../../../src/core/integrity/emptying-quorum.js';
import { ReplicaRepair } from '../../../src/core/integrity/repair.js';
import { RepairSource } from '../../../src/core/integrity/repair-source.js';
import { ReplicaEmptier } from '../../../src/core/integrity/replica-emptier.js';
import { sleep } from '../../../src/core/time/waiting.js';
import { FEATURE_LEVEL } from '../../../src/domain/cluster/features.js';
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
    featureLevel: () => FEATURE_LEVEL,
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

const put = async (key, value, group = GROUP) => {
  const write = cluster.put(group, value, Infinity, Uint8Array.of(key));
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

const start = async (count = 3, settings = {}) => {
  hosts = Array.from({ length: count }, (_, i) => `n${i + 1}`);
  [cluster, parts, beforeCall] = [new StoreCluster(() => hosts), new Map(), () => {}];
  cluster.settings = settings;
  await cluster.start(...hosts);
  hosts.forEach(serve);
  for (const [key, value] of VALUES.entries()) await put(key, value);
  await cluster.pass(500);
  for (const nodeId of hosts) await cluster.complete(storeOf(nodeId).storage.flush());
};

const shrinkDisk = async (nodeId, freeBytes) => {
  // The log learns of a flush once a second.
  await cluster.pass(1500);
  await cluster.complete(cluster.node(nodeId).rebuild.freeLog());
  const fs = cluster.disk(nodeId);
  fs.capacityBytes = 1024 * MIB;
  fs.capacityBytes += freeBytes - (await fs.freeBytes('/'));
};

/** Requests the repair of a replica whose disk has room for only a part of a second copy. */
const needCopy = async (nodeId, freeBytes = MIB / 2) => {
  await shrinkDisk(nodeId, freeBytes);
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
  beforeCall = ({ kind }, to) => kind === 'report' && to === 'n2' && fail();
  await needCopy('n3');
  await cluster.pass(60_000);
  beforeCall = () => {};
  await until(() => isEmptied('n3'));
  await cluster.pass(5000);
  expect(isHealed('n3')).toBe(true);
});

test('two replicas of five that ask at the same moment are emptied one after the other (rule 25)', async () => {
  await start(5);
  const arrived = new Set();
  for (const nodeId of ['n4', 'n5']) {
    const { rebuild } = cluster.node(nodeId);
    const pause = rebuild.pause.bind(rebuild);
    // The emptier's pause comes just before the last round of reports. A repair pauses only while it is `repairing`.
    vi.spyOn(rebuild, 'pause').mockImplementation(async (group) => {
      if (parts.get(nodeId).repair.status().damaged[0]?.state === 'repairing') return pause(group);
      arrived.add(nodeId);
      while (arrived.size < 2) await sleep(cluster.clock, 1);
      return pause(group);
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
    cluster.network.disconnect('n1', 'n2');
    await put(100, Uint8Array.of(7));
    if (restarts) await restart('n3');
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

/** Logs and memtables in proportion to the data. */
const SMALL = { logSegmentBytes: MIB / 8, memtableBytes: MIB / 2 };
const statusOf = (nodeId) => cluster.node(nodeId).log.control(GROUP).group.status();
const isCurrent = (nodeId) =>
  isHealed(nodeId) &&
  storeOf(nodeId).refusal === undefined &&
  storeOf(nodeId).position(GROUP).index === storeOf('n1').position(GROUP).index;
const overwrite = async (times) => {
  for (let i = 0; i < times; i++) await put(0, VALUES[0]);
};

test.each([false, true])(
  'an emptied replica acknowledges only the entries that fit beside its snapshot (restart: %s) (rule 25)',
  async (restarts) => {
    await start(3, SMALL);
    await emptyWithoutCopy();
    if (restarts) await restart('n3');
    await overwrite(16);
    await cluster.pass(1000);
    expect(await cluster.disk('n3').freeBytes('/')).toBeGreaterThan((9 / 8) * MIB);
    const { match, state } = statusOf('n1').progress.find(({ id }) => id === 3);
    expect([match, state]).toEqual([statusOf('n3').durableIndex, 'probe']);
    beforeCall = () => {};
    await until(() => isCurrent('n3'));
    expect(hasAllKeys('n3')).toBe(true);
  },
);

/** Fills the disk of the emptied n3 with log, as release 0.6.0 did. */
const fillWithLog = async () => {
  beforeCall = fail;
  vi.spyOn(storeOf('n3').snapshots.incoming.room, 'admitsAppend').mockReturnValue(true);
  await overwrite(8);
  await cluster.pass(500);
  await restart('n3');
  await shrinkDisk('n3', MIB / 4);
  beforeCall = () => {};
};

test('an emptied replica whose log has taken the room deletes that log, and heals (rule 25)', async () => {
  await start(3, SMALL);
  await emptyWithoutCopy();
  await fillWithLog();
  await until(() => isCurrent('n3'));
  expect(hasAllKeys('n3')).toBe(true);
});

test('an emptied replica keeps the entries that another replica lacks (rule 25)', async () => {
  await start(3, SMALL);
  await emptyWithoutCopy();
  cluster.network.disconnect('n1', 'n2');
  const { lastIndex } = statusOf('n2');
  await fillWithLog();
  await until(() => obstacleOf('n3')?.includes('node n2 is behind'));
  await cluster.pass(5000);
  expect(statusOf('n3').firstIndex).toBeLessThanOrEqual(lastIndex + 1);
});

/** Fills the disk of n3 with new keys, until it can neither flush nor store entries. */
const fillDisk = async (groups = [GROUP]) => {
  await shrinkDisk('n3', 1.25 * MIB);
  for (let key = 100; key < 124; key++) await put(key, rng.bytes(MIB / 8), groups[key % groups.length]);
  await cluster.pass(2000);
  expect([storeOf('n3').storage.isFull, cluster.node('n3').log.isBlocked]).toEqual([true, true]);
};
const shrinkValues = async (groups = [GROUP]) => {
  for (let key = 100; key < 124; key++) await put(key, Uint8Array.of(1), groups[key % groups.length]);
};

test.each([
  ['damaged', 0],
  ['damaged', MIB / 16],
  ['intact', 0],
  ['intact', MIB / 16],
])(
  'a replica that is %s cures its full disk once the others are smaller (ballast: %i) (rule 25)',
  async (state, ballastBytes) => {
    await start(3, { ...SMALL, ballastBytes });
    await cluster.pass(2000);
    await fillDisk();
    if (state === 'damaged') parts.get('n3').repair.rebuild(GROUP);
    await cluster.pass(20_000);
    expect([isEmptied('n3'), hasAllKeys('n3')]).toEqual([false, true]);
    await shrinkValues();
    await until(() => isCurrent('n3'));
    expect(hasAllKeys('n3')).toBe(true);
  },
);

test('a full disk is cured although its groups share all tables', async () => {
  const groups = [1, 2, 3, 4, 5, 6].map(asGroupId);
  await start(3, SMALL);
  await fillDisk(groups);
  await shrinkValues(groups);
  const isApplied = (group) => storeOf('n3').settledMachine(group)?.index === storeOf('n1').position(group).index;
  await until(() => isCurrent('n3') && groups.every(isApplied));
  expect(hasAllKeys('n3')).toBe(true);
});

test('after a power failure at any step on a full disk, a replica has all its keys or serves none (rule 25)', async () => {
  await start(3, SMALL);
  await fillDisk();
  await shrinkValues();
  const fs = cluster.disk('n3');
  const crashes = [];
  fs.onOperation = ({ kind }) =>
    void (isEmptied('n3') && (kind !== 'write' || crashes.length === 0) && crashes.push(fs.crash(rng)));
  await until(() => isCurrent('n3'));
  fs.onOperation = undefined;
  const found = new Set();
  for (const crashed of crashes.filter((_, i) => i < 12 || i % 8 === 0)) {
    await restart('n3', crashed);
    found.add(isEmptied('n3'));
    expect(isEmptied('n3') || hasAllKeys('n3')).toBe(true);
  }
  expect(found.size).toBe(2);
}, 60_000);

test('overwrites that fill no memtable do not fill a small disk with log', async () => {
  await start(3, SMALL);
  await shrinkDisk('n3', 2 * MIB);
  for (let i = 0; i < 100; i++) {
    await put(50, VALUES[0].subarray(0, MIB / 32));
    await cluster.pass(200);
    expect(storeOf('n3').refusal).toBeUndefined();
  }
});

test("the other replicas' overwritten values do not count against a snapshot", async () => {
  await start();
  for (const [key, value] of VALUES.entries()) await put(key, value);
  await cluster.pass(500);
  for (const nodeId of hosts) await cluster.complete(storeOf(nodeId).storage.flush());
  await cluster.complete(storeOf('n3').storage.compact({ expiredByMs: 0 }));
  await needCopy('n3');
  await until(() => isHealed('n3'));
  expect(storeOf('n1').snapshots.bytesOf(GROUP)).toBeGreaterThan(2 * MIB);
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
