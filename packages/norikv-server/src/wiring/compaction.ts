// Assembles a node's side of `norikv compact`: its participant, its coordinator and their peer calls.
import { protobufCaller, protobufHandler } from '../adapters/peer/protobuf-call.js';
import { hasSplitFiles } from '../adapters/storage/split-files.js';
import { CompactionCoordinator } from '../core/compaction/compaction-coordinator.js';
import { CompactionParticipant } from '../core/compaction/compaction-participant.js';
import type { MemberId } from '../domain/cluster/hosts.js';
import { PEER_CALLS } from '../domain/peer-calls/call-table.js';
import type { CompactionMember, CompactState } from '../ports/compaction.js';
import { PEER_METHOD, type PeerCalls } from '../ports/peer-calls.js';
import type { JoinedNode } from './node-context.js';
import type { Served } from './subsystems.js';

/** Longer than a member waits before it responds. */
const CALL_TIMEOUT_MS = 3_000;

const remoteMember = (calls: PeerCalls, nodeId: MemberId): CompactionMember => {
  const call = protobufCaller(PEER_CALLS.compaction, calls);
  return {
    reserve: async (runId) => void (await call(nodeId, 'reserve', { runId }, CALL_TIMEOUT_MS)),
    poll: async (runId, bytesPerSecond) => {
      const { $typeName: _, ...state } = await call(nodeId, 'poll', { runId, bytesPerSecond }, CALL_TIMEOUT_MS);
      return state as CompactState;
    },
    release: async (runId) => void (await call(nodeId, 'release', { runId }, CALL_TIMEOUT_MS)),
    advanceTimes: async (groups) => void (await call(nodeId, 'advanceTimes', { groups: [...groups] }, CALL_TIMEOUT_MS)),
  };
};

export const serveCompaction = (node: JoinedNode, endOverdueSnapshots: () => void): Served<CompactionCoordinator> => {
  const { cluster, opened, clock, logger } = node;
  const { peers, calls } = cluster;
  const member = (nodeId: MemberId): CompactionMember =>
    calls === undefined || nodeId === peers.nodeId ? own : remoteMember(calls, nodeId);
  const others = (): CompactionMember[] => peers.reachable().map(member);
  const own = new CompactionParticipant({
    store: opened.store,
    others,
    endOverdueSnapshots,
    hasSplitFiles: () => hasSplitFiles(node),
    clock,
    logger,
  });
  opened.store.subscribe(own);
  const ack = (): object => ({});
  const handler = protobufHandler(
    PEER_CALLS.compaction,
    {
      reserve: ({ runId }) => own.reserve(runId).then(ack),
      poll: ({ runId, bytesPerSecond }) => own.poll(runId, bytesPerSecond),
      release: ({ runId }) => own.release(runId).then(ack),
      advanceTimes: ({ groups }) => own.advanceTimes(groups).then(ack),
    },
    'This node does not know that call about compaction.',
  );
  cluster.serve(PEER_METHOD.compaction, handler);
  const members = (): Iterable<MemberId> => cluster.meta.state.nodes.keys();
  return {
    part: new CompactionCoordinator({ peers, members, member, clock }),
    close: { background: () => own.close() },
  };
};
