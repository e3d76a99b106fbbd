// When a cluster splits by itself. The meta state and the control are real, and the members' responses are scripted.
import { VirtualClock } from 'nori-testkit';
import { afterEach, expect, test } from 'vitest';
import { SplitControl } from '../../../src/core/split/split-control.js';
import { SplitScheduler } from '../../../src/core/split/split-scheduler.js';
import { capabilitiesOf } from '../../../src/domain/cluster/capabilities.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';
import { silentLogger } from '../../../src/ports/logger.js';

const MINUTE_MS = 60_000;
const VERSION = capabilitiesOf('1.0.0');

let scheduler: SplitScheduler;
afterEach(() => scheduler.close());

const setUp = (size: number, hasDefaultGroup = true) => {
  const [clock, state] = [new VirtualClock(), new MetaState()];
  const [down, unready, obstacles] = [new Set(), new Set(), new Map()];
  let index = 0;
  const apply = (command) => state.apply(command, ++index);
  const register = (id, capabilities = VERSION, start = 1) => {
    const node = { id, capabilities, incarnation: `${'0'.repeat(32)}.${start}.a`, gossip: '', http: '', stores: [] };
    expect(apply({ type: state.nodes.has(id) ? 'register' : 'join', node })).toEqual({ ok: true });
  };
  const settings = { shardCount: 1024, groupCount: 1, replicationFactor: 3, protocolVersion: 1 };
  apply({ type: 'form', settings, members: ['n1', 'n2', 'n3'], hasDefaultGroup });
  for (let number = 1; number <= size; number++) register(`n${number}`);
  const common = { clock, logger: silentLogger, state: () => state, self: () => state.nodes.get('n1') };
  const control = new SplitControl({
    ...common,
    client: { propose: async (command) => ({ result: apply(command), state }) },
    hasOneGroup: true,
    survey: async () =>
      ['n1', 'n2', 'n3'].map((nodeId) => ({ nodeId, hasReplica: true, obstacle: obstacles.get(nodeId) ?? '' })),
    reportOf: async (id) => (down.has(id) ? undefined : { ready: !unready.has(id), reasons: [] }),
  });
  scheduler = new SplitScheduler({ ...common, control, isUp: (id) => !down.has(id), replaceAfterMs: 5 * MINUTE_MS });
  scheduler.wake();
  /** @returns the phase afterwards */
  const after = async (minutes: number) => {
    await clock.advanceAsync(minutes * MINUTE_MS);
    return scheduler.status.phase;
  };
  return { state, apply, register, down, unready, obstacles, after };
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
