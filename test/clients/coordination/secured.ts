// Grants and revocation for transactions, watches and locks, on the secured cluster. All SDKs share one user, because
// the cluster applies changes of users one after another.
import { expect } from 'vitest';
import { newToken, type TestUsers } from '../../support/secured-cluster.js';
import type { DriverClient } from '../driver.js';
import { Session } from '../session.js';
import { HOUR_MS, increment, put } from './case.js';

const USER = 'watcher';
/** Of all keys. */
const TAG = '{t}';
const REVOKED = { [`${TAG}revoked:`]: 'read' } as const;
const WATCHED = { keys: ['read:a', 'write:watched'] };

/** Connects with these further fields of a `connect` request. */
type Connect = (fields: object) => Promise<DriverClient>;

const naming = (sdk: string) => (cause: Error) => Promise.reject(new Error(`${sdk}: ${cause.message}`, { cause }));

const expectGrantsEnforced = async (db: Session, ownKey: string): Promise<void> => {
  const writes = [put(ownKey)];
  for (const request of [
    { op: 'txn', writes, checks: [{ key: 'other:a', absent: true }] },
    { op: 'txn', writes, reads: ['other:a'] },
    { op: 'txn', writes: [...writes, increment('read:a')] },
    { op: 'txn', reads: ['read:a', 'other:a'] },
    ...['increment', 'touch'].map((op) => ({ op, key: 'read:a' })),
    { op: 'lock', name: 'never held', key: 'read:a' },
  ]) {
    await db.fails(request, 'PERMISSION_DENIED');
  }
  for (const options of [{ keys: ['read:a', 'other:a'] }, { prefixes: ['read'] }]) {
    await (await db.watch(options)).fails('PERMISSION_DENIED');
  }
  const checks = ['read:a', ownKey].map((key) => ({ key, absent: true }));
  expect(await db.txn({ checks, reads: ['read:a'], writes })).toMatchObject({ committed: true });
  await (await db.lock(`${ownKey} lock`, { ttlMs: HOUR_MS }))!.release();
};

/** @param sdks by name */
export const runSecuredCoordination = async (users: TestUsers, sdks: ReadonlyMap<string, Connect>): Promise<void> => {
  const [kept, dropped] = [newToken(), newToken()];
  await users.add(USER, { [`${TAG}write:`]: 'write', [`${TAG}read:`]: 'read', ...REVOKED }, [kept, dropped]);
  const sessions: Session[] = [];
  let writer: Session | undefined;
  /** Resolves with the check to run after the revocations. */
  const prepare = async ([sdk, connect]: [string, Connect]): Promise<() => Promise<void>> => {
    const open = async (fields: object): Promise<Session> => {
      sessions.push(new Session(await connect(fields), TAG));
      return sessions.at(-1)!;
    };
    const db = await open({ token: kept });
    writer = db;
    await expectGrantsEnforced(db, `write:${sdk}`).catch(naming(sdk));
    const rotating = await open({ token: dropped, callback: true });
    const surviving = [await db.started(WATCHED), await rotating.started(WATCHED)];
    const withoutToken = await (await open({ token: dropped })).started(WATCHED);
    const withoutGrant = await db.started({ keys: ['read:a', 'revoked:a'] });
    await rotating.call({ op: 'setToken', token: kept });
    const check = async () => {
      await Promise.all([withoutToken.fails('UNAUTHENTICATED'), withoutGrant.fails('PERMISSION_DENIED')]);
      for (const watch of surviving) expect(await watch.through('write:watched')).toHaveLength(1);
    };
    return () => check().catch(naming(sdk));
  };
  try {
    const checks = await Promise.all([...sdks].map(prepare));
    await Promise.all([users.dropToken(USER, dropped), users.revoke(USER, REVOKED)]);
    await writer!.put('write:watched', '');
    await Promise.all(checks.map((check) => check()));
  } finally {
    await Promise.all(sessions.map(({ client }) => client.close()));
  }
};
