// A failure of a run: a violated invariant, or a lack of progress.

export class SimViolation extends Error {
  override readonly name = 'SimViolation';
  /** The violated invariant. Shrinking keeps a smaller plan only if this stays the same. */
  readonly kind: string;
  readonly node: number;

  constructor(kind: string, message: string, node: number) {
    super(message);
    this.kind = kind;
    this.node = node;
  }
}
