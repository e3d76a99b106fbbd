// Connects a node's contact monitor to its Raft log and its peers (docs/formats/peer-call.md).
import type { NodeTransport } from '../adapters/peer/peer-transport.js';
import { protobufCaller, protobufHandler } from '../adapters/peer/protobuf-call.js';
import type { RaftLog } from '../adapters/raft/raft-log.js';
import { ContactMonitor, type ContactMonitorDependencies } from '../core/monitoring/contact-monitor.js';
import { PEER_CALLS } from '../domain/peer-calls/call-table.js';
import type { CallHandler } from '../ports/peer-calls.js';

/** @returns the monitor, and the handler of `PEER_METHOD.contact` */
export const monitorContact = (
  cluster: Pick<ContactMonitorDependencies, 'clock' | 'logger' | 'directory' | 'state' | 'expectedLeader' | 'silent'>,
  log: RaftLog,
  transport: NodeTransport,
): { readonly monitor: ContactMonitor; readonly handler: CallHandler } => {
  const call = protobufCaller(PEER_CALLS.contact, transport);
  const monitor = new ContactMonitor({
    ...cluster,
    replicas: () => log.observedReplicas(),
    isDiskStalled: () => log.diskStalledMs > 0,
    isConnected: (nodeId) => transport.linkTo(nodeId) !== undefined,
    exchange: async (nodeId, report, timeoutMs) => (await call(nodeId, 'exchange', { report }, timeoutMs)).report,
  });
  const handler = protobufHandler(
    PEER_CALLS.contact,
    { exchange: async ({ report }) => ({ report: monitor.handle(report) }) },
    'This node does not know that contact call.',
  );
  return { monitor, handler };
};
