// Samples of the busiest keys and clients, for `norikv top --keys` and the dashboard.

import type { Holding } from '../domain/users/holding.js';

export const SAMPLE_MS_MAX = 60_000;

/** The sender of a request. */
export interface Requester {
  /** Empty without a valid token. */
  readonly user: string;
  /** The remote IP address. */
  readonly address: string;
}

/** Operations during the sample. Each key of a transaction counts, and each page of a scan. */
export interface Load {
  readonly reads: number;
  readonly writes: number;
  readonly scans: number;
}

export interface ClientLoad extends Requester, Load {}

/** The requester is one of the key's clients: the one that sent more than half of the operations, if there is one. */
export interface KeyLoad extends ClientLoad {
  /** For scans, their prefix. */
  readonly key: Uint8Array;
}

/** A key or prefix that transactions compete for. */
export interface KeyConflicts {
  readonly key: Uint8Array;
  /** The runs of callback transactions that it has failed. */
  readonly conflicts: number;
  /** The requests that wait for it at the end of the sample. */
  readonly waiters: number;
}

/** A lock that has waiters. */
export interface AwaitedLock {
  readonly key: Uint8Array;
  readonly waiters: number;
  /** The index of the key's version. 0: the lock is free. */
  readonly index: number;
  /** 0: never. */
  readonly expiresAtMs: number;
}

/** A holder's renewal of a lock. */
export interface Renewal extends Requester, Pick<AwaitedLock, 'key' | 'index'> {}

/** What one member has seen. */
export interface MemberActivity {
  readonly keys: KeyLoad[];
  readonly clients: ClientLoad[];
  readonly conflicts: KeyConflicts[];
  readonly locks: AwaitedLock[];
  readonly renewals: Renewal[];
  readonly holdings: Holding[];
}

export interface HeldLock extends Omit<AwaitedLock, 'index'> {
  /** Undefined unless it has renewed the lock during the sample. */
  readonly holder?: Requester | undefined;
}

/** What a user holds of a limit, on the member where its share is largest. */
export interface MemberHolding extends Holding {
  readonly member: string;
}

/** Each list has the busiest first. */
export interface ActivityReport {
  readonly durationMs: number;
  readonly keys: readonly KeyLoad[];
  readonly users: readonly Omit<ClientLoad, 'address'>[];
  readonly clients: readonly ClientLoad[];
  readonly conflicts: readonly KeyConflicts[];
  readonly locks: readonly HeldLock[];
  readonly holdings?: readonly MemberHolding[];
  /** The members that did not respond. */
  readonly missing: readonly string[];
}

/** Samples on all members. Only an admin may call it. @throws NodeError */
export type ActivitySurvey = (durationMs: number) => Promise<ActivityReport>;

/** In JSON, bytes that are not valid UTF-8 are in base64. */
export interface KeyJson {
  readonly key?: string;
  readonly keyBase64?: string;
}

type KeyedList = 'keys' | 'conflicts' | 'locks';

/** The body of `GET /meta/activity`. */
export type ActivityJson = Omit<ActivityReport, KeyedList> & {
  readonly [List in KeyedList]: readonly (Omit<ActivityReport[List][number], 'key'> & KeyJson)[];
};
