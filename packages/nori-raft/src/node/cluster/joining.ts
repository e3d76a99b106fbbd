import { changeMembers, type MemberTable, memberById, NO_MEMBERS } from '../members.js';
import type { InitialState } from '../messages.js';
import type { NodeSettings } from '../options.js';
import { chooseSource } from './initial-state.js';
import type { PeerNetwork, PeerReport } from './peer-network.js';

export type JoinStep =
  | { readonly type: 'bootstrap'; readonly table: MemberTable }
  | { readonly type: 'join'; readonly table: MemberTable; readonly clusterId: string }
  | { readonly type: 'wait'; readonly reason: string };

/**
 * Decides what a node with an empty directory does.
 *
 * It cannot tell a first start from a lost disk, or from a list of peers that was edited. If a majority of empty nodes
 * could form a cluster, it would hide the data of the rest. So it joins only a cluster whose table names this very
 * directory. A new cluster forms only when all listed nodes are empty and agree on the list. The one with data
 * bootstraps it, and the others then find themselves in its table.
 *
 * @param ageMs how long the node has been listening
 */
export function nextJoinStep(
  settings: NodeSettings,
  network: PeerNetwork,
  { incarnation, initial }: { readonly incarnation: string; readonly initial: InitialState },
  ageMs: number,
): JoinStep {
  const { id, address, dir, peers, electionTimeoutMs } = settings;
  const members = network.reports.filter(({ clusterId }) => clusterId !== '');
  // Nothing else would keep this node from bootstrapping when a member that it does not list goes down.
  const last = network.lastMemberReport;
  if (last !== undefined && !peers.has(last.id)) members.push(last);
  const inviter = members.find(({ table }) => memberById(table, id)?.incarnation === incarnation);
  if (inviter !== undefined) return { type: 'join', table: inviter.table, clusterId: inviter.clusterId };
  const add = `addMember('${id}', '${address}')`;
  if (members.some(({ table }) => memberById(table, id) !== undefined)) {
    return wait(
      `${dir} is empty, but the cluster knows ${id} with data, so this node takes no part. If the path is wrong, ` +
        `correct it. If the data is lost, call removeMember('${id}') and then ${add} at a member.`,
    );
  }
  if (members.length > 0) return wait(`${id} is not a member of the cluster of ${members[0]!.id}. Call ${add} there.`);
  const ids = [...peers.keys()].sort();
  const others = ids.filter((other) => other !== id);
  const absent = others.filter((other) => network.connectedTo(other) === undefined);
  if (absent.length > 0) {
    const names = absent.map((other) => network.describe(other)).join(', ');
    return wait(`${dir} is empty, and a new cluster forms only once all peers run. Waiting for ${names}.`);
  }
  const reports = others.map((other) => network.reportOf(other)!);
  const differing = reports.find((report) => report.peers.join(' ') !== ids.join(' '));
  if (differing !== undefined) {
    const lists = `${differing.id} lists ${differing.peers.join(', ')}, and ${id} lists ${ids.join(', ')}`;
    return wait(`A new cluster needs the same peers on all nodes, but ${lists}.`);
  }
  const source = sourceOf(id, initial, reports);
  if ('problem' in source) return wait(source.problem);
  // The listed nodes may have grown into a larger cluster, whose members dial them within this time.
  if (source.id !== id || ageMs < electionTimeoutMs) return wait(`Waiting for ${source.id} to form the cluster.`);
  let table = NO_MEMBERS;
  for (const member of [{ id, address, incarnation }, ...reports])
    table = changeMembers(table, { ...member, type: 'add' });
  return { type: 'bootstrap', table };
}

function sourceOf(id: string, initial: InitialState, reports: readonly PeerReport[]): ReturnType<typeof chooseSource> {
  const nodes = [{ id, initial }, ...reports].sort((a, b) => (a.id < b.id ? -1 : 1));
  const reading = nodes.find((node) => node.initial === undefined);
  if (reading !== undefined) return { problem: `Waiting for ${reading.id} to read its machine's state.` };
  return chooseSource(new Map(nodes.flatMap((node) => (node.initial ? [[node.id, node.initial] as const] : []))));
}

const wait = (reason: string): JoinStep => ({ type: 'wait', reason });
