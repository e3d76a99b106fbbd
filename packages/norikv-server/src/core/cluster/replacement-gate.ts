import type { Clock } from 'nori-io';
import { describeGroups, type GroupId } from '../../domain/cluster/groups.js';
import type { MemberId } from '../../domain/cluster/hosts.js';
import type { MetaState } from '../../domain/cluster/meta-state.js';
import { NodeError } from '../../domain/node-error.js';
import {
  type AbsenceSurvey,
  decodeAbsenceSurvey,
  encodeAbsenceSurvey,
} from '../../domain/peer-calls/absence-survey.js';
import { LEADER_CHECK_MS } from '../../domain/timing.js';
import type { GroupPeers } from '../../ports/group-peers.js';
import { PEER_METHOD, type PeerCalls } from '../../ports/peer-calls.js';
import type { ReplicatedLog } from '../../ports/replicated-log.js';
import { within } from '../time/waiting.js';

/** How long a member must have been disconnected before it counts as lost. Longer than a restart takes. */
export const ABSENCE_MIN_MS = 10_000;
/** Shorter than the timeout of the applicant's own call. */
const SURVEY_TIMEOUT_MS = LEADER_CHECK_MS + 1_000;

/** The advice for an applicant that waits for a quorum. */
export const QUORUM_ADVICE =
  'Start the nodes that are down, or this node with its original data directory. ' +
  'If their disks are lost, run norikv recover';

export interface ReplacementGateDependencies {
  readonly clock: Clock;
  readonly state: () => MetaState;
  readonly peers: Pick<GroupPeers, 'nodeId' | 'reachable' | 'membersOf' | 'initialMembersOf'>;
  /** Undefined: there are no other nodes. */
  readonly calls: () => (PeerCalls & { absentMs(nodeId: MemberId): number }) | undefined;
  /** Undefined until the log runs. */
  readonly log: () => Pick<ReplicatedLog, 'mayLead' | 'isBlank' | 'readBarrier'> | undefined;
}

/**
 * Decides, on the meta leader, whether an empty node may replace the member that has its id (docs/rules.md, 4).
 *
 * 1. The leader asks every member that it can reach for an {@link AbsenceSurvey}.
 * 2. None of them may have been connected to that member within {@link ABSENCE_MIN_MS}.
 * 3. Every group of that member must have a quorum without it: a leader that has just confirmed its leadership, or a
 *    majority of initial replicas that have never started the group. The meta group proves its own by the commit.
 *
 * Raft's safety does not depend on this check, because the successor gets new replica ids. The check keeps a live node
 * in the cluster, and keeps a disk usable while it may hold the copy that a group needs.
 */
export class ReplacementGate {
  readonly #deps: ReplacementGateDependencies;

  constructor(deps: ReplacementGateDependencies) {
    this.#deps = deps;
  }

  /** Why a member cannot be replaced now. Undefined if it can. @throws NodeError if a member does not respond */
  async obstacle(nodeId: MemberId): Promise<string | undefined> {
    const { peers, calls } = this.#deps;
    if (nodeId === peers.nodeId || peers.reachable().includes(nodeId)) return connected(peers.nodeId, nodeId);
    const request = new TextEncoder().encode(nodeId);
    const ask = async (member: string): Promise<[string, AbsenceSurvey]> => [
      member,
      member === peers.nodeId
        ? await this.#survey(nodeId)
        : decodeAbsenceSurvey(await calls()!.call(member, PEER_METHOD.surveyAbsence, request, SURVEY_TIMEOUT_MS)),
    ];
    const surveys = new Map(await Promise.all([peers.nodeId, ...peers.reachable()].map(ask)));
    for (const [member, { absentMs }] of surveys) if (absentMs === 0) return connected(member, nodeId);
    // The node may have reconnected during the survey.
    if (Math.min(this.#absentMs(nodeId), ...Array.from(surveys.values(), ({ absentMs }) => absentMs)) < ABSENCE_MIN_MS)
      return `the previous ${nodeId} has been down for less than ${ABSENCE_MIN_MS / 1000} s, and may be restarting`;
    const confirmed = new Set([...surveys.values()].flatMap((survey) => survey.confirmed));
    const stuck = this.#groupsOf(nodeId).filter((group) => !confirmed.has(group) && !this.#isUnstarted(group, surveys));
    if (stuck.length === 0) return undefined;
    return `without the previous ${nodeId}, there is no quorum in ${describeGroups(stuck)}. ${QUORUM_ADVICE}`;
  }

  /** Serves `PEER_METHOD.surveyAbsence`. */
  async handle(body: Uint8Array): Promise<Uint8Array> {
    return encodeAbsenceSurvey(await this.#survey(new TextDecoder().decode(body)));
  }

  async #survey(nodeId: MemberId): Promise<AbsenceSurvey> {
    const log = this.#deps.log();
    if (log === undefined) throw new NodeError('UNAVAILABLE', `Node ${this.#deps.peers.nodeId} is starting.`);
    // A barrier wakes its group, so none is requested while the node would be refused anyway.
    const groups = this.#absentMs(nodeId) < ABSENCE_MIN_MS ? [] : this.#groupsOf(nodeId);
    const confirmed: GroupId[] = [];
    const barriers = groups
      .filter((group) => log.mayLead(group))
      .map((group) => log.readBarrier(group).then(() => confirmed.push(group)));
    await within(this.#deps.clock, LEADER_CHECK_MS, Promise.allSettled(barriers));
    return { absentMs: this.#absentMs(nodeId), confirmed, blank: groups.filter((group) => log.isBlank(group)) };
  }

  #absentMs(nodeId: MemberId): number {
    return this.#deps.calls()?.absentMs(nodeId) ?? 0;
  }

  #groupsOf(nodeId: MemberId): GroupId[] {
    return [...this.#deps.state().groupIds()].filter((group) => this.#deps.peers.membersOf(group).includes(nodeId));
  }

  /**
   * Whether the group has never had a leader: a majority of its initial replicas were never created, and an election
   * needs the vote of one of them. They can start the group without the lost member.
   */
  #isUnstarted(group: GroupId, surveys: ReadonlyMap<string, AbsenceSurvey>): boolean {
    const hosts = this.#deps.peers.initialMembersOf(group);
    return 2 * hosts.filter((host) => surveys.get(host)?.blank.includes(group)).length > hosts.length;
  }
}

const connected = (member: string, nodeId: MemberId): string =>
  `node ${member} is connected to another process with the ID ${nodeId}. Stop that process, or use another --node-id`;
