// The decisions of `IdentityGuard`, as pure functions. Both sides of a pair apply them to the same two introductions.
import type { NodeId } from '../ports.js';
import { describeConfig } from './first-config.js';
import { DISPUTED, type Introduction, isSame, type Refusal, type ReplicaRecord } from './identity-format.js';
import type { Objection } from './identity-ports.js';

/** The introductions for one group, by node. */
export type Peers = readonly (readonly [NodeId, Introduction])[];

const REJOIN = 'with changeConfig, an empty directory, a new replica ID and bootstrap: false';
export const REPLACE_WIPED = `Bring back its directory, or remove the replica and add its node again ${REJOIN}.`;
const KEEP_LIST = `Editing the member list does not change a group. Keep its first list, and add each node ${REJOIN}.`;

export const lostLog = (by: NodeId, replicaId: number): string =>
  `Node ${by} refuses replica ${replicaId}, which it knew with another log: its directory was wiped or replaced.`;

export const lostElsewhere = (node: NodeId): string =>
  `Node ${node} has lost its log of another group, so this node elects no first leader with it. ${REPLACE_WIPED}`;

export function describeObjection(by: NodeId, objection: Objection, replicaId: number): string {
  if (objection === 'unknown-node')
    return `Node ${by} refuses this node, which its setPeers does not list. ${KEEP_LIST}`;
  if (objection === 'duplicate')
    return `Node ${by} is connected to another process with this node's ID. Stop one of them.`;
  return `${lostLog(by, replicaId)} ${REPLACE_WIPED}`;
}

const initialMembers = ({ first }: Introduction): readonly number[] =>
  first ? [...first.voters, ...first.learners] : [];
export const isInitialMember = (replica: Introduction): boolean => initialMembers(replica).includes(replica.replicaId);

/** Whether `witness` knew the replica with another log. */
export function knowsOtherLog(witness: Introduction, { replicaId, logs }: Introduction): boolean {
  return replicaId in witness.logs && witness.logs[replicaId] !== logs[replicaId];
}

export function beganApart(a: Introduction, b: Introduction): boolean {
  if (a.first !== null && b.first !== null) return !isSame(a.first, b.first);
  // An initial member is in every configuration until it is removed.
  const [unsure, other] = a.first === null ? [a, b] : [b, a];
  return unsure.members.length > 0 && isInitialMember(other) && !unsure.members.includes(other.replicaId);
}

/** Whether `blank` may take its first configuration from `sponsor`. It may have started with an updated list. */
function maySponsor(sponsor: Introduction, blank: Introduction): boolean {
  if (!blank.isBlank || sponsor.isBlank || !sponsor.members.includes(blank.replicaId)) return false;
  if (!beganApart(sponsor, blank)) return true;
  const initial = initialMembers(sponsor);
  const hasChanged = initial.length !== sponsor.members.length || initial.some((id) => !sponsor.members.includes(id));
  return hasChanged && sponsor.members.every((id) => blank.members.includes(id));
}

/** A member whose two logs have each served one of the two replicas, which may so have different histories. */
function forkedAt(a: Introduction, b: Introduction): number | undefined {
  if (a.isBlank || b.isBlank) return undefined;
  return [...a.members, ...b.members].find((id) => a.logs[id] && b.logs[id] && a.logs[id] !== b.logs[id]);
}

/** Whether `other` has bootstrapped and got entries, while the two know no log in common. */
function beganWithout(upgraded: Introduction, other: Introduction): boolean {
  if (!upgraded.isUpgraded || other.isUpgraded || other.isBlank || !isInitialMember(other)) return false;
  return !Object.entries(upgraded.logs).some(([id, log]) => log !== DISPUTED && other.logs[id] === log);
}

/** Why two replicas must not work together, and what to do. */
export function conflict(ownNode: NodeId, own: Introduction, node: NodeId, peer: Introduction): string | undefined {
  if (knowsOtherLog(own, peer)) return `${lostLog(ownNode, peer.replicaId)} ${REPLACE_WIPED}`;
  if (beganApart(own, peer) && !maySponsor(own, peer) && !maySponsor(peer, own)) {
    const origin = ({ first, members }: Introduction) =>
      first ? `began with ${describeConfig(first)}` : `has the members [${members.join(', ')}]`;
    return `Node ${node} ${origin(peer)}, but this node ${origin(own)}, so they refuse each other. ${KEEP_LIST}`;
  }
  if (knowsOtherLog(peer, own)) return `${lostLog(node, own.replicaId)} ${REPLACE_WIPED}`;
  if (beganWithout(own, peer) || beganWithout(peer, own)) {
    return `Node ${node} and this node have each run the group without knowing of the other. ${KEEP_LIST}`;
  }
  const forked = forkedAt(own, peer);
  if (forked === undefined) return undefined;
  return (
    `Node ${node} and this node have worked with different logs of replica ${forked}, so their histories may differ. ` +
    'Keep the replicas that knew its first log, and replace the others.'
  );
}

/** Whether `peer` proves that this replica has lost its log. Only an equal of its own group stops one with entries. */
function provesLoss(peer: Introduction, own: Introduction): boolean {
  if (peer.isRefused || !knowsOtherLog(peer, own)) return false;
  return own.isBlank || !(peer.isBlank || beganApart(own, peer) || knowsOtherLog(own, peer));
}

/** The record after what the peers have said. `own` introduces `record`. */
export function learn(ownNode: NodeId, record: ReplicaRecord, own: Introduction, peers: Peers): ReplicaRecord {
  if (record.refusal?.isFinal) return record;
  const [by] = peers.find(([, peer]) => provesLoss(peer, own)) ?? [];
  if (by !== undefined) return { ...record, refusal: { by, isFinal: true, reason: lostLog(by, own.replicaId) } };
  const friends = peers
    .filter(([node, peer]) => !peer.isRefused && !conflict(ownNode, own, node, peer))
    .map(([, peer]) => peer);
  const sponsors = friends.filter((peer) => maySponsor(peer, own));
  const sponsor = sponsors.find(({ first }) => first !== null) ?? sponsors[0];
  if (sponsor !== undefined) {
    const logs = { ...record.logs, ...sponsor.logs };
    return { ...record, first: sponsor.first ?? record.first, isCertain: sponsor.first !== null, logs, refusal: null };
  }
  const logs = { ...record.logs };
  for (const peer of friends) {
    if (!own.members.includes(peer.replicaId) || beganApart(own, peer)) continue;
    for (const [id, log] of Object.entries(peer.logs)) {
      if (own.isBlank) logs[id] = (logs[id] ?? log) === log ? log : DISPUTED;
      else if (!peer.isBlank || Number(id) === peer.replicaId) logs[id] ??= log;
    }
  }
  return { ...record, logs, refusal: own.isBlank ? refusalOfList(ownNode, record, own, peers) : null };
}

/** A blank replica must not start a second history beside that of a replica in its own list. */
function refusalOfList(ownNode: NodeId, { refusal }: ReplicaRecord, own: Introduction, peers: Peers): Refusal | null {
  for (const [by, peer] of peers) {
    if (peer.isBlank || peer.isRefused || !own.members.includes(peer.replicaId) || knowsOtherLog(own, peer)) continue;
    const reason = conflict(ownNode, own, by, peer);
    if (reason !== undefined) return { by, isFinal: false, reason };
  }
  return peers.some(([node]) => node === refusal?.by) ? null : refusal;
}
