// When a cluster splits by itself. The meta state and the control are real, and the members' responses are scripted.
import { VirtualClock } from 'nori-testkit';
import { afterEach, expect, test } from 'vitest';
import { ClusterRequests, OwnRequests } from '../../../src/core/split/observed-requests.js';
import { SplitControl } from '../../../src/core/split/split-control.js';
import { SplitScheduler } from '../../../src/core/split/split-scheduler.js';
import { capabilitiesOf } from '../../../src/domain/cluster/capabilities.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';
import { emptyMix } from '../../../src/domain/cluster/request-mix.js';
import { silentLogger } from '../../../src/ports/logger.js';

const MINUTE_MS = 60_000;
const VERSION = capabilitiesOf('1.0.0');

let scheduler: SplitScheduler;
afterEach(() => scheduler.close());

const setUp = (size: number, hasDefaultGroup = true, { starts = 1, uncounted = '' } = {}) => {
  const [clock, state] = [new VirtualClock(), new MetaState()];
  const [down, unready, obstacles] = [new Set(), new Set(), new Map()];
  let index = 0;
  const apply = (command) => state.apply(command, ++index);
  const processes = new Map();
  /** Requests per minute. */
  const load = { leader: 'n1', mix: {} };
  const startProcess = (id, hadData) => {
    const startMs = clock.monotonic();
    let takenMs = startMs;
    const take = () => {
      const minutes = (clock.monotonic() - takenMs) / MINUTE_MS;
      takenMs = clock.monotonic();
      return { ...emptyMix(), ...Object.fromEntries(Object.entries(load.mix).map(([kind, n]) => [kind, n * minutes])) };
    };
    const own = new OwnRequests({ clock, waitMs: 60 * MINUTE_MS, take, leads: () => load.leader === id, hadData });
    processes.set(id, () => ({ requests: own.sample(), uptimeMs: clock.monotonic() - startMs }));
  };
  const register = (id, capabilities = VERSION, start = 1) => {
    if (start > 1 || !processes.has(id)) startProcess(id, start > 1);
    const node = { id, capabilities, incarnation: `${'0'.repeat(32)}.${start}.a`, gossip: '', http: '', stores: [] };
    expect(apply({ type: state.nodes.has(id) ? 'register' : 'join', node })).toEqual({ ok: true });
  };
  const settings = { shardCount: 1024, groupCount: 1, replicationFactor: 3, protocolVersion: 1 };
  apply({ type: 'form', settings, members: ['n1', 'n2', 'n3'], hasDefaultGroup });
  for (let number = 1; number <= size; number++) register(`n${number}`, VERSION, starts);
  processes.set(uncounted, () => ({}));
  const common = { clock, logger: silentLogger, state: () => state, self: () => state.nodes.get('n1') };
  const control = new SplitControl({
    ...common,
    client: { propose: async (command) => ({ result: apply(command), state }) },
    hasOneGroup: true,
    survey: async () =>
      ['n1', 'n2', 'n3'].map((nodeId) => ({ nodeId, hasReplica: true, obstacle: obstacles.get(nodeId) ?? '' })),
    reportOf: async (id) =>
      down.has(id) ? undefined : { ready: !unready.has(id), reasons: [], ...processes.get(id)() },
  });
  scheduler = new SplitScheduler({ ...common, control, isUp: (id) => !down.has(id), replaceAfterMs: 5 * MINUTE_MS });
  scheduler.wake();
  /** @returns the phase afterwards */
  const after = async (minutes: number) => {
    await clock.advanceAsync(minutes * MINUTE_MS);
    return scheduler.status.phase;
  };
  return { state, apply, register, down, unready, obstacles, after, load };
};

test('begins an hour after the fifth member has joined, with three groups for each member', async () => {
  const { state, register, after } = setUp(4);
  expect(await after(61)).toBe('none');
  register('n5');
  expect(await after(30)).toBe('planned');
  expect(Math.round(scheduler.status.startsInMs / MINUTE_MS)).toBe(30);
  for (const id of ['n6', 'n7', 'n8', 'n9']) register(id);
  expect([await after(29.9), await after(0.2), state.split.groupCount]).toEqual(['planned', 'copying', 27]);
});

test('never begins for a chosen group', async () => {
  expect(await setUp(5, false).after(61)).toBe('none');
});

test('never begins after a cancel, also if a later split gives up', async () => {
  const { state, apply, after } = setUp(5);
  await after(59);
  apply({ type: 'cancel-split' });
  expect(await after(2)).toBe('cancelled');
  apply({ type: 'begin-split', attempt: state.split.attempt, groupCount: 24 });
  apply({ type: 'abort-split', attempt: state.split.attempt, reason: 'No room.', isFinal: true });
  expect(await after(61)).toBe('failed');
  apply({ type: 'cancel-split' });
  expect(await after(0)).toBe('cancelled');
});

test.each([
  ['is down', ({ down }, isSo) => down[isSo ? 'add' : 'delete']('n5'), 'Fewer than 5'],
  ['is not ready', ({ unready }, isSo) => unready[isSo ? 'add' : 'delete']('n5'), 'Fewer than 5'],
  ['is newer', ({ register }, isSo) => register('n5', isSo ? capabilitiesOf('1.1.0') : VERSION), 'versions'],
  ['holds', ({ register }, isSo) => register('n5', capabilitiesOf('1.0.0', { hold: isSo ? 12 : undefined })), 'held'],
])('starts the hour over if one of five members %s', async (_, change, reason) => {
  const cluster = setUp(5);
  await cluster.after(58);
  change(cluster, true);
  expect(await cluster.after(3)).toBe('planned');
  expect(scheduler.status).toMatchObject({ startsInMs: undefined, reason: expect.stringContaining(reason) });
  change(cluster, false);
  expect([await cluster.after(59), await cluster.after(2)]).toEqual(['planned', 'copying']);
});

test('starts the hour over after a restart between two samples, and after a decommission', async () => {
  const { apply, register, after } = setUp(5);
  await after(58);
  register('n2', VERSION, 2);
  register('n6');
  expect(await after(58)).toBe('planned');
  apply({ type: 'decommission', id: 'n6', isLeaving: true });
  expect([await after(3), scheduler.status.reason]).toEqual(['planned', expect.stringContaining('decommission')]);
  apply({ type: 'remove-node', id: 'n6' });
  expect([await after(59), await after(2)]).toEqual(['planned', 'copying']);
});

test('waits for a sixth member that has just stopped, but not for one that stays down', async () => {
  const { down, after } = setUp(6);
  await after(59);
  down.add('n6');
  expect([await after(4), await after(2)]).toEqual(['planned', 'copying']);
});

test('announces an obstacle, begins when it is gone, and waits another hour after giving up', async () => {
  const { state, apply, obstacles, after } = setUp(5);
  obstacles.set('n2', 'No room.');
  expect([await after(1), scheduler.status.reason]).toEqual(['planned', 'Node n2: No room.']);
  expect(await after(60)).toBe('planned');
  obstacles.clear();
  expect(await after(1)).toBe('copying');
  apply({ type: 'abort-split', attempt: state.split.attempt, reason: 'No room.', isFinal: true });
  expect([await after(59), await after(2)]).toEqual(['failed', 'copying']);
});

test.each([
  [5, { writes: 100 }, 'copying'],
  [5, { writes: 98, spreadWrites: 2 }, 'copying'],
  [5, { writes: 85, spreadWrites: 15 }, 'planned'],
  [5, { reads: 95, spreadWrites: 5 }, 'planned'],
  [5, { spreadReads: 100 }, 'planned'],
  [9, { writes: 85, spreadWrites: 15 }, 'copying'],
  [15, { spreadWrites: 100 }, 'planned'],
  [16, { spreadWrites: 100 }, 'copying'],
])('with %i members and the requests %o, the phase after an hour is %s', async (size, mix, phase) => {
  const { load, after } = setUp(size);
  load.mix = mix;
  expect(await after(61)).toBe(phase);
});

test('remembers the requests through a new leader, a restart and quiet hours, until others outweigh them', async () => {
  const { load, register, after } = setUp(5);
  load.mix = { writes: 600, spreadWrites: 400 };
  await after(62);
  expect(scheduler.status).toMatchObject({
    startsInMs: undefined,
    reason: expect.stringMatching(/^40 %.* 12 members/),
  });
  Object.assign(load, { leader: 'n2', mix: { reads: 10 } });
  register('n1', VERSION, 2);
  expect([await after(90), scheduler.deferral]).toEqual(['planned', expect.stringContaining('several shards')]);
  load.mix = { writes: 100_000 };
  expect([await after(30), scheduler.deferral, await after(40)]).toEqual(['planned', '', 'copying']);
});

test('waits for 100,000 requests after a restart of all members', async () => {
  const { load, after } = setUp(5, true, { starts: 2 });
  load.mix = { writes: 2000 };
  expect([await after(49), scheduler.status.reason]).toEqual(['planned', expect.stringContaining('Too few')]);
  expect([await after(59), await after(10)]).toEqual(['planned', 'copying']);
});

test('few requests count a day after a restart, and at once from a new member that was slow to respond', () => {
  const clock = { monotonic: () => nowMs };
  let nowMs = 0;
  const requests = new ClusterRequests(clock, 60 * MINUTE_MS);
  requests.note('n1', 'a', { requests: { ...emptyMix(), hadData: true }, uptimeMs: 0 });
  requests.note('n2', 'a', undefined);
  requests.note('n2', 'a', { requests: { ...emptyMix(), hadData: false }, uptimeMs: 0 });
  nowMs = (24 * 60 - 1) * MINUTE_MS;
  expect([requests.isRepresentative(['n1', 'n2']), requests.isRepresentative(['n2'])]).toEqual([false, true]);
  nowMs += MINUTE_MS;
  expect(requests.isRepresentative(['n1', 'n2'])).toBe(true);
});

test('waits while a member reports no requests', async () => {
  const { load, after } = setUp(5, true, { uncounted: 'n2' });
  load.mix = { writes: 100_000 };
  expect(await after(62)).toBe('planned');
});
