// Budgets, slices and stalled clients, in virtual time.
import { VirtualClock } from 'nori-testkit';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import type { Account, AccountKind } from '../../../src/core/admission/account.js';
import type { Admission } from '../../../src/core/admission/admission.js';
import { TICK_MS } from '../../../src/core/admission/stalled-clients.js';
import { busyBudgets, fill, testAdmission, testLink } from '../../adapters/support/admission.js';

const MIB = 1024 * 1024;
const LIMIT = 24 * MIB;

let clock: VirtualClock;
let admission: Admission;

beforeEach(() => {
  clock = new VirtualClock();
  admission = testAdmission(clock, { bytes: LIMIT, bufferBytes: LIMIT });
});

const open = (link = {}, kind: AccountKind = 'stream'): Account =>
  admission.open(kind, Object.assign(testLink(), { disconnect: vi.fn() }, link));

/** Queues claims for 1 MiB of responses each. */
const claim = (account: Account, count: number, onTaken = () => {}): Account => {
  const { responses } = account;
  const resume = (): void => {
    responses.add(MIB);
    onTaken();
  };
  for (let i = 0; i < count; i++)
    responses.wait({ amount: MIB, deadlineMs: Number.POSITIVE_INFINITY, resume, fail() {} });
  return account;
};

describe('a budget', () => {
  test('gives one account about half, and busy accounts equal shares (rule 24)', async () => {
    const first = claim(open(), 100);
    await clock.advanceAsync(0);
    expect(first.responses.held / LIMIT).toBeCloseTo(0.5, 1);
    const shares = [first, claim(open(), 100), claim(open(), 100)].map(({ responses }) => responses);
    for (let round = 0; round < 60; round++) {
      shares[round % shares.length]!.add(-MIB);
      await clock.advanceAsync(0);
    }
    const held = shares.map((share) => share.held);
    expect(Math.max(...held) - Math.min(...held)).toBeLessThanOrEqual(MIB);
  });

  test('lets waiting accounts take turns (rule 24)', async () => {
    const free = fill(admission, 'responses');
    const turns: string[] = [];
    for (const name of 'abc') claim(open(), 2, () => turns.push(name));
    free();
    await clock.advanceAsync(0);
    expect(turns.join('')).toBe('abcabc');
  });

  test('bounds any number of accounts, and is free when they have closed (rule 24)', async () => {
    const accounts = Array.from({ length: 200 }, () => claim(open(), 10));
    await clock.advanceAsync(0);
    const { used, ceiling } = admission.budgets.responses;
    expect(used).toBeLessThanOrEqual(ceiling + MIB);
    for (const account of accounts) account.close();
    await clock.advanceAsync(TICK_MS);
    expect([busyBudgets(admission), clock.pending]).toEqual([[], 0]);
  });

  test('that is full still admits an account that holds next to nothing (rule 24)', () => {
    for (const name of ['requests', 'operations', 'responses'] as const) {
      fill(admission, name);
      expect([open()[name].take(1), open()[name].take(MIB)], name).toEqual([true, false]);
    }
  });

  test('refuses a waiting request before its deadline (rule 24)', async () => {
    fill(admission, 'requests');
    const refused = vi.fn();
    open({}, 'call').expectRequest(MIB, 5000)!.catch(refused);
    await clock.advanceAsync(2500);
    expect(refused).not.toHaveBeenCalled();
    await clock.advanceAsync(2499);
    expect(refused.mock.calls).toMatchObject([[{ code: 'RESOURCE_EXHAUSTED' }]]);
  });
});

test.each([
  ['operations', 500, 0],
  ['bytes', 0, MIB],
])('many %s start in order, over several event loop iterations (rule 24)', (_what, operations, bytes) => {
  const turns: (() => void)[] = [];
  clock.nextTurn = (run) => void turns.push(run);
  const started: number[] = [];
  const all = Array.from({ length: 100 }, (_, i) => i);
  for (const i of all) {
    admission.slices.wait(() => {
      admission.slices.spend(operations, bytes);
      started.push(i);
    });
  }
  turns.shift()!();
  expect(started.length).toBeLessThan(all.length / 2);
  while (turns.length > 0) turns.shift()!();
  expect(started).toEqual(all);
});

describe('a client that holds a whole budget', () => {
  const holder = (link = {}, kind?: AccountKind): Account => {
    const account = open({ hasUnread: true, ...link }, kind);
    account.responses.add(LIMIT);
    return account;
  };

  test.each([
    ['stream', 'connection'],
    ['watch', 'watch'],
  ] as const)('and does not read its %s is disconnected once another waits (rule 24)', async (kind, scope) => {
    const modest = claim(open({ hasUnread: true }, kind), 1);
    await clock.advanceAsync(0);
    const stalled = claim(holder({}, kind), 1);
    await clock.advanceAsync(60_000);
    expect(stalled.isClosed).toBe(false);
    const other = claim(open({}, kind), 1);
    await clock.advanceAsync(60_000);
    expect(stalled.link!.disconnect).toHaveBeenCalledExactlyOnceWith(scope);
    expect([other.responses.held, modest.isClosed]).toEqual([MIB, false]);
  });

  test('stays connected while it reads slowly, or waits for the node (rule 24)', () => {
    const [slow, waiting] = [holder(), holder({ hasUnread: false })];
    claim(open(), 1);
    for (let step = 0; step < 240; step++) {
      slow.link!.transferredBytes += 16 * 1024;
      clock.advance(500);
    }
    expect([slow.isClosed, waiting.isClosed]).toEqual([false, false]);
  });

  test('loses only its stalled stream if it reads others on that connection (rule 24)', () => {
    const { link } = holder({ isShared: true });
    claim(open(), 1);
    for (let step = 0; step < 240; step++) {
      link!.transferredBytes += 16 * 1024;
      clock.advance(500);
    }
    expect(link!.disconnect).toHaveBeenCalledExactlyOnceWith('stream');
  });

  test("is not blamed for the node's blocked event loop (rule 24)", () => {
    const account = holder();
    claim(open(), 1);
    clock.advance(TICK_MS);
    clock.skip(600_000);
    clock.advance(TICK_MS);
    expect(account.isClosed).toBe(false);
  });
});
