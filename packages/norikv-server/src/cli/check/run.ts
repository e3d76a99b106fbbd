// Runs a consistency check through one node, and continues through another if that one fails.
import type { CheckPlan, CheckProgress, CheckResponse, GroupCheck } from 'norikv-protocol';
import { callAnyEndpoint, followAdminStream, StreamInterrupted } from '../admin.js';
import { ProgressLine } from '../backup/progress.js';
import { CommandFailure } from '../failure.js';
import type { SessionOptions } from '../session.js';
import { StopSignal } from '../stop-signal.js';
import { formatBytes } from '../units.js';
import { type CheckOutcome, failureOf, writeOutcome } from './report.js';

export interface CheckOptions {
  /** Empty: all. */
  readonly groups: readonly number[];
  readonly bytesPerSecond: bigint;
  readonly repair: boolean;
}

/** @throws CommandFailure unless all replicas are equal */
export const runCheck = async (session: SessionOptions, options: CheckOptions): Promise<void> => {
  const check = new RemoteCheck(session, options);
  const stopped = new StopSignal().received.then((name) => {
    const rebuilds = options.repair ? ' A rebuild that has begun continues.' : '';
    throw new CommandFailure('CANCELLED', `Stopped by ${name}. The check is incomplete.${rebuilds}`);
  });
  const outcome = await Promise.race([check.run(), stopped]).finally(() => check.line.end());
  await writeOutcome(session.output, outcome);
  const failure = failureOf(outcome, options.repair);
  if (failure !== undefined) throw failure;
};

/** Collects the results of `Admin.Check`. Each call asks only for the groups that have no result yet. */
class RemoteCheck {
  readonly line = new ProgressLine();
  readonly #session: SessionOptions;
  readonly #options: CheckOptions;
  readonly #results: GroupCheck[] = [];
  /** Undefined until a node has sent its plan. */
  #remaining: Set<number> | undefined;
  /** The `groupCount` of the first plan, or 0 until a plan arrives. */
  #groupCount = 0;
  /** Why the last node that had begun the check did not complete it. */
  #interruption = '';

  constructor(session: SessionOptions, options: CheckOptions) {
    this.#session = session;
    this.#options = options;
  }

  /** @throws CommandFailure if no node began the check */
  async run(): Promise<CheckOutcome> {
    try {
      await callAnyEndpoint(this.#session, (endpoint) => this.#runOn(endpoint));
    } catch (error) {
      if (this.#remaining === undefined || !(error instanceof CommandFailure)) throw error;
    }
    return { results: this.#results, skipped: [...this.#remaining!], interruption: this.#interruption };
  }

  async #runOn(endpoint: string): Promise<void> {
    const request = { ...this.#options, groups: [...(this.#remaining ?? this.#options.groups)] };
    try {
      await followAdminStream(this.#session, endpoint, {
        work: 'check',
        open: (admin, signal) => admin.check(request, { signal }),
        onMessage: ({ event }) => {
          this.#onEvent(event);
          return this.#remaining?.size === 0;
        },
      });
    } catch (error) {
      if (error instanceof StreamInterrupted) this.#interruption = error.message;
      throw error;
    }
  }

  #onEvent(event: CheckResponse['event']): void {
    if (event.case === 'plan') this.#onPlan(event.value);
    if (event.case === 'result' && this.#remaining?.delete(event.value.group)) this.#results.push(event.value);
    const done = this.#results.length;
    const detail = event.case === 'progress' ? describeProgress(event.value) : '';
    this.line.update(`Checked ${done} of ${done + (this.#remaining?.size ?? 0)} Raft groups${detail}`);
  }

  #onPlan({ groups, groupCount }: CheckPlan): void {
    this.#groupCount ||= groupCount;
    if (groupCount !== 0 && groupCount !== this.#groupCount) {
      throw new CommandFailure('UNAVAILABLE', 'The Raft group has been split meanwhile.');
    }
    this.#remaining = new Set(groups);
  }
}

const describeProgress = ({ group, bytes, rebuilding }: CheckProgress): string =>
  rebuilding === ''
    ? `; group ${group}: ${formatBytes(Number(bytes))}`
    : `; group ${group}: rebuilding the replica on ${rebuilding}`;
