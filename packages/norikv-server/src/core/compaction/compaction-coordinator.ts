import type { Clock } from 'nori-io';
import { distinctHosts, hostOf, type MemberId, workerNumberOf } from '../../domain/cluster/hosts.js';
import { excerpt } from '../../domain/excerpt.js';
import { asNodeError, NodeError } from '../../domain/node-error.js';
import type { CompactEvent, CompactionMember, CompactRequest, CompactState } from '../../ports/compaction.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import { sleep } from '../time/waiting.js';
import { NOT_STARTED, RESERVATION_MS } from './compaction-participant.js';

const RENEW_MS = RESERVATION_MS / 5;
const RETRY_MS = 500;
/** A member that has never responded is given up after this time. */
const FIRST_RESPONSE_MS = 2_000;
const NODE_ID_LENGTH_MAX = 80;

export interface CompactionCoordinatorDependencies {
  readonly peers: Pick<GroupPeers, 'nodeId' | 'reachable'>;
  readonly members: () => Iterable<MemberId>;
  /** This member itself, or another through peer calls. */
  readonly member: (nodeId: MemberId) => CompactionMember;
  readonly clock: Clock;
}

/**
 * Runs `norikv compact` on the node that received the request, so that the caller needs to reach only that one.
 *
 *  1. Reserve all reachable members, in the order of their IDs. Of two runs, only one gets past the first.
 *  2. Poll each chosen member until its compaction has ended, and renew the other reservations meanwhile. A member
 *     that fails or cannot be reached does not end the run.
 *  3. Release the members.
 *
 * The members keep the state, and the coordinator none. If it or the caller's connection is lost, a request with the
 * same run ID continues through any node. Without one, the reservations expire, which stops the compaction.
 */
export class CompactionCoordinator {
  readonly #deps: CompactionCoordinatorDependencies;
  #runs = 0;

  constructor(deps: CompactionCoordinatorDependencies) {
    this.#deps = deps;
  }

  /** The run proceeds as its events are consumed. @throws NodeError `INVALID_ARGUMENT`, `ALREADY_EXISTS` */
  async *compact(request: CompactRequest): AsyncGenerator<CompactEvent, void> {
    const { peers, clock } = this.#deps;
    const runId = request.runId || `${peers.nodeId}/${Math.floor(clock.now())}/${++this.#runs}`;
    if (request.cancel) return await this.#callAll((member) => member.release(runId));
    const nodeIds = this.#plan(request.nodeIds);
    let mayContinue = false;
    try {
      await this.#reserve(runId);
      mayContinue = request.runId !== '';
      yield { type: 'plan', nodeIds };
      let renewedMs = clock.monotonic();
      for (const nodeId of nodeIds) {
        for await (const state of this.#follow(nodeId, runId, request.bytesPerSecond)) {
          // The caller may start its next run as soon as it has the last result.
          if (state.verdict !== 'running' && nodeId === nodeIds.at(-1)) {
            await this.#callAll((member) => member.release(runId));
          } else if (clock.monotonic() - renewedMs >= RENEW_MS) {
            renewedMs = clock.monotonic();
            void this.#callAll((member) => member.reserve(runId));
          }
          yield { type: 'state', nodeId, ...state };
        }
      }
    } finally {
      if (!mayContinue) await this.#callAll((member) => member.release(runId));
    }
  }

  #plan(names: readonly string[]): MemberId[] {
    const members = inOrder(this.#deps.members());
    const isNamed = (nodeId: MemberId, name: string): boolean => name === nodeId || name === hostOf(nodeId);
    const unknown = names.find((name) => !members.some((nodeId) => isNamed(nodeId, name)));
    if (unknown !== undefined) {
      const name = JSON.stringify(excerpt(unknown, NODE_ID_LENGTH_MAX));
      const message = `There is no node ${name}. The nodes are ${distinctHosts(members).join(', ')}.`;
      throw new NodeError('INVALID_ARGUMENT', message);
    }
    return members.filter((nodeId) => names.length === 0 || names.some((name) => isNamed(nodeId, name)));
  }

  async #reserve(runId: string): Promise<void> {
    const reserve = (member: CompactionMember): Promise<boolean> =>
      member.reserve(runId).then(
        () => true,
        (error: unknown) => (asNodeError(error).code === 'ALREADY_EXISTS' ? Promise.reject(error) : false),
      );
    const members = this.#reachable();
    for (let isFirst = true; isFirst && members.length > 0;) isFirst = !(await reserve(members.shift()!));
    await Promise.all(members.map(reserve));
  }

  /** Ends with the member's result. */
  async *#follow(nodeId: MemberId, runId: string, bytesPerSecond: number): AsyncGenerator<CompactState, void> {
    const { member, clock } = this.#deps;
    let state = NOT_STARTED;
    let untilMs = clock.monotonic() + FIRST_RESPONSE_MS;
    while (state.verdict === 'running') {
      try {
        state = await member(nodeId).poll(runId, bytesPerSecond);
        untilMs = clock.monotonic() + RESERVATION_MS;
      } catch (thrown) {
        const error = asNodeError(thrown);
        // A member that is cut off compacts until its reservation expires, and the next must wait for that.
        if (error.isLost && state === NOT_STARTED) {
          state = { ...state };
          untilMs = clock.monotonic() + RESERVATION_MS;
        }
        if (error.code === 'UNAVAILABLE' && clock.monotonic() < untilMs) await sleep(clock, RETRY_MS);
        else state = { ...state, verdict: 'failed', code: error.code, reason: explain(error) };
      }
      yield state;
    }
  }

  /** Failures are ignored, because reservations expire. */
  async #callAll(call: (member: CompactionMember) => Promise<void>): Promise<void> {
    await Promise.allSettled(this.#reachable().map(call));
  }

  #reachable(): CompactionMember[] {
    const { peers, member } = this.#deps;
    return inOrder([peers.nodeId, ...peers.reachable()]).map(member);
  }
}

const inOrder = (members: Iterable<MemberId>): MemberId[] =>
  [...members].sort((a, b) => {
    if (hostOf(a) === hostOf(b)) return workerNumberOf(a) - workerNumberOf(b);
    return hostOf(a) < hostOf(b) ? -1 : 1;
  });

const explain = ({ code, message }: NodeError): string => {
  return code === 'UNAVAILABLE' ? 'It is down or cannot be reached. Compact it when it is back.' : message;
};
