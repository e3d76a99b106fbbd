// Connects a node's link monitor to its peers (docs/formats/peer-call.md), and to those who decide from it.
import type { NodeTransport } from '../adapters/peer/peer-transport.js';
import { protobufCaller, protobufHandler } from '../adapters/peer/protobuf-call.js';
import { relayCaller } from '../adapters/peer/watch-relay.js';
import type { ContactMonitor } from '../core/cluster/contact-monitor.js';
import { LinkMonitor, type LinkMonitorDependencies } from '../core/cluster/link-monitor.js';
import { PeerRoutes } from '../core/watch/peer-routes.js';
import { PEER_CALLS } from '../domain/peer-calls/call-table.js';
import type { Probes } from '../ports/leader-fitness.js';
import type { CallHandler } from '../ports/peer-calls.js';

export const monitorLinks = (
  cluster: Pick<LinkMonitorDependencies, 'clock' | 'directory' | 'state'>,
  transport: NodeTransport,
): { readonly links: LinkMonitor; readonly routes: PeerRoutes } => {
  const placement = protobufCaller(PEER_CALLS.placement, transport);
  const contact = protobufCaller(PEER_CALLS.contact, transport);
  const relay = relayCaller(transport);
  const probes: Probes = {
    probe: (to, request, timeoutMs) => placement(to, 'probe', request, timeoutMs),
    probeIndirectly: async (via, request, timeoutMs) =>
      (await placement(via, 'probeIndirectly', request, timeoutMs)).reached,
    exchange: async (to, report, timeoutMs) => (await contact(to, 'exchange', { report }, timeoutMs)).report,
  };
  const links = new LinkMonitor({ ...cluster, links: transport, probes });
  return { links, routes: new PeerRoutes(transport, relay, links, cluster.clock) };
};

export const contactHandler = (monitor: ContactMonitor): CallHandler =>
  protobufHandler(
    PEER_CALLS.contact,
    { exchange: async ({ report }) => ({ report: monitor.handle(report) }) },
    'This node does not know that contact call.',
  );
