// Gets, scans and transactions that wait for room, in virtual time.
import { VirtualClock } from 'nori-testkit';
import { beforeEach, describe, expect, test, vi } from 'vitest';
import type { Account } from '../../../src/core/admission/account.js';
import type { Admission } from '../../../src/core/admission/admission.js';
import { AdmittedGet } from '../../../src/core/admission/admitted-get.js';
import { admitScan, admitTxn } from '../../../src/core/admission/admitted-reads.js';
import { ForwardedRequestHandler } from '../../../src/core/forwarding/forwarded-request-handler.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { encodeForwarded } from '../../../src/domain/peer-calls/forwarded-operation.js';
import type { ResultSink } from '../../../src/ports/kv.js';
import { busyBudgets, fill, testAdmission, testLink } from '../../adapters/support/admission.js';

const MIB = 1024 * 1024;
const LIMIT = 8 * MIB;
const key = Uint8Array.of(1);
const deadlineMs = 60_000;

let clock: VirtualClock;
let admission: Admission;
/** The reads that have reached the node. */
let lookups: { resolve(value: Uint8Array): void; reject(error: NodeError): void }[];

beforeEach(() => {
  clock = new VirtualClock();
  admission = testAdmission(clock, { bytes: LIMIT });
  lookups = [];
});

const lookUp = () => new Promise<Uint8Array>((resolve, reject) => lookups.push({ resolve, reject }));
const node = {
  scan: async () => ({ entries: [{ key, value: await lookUp() }] }),
  txn: async (request) => {
    if (request.txn.openView === 'transaction') request.onQueued();
    return { ok: true, reads: [{ value: await lookUp() }] };
  },
};

const get = (account: Account) =>
  new Promise<Uint8Array>((resolve, reject) => {
    const attempt = (sink: ResultSink) =>
      lookUp().then(
        (value) => sink.value(0, value, 1, 1, 0),
        (error) => sink.failed(0, error),
      );
    const sink = { value: (_tag, value) => resolve(value), failed: (_tag, error) => reject(error) } as ResultSink;
    new AdmittedGet(account, deadlineMs, attempt, sink, 0).start();
  });
const scan = async (account: Account, query = {}) =>
  (await admitScan(account, node, { deadlineMs, ...query })).entries[0].value;
const txn = async (account: Account, parts = {}) =>
  (await admitTxn(account, node, { deadlineMs, txn: { checks: [], reads: [key], writes: [], ...parts } })).reads[0]
    .value;

/** Completes the reads that have reached the node. */
const find = async (bytes: number): Promise<void> => {
  await clock.advanceAsync(0);
  for (const { resolve } of lookups.splice(0)) resolve(new Uint8Array(bytes));
  await clock.advanceAsync(0);
};

describe.each([
  ['get', get],
  ['scan', scan],
  ['transaction', txn],
])('a %s', (_name, read) => {
  test('discards a large result without room, holds nothing, and starts again (rule 24)', async () => {
    const account = admission.open('call', testLink());
    const result = read(account);
    const free = fill(admission, 'responses');
    await find(MIB);
    await clock.advanceAsync(1000);
    expect([account.responses.held, lookups.length]).toEqual([0, 0]);
    free();
    await find(MIB - 1);
    expect((await result).length).toBe(MIB - 1);
    expect(account.responses.held).toBeGreaterThanOrEqual(MIB - 1);
  });

  test('reserves the size of recent results, and frees it when it fails or is late (rule 24)', async () => {
    const account = admission.open('stream', testLink());
    await Promise.all([read(account), find(MIB)]);
    const codes = Array.from({ length: 50 }, () => read(account).catch(({ code }) => code));
    await clock.advanceAsync(deadlineMs);
    expect(lookups.length * MIB).toBeLessThan(LIMIT);
    for (const { reject } of lookups) reject(new NodeError('NOT_LEADER', 'Deposed'));
    expect(new Set(await Promise.all(codes))).toEqual(new Set(['NOT_LEADER', 'RESOURCE_EXHAUSTED']));
    expect(busyBudgets(admission)).toEqual([]);
  });
});

test.each([
  ['read that opens a snapshot', txn, { openView: 'snapshot' }],
  ['read that closes a view', txn, { closeView: true }],
])('a %s reserves its largest result, and runs once (rule 24)', async (_name, read, parts) => {
  const account = admission.open('call', testLink());
  const result = read(account, parts);
  expect(account.responses.held).toBeGreaterThanOrEqual(MIB);
  fill(admission, 'responses');
  await find(MIB);
  expect(account.responses.isWaiting).toBe(false);
  expect((await result).length).toBe(MIB);
});

test('a first page reserves little, and closes its snapshot if it has to be repeated (rule 24)', async () => {
  const account = admission.open('call', testLink());
  const closed: Uint8Array[] = [];
  const opening = {
    scan: async () => ({ ...(await node.scan()), view: key }),
    txn: async ({ txn }) => txn.closeView && closed.push(txn.view),
  };
  void admitScan(account, opening, { deadlineMs, openSnapshot: true, limit: 50 });
  expect(account.responses.held).toBeLessThan(MIB / 8);
  fill(admission, 'responses');
  await find(MIB);
  expect([account.responses.isWaiting, closed]).toEqual([true, [key]]);
});

test('batches hold room for all their results, and do not wait for each other (rule 24)', async () => {
  let completed = 0;
  const runBatch = async (): Promise<void> => {
    const account = admission.open('batch', testLink());
    for (let i = 0; i < 3; i++) await get(account);
    if (account.responses.held >= 3 * MIB) completed++;
    account.close();
  };
  for (let i = 0; i < 16; i++) void runBatch();
  for (let round = 0; round < 64; round++) await find(MIB);
  expect([completed, busyBudgets(admission)]).toEqual([16, []]);
});

test('queued transactions hold no room that the one ahead needs, and have a limit of their own (rule 24)', async () => {
  admission = testAdmission(clock, { bytes: LIMIT, waiters: 64 });
  const account = admission.open('stream', testLink());
  const refused = vi.fn();
  for (let i = 0; i < 100; i++) txn(account, { openView: 'transaction' }).catch(refused);
  await clock.advanceAsync(10_000);
  expect(account.responses.held).toBe(0);
  expect(refused.mock.lastCall).toMatchObject([{ code: 'RESOURCE_EXHAUSTED' }]);
  expect(lookups.length + refused.mock.calls.length).toBe(100);
  await find(1);
  expect(busyBudgets(admission)).toEqual([]);
});

test("a forwarded read does not wait for the node's own clients (rule 24)", async () => {
  fill(admission, 'responses');
  const account = admission.openForPeer();
  void get(account);
  await find(MIB);
  expect(account.responses.held).toBe(MIB);
});

test('a forwarded write waits for no budget (rule 24)', async () => {
  for (const name of Object.keys(admission.budgets)) fill(admission, name);
  const write = vi.fn();
  const operations = [{ kind: 'put', key, value: new Uint8Array(MIB), ttlMs: 0, ifAbsent: false, tag: 0 }];
  const request = encodeForwarded({ timeoutMs: 0, operation: { kind: 'write', operations } });
  void new ForwardedRequestHandler({ write }, clock, admission).handle(request);
  await clock.advanceAsync(0);
  expect(write).toHaveBeenCalledOnce();
});
