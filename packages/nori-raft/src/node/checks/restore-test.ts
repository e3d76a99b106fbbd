import { Buffer } from 'node:buffer';
import { RaftError } from '../../errors.js';
import { isPromise } from '../../realms.js';
import type { MachineSnapshots } from '../commands/machine-snapshots.js';
import type { ContentKind } from '../commands/state-content.js';
import { type CommandCodec, isRejection, type Machine, messageOf } from '../machine.js';
import { decodeValue, decodeValues, encodeState, isSameValue } from '../values.js';
import { ACCEPTED, hashResult, REJECTED } from './outcomes.js';

/** A test covers the commands that follow each of these. */
const STARTS = [8, 32, 128, 512];
const COMMANDS = 8;
export const LAST_TESTED_COMMAND = STARTS.at(-1)! + COMMANDS;

interface State {
  readonly kind: ContentKind;
  readonly bytes: Uint8Array;
}

interface Test {
  readonly index: number;
  readonly state: State;
  readonly commands: { readonly bytes: Uint8Array; readonly result: number }[];
}

/** Like an async function that yields what it would await. It stays synchronous for as long as the machine does. */
type Steps<T> = Generator<PromiseLike<unknown>, T, unknown>;

export interface RestoreTestHost {
  readonly machine: Machine;
  readonly codec: CommandCodec<unknown>;
  readonly snapshots: MachineSnapshots;
  mayStart(): boolean;
  warn(message: string): void;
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
 * With a synchronous machine, steps 2 and 3 run in one go, so nothing sees the older state. Otherwise reads must wait.
 */
export class RestoreTest {
  problem: string | undefined;
  readonly #host: RestoreTestHost;
  #test: Test | undefined;
  #hasWarned = false;

  constructor(host: RestoreTestHost) {
    this.#host = host;
  }

  /** The next command was asynchronous, or another state has replaced this one. */
  abandon(): void {
    this.#test = undefined;
  }

  /**
   * @returns a promise if commands and reads must wait for it
   * @throws RaftError RAFT_GROUP_FAILED if the machine does not return to its state
   */
  afterCommand(index: number, bytes: Uint8Array, result: unknown): Promise<void> | undefined {
    const test = this.#test;
    if (test === undefined) {
      const isDue = STARTS.includes(index) && !this.#hasWarned && this.#host.mayStart();
      return isDue ? run(this.#begin(index)) : undefined;
    }
    if (test.commands.push({ bytes, result: this.#hash(result) }) < COMMANDS) return undefined;
    this.#test = undefined;
    return run(this.#compare(test, index));
  }

  *#begin(index: number): Steps<void> {
    const state = yield* this.#state();
    if (state !== undefined) this.#test = { index, state, commands: [] };
  }

  *#compare(test: Test, index: number): Steps<void> {
    const later = yield* this.#state();
    if (later === undefined) return;
    const isRestored = yield* this.#restore(test.state, test.index);
    const hasSameResults = isRestored && this.#replay(test);
    const hasSameState = isRestored && (yield* this.#has(later));
    if (hasSameResults && hasSameState) return;
    const finding = isRestored
      ? `After a test restore, commands ${test.index + 1} to ${index} gave a different ${hasSameState ? 'result' : 'state'}. ` +
        'Either snapshot() omits a part of the state, which a restart would lose, or apply() is not deterministic.'
      : 'After a test restore, snapshot() returns a different value. restore() must replace the whole state.';
    // Bytes are not compared, so the state may differ although `hasSameState` holds.
    if ((!hasSameState || later.kind === 'bytes') && !(yield* this.#restore(later, index))) {
      throw new RaftError('RAFT_GROUP_FAILED', `${finding} Fix the cause, and restart the node.`);
    }
    if (!hasSameState) this.problem = finding;
    this.#hasWarned = true;
    this.#host.warn(finding);
  }

  /** @returns whether all results are those of the first run */
  #replay({ index, commands }: Test): boolean {
    const { machine, codec } = this.#host;
    const isSame = commands.map(({ bytes, result }, at) => {
      let again: unknown;
      try {
        again = machine.apply(codec.decode(bytes), index + 1 + at);
      } catch (error) {
        return isRejection(error) && result === REJECTED;
      }
      mustBeSynchronous(again);
      return this.#hash(again) === result;
    });
    return isSame.every(Boolean);
  }

  *#restore(state: State, index: number): Steps<boolean> {
    const { machine, snapshots, warn } = this.#host;
    try {
      const returned = machine.restore(argumentOf(state), index, snapshots.version);
      if (returned != null && isPromise(returned)) yield returned;
    } catch (error) {
      warn(`restore() failed in a test: ${messageOf(error)}. It would fail at the next start too.`);
      return false;
    }
    return yield* this.#has(state);
  }

  /** Equal states may be streamed as different bytes, so any bytes pass. */
  *#has({ kind, bytes }: State): Steps<boolean> {
    if (kind === 'bytes' && bytes.length > 0) return true;
    const current = yield* this.#state();
    if (current === undefined) return false;
    return kind === 'value' ? isSameValue(bytes, current.bytes) : Buffer.compare(bytes, current.bytes) === 0;
  }

  /** Undefined if it cannot be encoded, which the next stored snapshot reports. */
  *#state(): Steps<State | undefined> {
    const { machine, snapshots } = this.#host;
    try {
      if (snapshots.isSynchronous) return { kind: 'value', bytes: encodeState(machine.snapshot(() => {})) };
      // A snapshot that has let the commands resume may still be reading the machine.
      if (snapshots.task !== undefined) yield snapshots.task;
      return (yield snapshots.read(async ({ kind, chunks }) => {
        const copies: Uint8Array[] = [];
        for await (const chunk of chunks) copies.push(Buffer.from(chunk));
        return { kind, bytes: Buffer.concat(copies) };
      })) as State;
    } catch {
      return undefined;
    }
  }

  #hash(result: unknown): number {
    if (isRejection(result)) return REJECTED;
    return this.#host.machine.hasLocalResults === true ? ACCEPTED : hashResult(result);
  }
}

function run(steps: Steps<void>, step = steps.next()): Promise<void> | undefined {
  if (step.done) return undefined;
  return Promise.resolve(step.value).then(
    (value) => run(steps, steps.next(value)),
    (error: unknown) => run(steps, steps.throw(error)),
  );
}

/** What `restore` receives for a state. */
function argumentOf({ kind, bytes }: State): unknown {
  async function* chunks(): AsyncGenerator<Uint8Array> {
    if (bytes.length > 0) yield Buffer.from(bytes);
  }
  if (kind === 'value') return decodeValue(bytes);
  return kind === 'values' ? decodeValues(chunks()) : chunks();
}

function mustBeSynchronous(returned: unknown): void {
  if (returned == null || !isPromise(returned)) return;
  returned.then(undefined, () => {});
  const message = 'apply() became asynchronous during a test restore. Restart the node with testRestore: false.';
  throw new RaftError('RAFT_GROUP_FAILED', message);
}
