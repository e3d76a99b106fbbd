// The event log of a failing run: the injected faults and the operations on the affected key, in order of time.
import { FAILED, registerMap } from 'nori-testkit';
import type { HistoryOperation } from '../clients/caller.js';

/** The number of most recent operations on the affected key that are printed. */
const OPERATIONS_MAX = 50;

/** Receives one event. Events may arrive out of order, so each carries its virtual time. */
export type EventLog = (line: string, atMs: number) => void;

/** A violation that concerns one key. */
export const keyViolation = (key: string, text: string): Error => Object.assign(new Error(text), { key });

/** Abbreviates the padding of long values. */
export const brief = (text: string): string => text.replaceAll(/\.{4,}/g, '…');

export const lineAt = (atMs: number, text: string): string => `${atMs.toFixed(1).padStart(8)} ms: ${brief(text)}`;

const describeOperation = ({ input, output, callAt, returnAt }: HistoryOperation): string => {
  const done =
    output === FAILED
      ? `${registerMap.describe!(input, undefined).replace(/ -> .*$/, '')} -> failed`
      : registerMap.describe!(input, output as never);
  return `${done}, after ${((returnAt ?? callAt) - callAt).toFixed(1)} ms`;
};

/** Logs the operations on the key that `error` concerns, if any. */
export const logKeyHistory = (error: Error, history: readonly HistoryOperation[], log: EventLog): void => {
  const { key } = error as Error & { readonly key?: string };
  if (key === undefined) return;
  const all = history.filter(({ input }) => input.key === key).sort((a, b) => a.callAt - b.callAt);
  for (const operation of all.slice(-OPERATIONS_MAX)) {
    log(lineAt(operation.callAt, `  c${operation.process} ${describeOperation(operation)}`), operation.callAt);
  }
};
