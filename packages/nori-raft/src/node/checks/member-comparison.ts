import { readU32LE } from 'nori-io';
import { corruptState, type RaftError } from '../../errors.js';
import type { RaftGroup } from '../../multi/raft-group.js';
import { overwrittenRemedy } from '../cluster/peer-checks.js';
import type { PeerNetwork, PeerReport } from '../cluster/peer-network.js';
import type { MachineRunner } from '../commands/machine-runner.js';
import { memberById } from '../members.js';
import { type Dispute, encodeMessage, type MachineReport, type Outcomes, type StateChecksum } from '../messages.js';
import type { Contradiction, NodeDirectory } from '../storage/node-directory.js';
import { type Difference, differenceOf, wasRejected } from './outcomes.js';
import { type Opinion, Outvoting } from './outvoting.js';

const OUTCOMES_PER_FRAME = 2 ** 16;
/** Announcements for which a contradicted member, having warned, waits for the outcomes that name the first command. */
const NAMING_ROUNDS = 2;
const DISPUTES_MAX = 8;

/** The comparison with one process of a peer. */
interface Compared {
  readonly id: string;
  readonly process: string;
  readonly incarnation: string;
  /**
   * The outcomes up to this command have been compared. Those of an earlier run count, until a replay confirms them.
   */
  commands: number;
  /** Both sides' outcomes were known and compared from this command on; 0: none yet. */
  comparedFrom: number;
  /** Its last command when this comparison began. Either side may have applied those with other code. */
  readonly earlierCommands: number;
  /** The last command with another result; 0: none. */
  resultIndex: number;
  /** The command of `problems.state`. */
  stateCommands: number;
  /** The first command with each kind of difference. */
  readonly firstWith: Partial<Record<Difference, number>>;
  /** The member's digest at an entry that this node has not reached yet. */
  digest?: MachineReport['digest'] | undefined;
  /** How often its digest has differed. */
  mismatches: number;
  /** The entry at which the states were last compared, and the last command at which they were equal. */
  stateIndex: number;
  equalCommands?: number;
  /** The command of `problems.rejection`. */
  rejectionIndex: number;
  readonly problems: { log?: string | undefined; rejection?: string | undefined; state?: string | undefined };
}

export interface ComparisonHost {
  readonly group: RaftGroup | undefined;
  readonly network: PeerNetwork;
  readonly runner: MachineRunner;
  warn(message: string): void;
  /** Stops the node permanently. */
  fence(error: RaftError): void;
}

/**
 * Notices that members have diverged, which Raft alone would not. Each announcement leads to three comparisons:
 *
 * | What     | How                                          | A difference                                   |
 * |----------|----------------------------------------------|------------------------------------------------|
 * | log      | a running digest of the entries              | warns, and stops a member that a majority contradicts |
 * | outcomes | 32 bits per command, which the peer requests | warns, and names the command                   |
 * | state    | checksums of snapshots and of state checks   | warns                                          |
 *
 * A member that a majority contradicts in any of these is outvoted, and serves nothing. Only a differing log stops it:
 * otherwise it may be the one with correct code, and must keep voting while the others are rewound.
 */
export class MemberComparison {
  /** The last command after which this process has compared its state with a peer's; -1: none. */
  stateCommands = -1;
  /** What the comparisons of a machine's own bytes have shown. Only those that were `equal` are expected to stay so. */
  bytes: 'unknown' | 'equal' | 'varying' = 'unknown';
  readonly outvoting: Outvoting;
  readonly #host: ComparisonHost;
  readonly #directory: NodeDirectory;
  readonly #peers = new Map<string, Compared>();

  constructor(host: ComparisonHost, directory: NodeDirectory) {
    this.#host = host;
    this.#directory = directory;
    this.outvoting = new Outvoting(directory, host.runner.history.hasLocalResults, (message) => host.warn(message));
  }

  get problem(): string | undefined {
    const problems = this.#members.map(({ problems: { log, rejection, state } }) => log ?? rejection ?? state);
    return problems.find(Boolean);
  }

  get #disputed(): readonly Dispute[] {
    return this.#directory.identity?.disputed ?? [];
  }

  get #members(): Compared[] {
    const { table } = this.#host.network;
    return [...this.#peers.values()].filter(
      ({ id, incarnation }) => memberById(table, id)?.incarnation === incarnation,
    );
  }

  /** This node's part of an announcement. */
  report(): MachineReport {
    const { history, snapshots, state } = this.#host.runner;
    const { digests, outcomes } = history;
    const { verdict } = this.outvoting;
    const first = Math.min(outcomes.recent.first, verdict?.outcome ? verdict.command : Number.POSITIVE_INFINITY);
    const wantedFrom = (id: string): number => Math.max((this.#peers.get(id)?.commands ?? 0) + 1, first);
    return {
      applyVersion: snapshots.applyVersion,
      snapshotVersion: snapshots.version,
      commands: outcomes.recent.last,
      digest: [state.digestSince, digests.last, digests.get(digests.last)],
      wanted: this.#host.network.table.members.map(({ id }) => [id, wantedFrom(id)]),
      states: snapshots.checksums,
      disputed: this.#disputed,
    };
  }

  /** An announcement of a node of this cluster. */
  onReport(report: PeerReport): void {
    const { id, process, incarnation, machine } = report;
    let peer = this.#peers.get(id);
    if (peer?.process !== process) {
      if (peer !== undefined) this.#directory.holdLatest();
      peer = {
        id,
        process,
        incarnation,
        commands: 0,
        comparedFrom: 0,
        earlierCommands: machine?.commands ?? 0,
        resultIndex: 0,
        stateCommands: 0,
        firstWith: {},
        mismatches: 0,
        stateIndex: 0,
        rejectionIndex: 0,
        problems: {},
      };
      this.#peers.set(id, peer);
    }
    if (machine === undefined) return;
    this.#compareStates(peer, machine.states);
    for (const [index, own] of this.#disputed) {
      const theirs = machine.disputed.find((dispute) => dispute[0] === index)?.[1] ?? 0;
      // A disputed command is harmless if the states after it are equal.
      if (index > (peer.equalCommands ?? 0) && differenceOf(own, theirs) === 'rejection')
        this.#reportOutcome(peer, 'rejection', index, own);
    }
    this.#sendOutcomes(id, machine);
    peer.digest ??= machine.digest;
    this.compareLogs();
    this.countVotes();
  }

  /** A snapshot from the leader has replaced the state that was compared. */
  onInstalled(): void {
    this.#peers.clear();
    this.outvoting.clear();
  }

  /** Call it after a comparison, and when the voters may have changed. */
  countVotes(): void {
    const { group, network } = this.#host;
    if (group === undefined) return;
    const { voters } = group.config;
    const others = this.#members.filter(({ id }) => voters.includes(memberById(network.table, id)!.replicaId));
    const opinions = others.map((peer) => this.#opinionOf(peer));
    this.outvoting.count(opinions, voters.length, voters.includes(group.replicaId));
  }

  #opinionOf(peer: Compared): Opinion {
    const { subject, command = 0, outcome = 0 } = this.outvoting.verdict ?? {};
    const isCompared = peer.comparedFrom !== 0 && peer.comparedFrom <= command && command <= peer.commands;
    const hasOutcome = outcome !== 0 && isCompared && Object.keys(peer.firstWith).length === 0;
    // Equal states say nothing about results. Those of the present code show only at a later command.
    const hasState =
      (peer.equalCommands ?? -1) >= command && (subject !== 'result' || peer.commands > peer.earlierCommands);
    return { contradiction: this.#contradictionOf(peer), confirms: hasState || hasOutcome };
  }

  #contradictionOf(peer: Compared): Contradiction | undefined {
    const { problems, resultIndex } = peer;
    const { history, state } = this.#host.runner;
    const at = (subject: 'outcome' | 'result', command: number): Contradiction => {
      const outcome = this.#outcomeOf(command) || (this.#disputed.find(([index]) => index === command)?.[1] ?? 0);
      return { subject, command, outcome };
    };
    if (problems.log !== undefined) return { subject: 'log', command: state.commands, outcome: 0 };
    if (problems.rejection !== undefined) return at('outcome', peer.rejectionIndex);
    // Equal states excuse the results of former code, but the present code would give others again.
    const isResultWrong = resultIndex > Math.min(peer.earlierCommands, peer.equalCommands ?? 0);
    if (isResultWrong && !history.hasLocalResults) return at('result', peer.firstWith.result!);
    return problems.state === undefined ? undefined : { subject: 'state', command: peer.stateCommands, outcome: 0 };
  }

  /** 0: unknown. That of the contradicted command outlasts the recent ones. */
  #outcomeOf(command: number): number {
    const { verdict } = this.outvoting;
    return (
      this.#host.runner.history.outcomes.recent.get(command) || (verdict?.command === command ? verdict.outcome : 0)
    );
  }

  #sendOutcomes(id: string, { wanted, commands }: MachineReport): void {
    const { network, runner } = this.#host;
    const { recent } = runner.history.outcomes;
    const wantedFrom = wanted.find(([member]) => member === network.nodeId)?.[1];
    if (wantedFrom === undefined || network.queuedBytes(id, 'bulk') > 4 * OUTCOMES_PER_FRAME) return;
    const from = Math.max(wantedFrom, recent.first);
    const to = Math.min(commands, recent.last, from + OUTCOMES_PER_FRAME - 1);
    if (from <= to)
      network.send(id, 'bulk', encodeMessage({ kind: 'outcomes', from, outcomes: recent.bytes(from, to) }));
  }

  onOutcomes(id: string, { from, outcomes }: Outcomes): void {
    const { recent } = this.#host.runner.history.outcomes;
    const peer = this.#peers.get(id);
    if (peer === undefined) return;
    const to = Math.min(from + outcomes.length / 4 - 1, recent.last);
    if (from > peer.commands + 1) peer.comparedFrom = 0;
    for (let index = Math.max(from, peer.commands + 1); index <= to; index++) {
      const own = this.#outcomeOf(index);
      const theirs = readU32LE(outcomes, 4 * (index - from));
      if (peer.comparedFrom === 0 && own !== 0 && theirs !== 0) peer.comparedFrom = index;
      const difference = differenceOf(own, theirs);
      if (difference === 'result') peer.resultIndex = index;
      if (difference === undefined || peer.firstWith[difference] !== undefined) continue;
      peer.firstWith[difference] = index;
      if (peer.firstWith.command === undefined) this.#reportOutcome(peer, difference, index, own);
    }
    peer.commands = Math.max(peer.commands, to);
    this.countVotes();
  }

  #reportOutcome(peer: Compared, difference: Difference, index: number, own: number): void {
    const { id, problems } = peer;
    if (problems.rejection !== undefined) return;
    const kept = this.#directory.keepBefore(index);
    if (difference === 'result') {
      this.#host.warn(
        `${id} and this node have different results, first at command ${index}. Their states or versions of apply() ` +
          `differ, unless results hold local values, in which case set machine.hasLocalResults. ${kept}`,
      );
      return;
    }
    peer.rejectionIndex = index;
    problems.rejection =
      `${id} and this node have different outcomes, first at command ${index}: only ` +
      `${wasRejected(own) ? 'this node' : id} has rejected it. Propose a new kind of command only once ` +
      `status().clusterVersion shows that all members know it. ${kept}`;
    this.#host.warn(problems.rejection);
    if (this.#disputed.some((dispute) => dispute[0] === index)) return;
    const disputed = [...this.#disputed, [index, own] as const].slice(-DISPUTES_MAX);
    this.#directory.updateIdentity({ disputed }).catch(() => {});
  }

  #compareStates(peer: Compared, theirs: readonly StateChecksum[]): void {
    for (const [index, commands, version, checksum] of this.#host.runner.snapshots.checksums) {
      const other = theirs.find((each) => each[0] === index && each[2] === version);
      if (other === undefined || index <= peer.stateIndex) continue;
      peer.stateIndex = index;
      if (index > this.#host.runner.startIndex) this.stateCommands = Math.max(this.stateCommands, commands);
      if (this.#host.runner.snapshots.streamsBytes) this.#compareBytes(peer, commands, other[3] === checksum);
      else if (other[3] === checksum) {
        peer.equalCommands = commands;
        peer.problems.state = undefined;
        if (commands >= peer.rejectionIndex) peer.problems.rejection = undefined;
      } else if (peer.problems.state === undefined) {
        const equal = peer.equalCommands === undefined ? '' : `, and had equal ones after ${peer.equalCommands}`;
        peer.stateCommands = commands;
        peer.problems.state =
          `${peer.id} and this node have different states after command ${commands}${equal}. apply() must be ` +
          'deterministic and give old commands their old effect, nothing else may change the state, and snapshots ' +
          `must hold all of it. ${this.#directory.keepBefore(commands)}`;
        this.#host.warn(peer.problems.state);
      }
    }
  }

  #compareBytes({ id }: Compared, commands: number, isEqual: boolean): void {
    if (isEqual) {
      if (this.bytes === 'unknown' && commands > 0) this.bytes = 'equal';
      return;
    }
    if (this.bytes === 'equal') {
      this.#host.warn(
        `${id} and this node stream different bytes after command ${commands}, and streamed equal ones before. Their ` +
          `states differ, unless snapshot() has several forms for one. ${this.#directory.keepBefore(commands)}`,
      );
    }
    this.bytes = 'varying';
  }

  /** Call it after applying entries, so that a member which catches up notices a difference before it serves reads. */
  compareLogs(): void {
    const { history, state } = this.#host.runner;
    for (const peer of this.#peers.values()) {
      if (peer.digest === undefined) continue;
      const [since, index, digest] = peer.digest;
      if (since === state.digestSince && index > history.digests.last) continue;
      peer.digest = undefined;
      const own = history.digests.get(index);
      if (since !== state.digestSince || own === 0 || digest === 0) continue;
      if (own === digest) peer.problems.log = undefined;
      else this.#reportLog(peer);
    }
  }

  #reportLog(peer: Compared): void {
    const { group, network, runner } = this.#host;
    const first = this.#members.map(({ firstWith }) => firstWith.command).find(Boolean);
    const where =
      first === undefined ? `at or before command ${runner.state.commands + 1}` : `first at command ${first}`;
    const cause = `${where}: a member has run on an older copy of its directory, or its disk has lost writes.`;
    const isNew = peer.problems.log === undefined;
    peer.problems.log ??=
      `${peer.id} and this node have committed different commands, ${cause} The member that a majority contradicts ` +
      'stops. Without a majority, replace one of them.';
    const voters = group?.config.voters ?? [];
    const opposed = this.#members.filter(
      ({ id, problems }) => problems.log !== undefined && voters.includes(memberById(network.table, id)!.replicaId),
    );
    const mayWait = ++peer.mismatches <= NAMING_ROUNDS && first === undefined;
    if (2 * opposed.length > voters.length && !mayWait) {
      const diagnosis = `${opposed
        .map(({ id }) => id)
        .sort()
        .join(', ')} and this node have committed different commands, ${cause}`;
      this.#host.fence(corruptState(diagnosis, overwrittenRemedy('this node')));
    } else if (isNew) {
      this.#host.warn(peer.problems.log);
      this.countVotes();
    }
  }
}
