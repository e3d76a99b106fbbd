// Carries the write limits of adapters/raft/snapshot-rate-controller.ts between nodes (docs/formats/peer-call.md).
import { protobufCaller, protobufHandler } from '../adapters/peer/protobuf-call.js';
import type { RaftLog } from '../adapters/raft/raft-log.js';
import { PEER_CALLS } from '../domain/peer-calls/call-table.js';
import type { ClusterRuntime } from './cluster.js';

const TIMEOUT_MS = 1_000;

export const servePacing = (nodeId: string, log: RaftLog, cluster: ClusterRuntime): void => {
  const { calls } = cluster;
  if (calls === undefined) return;
  const call = protobufCaller(PEER_CALLS.pacing, calls);
  log.flow.onWriteLimit = (bytesPerSecond) => {
    // The request is repeated.
    for (const peer of calls.reachable())
      call(peer, 'limitWrites', { nodeId, bytesPerSecond }, TIMEOUT_MS).catch(() => {});
  };
  const limitWrites = async (request: { nodeId: string; bytesPerSecond: number }): Promise<object> => {
    log.flow.limitWrites(request.nodeId, request.bytesPerSecond);
    return {};
  };
  const handler = protobufHandler(PEER_CALLS.pacing, { limitWrites }, 'This node does not know that pacing call.');
  cluster.serve(PEER_CALLS.pacing.method, handler);
};
