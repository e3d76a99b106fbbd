// A store on a simulated disk, with the real Raft log and LSM tree, and promise wrappers for its operations.

import { randomBytes } from 'node:crypto';
import { encryptedFileSystem, systemClock } from 'nori-io';
import { type KeyStreamRecorder, MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import { noopMeter } from 'nori-observe';
import type { PeerTransport } from 'nori-raft';
import { VirtualClock } from 'nori-testkit';
import { loadKeyHasher } from 'norikv-protocol';
import { noPeers } from '../../src/adapters/raft/no-peers.js';
import { InitRequests } from '../../src/core/cluster/init-requests.js';
import { RequestForwarder } from '../../src/core/forwarding/request-forwarder.js';
import { LeaderLocator } from '../../src/core/leaders/leader-locator.js';
import { LockService } from '../../src/core/locks/lock-service.js';
import { Router } from '../../src/core/requests/router.js';
import { KvService } from '../../src/core/service/kv-service.js';
import type { Store } from '../../src/core/store/store.js';
import { TxnViews } from '../../src/core/transact/txn-views.js';
import { CrossGroupTxns } from '../../src/core/txn/cross-group-txns.js';
import { FEATURE_LEVEL } from '../../src/domain/cluster/features.js';
import { evenRanges, type GroupId, SHARD_COUNT } from '../../src/domain/cluster/groups.js';
import type { Version } from '../../src/domain/kv/version.js';
import type { NodeError } from '../../src/domain/node-error.js';
import type { GroupPeers } from '../../src/ports/group-peers.js';
import type { KvNode, ReadConsistency, ScanQuery, WriteIdentity, WriteOperation } from '../../src/ports/kv.js';
import { silentLogger } from '../../src/ports/logger.js';
import {
  type OpenedStore,
  openStore,
  type StoreCluster,
  type StoreEnvironment,
  type StoreSettings,
} from '../../src/wiring/store.js';
import { KEY_A } from '../encryption-keys.js';
import { localTime } from './local-time.js';

/** Time advances only when the test advances it. Event loop iterations are real, because the log needs them. */
export class HeldClock extends VirtualClock {
  override nextTurn(fn: () => void): void {
    systemClock.nextTurn(fn);
  }
}

export const utf8 = (text: string): Uint8Array => new TextEncoder().encode(text);
export const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

const SETTINGS: StoreSettings = {
  nodeId: 'n1',
  clusterId: '00112233445566778899aabbccddeeff',
  raftDir: '/data/raft',
  tablesDir: '/data/tables',
  snapshotsDir: '/data/snapshots',
  memtableBytes: 64 * 1024,
  blockCacheBytes: 1024 * 1024,
  logSegmentBytes: 64 * 1024,
  anchorsPath: '/data/time-anchors',
  ballastPath: '/data/ballast',
  ballastBytes: 0,
  fsync: 'batch',
  hasGroupPerShard: true,
};

export interface Fixture extends OpenedStore {
  readonly fs: MemoryFileSystem;
  readonly node: KvNode;
  readonly txns: CrossGroupTxns;
}

export interface FixtureOptions extends Partial<StoreSettings> {
  readonly fs?: MemoryFileSystem;
  /** Encrypts the store, and records its writes. */
  readonly keyStreams?: KeyStreamRecorder | undefined;
  readonly clock?: StoreEnvironment['clock'];
  readonly time?: StoreEnvironment['time'];
  readonly meter?: StoreEnvironment['meter'];
  readonly tableReads?: StoreEnvironment['tableReads'];
  readonly signal?: StoreEnvironment['signal'];
  readonly replayMonitor?: StoreEnvironment['replayMonitor'];
  /** The ID of this node's replica of a group. Default: 1 */
  readonly replicaIdOf?: (group: GroupId) => number;
  /** The transport to other nodes. */
  readonly transport?: PeerTransport;
  /** Further voters of each group, on unreachable nodes. Default: none */
  readonly absent?: readonly number[];
  /** The number of groups that the shards are routed to. Default: one for each */
  readonly groupCount?: number;
}

/** A cluster with one running node, whose replica IDs the test chooses. */
export const clusterOf = (
  replicaIdOf: (group: GroupId) => number = () => 1,
  transport = noPeers('n1'),
  absent: readonly number[] = [],
): StoreCluster => ({
  transport: () => transport,
  onLeadersChanged: () => {},
  baseLevel: AT_BASE_LEVEL,
  placement: {
    expectedLeader: () => undefined,
    clientAddressOf: () => undefined,
    replicaOf: (group) => {
      const replicaId = replicaIdOf(group);
      const peers = new Map([[replicaId, 'n1']]);
      const voters = [replicaId, ...absent];
      return { replicaId, voters, learners: [], peers, preferredLeader: replicaId, bootstrap: true };
    },
  },
});

export const openFixture = async (options: FixtureOptions = {}): Promise<Fixture> => {
  const {
    replicaIdOf,
    transport,
    absent,
    keyStreams,
    time,
    tableReads,
    signal,
    replayMonitor,
    groupCount = SHARD_COUNT,
    ...others
  } = options;
  const { fs = new MemoryFileSystem(), clock = systemClock, meter = noopMeter, ...settings } = others;
  await fs.mkdir('/data/raft');
  await fs.mkdir('/data/tables');
  for (const dir of ['/data', '/']) await fs.syncDir(dir);
  const files = keyStreams === undefined ? fs : encryptedFileSystem(keyStreams.wrap(fs), KEY_A);
  const opened = await openStore(
    { ...SETTINGS, ...settings },
    {
      fs: files,
      clock,
      time: time ?? localTime(clock),
      meter,
      logger: silentLogger,
      random: Math.random,
      executor: inlineExecutor(files),
      tableReads,
      signal,
      replayMonitor,
    },
    clusterOf(replicaIdOf, transport, absent),
  );
  return { ...opened, fs, ...(await serviceOf(opened.store, clock, groupCount)) };
};

/** This node has the only replica of every group. */
export const ALONE: GroupPeers = {
  nodeId: 'n1',
  reachable: () => [],
  membersOf: () => ['n1'],
  initialMembersOf: () => ['n1'],
  scanPart: () => Promise.reject(new Error('there are no other nodes')),
  readIndexes: () => Promise.reject(new Error('there are no other nodes')),
  forward: () => Promise.reject(new Error('there are no other nodes')),
};

/** It gets no events from `log`, and makes no calls of its own. */
export const locatorOf = (
  { nodeId, reachable, membersOf }: Pick<GroupPeers, 'nodeId' | 'reachable' | 'membersOf'>,
  log: Store['log'] | undefined,
  clock: StoreEnvironment['clock'],
): LeaderLocator => {
  const calls = { reachable, call: () => Promise.reject(new Error('not part of this fixture')) };
  return new LeaderLocator({ nodeId, clock, log: () => log, calls: () => calls, membersOf });
};

export const locksOf = (store: Store, clock: StoreEnvironment['clock']): LockService =>
  new LockService({ store, clock, meter: noopMeter });

const serviceOf = async (store: Store, clock: StoreEnvironment['clock'], groupCount: number) => {
  const unused = () => {
    throw new Error('not part of this fixture');
  };
  const router = new Router(await loadKeyHasher(), evenRanges(SHARD_COUNT, groupCount));
  const service = new KvService({
    clock,
    init: new InitRequests(clock),
    status: unused,
    cluster: unused,
    timeMs: unused,
    featureLevel: () => FEATURE_LEVEL,
  });
  const forwarder = new RequestForwarder(service, clock, noopMeter);
  const alone = { peers: ALONE, leaders: locatorOf(ALONE, store.log, clock), remote: unused };
  const txns = new CrossGroupTxns({ store, clock, meter: noopMeter, ...alone, forwardTxn: unused });
  const transactionViews = new TxnViews({
    store,
    clock,
    meter: noopMeter,
    ...alone,
    router,
    txns,
    forwarder,
    randomBytes,
  });
  service.open({
    transactionViews,
    crossGroup: txns,
    forwardTxn: (request) => forwarder.txn(request),
    router,
    store,
    peers: ALONE,
    leaders: alone.leaders,
    locks: locksOf(store, clock),
    watch: unused,
    decommission: unused,
    check: unused,
  });
  return { node: service, txns };
};

export interface PutOptions {
  readonly ttlMs?: number;
  readonly ifAbsent?: boolean;
  readonly ifVersion?: Version;
  readonly identity?: WriteIdentity;
  readonly deadlineMs?: number;
}

export interface Written extends Version {
  readonly existed: boolean;
}

/** Sends operations as one write; resolves with a result for each, rejects with the first failure. */
export const write = (
  node: KvNode,
  operations: readonly Omit<WriteOperation, 'tag'>[],
  options: { readonly identity?: WriteIdentity | undefined; readonly deadlineMs?: number | undefined } = {},
): Promise<Written[]> =>
  new Promise((resolve, reject) => {
    const results: Written[] = [];
    let left = operations.length;
    node.write({
      operations: operations.map((operation, tag) => ({ ...operation, tag })),
      identity: options.identity,
      deadlineMs: options.deadlineMs ?? Number.POSITIVE_INFINITY,
      cancelled: false,
      sink: {
        value: () => reject(new Error('a write was answered as a read')),
        absent: () => reject(new Error('a write was answered as a read')),
        failed: (_tag, error: NodeError) => reject(error),
        written: (tag, term, index, existed) => {
          results[tag] = { term, index, existed };
          if (--left === 0) resolve(results);
        },
      },
    });
  });

export const put = async (node: KvNode, key: string, value: string, options: PutOptions = {}): Promise<Written> => {
  const operation = {
    kind: 'put' as const,
    key: utf8(key),
    value: utf8(value),
    ttlMs: options.ttlMs ?? 0,
    ifAbsent: options.ifAbsent ?? false,
    ifVersion: options.ifVersion,
  };
  return (await write(node, [operation], options))[0]!;
};

export const remove = async (node: KvNode, key: string, options: PutOptions = {}): Promise<Written> => {
  const operation = {
    kind: 'delete' as const,
    key: utf8(key),
    value: new Uint8Array(0),
    ttlMs: 0,
    ifAbsent: false,
    ifVersion: options.ifVersion,
  };
  return (await write(node, [operation], options))[0]!;
};

export const get = (
  node: KvNode,
  key: string,
  consistency: ReadConsistency = 'lease',
  maxStalenessMs = 0,
): Promise<(Version & { readonly value: string }) | undefined> =>
  new Promise((resolve, reject) => {
    node.get(
      utf8(key),
      consistency,
      Number.POSITIVE_INFINITY,
      {
        value: (_tag, value, term, index) => resolve({ value: text(value), term, index }),
        absent: () => resolve(undefined),
        failed: (_tag, error) => reject(error),
        written: () => reject(new Error('a read was answered as a write')),
      },
      0,
      maxStalenessMs,
    );
  });

export const scanQuery = (options: Partial<ScanQuery> = {}): ScanQuery => ({
  prefix: new Uint8Array(0),
  start: undefined,
  startExclusive: false,
  end: undefined,
  endInclusive: false,
  reverse: false,
  limit: 0,
  consistency: 'lease',
  maxStalenessMs: 0,
  token: new Uint8Array(0),
  deadlineMs: Number.POSITIVE_INFINITY,
  signal: undefined,
  ...options,
});

export const scanAll = async (node: KvNode, options: Partial<ScanQuery> = {}): Promise<[string, string][]> => {
  const found: [string, string][] = [];
  let token: Uint8Array = new Uint8Array(0);
  do {
    const page = await node.scan(scanQuery({ ...options, token }));
    for (const { key, value } of page.entries) found.push([text(key), text(value)]);
    token = page.nextToken;
  } while (token.length > 0);
  return found;
};

export const AT_BASE_LEVEL = { isOpen: () => true, awaitOpen: async () => undefined };
