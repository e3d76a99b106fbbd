/** Operations that change state or make it durable. The `onOperation` hook sees these. */
export const MUTATING_KINDS = [
  'create',
  'write',
  'truncate',
  'datasync',
  'rename',
  'unlink',
  'link',
  'mkdir',
  'sync-dir',
  'lock',
  'unlock',
] as const;

/** All operations. `open`, `read` and `readdir` change nothing, but are counted and can be made to fail. */
export type OperationKind = (typeof MUTATING_KINDS)[number] | 'open' | 'read' | 'readdir';

/** One operation, about to take effect. */
export interface MemoryOperation {
  /** Zero-based index among the mutating operations. */
  readonly index: number;
  readonly kind: OperationKind;
  /** Normalized absolute path. For `rename` and `link`, the new name. */
  readonly path: string;
  /** Where a `write` begins, or the new size of a `truncate`; otherwise 0. */
  readonly offset: number;
  /** Bytes of a `write`; otherwise 0. */
  readonly length: number;
}
