// Connects the reports of full disks to a node's store and its peers.
import type { Clock } from 'nori-io';
import { protobufCaller, protobufHandler } from '../adapters/peer/protobuf-call.js';
import { FullDisks, REPORT_INTERVAL_MS } from '../core/proposals/full-disks.js';
import { PEER_CALLS } from '../domain/peer-calls/call-table.js';
import { PEER_METHOD } from '../ports/peer-calls.js';
import type { ClusterRuntime } from './cluster.js';
import type { OpenedStore } from './store.js';

/** The reports end when the store closes. */
export const reportFullDisks = ({ store, log }: OpenedStore, cluster: ClusterRuntime, clock: Clock): void => {
  const { calls, peers } = cluster;
  if (calls === undefined) return;
  const call = protobufCaller(PEER_CALLS.space, calls);
  const disks = new FullDisks({
    clock,
    reachable: () => calls.reachable(),
    otherVoters: (group) => log.otherVoters(group),
    // The report is repeated.
    send: (to, isFull) =>
      void call(to, 'reportSpace', { nodeId: peers.nodeId, isFull }, REPORT_INTERVAL_MS).catch(() => {}),
  });
  const reportSpace = async (report: { readonly nodeId: string; readonly isFull: boolean }): Promise<object> => {
    disks.accept(report.nodeId, report.isFull);
    return {};
  };
  const unknown = 'This node does not know that call about disk space.';
  cluster.serve(PEER_METHOD.space, protobufHandler(PEER_CALLS.space, { reportSpace }, unknown));
  store.useFullDisks(disks);
};
