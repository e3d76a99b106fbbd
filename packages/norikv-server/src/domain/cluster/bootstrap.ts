import type { MemberId } from './hosts.js';

/** The id and the initial members of a new cluster. A node stores it before it announces it. */
export interface BootstrapProposal {
  /** 16 bytes as hex. */
  readonly clusterId: string;
  /** Node ids, ascending. */
  readonly members: readonly MemberId[];
}

/** A node's durable bootstrap state. */
export interface BootstrapState {
  /** The proposal that this node has made or accepted. */
  readonly accepted: BootstrapProposal | undefined;
  /** All initial members have accepted the proposal. */
  readonly isFormed: boolean;
}

/** Another node's bootstrap state, from its descriptor. */
export interface BootstrapNotice {
  readonly nodeId: MemberId;
  /** Empty if it has accepted no proposal. */
  readonly clusterId: string;
  /** The {@link membersKey} of its proposal. */
  readonly members: MemberId;
  readonly isFormed: boolean;
}

/** A node in gossip that names a cluster, whether or not `--join` leads to it. */
export interface ClusterSighting {
  readonly nodeId: MemberId;
  readonly address: string;
  readonly clusterId: string;
  /** The node has only accepted a proposal. Otherwise it is or was a member, or is joining. */
  readonly isProposal: boolean;
}

/** What a node knows about the others. */
export interface BootstrapSurvey {
  /** The live nodes at the addresses of `--join`, without this one. */
  readonly seen: readonly BootstrapNotice[];
  /** The addresses and unresolved names of `--join` that may hide a member. */
  readonly silent: readonly string[];
  readonly sightings: readonly ClusterSighting[];
}

/** The bootstrap settings of a node. */
export interface BootstrapSettings {
  /** `--expect`: the number of initial members. */
  readonly expect: number;
  /** `--initial-members`: their ids. If there are any, `expect` does not apply. */
  readonly initialMembers: readonly MemberId[];
  /** A `norikv init` call is open, on this node or on another one. */
  readonly isRequested: boolean;
  /** Whether `--join` leads to this node. If not, it can join a cluster but not bootstrap one. */
  readonly isNamed: boolean;
}

export type BootstrapStep =
  /** Wait for the reason `why`. `missing` lists the awaited nodes, if their ids are known. */
  | { readonly type: 'wait'; readonly missing: readonly string[]; readonly why: string }
  /** Store this proposal as accepted, then announce it. */
  | { readonly type: 'accept'; readonly proposal: BootstrapProposal }
  /** Store that the bootstrap is complete. */
  | { readonly type: 'form'; readonly proposal: BootstrapProposal }
  /** Discard the accepted proposal, if any, and join an existing cluster. */
  | { readonly type: 'join'; readonly clusterId: string }
  /** Exit: an operator must intervene. */
  | { readonly type: 'refuse'; readonly why: string };

/** The maximum length of a {@link membersKey}: two 32-bit numbers in base 36. */
export const MEMBERS_KEY_MAX = 14;

/**
 * A hash of a set of node ids that is short enough for gossip: two 32-bit FNV-1a hashes. It detects misconfigured
 * nodes, and is no defence against crafted ids.
 */
export const membersKey = (members: readonly MemberId[]): string => {
  let low = 0x811c9dc5;
  let high = 0x01234567;
  for (const byte of new TextEncoder().encode([...members].sort().join(','))) {
    low = Math.imul(low ^ byte, 0x01000193) >>> 0;
    high = Math.imul(high ^ byte, 0x01000193) >>> 0;
  }
  return low.toString(36) + high.toString(36);
};

const wait = (why: string, missing: readonly string[] = []): BootstrapStep => ({ type: 'wait', missing, why });
const refuse = (why: string): BootstrapStep => ({ type: 'refuse', why });

const EMPTY_ALL = 'Empty the data directories of all nodes that have not completed the bootstrap, and restart them';

/**
 * The bootstrap protocol (docs/rules.md, 6) as a pure function: the next step of a node that has no cluster yet.
 *
 * Raft needs an agreed set of members before it can agree on anything, so this first agreement cannot use it. Nor can
 * the node with the lowest ID simply decide, because nodes may see different peers. For example, n1 proposes a cluster
 * of n1, n2 and n3, while n2 does not see n1 and proposes one of n2, n3 and n4. Each proposal needs all its nodes, and
 * n3 accepts only one, so at most one cluster results.
 *
 * 1. A node that sees a member of a cluster at an address of `--join` joins that cluster.
 * 2. It waits while a cluster may exist: gossip has shown one, or an address of `--join` does not respond.
 * 3. It waits until it sees all initial members, and a request of `norikv init`. The one with the lowest id then
 *    proposes a cluster id.
 * 4. Each other node accepts the proposal if it is for the same set of nodes.
 * 5. A node completes the bootstrap when all have accepted, or when another initial member has completed it.
 *
 * Accepting, and being the first to complete, both need an open request. A stored proposal is therefore not enough to
 * create a cluster after a restart, when the other volumes may be unmounted.
 *
 * A node holds at most one proposal, and a bootstrap needs every node of its proposal. Two proposals that share a node
 * can therefore never both complete. A node gives up its proposal only to join a cluster. It has not voted in Raft by
 * then, so to the other initial members it is merely down.
 * @param newClusterId returns 16 random bytes as hex, for a proposal of this node
 */
export const nextStep = (
  nodeId: MemberId,
  { accepted }: BootstrapState,
  survey: BootstrapSurvey,
  settings: BootstrapSettings,
  newClusterId: () => string,
): BootstrapStep => {
  const [member, ...more] = survey.seen.filter(({ isFormed }) => isFormed);
  if (member !== undefined) {
    const other = more.find(({ clusterId }) => clusterId !== member.clusterId);
    if (other !== undefined) {
      return refuse(
        `--join lists nodes of two clusters: ${member.nodeId} belongs to ${member.clusterId}, ` +
          `${other.nodeId} to ${other.clusterId}`,
      );
    }
    // A member of the proposed cluster has seen all acceptances.
    if (member.clusterId === accepted?.clusterId) return { type: 'form', proposal: accepted };
    return { type: 'join', clusterId: member.clusterId };
  }
  return accepted === undefined
    ? beforeAccepting(nodeId, survey, settings, newClusterId)
    : afterAccepting(nodeId, accepted, survey, settings);
};

/** Whether all initial members respond, as far as this node knows them, and no node has a cluster. */
export const isVacant = (
  nodeId: MemberId,
  { seen, silent, sightings }: BootstrapSurvey,
  { expect, initialMembers, isNamed }: Omit<BootstrapSettings, 'isRequested'>,
): boolean => {
  const running = [...(isNamed ? [nodeId] : []), ...seen.map((notice) => notice.nodeId)];
  const isComplete =
    initialMembers.length > 0 ? initialMembers.every((id) => running.includes(id)) : running.length >= expect;
  return isComplete && silent.length === 0 && sightings.every(({ isProposal }) => isProposal);
};

/** Waits if a node belongs to a cluster, or if one outside `members` has accepted a proposal. */
const waitForSighted = (
  sightings: readonly ClusterSighting[],
  members: readonly MemberId[],
): BootstrapStep | undefined => {
  const sighting = sightings.find(({ nodeId, isProposal }) => !isProposal || !members.includes(nodeId));
  if (sighting === undefined) return undefined;
  return wait(
    `gossip has shown cluster ${sighting.clusterId} (node ${sighting.nodeId} at ${sighting.address}), so this node ` +
      'does not bootstrap another. --join must lead to a running member of it. For a new cluster, stop all its ' +
      'nodes and start them at addresses that the other cluster does not use',
  );
};

const waitForSilent = (silent: readonly string[]): BootstrapStep | undefined =>
  silent.length === 0
    ? undefined
    : wait(`no response from ${silent.join(', ')} in --join, where a member of an existing cluster may run`);

const waitForRequest = (isRequested: boolean): BootstrapStep | undefined =>
  isRequested ? undefined : wait('`norikv init` has not created one');

/** Names the initial members that are not running, and the running nodes for which they may be misspelt. */
const describeAbsent = (initialMembers: readonly MemberId[], running: readonly string[]): string => {
  if (initialMembers.length === 0) return '';
  const absent = initialMembers.filter((id) => !running.includes(id));
  const unlisted = running.filter((id) => !initialMembers.includes(id));
  const hint = unlisted.length === 0 ? '' : `, but not ${unlisted.join(', ')}, which --join leads to`;
  return `. --initial-members also lists ${absent.join(', ')}${hint}`;
};

const beforeAccepting = (
  nodeId: MemberId,
  { seen, silent, sightings }: BootstrapSurvey,
  { expect, initialMembers, isNamed, isRequested }: BootstrapSettings,
  newClusterId: () => string,
): BootstrapStep => {
  const isListed = (id: string): boolean => initialMembers.length === 0 || initialMembers.includes(id);
  const cannot = 'this node can only join one, because';
  if (!isListed(nodeId)) return wait(`${cannot} --initial-members does not list it`);
  if (!isNamed) return wait(`${cannot} --join does not list it`);
  const others = seen.filter((notice) => isListed(notice.nodeId));
  const members = [nodeId, ...others.map((notice) => notice.nodeId)].sort();
  const wanted = initialMembers.length || expect;
  const sighted = waitForSighted(sightings, members);
  if (sighted !== undefined) return sighted;
  if (members.length < wanted) {
    const up = `${members.length} of ${wanted} nodes are up: ${members.join(', ')}`;
    return wait(up + describeAbsent(initialMembers, [nodeId, ...seen.map((notice) => notice.nodeId)]));
  }
  // Any choice among them could differ from the choice of a node with an older DNS response.
  if (members.length > wanted) {
    return wait(
      `--join leads to ${members.length} nodes (${members.join(', ')}), but --expect is ${expect}. ` +
        'Set --expect to their number, or choose among them with --initial-members',
    );
  }
  return waitForSilent(silent) ?? waitForRequest(isRequested) ?? proposeOrAccept(nodeId, members, others, newClusterId);
};

const proposeOrAccept = (
  nodeId: MemberId,
  members: readonly MemberId[],
  others: readonly BootstrapNotice[],
  newClusterId: () => string,
): BootstrapStep => {
  const lowest = members[0]!;
  // A proposer that has lost its directory takes its proposal back from a node that accepted it.
  const source = others.find((notice) => (lowest === nodeId || notice.nodeId === lowest) && notice.clusterId !== '');
  if (source === undefined) {
    if (lowest !== nodeId) return wait(`node ${lowest} has not proposed the cluster yet`);
    return { type: 'accept', proposal: { clusterId: newClusterId(), members } };
  }
  if (source.members === membersKey(members)) {
    return { type: 'accept', proposal: { clusterId: source.clusterId, members } };
  }
  return refuse(
    `Node ${source.nodeId} has accepted other initial members than ${members.join(', ')}, which this node expects. ` +
      `Give all nodes the same --join and --initial-members. ${EMPTY_ALL}`,
  );
};

const afterAccepting = (
  nodeId: MemberId,
  accepted: BootstrapProposal,
  { seen, silent, sightings }: BootstrapSurvey,
  { isRequested }: BootstrapSettings,
): BootstrapStep => {
  const foreign = sightings.filter(({ clusterId }) => clusterId !== accepted.clusterId);
  const sighted = waitForSighted(foreign, accepted.members);
  if (sighted !== undefined) return sighted;
  const missing: string[] = [];
  for (const member of accepted.members.filter((each) => each !== nodeId)) {
    const notice = seen.find((each) => each.nodeId === member);
    if (notice === undefined || notice.clusterId === '') missing.push(member);
    else if (notice.clusterId !== accepted.clusterId) {
      return refuse(
        `This node has accepted cluster ${accepted.clusterId}, ` +
          `but node ${member} has accepted cluster ${notice.clusterId}. ${EMPTY_ALL}`,
      );
    }
  }
  if (missing.length > 0) return wait(`${missing.join(', ')} must accept cluster ${accepted.clusterId}`, missing);
  return waitForSilent(silent) ?? waitForRequest(isRequested) ?? { type: 'form', proposal: accepted };
};
