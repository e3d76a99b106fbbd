// Checks histories for linearizability, and saves them for external checkers.
import { mkdirSync, mkdtempSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { checkLinearizability, historyLines, registerEvent, registerMap } from 'nori-testkit';
import { expect } from 'vitest';
import type { StoreClient, StoreOperation } from './store-client.js';

export const historyOf = (...clients: readonly StoreClient[]): StoreOperation[] =>
  clients.flatMap(({ history }) => history);

/** Writes a history as JSON lines, and the event log beside it. Returns the history's path. */
const writeHistory = (dir: string, name: string, history: readonly StoreOperation[], events: string): string => {
  mkdirSync(dir, { recursive: true });
  const path = join(dir, `${name}.jsonl`);
  writeFileSync(path, historyLines(history, registerEvent));
  writeFileSync(join(dir, `${name}.txt`), `${events}\n`);
  return path;
};

/** Saves a history in NORI_HISTORY_DIR, if that is set. */
export const saveHistory = (name: string, history: readonly StoreOperation[], events: string): void => {
  const dir = process.env.NORI_HISTORY_DIR;
  if (dir !== undefined && dir !== '') writeHistory(dir, name, history, events);
};

/** Saves the history of a failure in NORI_HISTORY_DIR or a temporary directory, and returns its path. */
export const saveFailure = (name: string, history: readonly StoreOperation[], events: string): string => {
  const dir = process.env.NORI_HISTORY_DIR;
  const failures = dir === undefined || dir === '' ? mkdtempSync(join(tmpdir(), 'norikv-history-')) : dir;
  return writeHistory(failures, name, history, events);
};

/** @throws Error that explains why the history is not linearizable */
export const expectLinearizable = (history: readonly StoreOperation[]): void => {
  const violation = violationOf(history);
  if (violation !== undefined) throw new Error(violation);
};

/** Explains why a history is not linearizable, or returns undefined if it is. */
export const violationOf = (history: readonly StoreOperation[]): string | undefined => {
  const verdict = checkLinearizability(registerMap, history);
  if (verdict.result === 'not-linearizable') return verdict.violation.text;
  expect(verdict.result).toBe('linearizable');
  return undefined;
};
