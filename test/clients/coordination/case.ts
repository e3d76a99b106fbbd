// What the cases for transactions, watches and locks share. They run concurrently on one real node, each with keys of
// its own. Like scenarios, they assert outcomes and never durations.
import { expect } from 'vitest';
import type { Driver } from '../driver.js';
import type { Session } from '../session.js';

export interface CaseContext {
  /** All its keys have the same hash tag. */
  readonly db: Session;
  /** Its keys have no hash tag but their own. */
  readonly untagged: Session;
  /** Its keys are not prefixed. */
  readonly raw: Session;
  /** Another client with the keys of `db`, by default in the same process. It is closed after the case. */
  connect(driver?: Driver): Promise<Session>;
  /** Another process of the SDK. It is ended after the case. */
  startDriver(): Driver;
  /** A cursor of another cluster, for the key `foreign`. */
  foreignCursor(): Promise<string>;
}

export interface CoordinationCase {
  readonly name: string;
  /** Skips the SDKs that list this under `without`. */
  readonly needs?: string;
  run(context: CaseContext): Promise<void>;
}

/** A TTL that outlasts every test. */
export const HOUR_MS = 3_600_000;

/** Matches the expiry of a TTL of some hours that was set during the test. */
export const inHours = (hours: number): unknown =>
  expect.toSatisfy((atMs: number) => Math.round((atMs - Date.now()) / HOUR_MS) === hours, `in ${hours} hours`);

export const put = (key: string, value = key, ttlMs?: number): object => ({ type: 'put', key, value, ttlMs });

export const increment = (key: string, more: object = {}): object => ({ type: 'increment', key, ...more });

/** Matches an error that has this key of the session in its field. */
export const aboutKey = ({ prefix }: Session, code: string, key: string): object => ({ code, key: btoa(prefix + key) });

/** Expects each version to be higher than the one before. */
export const expectIncreasing = (versions: readonly string[]): void => {
  const sorted = [...new Set(versions)].sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
  expect(versions).toEqual(sorted);
};
