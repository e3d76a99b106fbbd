import type { TxnResultFields as TxnResult } from 'norikv-protocol';
import { expect, test, vi } from 'vitest';
import { LockAcquisition } from '../../src/common/lock.js';
import { type LockOptions, NoriError } from '../../src/index.js';
import { change, deferred, ScriptedClient, utf8, VERSION } from '../support/scripted-client.js';

const TTL_MS = 3_000;
const COMMITTED: TxnResult = {
  ok: true,
  reads: [],
  writes: [{ version: VERSION, deleted: false, value: 0n, expiresAtMs: 0 }],
};
const REJECTED: TxnResult = { ok: false, reason: 'check', index: 0, current: VERSION };
const queued = (ticket: number): TxnResult => ({ ...REJECTED, ticket });

const lock = (client: ScriptedClient, options: LockOptions = {}) =>
  new LockAcquisition(client, 'k', { ttlMs: TTL_MS }).lock(options);
const writesOf = ({ txn }: ScriptedClient) => txn.mock.calls.map(([{ writes }]) => writes[0]?.kind);
const acquire = async () => {
  const client = new ScriptedClient();
  client.txn.mockResolvedValue(COMMITTED);
  return { client, held: await lock(client) };
};
/** Starts to wait for a lock that is held until the next claim. */
const wait = (options?: LockOptions) => {
  const client = new ScriptedClient();
  client.txn.mockResolvedValueOnce(REJECTED).mockResolvedValue(COMMITTED);
  return { client, waiting: lock(client, options) };
};

test('renews every third of the TTL, retries a failure, and stops at release', async () => {
  const { client, held } = await acquire();
  client.txn.mockRejectedValueOnce(new NoriError('UNAVAILABLE', 'down'));
  await client.advance(TTL_MS + 100);
  expect(writesOf(client)).toEqual(['put', 'touch', 'touch', 'touch', 'touch']);
  expect(held.signal.aborted).toBe(false);
  await Promise.all([held.release(), held.release()]);
  await client.advance();
  expect(client.delete.mock.calls).toEqual([[utf8('k'), { ifVersion: VERSION }]]);
  expect([held.signal.aborted, client.clock.pending]).toEqual([true, 0]);
});

test('is lost on time while a renewal hangs, and stays lost', async () => {
  const { client, held } = await acquire();
  const renewal = deferred<TxnResult>();
  client.txn.mockReturnValue(renewal.promise);
  const { signal } = held;
  await client.advance(TTL_MS * 0.9 - 1);
  expect(signal.aborted).toBe(false);
  await client.advance(1);
  expect(signal.reason).toMatchObject({ code: 'DEADLINE_EXCEEDED' });
  renewal.resolve(COMMITTED);
  client.delete.mockRejectedValue(new NoriError('UNAVAILABLE', 'down'));
  await held.release();
  expect(client.clock.pending).toBe(0);
});

test('is lost when its check fails, and after a pause before any timer has run', async () => {
  const replaced = await acquire();
  replaced.client.txn.mockResolvedValue(REJECTED);
  await replaced.client.advance(TTL_MS / 3);
  expect(replaced.held.signal.reason).toMatchObject({ code: 'VERSION_MISMATCH' });

  const paused = await acquire();
  paused.client.pausedMs = TTL_MS;
  expect(paused.held.signal.aborted).toBe(true);
});

test('a slow acquisition is renewed before the caller gets it', async () => {
  const client = new ScriptedClient();
  const claim = deferred<TxnResult>();
  client.txn.mockReturnValueOnce(claim.promise).mockResolvedValue(COMMITTED);
  const waiting = lock(client);
  await client.advance(TTL_MS * 0.95);
  claim.resolve(COMMITTED);
  expect((await waiting).signal.aborted).toBe(false);
  expect(writesOf(client)).toEqual(['put', 'touch']);
});

test('a claim that succeeds after the wait was cancelled is released', async () => {
  const client = new ScriptedClient();
  const [claim, aborter] = [deferred<TxnResult>(), new AbortController()];
  client.txn.mockReturnValue(claim.promise);
  const waiting = lock(client, { signal: aborter.signal });
  aborter.abort();
  await expect(waiting).rejects.toMatchObject({ code: 'CANCELLED' });
  claim.resolve(COMMITTED);
  await client.advance();
  expect([writesOf(client), client.clock.pending]).toEqual([['put', 'delete'], 0]);
});

test.each(['pausedMs', 'suspendedMs'] as const)(
  'a saved signal is right before any timer has run: %s',
  async (clock) => {
    const overdue = async () => {
      const { client, held } = await acquire();
      const { signal } = held;
      client[clock] = TTL_MS;
      return signal;
    };
    expect((await overdue()).aborted).toBe(true);
    expect((await overdue()).reason).toMatchObject({ code: 'DEADLINE_EXCEEDED' });
    const signal = await overdue();
    expect(() => signal.throwIfAborted()).toThrow('not renewed');
  },
);

test('soon after a suspend, a lock is renewed or its listeners are told', async () => {
  const { client, held } = await acquire();
  const onAbort = vi.fn();
  held.signal.addEventListener('abort', onAbort);
  client.suspendedMs = TTL_MS / 2;
  await client.advance(250);
  expect([writesOf(client), onAbort.mock.calls.length]).toEqual([['put', 'touch'], 0]);
  client.suspendedMs += TTL_MS;
  await client.advance(250);
  expect(onAbort).toHaveBeenCalledOnce();
});

const LATER = { term: 1, index: 2 };
test.each([
  ['a delete', { changes: [{ ...change('delete', 'k'), version: LATER }] }],
  ['a put', { changes: [{ ...change('put', 'k'), version: LATER }] }],
  ['its expiry', { changes: [change('expire', 'k', 1)] }],
  ['a state without its key', { reset: true }],
])('a holder loses the lock when its watch reports %s', async (_, batch) => {
  const { client, held } = await acquire();
  await client.advance(249);
  expect(client.streams).toEqual([]);
  await client.advance(1);
  await client.send({ reset: true, cursor: '' });
  const former = { ...change('expire', 'k', 1), version: { term: 1, index: 0 } };
  await client.send({ changes: [former, change('put', 'k'), change('touch', 'k')] });
  expect(held.signal.aborted).toBe(false);
  await client.send(batch);
  expect([held.signal.reason.code, client.clock.pending]).toEqual(['VERSION_MISMATCH', 0]);
});

test('a holder whose watch is refused checks its token instead', async () => {
  const { client, held } = await acquire();
  await client.advance(250);
  await client.fail('UNIMPLEMENTED');
  expect(held.signal.aborted).toBe(false);
  client.txn.mockResolvedValue(REJECTED);
  await client.advance(500);
  expect([held.signal.aborted, writesOf(client)]).toEqual([true, ['put', undefined]]);
});

const locksOf = ({ txn }: ScriptedClient) => txn.mock.calls.map(([{ lock }]) => lock!);

test('a waiter pauses without a ticket, and keeps a ticket through failures', async () => {
  const { client, waiting } = wait();
  client.txn.mockResolvedValueOnce(queued(7));
  for (const code of ['OUTCOME_UNKNOWN', 'UNAUTHENTICATED', 'CLUSTER_MISMATCH'] as const) {
    client.txn.mockRejectedValueOnce(new NoriError(code, 'scripted'));
  }
  await client.advance(249);
  expect(writesOf(client)).toEqual(['put']);
  await client.advance(400);
  await waiting;
  const { waiter } = locksOf(client)[0]!;
  expect(locksOf(client).slice(2)).toEqual(new Array(4).fill({ waiter, ticket: 7, waitMs: TTL_MS / 4, leave: false }));
});

test.each(['UNAUTHENTICATED', 'CLUSTER_MISMATCH'] as const)('a lasting %s ends a queued wait', async (code) => {
  const client = new ScriptedClient();
  client.txn.mockResolvedValueOnce(queued(1)).mockRejectedValue(new NoriError(code, 'scripted'));
  await Promise.all([expect(lock(client)).rejects.toMatchObject({ code }), client.advance(16_000)]);
});

test('only the first waiters of a client poll, and one that gives up leaves and wakes the next', async () => {
  const client = new ScriptedClient();
  let tickets = 0;
  client.txn.mockImplementation(async ({ lock }) => (lock!.ticket === 0 ? queued(++tickets) : new Promise(() => {})));
  const polls = () => locksOf(client).flatMap(({ ticket, leave }) => (ticket === 0 ? [] : [[ticket, leave]]));
  const first = expect(lock(client, { timeoutMs: 100 })).rejects.toThrow('it is held');
  for (let i = 0; i < 3; i++) void lock(client);
  await client.advance(100);
  await first;
  expect(polls().join(' ')).toBe('1,false 2,false 1,true 3,false');

  // These requests never end.
  void client.locks.close(client.scope.clock);
  await client.advance(999);
  expect(client.locks.transport.close).not.toHaveBeenCalled();
  await client.advance(1);
  expect(client.locks.transport.close).toHaveBeenCalledOnce();
});
