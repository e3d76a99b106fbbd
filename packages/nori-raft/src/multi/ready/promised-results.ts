import { isPromise } from '../../realms.js';
import { warn } from '../../warn.js';

/** Warns if a result of `apply` is a promise, and returns whether it did. A correct state machine may return one. */
export function warnOfPromises(results: readonly unknown[]): boolean {
  for (let i = 0; i < results.length; i++) {
    const result = results[i];
    if (typeof result !== 'object' || result === null || !isPromise(result)) continue;
    warn(
      'A result of StateMachine.apply is a promise, which is not awaited. If it changes the state, entries are ' +
        'applied out of order and the replicas diverge. Make apply async, and await each entry before the next.',
    );
    return true;
  }
  return false;
}
