// One stream floods a stalled Raft group through a node with real admission, forwarding and store.

import { noopMeter } from 'nori-observe';
import { loadKeyHasher, OPERATION_KIND } from 'norikv-protocol';
import { expect, onTestFinished, test } from 'vitest';
import { OperationRunner } from '../../../src/adapters/rpc/operation-runner.js';
import { RequestMetrics } from '../../../src/adapters/telemetry/request-metrics.js';
import { InitRequests } from '../../../src/core/cluster/init-requests.js';
import { ForwardedRequestHandler } from '../../../src/core/forwarding/forwarded-request-handler.js';
import { RequestForwarder } from '../../../src/core/forwarding/request-forwarder.js';
import { Router } from '../../../src/core/requests/router.js';
import { KvService } from '../../../src/core/service/kv-service.js';
import { evenRanges, SHARD_COUNT } from '../../../src/domain/cluster/groups.js';
import { memoryLimitsFor } from '../../../src/domain/memory-limits.js';
import { LEADER_WAIT_MS } from '../../../src/domain/timing.js';
import { silentLogger } from '../../../src/ports/logger.js';
import { testAdmission, testLink } from '../../adapters/support/admission.js';
import { locatorOf, locksOf, utf8 } from '../fixture.js';
import { MIB, StoreCluster } from '../store-cluster.js';

const IDS = ['n1', 'n2', 'n3'];
/** The stream is on n1, and n3 is cut off. */
const GROUP = { local: 1, forwarded: 2, 'frozen leader': 3, 'no quorum': 4 };
const MEMBERS = [[], ['n1', 'n2'], ['n2'], ['n3'], ['n1', 'n3']];
const NO_COLUMNS = Object.fromEntries(
  `clientId sequences agesMs ttlRows ttlsMs ifAbsentRows ifVersionRows ifVersionTerms ifVersionIndexes atomicStarts
  atomicCounts cancels maxStalenessesMs scans timeoutsMs consistencies`
    .split(/\s+/)
    .map((name) => [name, []]),
);

const start = async (mib) => {
  const limits = memoryLimitsFor(mib * MIB);
  const cluster = new StoreCluster((group) => MEMBERS[group]);
  cluster.memoryLimits = limits;
  onTestFinished(() => cluster.close());
  await cluster.start(...IDS);
  const { clock } = cluster;
  const router = new Router(await loadKeyHasher(), evenRanges(SHARD_COUNT, 4));
  const services = Object.fromEntries(IDS.map((id) => [id, new KvService({ clock, init: new InitRequests(clock) })]));
  const forward = (to, body) =>
    to === 'n3'
      ? new Promise(() => {})
      : new ForwardedRequestHandler(services[to], clock, testAdmission(clock, limits)).handle(body);
  const peersOf = (nodeId) => ({ nodeId, reachable: () => IDS, membersOf: (group) => MEMBERS[group], forward });
  for (const id of IDS) {
    const { store } = cluster.node(id);
    services[id].open({ router, store, peers: peersOf(id), locks: locksOf(store, clock) });
  }
  const node = new RequestForwarder(services.n1, clock, noopMeter, limits);
  node.connect(peersOf('n1'), {
    leaders: locatorOf(peersOf('n1'), cluster.node('n1').log, clock),
    groupOf: (key) => router.groupOf(key),
    randomBytes: (length) => crypto.getRandomValues(new Uint8Array(length)),
  });
  for (const other of ['n1', 'n2']) cluster.network.disconnect(other, 'n3');

  const statuses = new Map();
  const metrics = new RequestMetrics(noopMeter);
  const output = { congested: false, settled() {}, write: (results) => record(results.toMessage()) };
  const record = ({ ids, errors }) => {
    for (const id of ids) statuses.set(id, errors.length === 0 ? 'ok' : 'with errors');
  };
  const account = testAdmission(clock, limits).open('stream', testLink());
  const runner = new OperationRunner({ account, node, clock, metrics, logger: silentLogger, output });
  onTestFinished(() => runner.close());
  const keyOf = (group, i) => {
    for (let tag = 0; ; tag++) if (router.groupOf(utf8(`{${tag}}`)) === group) return utf8(`{${tag}}${i}`);
  };
  let nextId = 1;
  /** Like a stream, it reads a frame only when the account has room. Resolves with the ID of its first row. */
  const submit = async (kind, group, count, bytes) => {
    const firstId = nextId;
    nextId += count;
    const keys = Array.from({ length: count }, (_, i) => keyOf(group, i));
    const values = kind === 'put' ? keys.map(() => new Uint8Array(bytes)) : [];
    await account.expectRequest(count * bytes);
    runner.submit({
      ...NO_COLUMNS,
      floor: 0,
      firstId,
      kinds: new Uint8Array(count).fill(OPERATION_KIND[kind]),
      keys,
      values,
    });
  };
  let reading = Promise.resolve();
  let sent = 0;
  /** @returns the IDs of the rows */
  const send = (kind, group, count = 1, bytes = 1) => {
    for (let left = count; left > 0; left -= bytes > 1 ? 1 : 256) {
      reading = reading.then(() => submit(kind, group, Math.min(left, bytes > 1 ? 1 : 256), bytes));
    }
    return Array.from({ length: count }, () => ++sent);
  };
  const pass = async (ms) => {
    for (let left = ms; left > 0; left -= 50) {
      await cluster.pass(50);
      await new Promise((resolve) => setImmediate(resolve));
    }
  };
  return { limits, send, pass, statusesOf: (ids) => [...new Set(ids.map((id) => statuses.get(id)))] };
};

const FLOODS = [
  { kind: 'put', bytes: 1 },
  { kind: 'put', bytes: 256 * 1024 },
  { kind: 'get', bytes: 1 },
];
const CASES = ['frozen leader', 'no quorum'].flatMap((stall) => [
  ...FLOODS.map((flood) => ({ ...flood, stall, mib: 512 })),
  ...[1024, 2048].map((mib) => ({ ...FLOODS[0], stall, mib })),
]);

test.each(CASES)(
  'at $mib MiB, $kind requests of $bytes bytes to a group with $stall hold up no others (rule 13)',
  { timeout: 60_000 },
  async ({ mib, stall, kind, bytes }) => {
    const { limits, send, pass, statusesOf } = await start(mib);
    const count = Math.ceil(0.6 * Math.min(limits.operations, limits.requestBytes / bytes));
    send(kind, GROUP[stall], count, bytes);
    // Until then, the stall may be an ordinary failover.
    await pass(LEADER_WAIT_MS + 100);
    for (let round = 0; round < 2; round++) {
      send(kind, GROUP[stall], count, bytes);
      await pass(100);
      const others = [GROUP.local, GROUP.forwarded].flatMap((group) => send('put', group));
      await pass(200);
      expect(statusesOf(others)).toEqual(['ok']);
    }
  },
);

test.each(FLOODS)(
  'a burst of $kind requests of $bytes bytes to a working leader waits, and all succeed',
  async (flood) => {
    const { limits, send, pass, statusesOf } = await start(512);
    const count = Math.ceil(Math.min(limits.operations, limits.requestBytes / flood.bytes));
    const burst = send(flood.kind, GROUP.forwarded, count, flood.bytes);
    await pass(2000);
    expect(statusesOf(burst)).toEqual(['ok']);
  },
  60_000,
);
