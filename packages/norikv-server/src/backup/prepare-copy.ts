import type { Clock, FileSystem } from 'nori-io';
import { WalStorage } from 'nori-raft/wal-storage';
import { AtomicFile } from '../adapters/storage/atomic-file.js';
import { type DataIdentity, openDataDir, readIdentity, type StoreDirs } from '../adapters/storage/data-dir.js';
import { storedWorkers, workerDir } from '../adapters/storage/worker-dirs.js';
import { MetaGroup } from '../core/meta/meta-group.js';
import { LOG_BYTES_MAX } from '../core/store/flush-trigger.js';
import { sleep } from '../core/time/waiting.js';
import { groupIdAt, META_GROUP, SHARD_COUNT } from '../domain/cluster/groups.js';
import { distinctHosts, isMainWorker, onHostOf, workerNumberOf } from '../domain/cluster/hosts.js';
import { IDENTITY_FILE } from '../domain/cluster/identity-file.js';
import type { MetaState } from '../domain/cluster/meta-state.js';
import { NodeError } from '../domain/node-error.js';
import { dataCorrupt, StartupError } from '../domain/startup-error.js';

/**
 * A history that began at a term from the clock can be ahead of the clock for its first moments: a start, the balancing
 * of leaders and a stop each hold an election.
 */
const HEAD_START_MS = 3_000;

export interface PrepareOptions {
  readonly dir: string;
  /** Used if the clock gives a lower term. */
  readonly minTerm?: number | undefined;
  readonly fs: FileSystem;
  readonly clock: Clock;
  readonly random: () => number;
}

export interface PreparedCopy {
  readonly nodeId: string;
  readonly clusterId: string;
  readonly term: number;
  /** The number of data groups that the node has a replica of. */
  readonly groups: number;
  /** The other nodes, whose copies need the same step. */
  readonly otherNodes: readonly string[];
}

/**
 * Makes a copied data directory issue only versions above those of the history that it replaces. Like a restore, it
 * takes the seconds since 1970 as the term, since a group holds fewer than one election per second.
 *
 *  1. Lock the directory of each worker in turn.
 *  2. Create the node's initial replicas of groups that were never used. The abandoned history may have used them.
 *  3. Raise the current term of all data groups, in one record of the Raft log.
 *
 * A replica may learn of a higher term at any time, so Raft stays safe wherever this stops, and whichever nodes it runs
 * on. A quorum with one such replica commits nothing in a lower term. Only the Raft log changes, whose format all
 * releases share.
 * @throws StartupError, RaftError, NodeError `INVALID_ARGUMENT` if the clock gives no higher term, or during a split's seal
 */
export const prepareCopy = async (options: PrepareOptions): Promise<PreparedCopy> => {
  const { dir, fs } = options;
  const main = await prepareWorker(options, { isMain: true });
  let { groups, term } = main;
  for (const worker of await storedWorkers(fs, dir)) {
    const own = { ...options, dir: workerDir(dir, worker) };
    // A worker that has not joined has no replica.
    if ((await readIdentity(fs, own.dir))?.phase !== 'formed') continue;
    const prepared = await prepareWorker(own, { isMain: false });
    groups += prepared.groups;
    term = Math.min(term, prepared.term);
  }
  return { ...main, groups, term };
};

const prepareWorker = async (
  options: PrepareOptions,
  { isMain }: { readonly isMain: boolean },
): Promise<PreparedCopy> => {
  const { dir, fs, clock, random } = options;
  const identity = await readIdentity(fs, dir);
  if (identity === undefined) {
    const message = `${dir} is not a data directory (no file ${IDENTITY_FILE}). Nothing was changed. Check --data-dir.`;
    throw new StartupError('DATA_DIR_FOREIGN', message);
  }
  const { nodeId, clusterId } = identity;
  if (isMain && !isMainWorker(nodeId)) {
    const message = `${dir} belongs to one worker. Nothing was changed. Set --data-dir to the directory above it.`;
    throw new StartupError('DATA_DIR_FOREIGN', message);
  }
  if (identity.sealedAttempt !== undefined) {
    // The new groups would begin at the terms that they had in the abandoned history.
    throw new NodeError(
      'INVALID_ARGUMENT',
      `${dir} was copied while a split was being committed, so its terms cannot be raised yet. Start all nodes of ` +
        'the copy without clients, stop them once they are ready, and run this command again on each.',
    );
  }
  const dataDir = await openDataDir({ fs, dir, nodeId, nowMs: clock.now() });
  try {
    const dirs = await dataDir.store();
    const state = await loadMetaState(options, dirs);
    if (isMain) {
      await checkWorkersPresent(options, nodeId, state);
      await sleep(clock, HEAD_START_MS);
    }
    const log = await WalStorage.open({
      dir: dirs.raft,
      nodeId,
      clusterId,
      fs,
      clock,
      random,
      pinnedBytesMax: LOG_BYTES_MAX,
      historyBytes: Number.MAX_SAFE_INTEGER,
      durability: 'sync',
      lock: false,
    });
    try {
      const stored = log.storedGroups.flatMap(({ groupId, removed }) =>
        removed || groupId === META_GROUP ? [] : groupId,
      );
      const term = chooseTerm(options, identity, Math.max(1, ...stored.map((group) => log.log(group).hardState.term)));
      const groups = [...stored, ...(await createUnusedReplicas(log, identity, state))];
      await log.write(
        groups.map((groupId) => {
          const { commit } = log.log(groupId).hardState;
          return { groupId, hardState: { term, vote: 0, commit }, entries: [], snapshot: undefined };
        }),
      );
      const otherNodes = distinctHosts(state.nodes.keys()).filter((id) => id !== nodeId);
      return { nodeId, clusterId, term, groups: groups.length, otherNodes };
    } finally {
      await log.close();
    }
  } finally {
    await dataDir.lock.release();
  }
};

/** A worker's directory that was put back later would keep its old terms. */
const checkWorkersPresent = async ({ dir, fs }: PrepareOptions, nodeId: string, state: MetaState): Promise<void> => {
  for (const member of onHostOf(nodeId, state.nodes.keys())) {
    const own = workerDir(dir, workerNumberOf(member));
    const hasReplicas = state.groups.some(({ replicas }) => replicas.some((each) => each.nodeId === member));
    if (!hasReplicas || (await readIdentity(fs, own)) !== undefined) continue;
    const message = `${dir} is incomplete: it lacks ${own}. No term was raised. Copy that too, or use another copy.`;
    throw new StartupError('DATA_DIR_FOREIGN', message);
  }
};

const loadMetaState = async ({ dir, fs, clock }: PrepareOptions, dirs: StoreDirs): Promise<MetaState> => {
  const { state } = await MetaGroup.open(new AtomicFile(fs, dirs.meta), clock).catch((cause: unknown) => {
    throw cause instanceof RangeError ? dataCorrupt(`${dirs.meta} is damaged, or from a newer release`, cause) : cause;
  });
  if (state.nodes.size > 0) return state;
  throw new StartupError(
    'DATA_DIR_FOREIGN',
    `${dir} is incomplete, or was copied before its node had joined a cluster. No term was raised. Use another copy.`,
  );
};

const chooseTerm = ({ clock, minTerm }: PrepareOptions, { createdAtMs }: DataIdentity, highest: number): number => {
  const nowMs = clock.now();
  const term = Math.max(Math.floor(nowMs / 1000), minTerm ?? 0);
  if (term > highest && (nowMs >= createdAtMs || minTerm !== undefined)) return term;
  throw new NodeError(
    'INVALID_ARGUMENT',
    `The clock of this machine is behind this copy, which has reached term ${highest}. No term was ` +
      'raised. Correct the clock. If it is right, set --min-term above that term and all of the abandoned history.',
  );
};

/** Returns their groups. A replica that was added later gets its term from the leader, with its first snapshot. */
const createUnusedReplicas = (log: WalStorage, identity: DataIdentity, state: MetaState): Promise<number[]> => {
  const stored = new Set(log.storedGroups.map(({ groupId }) => groupId));
  const created: Promise<number>[] = [];
  for (let at = 0; at < (identity.groups ?? SHARD_COUNT); at++) {
    const groupId = groupIdAt(at);
    const descriptor = state.descriptorOf(groupId);
    const replicaId = descriptor?.replicas.find(({ nodeId }) => nodeId === identity.nodeId)?.replicaId;
    if (stored.has(groupId) || replicaId === undefined || !descriptor?.initialReplicas.includes(replicaId)) continue;
    created.push(log.createGroup({ groupId, replicaId, bootstrap: true }).then(() => groupId));
  }
  return Promise.all(created);
};
