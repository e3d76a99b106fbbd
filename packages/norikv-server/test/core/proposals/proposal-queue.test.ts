import { systemClock } from 'nori-io';
import { noopMeter, RecordingMeter } from 'nori-observe';
import { expect, test } from 'vitest';
import { ProposalQueue } from '../../../src/core/proposals/proposal-queue.js';
import { GroupClocks } from '../../../src/core/state-machine/group-clocks.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { NodeError } from '../../../src/domain/node-error.js';
import type { ReplicatedLog } from '../../../src/ports/replicated-log.js';
import type { Storage } from '../../../src/ports/storage.js';
import { localTime } from '../local-time.js';

const times = new GroupClocks(systemClock, localTime(systemClock));
const screen = { refusalOf: () => undefined, stallRefusal: undefined };

test('the queue of writes that wait for a leader is bounded (rule 13)', async () => {
  const log = {
    awaitLeader: () => new Promise<void>(() => {}),
    admitsLeaderWait: () => true,
    accepting: true,
    refusal: undefined,
  } as unknown as ReplicatedLog;
  const storage = { refusal: undefined } as Storage;
  const writes = new ProposalQueue({
    log,
    storage,
    clock: systemClock,
    meter: noopMeter,
    clocks: times,
    screen,
    baseLevel: { isOpen: () => true },
  });
  const errors: NodeError[] = [];
  const value = new Uint8Array(1024 * 1024);
  const key = new Uint8Array([1]);
  for (let tag = 0; tag < 500; tag++) {
    writes.write(asGroupId(1), {
      operations: [{ kind: 'put', key, value, ttlMs: 0, ifAbsent: false, ifVersion: undefined, tag }],
      identity: undefined,
      deadlineMs: Number.POSITIVE_INFINITY,
      cancelled: false,
      sink: { value() {}, absent() {}, written() {}, failed: (_, error) => errors.push(error) },
    });
  }
  await new Promise((resolve) => setImmediate(resolve));
  // 64 MiB may wait.
  expect(errors.length).toBeGreaterThan(400);
  expect(errors[0]).toMatchObject({
    code: 'RESOURCE_EXHAUSTED',
    message: expect.stringContaining('was not applied'),
  });
});

test('the pending-writes gauge counts queued writes', () => {
  const log = {
    awaitLeader: () => undefined,
    leaderTerm: () => 1,
    accepting: false,
    busy: false,
  } as unknown as ReplicatedLog;
  const meter = new RecordingMeter();
  const writes = new ProposalQueue({
    log,
    storage: {} as Storage,
    clock: systemClock,
    meter,
    clocks: times,
    screen,
    baseLevel: { isOpen: () => true },
  });
  for (let i = 0; i < 3; i++) writes.advanceTime(asGroupId(1), i, Number.POSITIVE_INFINITY, () => {});
  expect(meter.value('kv_pending_writes')).toBe(3);
  writes.stop(new NodeError('UNAVAILABLE', 'The log has failed.'));
  expect(meter.value('kv_pending_writes')).toBe(0);
});
