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
export interface BootstrapSettings {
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
  | { readonly type: 'join'; readonly clusterId: string }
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

const EMPTY_ALL = 'Empty the data directories of all nodes that have not completed the bootstrap, and restart them';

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
  order: BootstrapSettings,
  newClusterId: () => string,
): BootstrapStep => {
  const { accepted } = state;
  if (accepted !== undefined) return afterAccepting(nodeId, accepted, seen);
  const formed = seen.filter(({ isFormed }) => isFormed);
  const other = formed.find(({ clusterId }) => clusterId !== formed[0]!.clusterId);
  if (other !== undefined) {
    const [first] = formed;
    return refuse(
      `--join lists nodes of two clusters: ${first!.nodeId} belongs to ${first!.clusterId}, ` +
        `${other.nodeId} to ${other.clusterId}`,
    );
  }
  if (formed.length > 0) return { type: 'join', clusterId: formed[0]!.clusterId };
  if (!order.isNamed)
    return wait('no cluster was found, and this node cannot bootstrap one because --join does not list it');
  return seen.length + 1 === order.expect
    ? proposeOrAccept(nodeId, seen, newClusterId)
    : wait(
        `${seen.length + 1} of ${order.expect} nodes are up: ` +
          `${[nodeId, ...seen.map((each) => each.nodeId)].sort().join(', ')}`,
      );
};

const proposeOrAccept = (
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
      `Node ${other.nodeId} has accepted cluster ${other.clusterId}, but this node has no record of proposing it. ` +
        `This node's data directory was lost or emptied. ${EMPTY_ALL}`,
    );
  }
  const proposal = seen.find((notice) => notice.nodeId === lowest)!;
  if (proposal.clusterId === '') return wait(`node ${lowest} has not proposed the cluster yet`);
  if (proposal.members === membersKey(members)) {
    return { type: 'accept', proposal: { clusterId: proposal.clusterId, members } };
  }
  return refuse(
    `Node ${lowest} proposes other initial members than ${members.join(', ')}, which this node expects. ` +
      'Start all nodes with the same --join',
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
        `This node has accepted cluster ${accepted.clusterId}, ` +
          `but node ${member} has accepted cluster ${notice.clusterId}. ${EMPTY_ALL}`,
      );
    } else if (notice.isFormed) isFormedElsewhere = true;
  }
  // A member that has completed the bootstrap has seen all acceptances.
  if (missing.length === 0 || isFormedElsewhere) return { type: 'form', proposal: accepted };
  return wait(`${missing.join(', ')} must accept cluster ${accepted.clusterId}`, missing);
};
