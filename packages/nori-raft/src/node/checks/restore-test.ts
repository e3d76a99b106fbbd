import { RaftError } from '../../errors.js';
import { isPromise } from '../../realms.js';
import { type CommandCodec, isRejection, type Machine, messageOf } from '../machine.js';
import { decodeValue, encodeState, isSameValue } from '../values.js';
import { ACCEPTED, hashResult, REJECTED } from './outcomes.js';

/** A test covers the commands that follow each of these. */
const STARTS = [8, 32, 128, 512];
const COMMANDS = 8;
export const LAST_TESTED_COMMAND = STARTS.at(-1)! + COMMANDS;

interface Test {
  readonly index: number;
  readonly state: Uint8Array;
  readonly commands: { readonly bytes: Uint8Array; readonly result: number }[];
}

/**
 * Finds state that `snapshot` omits, while a cluster is new. Otherwise that shows only once all members have restarted,
 * and then they all agree on the loss.
 *
 * 1. It takes a snapshot in memory, and records the next commands.
 * 2. It restores that snapshot, and applies those commands again. What the snapshot omits is still that of the later
 *    state, so if it matters, the commands now have another effect.
 * 3. It compares the results and the states, and returns to the later state if they differ.
 *
 * Steps 2 and 3 run in one go, so that no reader sees the older state. That needs a synchronous machine.
 */
export class RestoreTest {
  problem: string | undefined;
  readonly #machine: Machine;
  readonly #codec: CommandCodec<unknown>;
  readonly #mayStart: () => boolean;
  readonly #warn: (message: string) => void;
  #test: Test | undefined;
  #hasWarned = false;

  constructor(machine: Machine, codec: CommandCodec<unknown>, mayStart: () => boolean, warn: (text: string) => void) {
    this.#machine = machine;
    this.#codec = codec;
    this.#mayStart = mayStart;
    this.#warn = warn;
  }

  /** The next command was asynchronous, or another state has replaced this one. */
  abandon(): void {
    this.#test = undefined;
  }

  /** @throws RaftError RAFT_GROUP_FAILED if the machine does not return to its state */
  afterCommand(index: number, bytes: Uint8Array, result: unknown): void {
    const test = this.#test;
    if (test !== undefined) {
      if (test.commands.push({ bytes, result: this.#hash(result) }) < COMMANDS) return;
      this.#test = undefined;
      this.#run(test, index);
    } else if (STARTS.includes(index) && !this.#hasWarned && this.#mayStart()) {
      const state = this.#state();
      if (state !== undefined) this.#test = { index, state, commands: [] };
    }
  }

  #run(test: Test, index: number): void {
    const later = this.#state();
    if (later === undefined) return;
    const isRestored = this.#restore(test.state, test.index);
    const hasSameResults = isRestored && this.#replay(test);
    const hasSameState = isRestored && this.#has(later);
    if (hasSameResults && hasSameState) return;
    const finding = isRestored
      ? `After a test restore, commands ${test.index + 1} to ${index} gave a different ${hasSameState ? 'result' : 'state'}. ` +
        'Either snapshot() omits a part of the state, which a restart would lose, or apply() is not deterministic.'
      : 'After a test restore, snapshot() returns a different value. restore() must replace the whole state.';
    if (!hasSameState && !this.#restore(later, index)) {
      throw new RaftError('RAFT_GROUP_FAILED', `${finding} Fix the cause, and restart the node.`);
    }
    if (!hasSameState) this.problem = finding;
    this.#hasWarned = true;
    this.#warn(finding);
  }

  /** @returns whether all results are those of the first run */
  #replay({ index, commands }: Test): boolean {
    const isSame = commands.map(({ bytes, result }, at) => {
      let again: unknown;
      try {
        again = this.#machine.apply(this.#codec.decode(bytes), index + 1 + at);
      } catch (error) {
        return isRejection(error) && result === REJECTED;
      }
      mustBeSynchronous(again);
      return this.#hash(again) === result;
    });
    return isSame.every(Boolean);
  }

  #restore(state: Uint8Array, index: number): boolean {
    let returned: unknown;
    try {
      returned = this.#machine.restore(decodeValue(state), index, this.#machine.snapshotVersion ?? 0);
    } catch (error) {
      this.#warn(`restore() failed in a test: ${messageOf(error)}. It would fail at the next start too.`);
      return false;
    }
    mustBeSynchronous(returned);
    return this.#has(state);
  }

  #has(state: Uint8Array): boolean {
    const current = this.#state();
    return current !== undefined && isSameValue(state, current);
  }

  /** Undefined if it cannot be encoded, which the next stored snapshot reports. */
  #state(): Uint8Array | undefined {
    try {
      return encodeState(this.#machine.snapshot(() => {}));
    } catch {
      return undefined;
    }
  }

  #hash(result: unknown): number {
    if (isRejection(result)) return REJECTED;
    return this.#machine.hasLocalResults === true ? ACCEPTED : hashResult(result);
  }
}

function mustBeSynchronous(returned: unknown): void {
  if (returned == null || !isPromise(returned)) return;
  returned.then(undefined, () => {});
  const message = 'The machine became asynchronous during a test restore. Restart the node with testRestore: false.';
  throw new RaftError('RAFT_GROUP_FAILED', message);
}
