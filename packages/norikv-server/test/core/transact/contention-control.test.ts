// What one member asks of, and reports to, the member that owns the contention queues.
import { VirtualClock } from 'nori-testkit';
import { expect, test, vi } from 'vitest';
import { ContentionControl } from '../../../src/core/transact/contention-control.js';
import { hashOf } from '../../../src/core/transact/ranges.js';

const [HOT, OTHER] = ['hot', 'other'].map((text) => new TextEncoder().encode(text));
const PERMIT = 9;
const DEADLINE_MS = Number.POSITIVE_INFINITY;

/** A member that has heard of a limiting queue for `HOT`. Another member leads all keys. */
const member = () => {
  const clock = new VirtualClock();
  const owner = {
    enter: vi.fn(async () => PERMIT),
    giveWay: vi.fn(async () => {}),
    finish: vi.fn(async () => {}),
    announce: async () => {},
  };
  const control = new ContentionControl({
    clock,
    meter: { counter: () => ({ inc: () => {} }) },
    router: { groupOf: () => 1 },
    leaders: { leaderOf: () => ({ nodeId: 'owner' }), unlessReplaced: (_group, _member, call) => call },
    peers: { nodeId: 'self', reachable: () => ['owner'] },
    remote: () => owner,
  });
  void control.calls.announce([{ name: hashOf(HOT), isLimiting: true }]);
  const open = async (hints, openedBy = 'self') => ({
    baselines: [{ member: openedBy }],
    place: await control.admit({ reads: [OTHER], ...hints }, DEADLINE_MS),
  });
  const reports = () => owner.finish.mock.calls.splice(0).map(([{ queue, permit }, end]) => ({ queue, permit, end }));
  return { clock, control, owner, open, reports };
};

const writing = (key) => ({ checks: [], reads: [], writes: [{ kind: 'put', key }] });

test('a first run that reads a contended key queues only if its client has just had a conflict', async () => {
  const { open } = member();
  expect((await open({ reads: [HOT], run: 1 })).place.permit).toBe(0);
  expect((await open({ reads: [HOT], run: 1, contended: OTHER })).place.permit).toBe(PERMIT);
});

test('a write of a contended key is reported, also without a permit', async () => {
  const { control, open, reports } = member();
  control.onCommit(await open({ run: 1 }), writing(HOT));
  expect(reports()).toEqual([{ queue: hashOf(HOT), permit: 0, end: 'write' }]);
});

test('a conflict is reported to the queue of its key, with whether this member has committed the cause', async () => {
  const { control, open, reports } = member();
  const view = await open({ run: 1 });
  control.onConflict(view, OTHER);
  control.onCommit(await open({ run: 1 }), writing(OTHER));
  control.onConflict(view, OTHER);
  expect(reports()).toEqual(['conflict', 'overtaken'].map((end) => ({ queue: hashOf(OTHER), permit: 0, end })));
});

test.each([
  { written: HOT, end: 'commit' },
  { written: Uint8Array.of(1), end: 'unrelated' },
])("a run that does not write its queue's key is unrelated unless it writes a contended one: $end", async (row) => {
  const { control, open, reports } = member();
  control.onCommit(await open({ run: 2, contended: OTHER }), writing(row.written));
  expect(reports().at(-1)).toEqual({ queue: hashOf(OTHER), permit: PERMIT, end: row.end });
});

test('a commit that fails its own condition returns its permit', async () => {
  const { control, open, reports } = member();
  control.onRejected(await open({ run: 2, contended: HOT }));
  expect(reports()).toEqual([{ queue: hashOf(HOT), permit: PERMIT, end: 'commit' }]);
});
