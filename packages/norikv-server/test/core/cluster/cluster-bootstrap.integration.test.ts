// Nodes that find each other through one DNS name, with real gossip on loopback addresses. The test is the resolver.
import { randomBytes } from 'node:crypto';
import { isIP } from 'node:net';
import { platform } from 'node:os';
import { type Clock, systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { noopMeter } from 'nori-observe';
import { freePort } from 'nori-testkit';
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest';
import { SwimMembership } from '../../../src/adapters/membership/swim-membership.js';
import { type DataDir, openDataDir } from '../../../src/adapters/storage/data-dir.js';
import {
  type BootstrapDependencies,
  type BootstrapResult,
  ClusterBootstrap,
} from '../../../src/core/cluster/cluster-bootstrap.js';
import { ClusterDirectory } from '../../../src/core/cluster/cluster-directory.js';
import { InitRequests } from '../../../src/core/cluster/init-requests.js';
import { encodeDescriptor, type NodeDescriptor } from '../../../src/domain/cluster/node-descriptor.js';
import type { Identity, IdentityPhase } from '../../../src/ports/identity.js';
import { silentLogger } from '../../../src/ports/logger.js';

const dns = vi.hoisted(() => ({ records: [] as string[] }));
vi.mock('node:dns/promises', () => ({
  lookup: async (host: string) => {
    const found = isIP(host) === 0 ? dns.records : [host];
    if (found.length === 0) throw Object.assign(new Error(`getaddrinfo ENOTFOUND ${host}`), { code: 'ENOTFOUND' });
    return found.map((address) => ({ address, family: isIP(address) }));
  },
}));

const [REAL, PROPOSED] = ['a'.repeat(32), 'b'.repeat(32)];
const BLANK: NodeDescriptor = {
  ...{ protocolVersion: 1, shardCount: 1024, groups: 1024, phase: 'blank' },
  ...{ clusterId: '', members: '', version: '', http: '', stores: [] },
};
/** Runs fast enough for a node to contact its seeds and log at every poll. */
const clock: Clock = { ...systemClock, monotonic: () => systemClock.monotonic() * 50 };
const POLL = { timeout: 20_000 };

let port: number;
const stops: (() => Promise<void>)[] = [];
beforeEach(async () => {
  port = await freePort();
  dns.records = [];
});
afterEach(() => Promise.all(stops.splice(0).map((stop) => stop())));

const hostOf = (number: number): string => `127.0.0.${number}`;
const publish = (...numbers: number[]): void => {
  dns.records = numbers.map(hostOf);
};

const gossip = async (number: number, descriptor: NodeDescriptor): Promise<SwimMembership> => {
  const bind = { host: hostOf(number), port };
  const options = { nodeId: `n${number}`, bind, descriptor: encodeDescriptor(descriptor), meter: noopMeter };
  const membership = await SwimMembership.start(options);
  stops.push(() => membership.close());
  return membership;
};

/** The gossip of a node of the existing cluster. */
const startMember = (number: number, phase: IdentityPhase = 'formed') =>
  gossip(number, { ...BLANK, phase, clusterId: REAL });

interface StartingNode {
  readonly result: Promise<BootstrapResult>;
  readonly dataDir: DataDir;
  readonly fs: MemoryFileSystem;
  /** Resolves when the node gives this reason for waiting. */
  waits(why: string): Promise<void>;
}

const start = async (
  number: number,
  settings: Partial<BootstrapDependencies> = {},
  identity?: Identity & { phase: IdentityPhase },
): Promise<StartingNode> => {
  const [nodeId, fs, stopping] = [`n${number}`, new MemoryFileSystem(), new AbortController()];
  const dataDir = await openDataDir({ fs, dir: '/data', nodeId, nowMs: 0 });
  if (identity !== undefined) await dataDir.saveIdentity(identity);
  const descriptor = { ...BLANK, groups: settings.groups ?? BLANK.groups };
  const membership = settings.join?.length === 0 ? undefined : await gossip(number, descriptor);
  let logged = '';
  const init = new InitRequests(systemClock);
  init.request(60_000, stopping.signal).catch(() => {});
  const result = new ClusterBootstrap({
    clock,
    logger: { ...silentLogger, info: (_, message) => void (logged = message) },
    dataDir: '/data',
    identityStore: dataDir,
    directory: new ClusterDirectory({ nodeId, descriptor, membership }),
    ...{ join: [`all.test:${port}`], expect: 3, initialMembers: [] },
    init,
    ...{ storedAddresses: [], isSettledMember: false, groups: undefined },
    newClusterId: () => randomBytes(16).toString('hex'),
    checkReachable: async () => {},
    signal: stopping.signal,
    ...settings,
  }).run();
  const ended = result.catch(() => {});
  stops.unshift(async () => {
    stopping.abort();
    await ended;
  });
  return { result, dataDir, fs, waits: (why) => expect.poll(() => logged, POLL).toContain(why) };
};

const startAll = (numbers: number[], settings?: Partial<BootstrapDependencies>): Promise<StartingNode[]> =>
  Promise.all(numbers.map((number) => start(number, settings)));
const resultsOf = (nodes: StartingNode[]): Promise<BootstrapResult[]> => Promise.all(nodes.map(({ result }) => result));
const JOINED = { clusterId: REAL, initialMembers: undefined, isJoining: true };

// Other systems have only one loopback address.
describe.skipIf(platform() !== 'linux')('nodes with one name in --join', { timeout: 60_000 }, () => {
  test('bootstrap once all records have appeared and the stale ones have gone', async () => {
    await (await gossip(4, BLANK)).close();
    const nodes = await startAll([1, 2, 3]);
    await nodes[0]!.waits('--join does not list it');
    publish(1, 2, 2);
    await nodes[0]!.waits('2 of 3 nodes are up');
    publish(1, 2, 3, 4);
    await nodes[0]!.waits(`no response from ${hostOf(4)}:${port}`);
    dns.records = [...[1, 2, 3].map(hostOf), '::1'];
    const [first, ...others] = await resultsOf(nodes);
    expect(first).toMatchObject({ initialMembers: ['n1', 'n2', 'n3'], isJoining: false });
    expect(others).toEqual([first, first]);
  });

  test('take the highest of their default group counts', async () => {
    publish(1, 2, 3);
    const nodes = await Promise.all([24, 36, 30].map((groups, at) => start(at + 1, { groups, isGroupsDefault: true })));
    await resultsOf(nodes);
    expect(nodes.map(({ dataDir }) => dataDir.identity.groups)).toEqual([36, 36, 36]);
  });

  test('wait for a slow member, and then join it', async () => {
    await (await startMember(4)).close();
    publish(1, 2, 3, 4);
    const nodes = await startAll([1, 2, 3]);
    await Promise.all(nodes.map((node) => node.waits('no response from')));
    await startMember(4);
    expect(await resultsOf(nodes)).toEqual([JOINED, JOINED, JOINED]);
  });

  test.each(['formed', 'joining'] as const)(
    'do not bootstrap after contact with a %s node outside it',
    async (phase) => {
      const nodes = await startAll([1, 2]);
      const outside = await startMember(4, phase);
      await outside.join([`${hostOf(1)}:${port}`]);
      await outside.leave();
      publish(1, 2, 3);
      nodes.push(await start(3));
      await Promise.all(nodes.map((node) => node.waits(`gossip has shown cluster ${REAL}`)));
      expect(nodes.map(({ dataDir }) => dataDir.identity)).toEqual([undefined, undefined, undefined]);
    },
  );

  test('bootstrap only if they are the initial members, whichever three see each other first', async () => {
    const settings = { expect: 1, initialMembers: ['n1', 'n2', 'n3'] };
    publish(4, 5, 6);
    const later = await startAll([4, 5, 6], settings);
    await Promise.all(later.map((node) => node.waits('--initial-members does not list it')));
    const initial = await startAll([1, 2, 3], settings);
    publish(1, 2, 3, 4, 5, 6);
    const results = await resultsOf([...initial, ...later]);
    expect(new Set(results.map(({ clusterId }) => clusterId)).size).toBe(1);
    expect(results.map(({ isJoining }) => isJoining)).toEqual([false, false, false, true, true, true]);
  });

  test('without a request, wait for members that are not in DNS yet', async () => {
    publish(1, 2, 3);
    const nodes = await startAll([1, 2, 3], { init: new InitRequests(systemClock) });
    await Promise.all(nodes.map((node) => node.waits('`norikv init` has not created one')));
    await startMember(4);
    publish(1, 2, 3, 4);
    expect(await resultsOf(nodes)).toEqual([JOINED, JOINED, JOINED]);
  });

  test('discard an accepted proposal when they meet an existing cluster', async () => {
    await startMember(4);
    publish(1, 4);
    const node = await start(1, {}, { clusterId: PROPOSED, phase: 'accepted', members: ['n1', 'n2', 'n3'] });
    expect(await node.result).toEqual(JOINED);
    expect(node.dataDir.identity).toBeUndefined();
    expect(await node.fs.stat('/data/NORIKV')).toBeUndefined();
  });

  test('complete a bootstrap whose proposer has lost its volume', async () => {
    const members = ['n1', 'n2', 'n3'];
    publish(1, 2, 3);
    const second = await start(2, {}, { clusterId: PROPOSED, phase: 'accepted', members });
    const results = await resultsOf([second, ...(await startAll([1, 3]))]);
    expect(results).toEqual(members.map(() => ({ clusterId: PROPOSED, initialMembers: members, isJoining: false })));
  });
});
