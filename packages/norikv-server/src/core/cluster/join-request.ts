import type { Clock } from 'nori-io';
import type { MemberId } from '../../domain/cluster/hosts.js';
import { isStartOf, logOf, type NodeStart, successorNumber } from '../../domain/cluster/incarnation.js';
import { nextLevelStep } from '../../domain/cluster/level-step.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { asNodeError } from '../../domain/node-error.js';
import { asClause } from '../../domain/punctuation.js';
import { StartupError } from '../../domain/startup-error.js';
import type { Logger } from '../../ports/logger.js';
import type { MetaClient } from '../meta/meta-client.js';
import type { ClusterDirectory } from './cluster-directory.js';
import { refusedStart } from './join-cluster.js';
import { QUORUM_ADVICE } from './replacement-gate.js';

const PROPOSE_INTERVAL_MS = 250;
const LOG_INTERVAL_MS = 5_000;
/** Also the delay of the first message: attempts fail until the node is connected to the meta leader. */
const NEW_REASON_INTERVAL_MS = 1_500;

export interface JoinRequestDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly clusterId: string;
  readonly directory: ClusterDirectory;
  readonly client: Pick<MetaClient, 'fetch' | 'propose'>;
  /** The members that this node is connected to. */
  readonly reachable: () => readonly MemberId[];
  /** This process's incarnation as an applicant. */
  readonly incarnation: string;
  /** What an earlier process has stored, if it was interrupted while it joined. */
  readonly stored: { readonly start?: NodeStart; readonly memberNumber?: number } | undefined;
}

/** What a node stores before it proposes `join`. */
export interface JoinPermit {
  readonly groupCount: number;
  /** The node's number, if it has taken over the id of a former member. */
  readonly memberNumber: number | undefined;
}

/**
 * Obtains an id for a node without data, which is called an applicant until then.
 *
 * 1. It reads the meta state from the members. An id that the cluster has never had needs nothing more.
 * 2. For the id of a lost or removed member, it proposes `replace-node` until the meta leader's `ReplacementGate` lets
 *    that pass. The command reserves a new member number for this process.
 * 3. The caller stores the number, opens a log, and proposes `join`, which only a node with that number can do.
 *
 * Nothing is stored before step 3, so the original directory can return at any time until the reservation. A process
 * that dies with a reservation is a lost member like any other, and the next applicant replaces it.
 */
export class JoinRequest {
  readonly #deps: JoinRequestDependencies;
  /** The newest meta state that a member has sent. */
  #state: MetaState | undefined;
  #proposedMs = Number.NEGATIVE_INFINITY;
  #loggedMs: number;
  #loggedWhy = '';

  constructor(deps: JoinRequestDependencies) {
    this.#deps = deps;
    this.#loggedMs = deps.clock.monotonic();
  }

  /**
   * One attempt. Undefined: try again.
   * @throws StartupError `KEY_REQUIRED`, or `PROTOCOL_MISMATCH` beside a member below the base level
   */
  async poll(): Promise<JoinPermit | undefined> {
    const { clock, client, directory, incarnation, reachable, stored } = this.#deps;
    if (clock.monotonic() - this.#proposedMs < PROPOSE_INTERVAL_MS) return undefined;
    // Ask each member, because some may lag or have no meta state yet.
    await Promise.allSettled(reachable().map(async (nodeId) => this.#learn(await client.fetch(nodeId))));
    const state = this.#state;
    if (state?.settings === undefined) return this.#waitForMembers();
    const step = nextLevelStep(state, (id) => directory.releaseOf(id));
    if (step.type === 'refuse') throw new StartupError('PROTOCOL_MISMATCH', step.why);
    const { groupCount } = state.settings;
    const registered = state.nodes.get(directory.nodeId);
    const formerNumber = registered?.number ?? state.removedNodes.get(directory.nodeId);
    if (formerNumber === undefined) return { groupCount, memberNumber: stored?.memberNumber };
    if (registered !== undefined && this.#isOwn(registered.incarnation)) {
      return { groupCount, memberNumber: successorNumber(registered.incarnation) || undefined };
    }
    if (directory.descriptor.phase !== 'applying') directory.announce({ phase: 'applying' });
    try {
      const node = directory.describe(incarnation, state);
      const response = await client.propose({ type: 'replace-node', node, formerNumber }, 0);
      this.#learn(response.state);
      if (response.result.ok) return undefined;
      if (response.result.code === 'NO_KEYS') throw refusedStart(response.result);
      this.#waitForId(response.result.why);
    } catch (error) {
      if (error instanceof StartupError) throw error;
      const { code, message } = asNodeError((error as Error).cause ?? error);
      const why = code === 'NOT_LEADER' ? 'has no leader' : `is unavailable (${asClause(message)})`;
      this.#waitForId(`the meta group ${why}. ${QUORUM_ADVICE}`);
    }
    this.#proposedMs = clock.monotonic();
    return undefined;
  }

  #learn(state: MetaState): void {
    if (state.epoch > (this.#state?.epoch ?? 0)) this.#state = state;
  }

  /** Whether the registered incarnation is the reservation of this process, or belongs to its data directory. */
  #isOwn(registered: string): boolean {
    const { incarnation, stored } = this.#deps;
    if (logOf(registered) === incarnation || successorNumber(registered) === stored?.memberNumber) return true;
    return stored?.start !== undefined && isStartOf(registered, stored.start);
  }

  #waitForMembers(): undefined {
    if (!this.#isLogDue(LOG_INTERVAL_MS)) return;
    const { directory, logger } = this.#deps;
    logger.info(
      { peers: Object.fromEntries(directory.peerAddresses()) },
      'Waiting to join the cluster: no member responds at its peer address. To respond, a member must also reach ' +
        `this node at ${directory.descriptor.stores[0]?.peer}`,
    );
  }

  #waitForId(why: string): void {
    const { clusterId, directory, logger } = this.#deps;
    if (!this.#isLogDue(why === this.#loggedWhy ? LOG_INTERVAL_MS : NEW_REASON_INTERVAL_MS)) return;
    this.#loggedWhy = why;
    logger.warn({ cluster: clusterId }, `This node has no data and waits to replace ${directory.nodeId}: ${why}`);
  }

  #isLogDue(intervalMs: number): boolean {
    const nowMs = this.#deps.clock.monotonic();
    if (nowMs - this.#loggedMs < intervalMs) return false;
    this.#loggedMs = nowMs;
    return true;
  }
}
