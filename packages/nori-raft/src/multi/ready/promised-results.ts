import { RaftError } from '../../errors.js';
import { isPromise } from '../../realms.js';

/** @throws RaftError RAFT_MISUSE if a result of `apply` is a promise, whose effects would happen out of order */
export function refusePromises(results: readonly unknown[]): void {
  for (let i = 0; i < results.length; i++) {
    const result = results[i];
    if (typeof result !== 'object' || result === null || !isPromise(result)) continue;
    throw new RaftError(
      'RAFT_MISUSE',
      'A result of StateMachine.apply is a promise, so entries could be applied out of order. Make apply async, and ' +
        'await each entry before the next. To pass a promise to the caller, wrap it in an object.',
    );
  }
}
