// The loop behind `transact`. clients/views.md has its rules.
import { checkSignal, checkTimeout, toMaxAttempts } from './checks.js';
import { invalidArgument, NoriError } from './errors.js';
import { binaryText } from './key-order.js';
import { TransactHandle } from './transact-handle.js';
import { TransactRun } from './transact-run.js';
import type { Bytes, OperationOptions, Version } from './types.js';
import { ignore, type ViewHost } from './view-reader.js';
import type { Committed, Transaction, TransactOptions } from './view-types.js';
import { Wait } from './wait.js';

/** The nodes queue conflicting runs, so a long backoff would only starve the calls that have waited longest. */
const IMMEDIATE_RERUNS = 3;
const BACKOFF_MAX_MS = 20;
/** A read in flight has the same deadline as the call, and needs a moment to report why it failed. */
const READ_GRACE_MS = 50;
/** For so long after a conflict, the client's new calls mention it, so that a node may queue their first runs too. */
const CONFLICT_NAMED_MS = 2_000;

/** The promises of a returned array, as from `keys.map(async …)`. @throws NoriError for work that has not begun */
const unfinishedIn = (result: unknown): unknown[] => {
  if (/Generator\]$/.test(Object.prototype.toString.call(result))) {
    throw invalidArgument('The function returned a generator, so the transaction was not applied. Consume it inside');
  }
  return Array.isArray(result) ? result.filter((each) => typeof each?.then === 'function') : [];
};

/**
 * Runs `work` and commits its writes, and starts over after a conflict.
 *
 * A client that held locks while its function ran could block all others by stalling. So the transaction is optimistic:
 * each *run* of the function ({@link TransactRun}) reads current data, buffers its writes, and sends them in one commit
 * together with what it has read. If two calls both read a balance of 10 and write 9, the first commits. The second
 * gets a conflict, runs again, and writes 8.
 *
 * A conflict proves that nothing was written, so the call commits at most once. Runs never overlap. The deadline, the
 * signal and `close` end any wait, except that a commit reports them itself, because only it knows whether the outcome
 * is certain.
 */
export const runTransact = async <Result>(
  host: ViewHost,
  work: (tx: Transaction) => Result | PromiseLike<Result>,
  {
    maxAttempts,
    timeoutMs: givenTimeoutMs = host.scope.timeoutMs,
    signal,
  }: Pick<TransactOptions, 'maxAttempts' | 'timeoutMs' | 'signal'>,
): Promise<Committed<Result>> => {
  if (typeof work !== 'function') throw invalidArgument('transact takes a function: transact(async (tx) => { … })');
  const { clock, guard } = host.scope;
  const attemptsMax = toMaxAttempts(maxAttempts);
  const timeoutMs = checkTimeout(givenTimeoutMs);
  const deadlineMs = clock.now() + timeoutMs;
  const wait = new Wait(clock);
  let run: TransactRun;
  let conflict: NoriError | undefined;
  const latest = host.scope.latestConflict;
  let contended = latest && clock.now() - latest.atMs < CONFLICT_NAMED_MS ? latest.contended : undefined;
  let hasWritten = false;
  let commitMs = 0;
  let conflicts = 0;
  /** The last error of {@link timedOut}, which a read may have thrown. */
  let timeout: NoriError | undefined;

  const timedOut = (): NoriError => {
    const failure = run.failure?.code === 'CONFLICT' ? undefined : run.failure;
    if (failure !== undefined && failure === timeout) return failure;
    const state = run.pending.size > 0 ? 'A read got no response' : 'Its function did not return in time';
    const causes = [conflict && `${conflict.message} (conflicts: ${conflicts})`, failure?.message];
    const why = causes.filter(Boolean).join('. ') || state;
    const message = `The transaction did not commit within ${timeoutMs} ms, and wrote nothing. ${why}`;
    const cause = conflict ?? failure;
    const details = { ...failure?.details, key: cause?.details.key };
    timeout = new NoriError('DEADLINE_EXCEEDED', message, details, cause && { cause });
    return timeout;
  };
  const timeLeft = (neededMs = 0): number => {
    const leftMs = Math.ceil(deadlineMs - clock.now());
    if (wait.error !== undefined || leftMs <= neededMs) throw wait.error ?? timedOut();
    return Math.min(leftMs, timeoutMs);
  };
  const call = async (current: TransactRun): Promise<Result> => {
    try {
      return await guard.run('transact', () => work(new TransactHandle(host, current) as unknown as Transaction));
    } finally {
      current.hasReturned = true;
    }
  };
  const attempt = async (): Promise<Result> => {
    const result = await wait.for(call(run));
    // Code that waits for these may read on, or try to write, as after `forEach(async …)`. A write fails the run.
    for (let left = [...run.pending, ...unfinishedIn(result)]; left.length > 0; left = [...run.pending]) {
      const ended = Promise.all(left);
      if (run.failure !== undefined) {
        ended.catch(ignore);
        break;
      }
      await wait.for(ended).then(() => wait.sleep(0));
    }
    run.hasEnded = true;
    if (run.failure === undefined && run.buffer.writes.size + run.buffer.checks.length > 0) {
      // A commit that the deadline interrupts has an unknown outcome, so stop while the outcome is certain.
      timeLeft(Math.min(4 * commitMs, timeoutMs / 4));
      const sentMs = clock.now();
      // The commit's outcome replaces the error of a late use of `tx`, which cannot stop a commit that was sent.
      run.failure = await run.commit();
      commitMs = Math.max(commitMs, clock.now() - sentMs);
    }
    if (run.failure !== undefined) throw run.failure;
    return run.incrementResult ? run.incrementResult.removeFrom(result) : result;
  };

  const leave = host.scope.join('transaction', checkSignal(signal), (error) => wait.stop(error));
  const expire = (): void => wait.stop(timedOut());
  let stopTimer = clock.after(timeoutMs, () => {
    if (run.pending.size > 0) stopTimer = clock.after(READ_GRACE_MS, expire);
    else expire();
  });
  const limits = (): OperationOptions => ({ timeoutMs: timeLeft(), signal });
  try {
    for (;;) {
      run = new TransactRun(host, limits, { run: conflicts + 1, contended, hasWritten });
      try {
        const result = await attempt();
        let versions: Map<string, Version> | undefined;
        const versionOf = (key: Bytes): Version | undefined => {
          versions ??= new Map([...run.buffer.writes.keys()].map((id, at) => [id, run.results[at]!.version]));
          return versions.get(binaryText(host.rows.toKey(key)));
        };
        return { result, versionOf };
      } catch (error) {
        run.hasReturned = run.hasEnded = true;
        const code = run.failure?.code;
        if (conflict && error === run.failure && code === 'DEADLINE_EXCEEDED') throw timedOut();
        // After a conflict, the function's own exception may only wrap it.
        if (code !== 'CONFLICT') throw error;
      }
      conflict = run.failure!;
      hasWritten ||= run.buffer.writes.size > 0;
      contended = run.contended?.length ? run.contended : undefined;
      host.scope.latestConflict = { contended, atMs: clock.now() };
      if (++conflicts === attemptsMax) {
        const message = `The transaction was not applied in ${conflicts} attempts (maxAttempts). ${conflict.message}`;
        throw new NoriError('CONFLICT', message, conflict.details);
      }
      const doublings = conflicts - IMMEDIATE_RERUNS;
      if (doublings > 0) await wait.sleep(Math.min(2 ** doublings, BACKOFF_MAX_MS) * clock.random());
      timeLeft();
    }
  } finally {
    stopTimer();
    leave();
  }
};
