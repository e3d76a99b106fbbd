// A real proposal queue in front of a log that takes one write at a time.
import { noopMeter } from 'nori-observe';
import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { ProposalQueue } from '../../../src/core/proposals/proposal-queue.js';
import { GroupClocks } from '../../../src/core/state-machine/group-clocks.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import type { NodeError } from '../../../src/domain/node-error.js';
import type { WriteRequest } from '../../../src/ports/kv.js';
import { localTime } from '../local-time.js';

const COMMIT_MS = 20;

const setUp = () => {
  const clock = new VirtualClock();
  const proposed: WriteRequest[] = [];
  const late: WriteRequest[] = [];
  const refused = new Map<WriteRequest, { error: NodeError; atMs: number }>();
  const log = {
    accepting: true,
    busy: false,
    awaitLeader: () => undefined,
    leaderTerm: () => 1,
    pacedRate: () => Number.POSITIVE_INFINITY,
    commitMs: () => COMMIT_MS,
    allowance: () => (log.busy ? 0 : 1),
    propose(batch: { context: WriteRequest[] }[]) {
      const requests = batch.flatMap(({ context }) => context);
      proposed.push(...requests);
      log.busy = true;
      clock.setTimer(COMMIT_MS, () => {
        late.push(...requests.filter(({ deadlineMs }) => deadlineMs < clock.monotonic()));
        log.busy = false;
        queue.wake();
      });
    },
  };
  const clocks = new GroupClocks(clock, localTime(clock));
  const screen = { refusalOf: () => undefined };
  const queue = new ProposalQueue({
    log,
    storage: {},
    clock,
    meter: noopMeter,
    clocks,
    screen,
    baseLevel: { isOpen: () => true },
  });
  let sequence = 0;
  const write = (client: number, count: number, timeoutMs = Number.POSITIVE_INFINITY, bytes = 1): WriteRequest[] =>
    Array.from({ length: count }, () => {
      const request = {
        operations: [{ kind: 'put', key: Uint8Array.of(1), value: new Uint8Array(bytes), ttlMs: 0, tag: 0 }],
        identity: { clientId: String(client).repeat(32), sequence: ++sequence, floor: 1, ageMs: 0 },
        deadlineMs: clock.monotonic() + timeoutMs,
        sink: { failed: (_tag: number, error: NodeError) => refused.set(request, { error, atMs: clock.monotonic() }) },
      };
      queue.write(asGroupId(1), request);
      return request;
    });
  const positionsOf = (requests: WriteRequest[]) => requests.map((request) => proposed.indexOf(request));
  return { clock, log, write, proposed, positionsOf, late, refused };
};

test("a light client's writes overtake a backlog, and each client's keep their order (rule 24)", async () => {
  const { clock, write, positionsOf } = setUp();
  const bulk = write(1, 50, undefined, 100_000);
  await clock.advanceAsync(COMMIT_MS / 2);
  bulk.push(...write(1, 1));
  const light = write(2, 2);
  await clock.advanceAsync(60 * COMMIT_MS);
  expect(positionsOf(light)).toEqual([1, 2]);
  expect(positionsOf(bulk)).toEqual(bulk.map((_, i) => (i === 0 ? 0 : i + 2)));
});

test('beyond its capacity a group commits in time, and refuses the other writes early (rule 24)', async () => {
  const { clock, write, proposed, late, refused } = setUp();
  const rounds = 200;
  for (let round = 0; round < rounds; round++) {
    write(1, 3, 1010);
    await clock.advanceAsync(COMMIT_MS);
  }
  expect(proposed.length - late.length).toBeGreaterThan(0.9 * rounds);
  expect(refused.size).toBeGreaterThan(rounds);
  expect(proposed.filter((request) => refused.has(request))).toEqual([]);
  for (const [{ deadlineMs }, { error, atMs }] of refused) {
    expect([error.code, atMs < deadlineMs]).toEqual(['RESOURCE_EXHAUSTED', true]);
  }
});

test('a backlog that can meet its deadlines loses no write (rule 24)', async () => {
  const { clock, write, proposed } = setUp();
  write(1, 100, 150 * COMMIT_MS);
  await clock.advanceAsync(150 * COMMIT_MS);
  expect(proposed).toHaveLength(100);
});

test('a paced group does not refuse a light write for the bytes that it overtakes (rule 24)', async () => {
  const { clock, log, write, refused } = setUp();
  write(1, 50, undefined, 100_000);
  log.pacedRate = () => 1000;
  const [busy, light] = [...write(1, 1), ...write(2, 1)];
  await clock.advanceAsync(0);
  expect([refused.has(busy), refused.has(light)]).toEqual([true, false]);
});

test('a client with far less than its share of a long queue overtakes too (rule 24)', async () => {
  const { clock, write, positionsOf } = setUp();
  write(1, 100, undefined, 100_000);
  await clock.advanceAsync(COMMIT_MS / 2);
  const steady = write(2, 40);
  await clock.advanceAsync(200 * COMMIT_MS);
  expect(positionsOf(steady).at(-1)).toBe(40);
});
