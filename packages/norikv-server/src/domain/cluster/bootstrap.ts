/** The id and the initial members of a new cluster. A node stores it before it announces it. */
export interface BootstrapProposal {
  /** 16 bytes as hex. */
  readonly clusterId: string;
  /** Node ids, ascending. */
  readonly members: readonly string[];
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
  readonly nodeId: string;
  /** Empty if it has accepted no proposal. */
  readonly clusterId: string;
  /** The {@link membersKey} of its proposal. */
  readonly members: string;
  readonly isFormed: boolean;
}

/** The bootstrap settings of a node. */
export interface BootstrapOrder {
  /** `--expect`: the number of initial members. */
  readonly expect: number;
  /** Whether `--join` names this node. If not, it can join a cluster but not bootstrap one. */
  readonly isNamed: boolean;
}

export type BootstrapStep =
  /** Wait for the reason `why`. `missing` lists the awaited nodes, if their ids are known. */
  | { readonly type: 'wait'; readonly missing: readonly string[]; readonly why: string }
  /** Store this proposal as accepted, then announce it. */
  | { readonly type: 'accept'; readonly proposal: BootstrapProposal }
  /** Store that the bootstrap is complete. */
  | { readonly type: 'form'; readonly proposal: BootstrapProposal }
  /** Join an existing cluster. */
  | { readonly type: 'join'; readonly clusterId: string; readonly through: string }
  /** Exit: an operator must intervene. */
  | { readonly type: 'refuse'; readonly why: string };

/** The maximum length of a {@link membersKey}: two 32-bit numbers in base 36. */
export const MEMBERS_KEY_MAX = 14;

/**
 * A hash of a set of node ids that is short enough for gossip: two 32-bit FNV-1a hashes. It detects misconfigured
 * nodes, and is no defence against crafted ids.
 */
export const membersKey = (members: readonly string[]): string => {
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

const EMPTY_ALL = 'empty the data directories of all nodes that have not formed a cluster, and start them again';

/**
 * The bootstrap protocol (docs/rules.md, 6) as a pure function: the next step of a node that has no cluster yet.
 *
 * 1. A blank node that sees a member of a cluster joins that cluster.
 * 2. Otherwise it waits until it sees all expected nodes. The one with the lowest id then proposes a cluster id.
 * 3. Each other node accepts the proposal if it is for the same set of nodes.
 * 4. A node completes the bootstrap when all have accepted, or when another initial member has completed it.
 *
 * Each node durably accepts at most one proposal, and a bootstrap needs every node of its proposal. Two proposals that
 * share a node can therefore never both complete.
 * @param seen the live nodes in `--join`, without this one
 * @param newClusterId returns 16 random bytes as hex, for a proposal of this node
 */
export const nextStep = (
  nodeId: string,
  state: BootstrapState,
  seen: readonly BootstrapNotice[],
  order: BootstrapOrder,
  newClusterId: () => string,
): BootstrapStep => {
  const { accepted } = state;
  if (accepted !== undefined) return afterAccepting(nodeId, accepted, seen);
  const formed = seen.filter(({ isFormed }) => isFormed);
  const other = formed.find(({ clusterId }) => clusterId !== formed[0]!.clusterId);
  if (other !== undefined) {
    const [first] = formed;
    return refuse(
      `--join names nodes of two clusters: ${first!.nodeId} belongs to ${first!.clusterId}, ${other.nodeId} to ${other.clusterId}`,
    );
  }
  if (formed.length > 0) return { type: 'join', clusterId: formed[0]!.clusterId, through: formed[0]!.nodeId };
  if (!order.isNamed) return wait('no node of a cluster was found; this node is not among those that --join names');
  return seen.length + 1 === order.expect
    ? whenAllAreThere(nodeId, seen, newClusterId)
    : wait(
        `${seen.length + 1} of ${order.expect} nodes are there: ${[nodeId, ...seen.map((each) => each.nodeId)].sort().join(', ')}`,
      );
};

const whenAllAreThere = (
  nodeId: string,
  seen: readonly BootstrapNotice[],
  newClusterId: () => string,
): BootstrapStep => {
  const members = [nodeId, ...seen.map((notice) => notice.nodeId)].sort();
  const lowest = members[0]!;
  if (lowest === nodeId) {
    const other = seen.find(({ clusterId }) => clusterId !== '');
    if (other === undefined) return { type: 'accept', proposal: { clusterId: newClusterId(), members } };
    return refuse(
      `node ${other.nodeId} has accepted cluster ${other.clusterId}, of which this node knows nothing: its directory was lost, or emptied; ${EMPTY_ALL}`,
    );
  }
  const proposal = seen.find((notice) => notice.nodeId === lowest)!;
  if (proposal.clusterId === '') return wait(`node ${lowest} is to propose the cluster`);
  if (proposal.members === membersKey(members)) {
    return { type: 'accept', proposal: { clusterId: proposal.clusterId, members } };
  }
  return refuse(
    `node ${lowest} proposes a cluster of other nodes than ${members.join(', ')}, which this node was told of: give all nodes the same --join`,
  );
};

const afterAccepting = (
  nodeId: string,
  accepted: BootstrapProposal,
  seen: readonly BootstrapNotice[],
): BootstrapStep => {
  const others = accepted.members.filter((member) => member !== nodeId);
  const missing: string[] = [];
  let isFormedElsewhere = false;
  for (const member of others) {
    const notice = seen.find((each) => each.nodeId === member);
    if (notice === undefined || notice.clusterId === '') missing.push(member);
    else if (notice.clusterId !== accepted.clusterId) {
      return refuse(
        `this node has accepted cluster ${accepted.clusterId}, node ${member} cluster ${notice.clusterId}; ${EMPTY_ALL}`,
      );
    } else if (notice.isFormed) isFormedElsewhere = true;
  }
  // A member that has completed the bootstrap has seen all acceptances.
  if (missing.length === 0 || isFormedElsewhere) return { type: 'form', proposal: accepted };
  return wait(`${missing.join(', ')} must accept cluster ${accepted.clusterId}`, missing);
};
