// The oracles of readiness: it follows the links to the leaders, in both directions.
import { dataGroups } from './replicas.js';

const RECONNECT_MS = 60_000;

/** While their link is down, neither end may stay ready if the other one leads a group. */
export const expectUnreadyWithoutLeader = (sim, ends, withinMs) =>
  sim.eventually(withinMs, () => {
    const nodes = sim.nodes.filter(({ nodeId }) => ends.includes(nodeId));
    const leads = (node) => dataGroups(sim).some((group) => node.parts?.opened.log.mayLead(group));
    const wrong = nodes.find((node, at) => node.service?.status().ready && leads(nodes[1 - at]));
    return wrong && `${wrong.nodeId} is ready without a link to a leader`;
  });

/** After the faults, no node may still consider itself cut off. */
export const checkContact = (sim) =>
  sim.eventually(RECONNECT_MS, () => {
    const cutOffFrom = (node) => node.parts?.cluster.contact?.cutOffFrom ?? [];
    const wrong = sim.nodes.find((node) => cutOffFrom(node).length > 0);
    return wrong && `${wrong.nodeId} is still cut off from ${cutOffFrom(wrong)}`;
  });
