import { crc32c } from 'nori-io';
import { RaftError } from '../../errors.js';
import type { Machine } from '../machine.js';
import type { NodeSettings } from '../options.js';
import type { ReplicatedState } from '../replicated-state.js';
import type { NodeDirectory } from '../storage/node-directory.js';
import { OutcomeLog } from './outcome-log.js';
import { ACCEPTED, differenceOf, entryTagOf, hashResult, mix, REJECTED, wasRejected } from './outcomes.js';
import { RecentValues } from './recent-values.js';

const ENTRIES_MAX = 2 ** 16;

/**
 * What this member has applied: the outcome of each recent command, and the log's digest at each recent entry.
 *
 * After a crash, the commands since the last snapshot are applied again, perhaps by other code. This class compares
 * that replay with the first run. `MemberComparison` compares the same records with those of the peers.
 */
export class AppliedHistory {
  readonly outcomes: OutcomeLog;
  /** By the index of the entry. */
  readonly digests = new RecentValues(ENTRIES_MAX);
  /** Another `apply` than the present one has run in this directory before. */
  hasCodeChanged = false;
  readonly hasLocalResults: boolean;
  readonly #directory: NodeDirectory;
  readonly #warn: (message: string) => void;
  #entryTag = 0;
  #hasWarned = false;

  constructor({ fs, dir }: NodeSettings, machine: Machine, directory: NodeDirectory, warn: (message: string) => void) {
    this.outcomes = new OutcomeLog(fs, dir);
    this.hasLocalResults = machine.hasLocalResults === true;
    this.#directory = directory;
    this.#warn = warn;
  }

  /** Adds the next entry with data to the digest of `state`. */
  beginEntry(state: ReplicatedState, index: number, data: Uint8Array): void {
    this.reached(state, index - 1);
    const checksum = crc32c(data);
    this.#entryTag = entryTagOf(checksum);
    state.digest = mix(mix(state.digest, index), checksum);
  }

  /** `state` includes the entries up to `index`. */
  reached({ digest, digestSince }: ReplicatedState, index: number): void {
    const { digests } = this;
    if (digestSince === 0) return;
    for (let next = digests.last === 0 ? index : digests.last + 1; next <= index; next++) digests.set(next, digest);
  }

  restartDigest(state: ReplicatedState, index: number): void {
    state.digestSince = index;
    state.digest = index >>> 0;
    this.digests.clear();
  }

  /** The outcome of a command of the current entry. It is signed, because a larger number would be allocated. */
  outcomeOf(result: unknown, isRejected: boolean): number {
    if (isRejected) return this.#entryTag | REJECTED;
    return this.#entryTag | (this.hasLocalResults ? ACCEPTED : hashResult(result));
  }

  /** @returns the error with which the node must stop */
  record(index: number, outcome: number): RaftError | undefined {
    const before = this.outcomes.recent.get(index) | 0;
    const error = before === 0 ? undefined : this.#checkReplay(index, before, outcome);
    if (error === undefined && before !== outcome) this.outcomes.record(index, outcome);
    return error;
  }

  #checkReplay(index: number, before: number, outcome: number): RaftError | undefined {
    const difference = differenceOf(before, outcome);
    if (difference === 'rejection') {
      const [now, earlier] = wasRejected(outcome) ? ['rejects', 'accepted'] : ['accepts', 'rejected'];
      const message =
        `The replay differs: apply() now ${now} command ${index}, which it had ${earlier} before this start. To ` +
        'keep the first outcome, run the former code, close the node, and then deploy. To accept the new one, use ' +
        `RaftNode.rewind. ${this.#directory.keepBefore(index)}`;
      return new RaftError('RAFT_GROUP_FAILED', message);
    }
    if (difference === 'result' && !this.#hasWarned) {
      this.#hasWarned = true;
      this.#warn(
        `The replay differs: apply() returns another result for command ${index} than before this start. Unless ` +
          `results hold local values, the state is wrong. ${this.#directory.keepBefore(index)}`,
      );
    } else if (this.hasCodeChanged) {
      this.#warn(
        `A changed apply() replays the commands from ${index} on, because the former code took no snapshot when it ` +
          `stopped. It must give them their old effect. ${this.#directory.keepBefore(index)}`,
      );
    }
    this.hasCodeChanged = false;
    return undefined;
  }

  /** A snapshot from the leader has replaced the state. */
  clear(): void {
    this.outcomes.clear();
    this.digests.clear();
  }
}
