// Questions to the operator.
import { createInterface } from 'node:readline/promises';
import { Writable } from 'node:stream';
import { singleLine, writeError, writePrompt } from '../output.js';

/** Undefined without a terminal, and after Ctrl-D. */
export const ask = async (
  question: string,
  { isSecret = false }: { readonly isSecret?: boolean } = {},
): Promise<string | undefined> => {
  if (!process.stdin.isTTY) return undefined;
  const output = isSecret ? new Writable({ write: (_chunk, _encoding, done) => done() }) : process.stderr;
  const lines = createInterface({ input: process.stdin, output, terminal: true });
  if (isSecret) writePrompt(question);
  try {
    return await new Promise((resolve) => {
      lines.once('close', () => resolve(undefined));
      lines.question(isSecret ? '' : singleLine(question)).then(resolve, () => resolve(undefined));
    });
  } finally {
    lines.close();
    if (isSecret) writeError('');
  }
};
