// Assembles a node's side of the split of the cluster's only Raft group (core/split/split-coordinator.ts).
import type { KeyHasher } from 'norikv-protocol';
import { protobufCaller, protobufHandler } from '../adapters/peer/protobuf-call.js';
import { AtomicFile } from '../adapters/storage/atomic-file.js';
import { exchangeLayout, removeSplitFiles, splitFiles } from '../adapters/storage/split-files.js';
import { MetaGroup } from '../core/meta/meta-group.js';
import { CopyEstimate } from '../core/split/copy-estimate.js';
import { SplitCoordinator } from '../core/split/split-coordinator.js';
import { SplitParticipant, sealTimeoutMs, WATCHES_WAIT_MS } from '../core/split/split-participant.js';
import { sleepUnref, within } from '../core/time/waiting.js';
import type { WatchService } from '../core/watch/watch-service.js';
import { META_GROUP } from '../domain/cluster/groups.js';
import type { MemberId } from '../domain/cluster/hosts.js';
import { ATTEMPTS_MAX, ONLY_GROUP } from '../domain/cluster/split-state.js';
import { NodeError } from '../domain/node-error.js';
import { PEER_CALLS } from '../domain/peer-calls/call-table.js';
import { asStartupError } from '../domain/startup-error.js';
import { ELECTION_TIMEOUT_MS } from '../domain/timing.js';
import { PEER_METHOD, type PeerCalls } from '../ports/peer-calls.js';
import type { SplitMember } from '../ports/split.js';
import type { JoinedNode, NodeWithFiles } from './node-context.js';
import type { Served } from './subsystems.js';

/** Deleting the former tables would delay the first syncs of the new groups. */
const CLEANUP_DELAY_MS = 5_000;
const ANNOUNCE_INTERVAL_MS = 20;

const remoteMember = (calls: PeerCalls, nodeId: MemberId): SplitMember => {
  const call = protobufCaller(PEER_CALLS.split, calls);
  return {
    survey: async ({ isLast } = { isLast: false }) => {
      const { $typeName: _, ...readiness } = await call(nodeId, 'survey', { isLast }, ELECTION_TIMEOUT_MS);
      return readiness;
    },
    flushWatches: async (end) => void (await call(nodeId, 'flushWatches', end, WATCHES_WAIT_MS)),
    seal: async (attempt) => void (await call(nodeId, 'seal', { attempt }, ELECTION_TIMEOUT_MS)),
    // Long enough for any attempt. The sealed replicas end a slow one themselves.
    report: (attempt) => call(nodeId, 'report', { attempt }, sealTimeoutMs(ATTEMPTS_MAX)),
  };
};

/** Changes the files to the new layout if the node's meta file has a committed split. @throws StartupError */
export const completeSplit = async (node: NodeWithFiles): Promise<void> => {
  const { fs, clock, config, dataDir, logger } = node;
  if (dataDir.identity?.groups !== 1 || dataDir.identity.phase === 'accepted') return;
  const dirs = await dataDir.store();
  // The start reports an unreadable meta file when it opens the cluster.
  const meta = await MetaGroup.open(new AtomicFile(fs, dirs.meta), clock).catch(() => undefined);
  if (meta?.state.split.phase !== 'done') return;
  await exchangeLayout(node, meta.state, dirs).catch((error: unknown) => {
    throw asStartupError(config.dataDir, error);
  });
  logger.info({ groups: meta.state.split.groupCount }, 'Split the Raft group');
};

/** Sends heartbeats of the meta group until every connected member has applied the commit, or has started again. */
const announceCommit = async ({ cluster, opened, clock }: Omit<JoinedNode, 'router'>): Promise<void> => {
  const knows = (nodeId: MemberId): Promise<boolean> =>
    cluster.metaClient.fetch(nodeId).then(
      ({ split }) => split.phase === 'done',
      () => true,
    );
  for (;;) {
    // The barrier fails once the node has closed.
    await opened.log.readBarrier(META_GROUP);
    if ((await Promise.all((cluster.calls?.reachable() ?? []).map(knows))).every(Boolean)) return;
    await sleepUnref(clock, ANNOUNCE_INTERVAL_MS);
  }
};

/**
 * Resolves when a split has been committed, and the node is ready to start again in the new layout. It never does for
 * a node that has that layout already.
 */
export const whenSplit = async (node: Omit<JoinedNode, 'router'>, signal: AbortSignal): Promise<void> => {
  const { cluster, opened, service, clock, logger } = node;
  await new Promise<void>((resolve) => {
    const check = (): void => {
      if (cluster.isLayoutOutdated) resolve();
    };
    if (node.dataDir.identity!.groups === 1) cluster.meta.onChange(check);
    check();
  });
  const { groupCount, attempt } = cluster.meta.state.split;
  logger.info({ groups: groupCount }, 'The split is committed. Starting again with the new Raft groups');
  const message = 'The node is changing to the new Raft groups of a split. The request was not applied. Retry it.';
  const error = new NodeError('UNAVAILABLE', message, { retryAfterMs: 50 });
  service.refuseClients(error);
  opened.store.refuseWrites(error);
  if (opened.log.control(META_GROUP)?.leads === true) {
    // The followers would otherwise need an election to learn of the commit.
    await within(clock, ELECTION_TIMEOUT_MS, announceCommit(node)).catch(() => {});
  }
  // The node serves no reads until the commit is saved, so the save may use the log's reserve.
  await cluster.meta.whenSaved(attempt, signal, () => opened.rebuild.releaseReserve());
  // The start would otherwise read the old group's whole log.
  await within(clock, ELECTION_TIMEOUT_MS, opened.log.discard(ONLY_GROUP)).catch(() => {});
};

export interface ServedSplit {
  readonly coordinator: SplitCoordinator;
  readonly estimate: CopyEstimate;
}

/** A node with several groups needs no coordinator, and only deletes the files that its split has left. */
export const serveSplit = (
  node: JoinedNode,
  hasher: KeyHasher,
  watches: WatchService,
): Served<ServedSplit | undefined> => {
  const { cluster, opened, router, dataDir, clock, logger } = node;
  if (router.groupCount > 1) return cleanUp(node);
  const { meta, calls, metaClient: client, peers } = cluster;
  const { store, log, history, rebuild } = opened;
  const common = { nodeId: peers.nodeId, store, log, client, clock, logger };
  const { sealedAttempt } = dataDir.identity!;
  const files = splitFiles(node, opened.storage, node.host.eventLoopBusyMs);
  const estimate = new CopyEstimate(files, hasher, clock);
  const own = new SplitParticipant({
    ...common,
    rebuild,
    meta,
    hasher,
    watches,
    files,
    estimate,
    restartObstacle: () => node.restartCheck?.report.obstacles[0]?.message,
    storedSeal: sealedAttempt === undefined ? undefined : { attempt: sealedAttempt, pause: log.pauseAtStart },
  });
  const coordinator = new SplitCoordinator({
    ...common,
    history,
    state: () => meta.state,
    member: (nodeId) => (calls === undefined || nodeId === peers.nodeId ? own : remoteMember(calls, nodeId)),
  });
  const handler = protobufHandler(
    PEER_CALLS.split,
    {
      survey: ({ isLast }) => own.survey({ isLast }),
      flushWatches: (end) => own.flushWatches(end).then(() => ({})),
      seal: ({ attempt }) => own.seal(attempt).then(() => ({})),
      report: ({ attempt }) => own.report(attempt),
    },
    'This node does not know that call about a split.',
  );
  cluster.serve(PEER_METHOD.split, handler);
  const onMetaChange = (): void => {
    own.onMetaChange();
    coordinator.onMetaChange();
  };
  meta.onChange(onMetaChange);
  onMetaChange();
  let closing: Promise<void> | undefined;
  return {
    part: { coordinator, estimate },
    report: () => ({ isSealed: own.isSealed }),
    close: {
      monitors: () => coordinator.close(),
      background: ({ isRestart }) => {
        closing = own.close();
        // A sealed copy no longer reads the store. So in a restart the copy and the store close in parallel, which
        // shortens the outage.
        return isRestart ? undefined : closing;
      },
      tasks: () => Promise.all([closing, own.settled()]),
    },
  };
};

const cleanUp = (node: JoinedNode): Served<undefined> => {
  const { cluster, clock, logger } = node;
  if (cluster.meta.state.split.phase !== 'done') return { part: undefined };
  let removing: Promise<void> | undefined;
  const remove = (): void => {
    removing = removeSplitFiles(node).catch((err: unknown) => {
      logger.warn({ err }, 'Cannot delete the tables from before the split. The next start tries again');
    });
  };
  const timer = clock.setTimer(CLEANUP_DELAY_MS, remove, { unref: true });
  return { part: undefined, close: { monitors: () => timer.cancel(), background: () => removing } };
};
