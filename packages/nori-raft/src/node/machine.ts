// What an application gives to `RaftNode`.
import { RaftError } from '../errors.js';

/**
 * The state that a `RaftNode` replicates. Each method may be asynchronous, and the node awaits one before it calls the
 * next. Change the state only in `apply` and `restore`.
 */
export interface Machine<Command = unknown, Result = unknown, State = unknown> {
  /**
   * Applies a command, on every member and in the same order. It must be deterministic: its effect may depend only on
   * the state and the command. To refuse a command, throw {@link CommandRejected} before changing anything. Any other
   * exception stops the node.
   * @param index numbers the cluster's commands from 1
   * @returns the result of `propose`. It is not copied, so return nothing that later commands modify
   */
  apply(command: Command, index: number): Result | Promise<Result>;
  /**
   * Returns the whole state: a value of the types that commands may have, or a stream, which is any async iterable. A
   * stream yields such values, or else bytes and strings, as its first item shows. No command is applied until the
   * value is encoded or the stream has ended.
   * @param resume lets commands continue earlier. Call it once they can no longer change what the stream yields
   */
  snapshot(resume: () => void): State | Promise<State>;
  /**
   * Replaces the whole state with a snapshot, possibly from another member. A stream arrives as an async iterable of
   * its values, or of its bytes in chunks of other sizes.
   * @param index of the last command in the snapshot
   * @param snapshotVersion of the machine that took the snapshot. It is never higher than this machine's
   */
  restore(state: Restored<State>, index: number, snapshotVersion: number): unknown;
  /**
   * For a machine with its own disk: the `index` that it has stored in the same transaction as its last command, or 0.
   * A start then continues after that command. Without it, each start restores a snapshot and applies the rest again.
   */
  appliedIndex?(): number | Promise<number>;
  /**
   * Raise this when the format of your snapshots changes. Within one version, the node checks that `snapshot` returns
   * the value that was just restored, and that members have equal values. After restoring an older version, it warns if
   * the state has shrunk. Default 0.
   */
  readonly snapshotVersion?: number;
  /**
   * Raise this when `apply` learns a command, and propose that command once `status().clusterVersion` has reached it.
   * Default 0.
   */
  readonly applyVersion?: number;
  /**
   * Set this if the results of `apply` may differ between members, also during a deploy. Otherwise a member whose result
   * differs from the majority's fails its calls with RAFT_OUTVOTED. Rejections and states are still compared. Default
   * false.
   */
  readonly hasLocalResults?: boolean;
}

/** What `restore` receives for what `snapshot` returns. */
type Restored<State> = State extends AsyncIterable<infer Item> ? AsyncIterable<RestoredItem<Item>> : State;
/** A Node.js stream has items of any type, and is taken for bytes. */
type RestoredItem<Item> = unknown extends Item ? Uint8Array : [Item] extends [string | Uint8Array] ? Uint8Array : Item;

/** Converts commands to bytes and back. All members need the same one, for as long as their logs hold its commands. */
export interface CommandCodec<Command> {
  encode(command: Command): Uint8Array;
  decode(bytes: Uint8Array): Command;
  /** Whether a command has survived its encoding. `propose` refuses it otherwise. Default: deep, strict equality. */
  equals?(proposed: Command, decoded: Command): boolean;
}

/** Throw this, or a subclass, from `apply` to refuse a command. `propose` rejects with it, and the node continues. */
export class CommandRejected extends RaftError {
  constructor(message: string, options?: { readonly cause?: unknown }) {
    super('RAFT_COMMAND_REJECTED', String(message), 0, options?.cause);
  }
}

/** By code, because a program may load two copies of the class. */
export const isRejection = (value: unknown): boolean =>
  (value as RaftError | undefined)?.code === 'RAFT_COMMAND_REJECTED' && (value as RaftError).name === 'RaftError';

/** The message of anything that the application may throw. */
export function messageOf(error: unknown): string {
  const message = (error as { readonly message?: unknown } | null | undefined)?.message;
  return (typeof message === 'string' ? message : String(error)).replace(/\.$/, '');
}
