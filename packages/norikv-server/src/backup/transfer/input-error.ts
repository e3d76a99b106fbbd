/** A place in the text of an import. Both numbers start at 1. */
export interface TextPosition {
  readonly line: number;
  readonly column: number;
}

/** The input of an import cannot be used. The message is one line, and never quotes a key or value. */
export class InputError extends Error {
  override readonly name = 'InputError';
  readonly code = 'INVALID_INPUT';

  /** @param problem a sentence without its capital and its period */
  constructor(
    problem: string,
    readonly position?: TextPosition,
  ) {
    const column = position !== undefined && position.column > 1 ? `, column ${position.column}` : '';
    super(position === undefined ? problem : `line ${position.line}${column}: ${problem}`);
  }
}
