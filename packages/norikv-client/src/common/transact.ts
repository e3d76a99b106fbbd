// The loop behind `transact`. clients/views.md has its rules.
import { checkSignal, checkTimeout } from './checks.js';
import { invalidArgument, NoriError } from './errors.js';
import { TransactHandle } from './transact-handle.js';
import { TransactRun } from './transact-run.js';
import type { OperationOptions } from './types.js';
import type { ViewHost } from './view-reader.js';
import type { Transaction } from './view-types.js';
import { Wait } from './wait.js';

/** The nodes let rivals take turns, so a long backoff would only starve the calls that have waited longest. */
const IMMEDIATE_RERUNS = 3;
const BACKOFF_MAX_MS = 20;

/**
 * Runs `work` and commits its writes, and starts over after a conflict. A conflict proves that nothing was written, so
 * the call commits at most once. Runs never overlap. The deadline, the signal and `close` end any wait, except that a
 * commit reports them itself, because only it knows whether the outcome is certain.
 */
export const runTransact = async <Result>(
  host: ViewHost,
  work: (tx: Transaction) => Result | PromiseLike<Result>,
  { timeoutMs = host.scope.timeoutMs, signal }: OperationOptions,
): Promise<Result> => {
  if (typeof work !== 'function') throw invalidArgument('transact takes a function: transact(async (tx) => { … })');
  const { clock } = host.scope;
  const deadlineMs = clock.now() + checkTimeout(timeoutMs);
  const wait = new Wait(clock);
  let run: TransactRun;
  let conflict: NoriError | undefined;
  let conflicts = 0;
  let commitMs = 0;

  const timedOut = (): NoriError => {
    const state = run.pending.size > 0 ? 'A read got no response' : 'Its function did not return in time';
    const why = conflict ? `${conflict.message} (conflicts: ${conflicts})` : state;
    const message = `The transaction did not commit within ${timeoutMs} ms, and wrote nothing. ${why}`;
    return new NoriError('DEADLINE_EXCEEDED', message, {}, conflict && { cause: conflict });
  };
  const timeLeft = (neededMs = 0): number => {
    const leftMs = Math.ceil(deadlineMs - clock.now());
    if (wait.error !== undefined || leftMs <= neededMs) throw wait.error ?? timedOut();
    return Math.min(leftMs, timeoutMs);
  };
  const call = async (current: TransactRun): Promise<Result> => {
    try {
      return await work(new TransactHandle(host, current) as unknown as Transaction);
    } finally {
      current.hasEnded = true;
    }
  };
  const attempt = async (): Promise<Result> => {
    const result = await wait.for(call(run));
    if (run.pending.size > 0 && run.failure === undefined) {
      // Code that waits for these reads may still try to write, as after `forEach(async …)`. That fails the run.
      await wait.for(Promise.allSettled(run.pending));
      await wait.sleep(0);
    }
    if (run.failure === undefined && run.writes.size + run.checks.length > 0) {
      // A commit that the deadline interrupts has an unknown outcome, so stop while the outcome is certain.
      timeLeft(Math.min(4 * commitMs, timeoutMs / 4));
      const sentMs = clock.now();
      // This replaces the error of a late use of `tx`, which cannot stop a commit that was sent.
      run.failure = await run.commit();
      commitMs = Math.max(commitMs, clock.now() - sentMs);
    }
    if (run.failure !== undefined) throw run.failure;
    return result;
  };

  const leave = host.scope.join('transaction', checkSignal(signal), (error) => wait.stop(error));
  const stopTimer = clock.after(timeoutMs, () => wait.stop(timedOut()));
  try {
    for (;;) {
      run = new TransactRun(host, () => ({ timeoutMs: timeLeft(), signal }));
      try {
        return await attempt();
      } catch (error) {
        run.hasEnded = true;
        const code = run.failure?.code;
        if (conflict && error === run.failure && code === 'DEADLINE_EXCEEDED') throw timedOut();
        // After a conflict, the function's own exception may only wrap it.
        if (code !== 'CONFLICT') throw error;
      }
      conflict = run.failure;
      const doublings = ++conflicts - IMMEDIATE_RERUNS;
      if (doublings > 0) await wait.sleep(Math.min(2 ** doublings, BACKOFF_MAX_MS) * clock.random());
      timeLeft();
    }
  } finally {
    stopTimer();
    leave();
  }
};
