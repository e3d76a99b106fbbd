import { NodeError } from '../node-error.js';

export type ViewKind = 'snapshot' | 'transaction';

/** A client can forge any field, except that a user can name only itself. */
export interface View {
  readonly kind: ViewKind;
  /** Who opened it. Empty for root, and for a caller without a token. */
  readonly user: string;
  /** An encoded message, which the subsystem of the kind defines. */
  readonly state: Uint8Array;
}

export const malformedView = (cause?: unknown): NodeError =>
  new NodeError('INVALID_ARGUMENT', 'The view is malformed. Pass it exactly as the node returned it.', { cause });
