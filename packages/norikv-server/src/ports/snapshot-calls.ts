// The calls between members for clients' snapshots. proto/peer/v1/snapshots.proto describes the fields.
import type { GroupId } from '../domain/cluster/groups.js';
import type { StoredValue } from './stored-value.js';

/** How sure it is that the caller of a read comes back. An SDK renews the snapshot of its scan, and closes it. */
export const PRIORITY = { firstPage: 0, laterRead: 1, sdkScan: 2, renewal: 3 } as const;

/** One caller's reference to a cut, which several callers may share. */
export interface Handle {
  readonly id: string;
  readonly user: string;
  readonly implicit?: boolean;
  /** The caller has asked for `lease`. */
  readonly trustsLease?: boolean;
  /** In a read: one of {@link PRIORITY}. */
  readonly priority?: number;
}

/** Names one caller's snapshot to a pinner. */
export interface Claim {
  readonly cut: string;
  readonly handle: Handle;
}

export interface SnapshotView extends Claim {
  readonly pinners: readonly string[];
  readonly pinnerOfGroup: readonly number[];
  /** Undefined rather than empty. */
  readonly prefix?: Uint8Array | undefined;
}

export interface OpenRequest {
  readonly handle: Handle;
  readonly timeoutMs: number;
}

export interface PinRequest extends OpenRequest {
  readonly prefix: Uint8Array;
}

export interface CutPosition {
  readonly group: GroupId;
  readonly term: number;
  readonly index: number;
}

export interface PinnedPosition extends CutPosition {
  readonly timeMs: number;
}

export interface StepRequest {
  readonly cut: string;
  /** For a partial cut. Absent or empty: all groups that the callee leads. */
  readonly groups?: readonly GroupId[];
  readonly isAlone?: boolean;
  readonly limitMs?: number;
}

export interface FreezeReport {
  readonly positions: readonly CutPosition[];
  readonly prepared: readonly string[];
  readonly committed: readonly string[];
  readonly hasPrepared: boolean;
  readonly knowsDoubts: boolean;
}

export interface ReleaseRequest {
  readonly cut: string;
  readonly positions: readonly CutPosition[];
  readonly committed: readonly string[];
  readonly handles: readonly Handle[];
  readonly inDoubt?: readonly string[];
}

export interface ReleaseReport {
  readonly unconfirmed: readonly GroupId[];
  /** The cooldown that the leader asks for before its next freeze. Absent if it does not know the cut. */
  readonly restMs?: number | undefined;
}

/** What a member does for snapshots. Every method rejects with a `NodeError`. */
export interface SnapshotMember {
  open(request: OpenRequest): Promise<SnapshotView>;
  pin(request: PinRequest): Promise<SnapshotView>;
  prepare(request: StepRequest): Promise<object>;
  freeze(request: StepRequest): Promise<FreezeReport>;
  release(request: ReleaseRequest): Promise<ReleaseReport>;
  get(request: Claim & { readonly keys: readonly Uint8Array[] }): Promise<{ readonly values: readonly StoredValue[] }>;
  scan(
    request: Claim & { readonly part: Uint8Array; readonly countOnly: boolean },
  ): Promise<{ readonly part: Uint8Array; readonly count: number }>;
  describe(
    request: Claim,
  ): Promise<{ readonly positions: readonly PinnedPosition[]; readonly lockedKeys: readonly Uint8Array[] }>;
  close(request: Claim & { readonly message: string }): Promise<object>;
}

/** Any member, including this one. The calls to another one time out. */
export type SnapshotMembers = (memberId: string, timeoutMs: number) => SnapshotMember;

export interface SnapshotViewCodec {
  encode(view: SnapshotView): Uint8Array;
  /** Undefined: the bytes are malformed. */
  decode(bytes: Uint8Array): SnapshotView | undefined;
}
