import type { PeerReport } from '../cluster/peer-network.js';
import { LARGE_STATE_BYTES } from '../commands/machine-snapshots.js';
import { memberById } from '../members.js';
import type { StateCheck } from '../messages.js';
import type { NodeSettings } from '../options.js';
import type { ComparisonHost, MemberComparison } from './member-comparison.js';

/**
 * Election timeouts between two checks, for each of these many bytes of state. Checks then take about 1% of the time.
 */
const INTERVAL_TIMEOUTS = 3;
const INTERVAL_PER_BYTES = 512 * 1024;
/** A machine whose `snapshot` is slow gets this multiple of the last check's duration instead. */
const INTERVAL_PER_DURATION = 30;
/** Checks that a member proposes in vain before it waits for another command. */
const ATTEMPTS_MAX = 3;
/** Members have different formats in every rolling deploy of one. For longer, silence would pass for equal states. */
const OTHER_FORMAT_MS = 15_000;

/**
 * Decides when members compare their states. A wrong `apply` can return the right results, and the next snapshot may be
 * days away. So a member proposes a `StateCheck` after its start, and whenever it has applied commands since its last
 * comparison. The named members compute the checksum of their state at that entry, and store nothing.
 */
export class StateChecks {
  readonly #settings: NodeSettings;
  readonly #host: ComparisonHost;
  readonly #comparison: MemberComparison;
  readonly #propose: (check: StateCheck) => Promise<unknown>;
  /** Election timeouts since this member has proposed a check or taken part in one. */
  #idleTimeouts = Number.POSITIVE_INFINITY;
  #comparedCommands = -1;
  #attemptedCommands = -1;
  #attempts = 0;
  #rounds = 0;
  /** For how long a running member has had another `snapshotVersion`. */
  #otherFormatMs = 0;

  constructor(
    settings: NodeSettings,
    host: ComparisonHost,
    comparison: MemberComparison,
    propose: (check: StateCheck) => Promise<unknown>,
  ) {
    this.#settings = settings;
    this.#host = host;
    this.#comparison = comparison;
    this.#propose = propose;
  }

  /** @param timeouts since the last call, in election timeouts */
  tick(timeouts: number): void {
    const { group, runner } = this.#host;
    const { snapshots, state } = runner;
    const { stateCommands } = this.#comparison;
    this.#idleTimeouts = stateCommands === this.#comparedCommands ? this.#idleTimeouts + timeouts : 0;
    this.#comparedCommands = stateCommands;
    this.#warnOfOtherFormat(timeouts * this.#settings.electionTimeoutMs);
    if (group === undefined || group.leader === 0 || runner.mark.term !== group.term) return;
    const restartsDigest = state.digestSince === 0;
    const isComparable = snapshots.isComparable && this.#comparison.bytes !== 'varying';
    const needsCheck = isComparable && state.commands > Math.max(stateCommands, 0);
    // The leader goes first, so that one check usually serves all. The others follow one by one.
    const base = restartsDigest ? INTERVAL_TIMEOUTS : this.#intervalTimeouts;
    const interval = group.role === 'leader' ? base : base * (1.25 + runner.phase);
    if (!(needsCheck || restartsDigest) || this.#idleTimeouts < interval) return;
    if (state.commands !== this.#attemptedCommands) this.#attempts = 0;
    const partners = this.#partners(restartsDigest);
    if (partners.length === 0 || this.#attempts++ >= ATTEMPTS_MAX) return;
    this.#attemptedCommands = state.commands;
    this.#idleTimeouts = 0;
    // Commands wait while a state is read, so a large one is checked in pairs.
    const others = snapshots.stateBytes > LARGE_STATE_BYTES ? [partners[this.#rounds++ % partners.length]!] : partners;
    const check = needsCheck ? [group.replicaId, ...others] : [];
    this.#propose({ type: 'leave', replicaId: 0, check, restartsDigest }).catch(() => {});
  }

  #warnOfOtherFormat(elapsedMs: number): void {
    const { network, runner } = this.#host;
    const { version } = runner.snapshots;
    const other = network.reports.find(({ id, machine }) => {
      const member = memberById(network.table, id);
      return member !== undefined && network.isUp(member) && (machine?.snapshotVersion ?? version) !== version;
    });
    const beforeMs = this.#otherFormatMs;
    this.#otherFormatMs = other === undefined ? 0 : beforeMs + elapsedMs;
    if (beforeMs >= OTHER_FORMAT_MS || this.#otherFormatMs < OTHER_FORMAT_MS) return;
    this.#host.warn(
      `This node cannot compare its state with that of ${other!.id}, which has another snapshotVersion. Check their ` +
        'data yourself before you finish the deploy.',
    );
  }

  get #intervalTimeouts(): number {
    const { stateBytes, checkMs } = this.#host.runner.snapshots;
    const bySize = INTERVAL_TIMEOUTS * Math.max(1, stateBytes / INTERVAL_PER_BYTES);
    return Math.max(bySize, (INTERVAL_PER_DURATION * checkMs) / this.#settings.electionTimeoutMs);
  }

  /** The replica IDs of the running members with which this one can compare. */
  #partners(isForDigest: boolean): number[] {
    const { network, runner } = this.#host;
    const isCapable = ({ machine }: PeerReport): boolean =>
      machine !== undefined && (isForDigest || machine.snapshotVersion === runner.snapshots.version);
    return network.reports
      .filter(isCapable)
      .flatMap(({ id }) => memberById(network.table, id) ?? [])
      .filter((member) => network.isUp(member))
      .map(({ replicaId }) => replicaId);
  }
}
