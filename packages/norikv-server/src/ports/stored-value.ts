/** The value and version of a key. */
export interface StoredValue {
  /** Stays valid, and must not be modified. */
  readonly value: Uint8Array;
  readonly term: number;
  readonly index: number;
  /** In the group's time. 0: never. */
  readonly expiresAtMs: number;
}
