// The calls between the leaders that take part in a transaction over several Raft groups (docs/rules.md, 18).

import type { GroupId } from '../domain/cluster/groups.js';
import type { Holder } from '../domain/holders.js';
import type { RangeRecord } from '../domain/kv/command.js';
import type { WriteIdentity } from '../domain/kv/operation.js';
import type { Txn } from '../domain/kv/txn.js';
import type { AttemptId, ResolveStep, Vote } from '../domain/txn/step.js';
import type { ContendedKey } from './contention.js';

export interface PrepareRequest {
  readonly group: GroupId;
  readonly attempt: AttemptId;
  /** The group's part. */
  readonly txn: Txn;
  /** Whether to wait for locked keys instead of responding `busy`. */
  readonly mayWait: boolean;
  /** The attempt has locked keys of other groups, so the prepare passes those that have not. */
  readonly holdsLocks: boolean;
  readonly holder?: Holder;
  /** The request's, if another of its attempts may have the group as its home. */
  readonly identity?: WriteIdentity | undefined;
  readonly timeoutMs: number;
}

/** `busy`: nothing was locked. `decided`: the part is prepared, but the group has the outcome of an earlier attempt. */
export type PrepareResult = Vote | 'busy' | 'decided';

export type Resolution = Omit<ResolveStep, 'kind'>;

export interface GroupResolutions {
  readonly group: GroupId;
  readonly resolutions: readonly Resolution[];
}

/** Asks about the part that `group` has prepared at `index`. */
export interface Inquiry {
  readonly attempt: AttemptId;
  readonly group: GroupId;
  readonly index: number;
}

export type Decision = 'running' | 'commit' | 'abort';

export interface Decisions {
  /** One decision for each inquiry. */
  readonly decisions: readonly Decision[];
  /** For each inquiry: the index of its attempt's decision, if that has committed and has the participants' changes. */
  readonly decisionIndexes: readonly (number | undefined)[];
  /** The home's term. No attempt of an earlier one can commit any more. */
  readonly term: number;
}

/** What one node serves. Each call throws a `NodeError`, which is `NOT_LEADER` if another node leads the group. */
export interface TxnCalls {
  /** After an error, the part may be prepared or may still become so. */
  prepare(request: PrepareRequest): Promise<PrepareResult>;
  /** Returns once the resolves are applied. */
  resolve(group: GroupId, resolutions: readonly Resolution[]): Promise<void>;
  inquire(home: GroupId, inquiries: readonly Inquiry[]): Promise<Decisions>;
  /** Returns once the record is applied. */
  recordRange(group: GroupId, range: RangeRecord, timeoutMs: number): Promise<void>;
}

/** Adds the calls that concern a member, and not one of its groups. */
export interface MemberTxnCalls extends TxnCalls {
  /** Returns for each item whether it has been applied. The others have failed, or are still in flight. */
  resolveGroups(all: readonly GroupResolutions[]): Promise<boolean[]>;
  contendedKeys(): Promise<readonly ContendedKey[]>;
}

/** A key lock in `group` that waits for the decision of `home`. */
export interface LockInDoubt {
  readonly group: GroupId;
  readonly home: GroupId;
  readonly ageMs: number;
  /** Since the home last reported that the transaction is running. */
  readonly inDoubtMs: number;
}
