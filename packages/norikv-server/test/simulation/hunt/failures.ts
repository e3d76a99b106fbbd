// The failures that hunts have found, as one JSON file each.
import { mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Plan } from '../runner/plan.js';
import type { Library } from './libraries.js';

export interface FailedRun {
  readonly violation: string;
  /** Absent if the thread crashed or timed out. */
  readonly traceHash?: string;
  /** Only a run of the cluster simulation has a plan and an event log. */
  readonly plan?: Plan;
  readonly lines?: readonly string[];
}

export interface Failure extends FailedRun {
  readonly simulation: 'cluster' | Library;
  readonly seed: number;
  /** The features that the hunt was given. Absent: the seed drew them. */
  readonly features?: string;
  /** At which it was found. */
  readonly commit: string;
  readonly reduced?: FailedRun;
}

export const readFailure = (file: string): Failure => {
  try {
    return JSON.parse(readFileSync(file, 'utf8'));
  } catch (cause) {
    throw new Error(`${file} is no stored failure: ${(cause as Error).message}`, { cause });
  }
};

export class FailureStore {
  readonly #dir: string;

  constructor(dir: string) {
    this.#dir = dir;
    mkdirSync(dir, { recursive: true });
  }

  get files(): string[] {
    return readdirSync(this.#dir).flatMap((name) => (name.endsWith('.json') ? join(this.#dir, name) : []));
  }

  /** Adds or replaces a failure. @returns its file */
  put(failure: Failure): string {
    const { simulation, seed, features } = failure;
    const file = join(this.#dir, `${simulation}-${seed}${features ? `-${features.replaceAll(/\W+/g, '-')}` : ''}.json`);
    // An interrupted hunt leaves no partial file for the next one to read.
    writeFileSync(`${file}.tmp`, `${JSON.stringify(failure, undefined, 1)}\n`);
    renameSync(`${file}.tmp`, file);
    return file;
  }

  drop(file: string): void {
    rmSync(file);
  }
}
