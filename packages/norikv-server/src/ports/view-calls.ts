// The calls between members for the views of callback transactions (docs/rules.md, 21).
import type { GroupId } from '../domain/cluster/groups.js';
import type { MemberId } from '../domain/cluster/hosts.js';
import type { KeyRange } from '../domain/kv/scan-range.js';
import type { PooledCaller } from '../domain/kv/txn.js';
import type { AttemptId } from '../domain/txn/step.js';
import type { Baseline, QueueStatus, RunEnd, RunReport, TxnView } from '../domain/txn/view.js';

export interface GroupsRange extends KeyRange {
  /** The groups that can have keys in the range. */
  readonly groups: readonly GroupId[];
}

export interface ValidateRequest {
  /** The callee's baseline in the view. */
  readonly baseline: Baseline | undefined;
  readonly ranges: readonly GroupsRange[];
  /**
   * The attempt that is committing, or a placeholder in a recheck. With it, the prepared writes of others count, and so
   * does the limit on keys.
   */
  readonly attempt: AttemptId | undefined;
  readonly timeoutMs: number;
  /** The transaction has asked for `lease`. */
  readonly trustsLease: boolean;
}

/** The positions are the protocol's numbers. `unknown`: the leader has no usable baseline. */
export const CONFLICT_CAUSES = ['unknown', 'written', 'expired', 'prepared'] as const;

export type ConflictCause = (typeof CONFLICT_CAUSES)[number];

export interface Conflict {
  /** The position of the range. */
  readonly index: number;
  readonly cause: ConflictCause;
}

export interface Validation {
  readonly conflict: Conflict | undefined;
  /** The unchanged keys that were examined. The validation of a commit stops once they exceed the limit. */
  readonly keyCount: number;
}

export interface ExtendRequest {
  /** The ID of a partial view. */
  readonly view: Uint8Array;
  /** The members whose baselines are needed. */
  readonly members: readonly MemberId[];
  /** The caller, the ID of its read set, and its current baseline if that is needed. Undefined for a commit. */
  readonly reader:
    | { readonly member: MemberId; readonly readSet: Uint8Array; readonly baseline?: Baseline | undefined }
    | undefined;
  readonly timeoutMs: number;
}

export interface RecheckRequest {
  readonly view: Uint8Array;
  readonly readSet: Uint8Array;
  readonly timeoutMs: number;
}

export interface TxnViewCodec {
  encode(view: TxnView): Uint8Array;
  /** @throws NodeError `INVALID_ARGUMENT` */
  decode(state: Uint8Array): TxnView;
}

export interface EnterRequest {
  readonly queue: number;
  /** Which run of the function it is, from 1. Undefined or 0: the client does not say. */
  readonly run?: number | undefined;
  readonly pool?: PooledCaller | undefined;
  /** The time that the transaction has left. */
  readonly timeoutMs: number;
}

/** The calls of admission control. All but `announce` go to a queue's owner: see `ContentionQueues`. */
export interface QueueCalls {
  enter(request: EnterRequest): Promise<number>;
  giveWay(queues: readonly number[], openedMs: number): Promise<void>;
  finish(report: RunReport, end: RunEnd): Promise<void>;
  /** Tells the callee about queues of the caller. */
  announce(queues: readonly QueueStatus[]): Promise<void>;
}

/**
 * What one member serves. Each call throws a `NodeError`. Repeating one cannot cause a wrong result, although a
 * repeated `enter` takes a second permit, and a repeated `finish` moves the window twice.
 */
export interface ViewCalls extends QueueCalls {
  baseline(): Promise<{ readonly baseline: Baseline; readonly led: readonly GroupId[] }>;
  /** Fails unless the callee leads all the groups. */
  validate(request: ValidateRequest): Promise<Validation>;
  /**
   * For the member that has opened the view. Returns all its baselines, which lack those of unresponsive members, or
   * none if the callee has forgotten the view. Undefined: an earlier read may have changed.
   */
  extend(request: ExtendRequest): Promise<readonly Baseline[] | undefined>;
  /** Whether the callee still has that read set, and none of its reads has changed or has a prepared write. */
  recheck(request: RecheckRequest): Promise<boolean>;
}
