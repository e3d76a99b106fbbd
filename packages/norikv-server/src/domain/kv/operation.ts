import type { Version } from './version.js';

/** One put or delete. */
export interface WriteOperation {
  readonly kind: 'put' | 'delete';
  readonly key: Uint8Array;
  /** Empty for deletes. The node may keep a reference until the operation completes. */
  readonly value: Uint8Array;
  /** The time to live. 0: the key never expires. */
  readonly ttlMs: number;
  readonly ifAbsent: boolean;
  readonly ifVersion: Version | undefined;
  /** Identifies the operation to its sink. */
  readonly tag: number;
}

/** Whether the outcome depends on the key's current state. A delete reports whether the key existed. */
export const readsKey = ({ kind, ifAbsent, ifVersion }: WriteOperation): boolean =>
  kind === 'delete' || ifAbsent || ifVersion !== undefined;

/** The idempotency key of a write, which lets a group apply it exactly once (docs/rules.md, 9). */
export interface WriteIdentity {
  /** 16 bytes as 32 hex digits. */
  readonly clientId: string;
  readonly sequence: number;
  /** The lowest unacknowledged sequence. The client retries nothing below it. */
  readonly floor: number;
  /** The time since the first attempt. 0 on the first attempt. */
  readonly ageMs: number;
}
