// What happened in a world that went wrong, for people: what befell the cluster, and what callers were told of the key that is wrong, in the order
// of time.
import { FAILED, registerMap } from 'nori-testkit';
import type { WorldOperation } from './caller.js';

/** Of the key, before it was found wrong. */
const OPERATIONS_MAX = 50;

/** Is told what happens. `atMs`: when, since the line may come later. */
export type Tell = (line: string, atMs: number) => void;

/** What is wrong with a key. */
export const wrongKey = (key: string, text: string): Error => Object.assign(new Error(text), { key });

/** Long values are mostly padding. */
export const brief = (text: string): string => text.replaceAll(/\.{4,}/g, '…');

export const lineAt = (atMs: number, text: string): string => `${atMs.toFixed(1).padStart(8)} ms: ${brief(text)}`;

const answered = ({ input, output, callAt, returnAt }: WorldOperation): string => {
  const done =
    output === FAILED
      ? `${registerMap.describe!(input, undefined).replace(/ -> .*$/, '')} -> not done`
      : registerMap.describe!(input, output as never);
  return `${done}, after ${((returnAt ?? callAt) - callAt).toFixed(1)} ms`;
};

/** Tells what callers did with the key that `error` is about, if it is about one. */
export const tellOfKey = (error: Error, history: readonly WorldOperation[], tell: Tell): void => {
  const { key } = error as Error & { readonly key?: string };
  if (key === undefined) return;
  const all = history.filter(({ input }) => input.key === key).sort((a, b) => a.callAt - b.callAt);
  for (const operation of all.slice(-OPERATIONS_MAX)) {
    tell(lineAt(operation.callAt, `  c${operation.process} ${answered(operation)}`), operation.callAt);
  }
};
