import type { Clock, TimerHandle } from 'nori-io';
import type { Proposal } from './proposal.js';

/** With fewer steps in flight, the node has few callers, whose latency matters more than the number of entries. */
const STEPS_MIN = 8;
/** The longest wait, which a long link or a group without a quorum causes. */
const WAIT_MS_MAX = 20;

const isStep = ({ kind }: Proposal): boolean =>
  kind === 'prepare' || kind === 'decide' || kind === 'resolve' || kind === 'forget';

/**
 * Lets the steps of two-phase commits share rounds of replication on a busy node. Steps scatter over the groups, so in
 * small batches nearly each gets an entry of its own, which costs all replicas more than the step does.
 *
 * While many steps are in flight, further ones stay queued until any entry of this node has been applied. No other
 * proposal ever waits: it starts a batch, which takes the queued steps along.
 */
export class SharedRounds {
  readonly #clock: Clock;
  readonly #propose: () => void;
  #queuedSteps = 0;
  /** The steps that were proposed since the last round ended. */
  #stepsInFlight = 0;
  #isRoundEnding = false;
  /** Runs while only steps are queued, and they wait. */
  #timer: TimerHandle | undefined;

  /** @param propose starts a batch */
  constructor(clock: Clock, propose: () => void) {
    this.#clock = clock;
    this.#propose = propose;
  }

  /** Whether the next batch has to wait. */
  get isWaiting(): boolean {
    return this.#timer !== undefined;
  }

  onQueued(proposal: Proposal, wasQueueEmpty: boolean): void {
    if (!isStep(proposal)) {
      this.#stopWaiting();
      return;
    }
    this.#queuedSteps++;
    if (!wasQueueEmpty || this.#stepsInFlight < STEPS_MIN) return;
    this.#timer ??= this.#clock.setTimer(WAIT_MS_MAX, () => this.#endRound());
  }

  onProposed(): void {
    this.#stepsInFlight += this.#queuedSteps;
    this.#queuedSteps = 0;
  }

  onApplied(): void {
    if (this.#stepsInFlight < STEPS_MIN) this.#stepsInFlight = 0;
    else if (!this.#isRoundEnding) {
      this.#isRoundEnding = true;
      // The other entries of the round are applied in this turn, and their votes lead to further steps.
      this.#clock.nextTurn(() => this.#endRound());
    }
  }

  #endRound(): void {
    this.#isRoundEnding = false;
    this.#stepsInFlight = 0;
    this.#stopWaiting();
    this.#propose();
  }

  #stopWaiting(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
  }
}
