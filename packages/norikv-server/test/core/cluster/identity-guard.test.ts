// Which start of a peer a node accepts, and which refusals make the node exit.
import { VirtualClock } from 'nori-testkit';
import { describe, expect, test } from 'vitest';
import { IdentityGuard } from '../../../src/core/cluster/identity-guard.js';
import { addressesToIgnore } from '../../../src/core/cluster/relocation.js';
import { capabilitiesOf, decodeCapabilities } from '../../../src/domain/cluster/capabilities.js';
import { incarnationOf } from '../../../src/domain/cluster/incarnation.js';
import { MetaState } from '../../../src/domain/cluster/meta-state.js';
import { StartupError } from '../../../src/domain/startup-error.js';

const MEMBERS = ['n1', 'n2', 'n3'];
const CONFLICT = new StartupError('NODE_ID_IN_USE', 'Another node has this id.');

/** Each member is registered with start `log.2.b`, at gossip address `ID:1`. */
const state = new MetaState();
const settings = { shardCount: 1, groupCount: 1, replicationFactor: 3, protocolVersion: 1 };
state.apply({ type: 'form', settings, members: MEMBERS }, 1);
for (const [i, id] of MEMBERS.entries()) {
  const node = {
    id,
    incarnation: 'log.2.b',
    capabilities: decodeCapabilities('1'),
    gossip: `${id}:1`,
    http: '',
    stores: [],
  };
  state.apply({ type: 'register', node }, i + 2);
}

const start = (address = 'n1:1', known = state) => {
  const clock = new VirtualClock();
  const guard = new IdentityGuard({ nodeId: 'n1', clock, state: () => known });
  const node = { leader: undefined as string | undefined, peerPort: 1, failures: new Set<string>() };
  guard.listensAt(address);
  guard.attach({
    connected: () => [],
    metaLeader: () => node.leader,
    gossipAddressOf: (id) => `${id}:${node.peerPort}`,
    fail: ({ code }) => node.failures.add(code),
  });
  /** Repeats a refusal every second, and returns the codes with which the node has failed so far. */
  const repeat = async (seconds: number, refusal: () => void): Promise<string[]> => {
    for (let i = 0; i < seconds; i++) {
      refusal();
      await clock.advanceAsync(1_000);
    }
    return [...node.failures];
  };
  return { guard, node, repeat };
};

describe('a start of a peer', () => {
  test('is accepted only if it is the registered start or descends from it', () => {
    const { guard } = start();
    const after = (registered: string): string => incarnationOf('log', { number: 3, id: 'c' }, registered);
    const shown = ['log.2.b', after('log.2.b'), 'log.3.c', after('log.2.x'), 'log.2.x', 'log.1.a', 'other.3.c'];
    expect(shown.filter((each) => guard.accepts('n2', each, undefined))).toEqual(['log.2.b', 'log.3.c.b', 'log.3.c']);
  });

  test('waits while another start is connected (rule 4)', () => {
    const { guard } = start();
    expect(guard.deferral('n2', 'log.3.c.b', 'log.2.b')).toMatch(/another process/);
    expect(guard.deferral('n2', 'log.2.b', 'log.2.b')).toBeUndefined();
    expect(guard.deferral('n2', 'log.3.c.b', undefined)).toBeUndefined();
  });

  test('waits if it skips starts, unless this node needs that peer to catch up', () => {
    const { guard, node } = start();
    const waits = [undefined, 'n2', 'n3', 'n1'].map((leader) => {
      node.leader = leader;
      return guard.deferral('n2', 'log.7.g.f', undefined) !== undefined;
    });
    expect(waits).toEqual([false, false, true, true]);
  });
});

describe('with a reused id', () => {
  /** n1 and n2 have been replaced by the members 4 and 5. */
  const replaced = MetaState.decode(state.encode());
  for (const [i, id] of MEMBERS.entries()) {
    const node = { ...state.nodes.get(id)!, capabilities: capabilitiesOf('1') };
    replaced.apply({ type: 'register', node }, 10 + i);
  }
  for (const [i, id] of ['n1', 'n2'].entries()) {
    const node = { ...replaced.nodes.get(id)!, incarnation: 'blank-t' };
    replaced.apply({ type: 'replace-node', node, formerNumber: node.number }, 20 + i);
  }

  test('an applicant waits for a connected member, but never keeps one out', () => {
    const { guard } = start();
    expect(guard.accepts('n2', 'blank-t', undefined)).toBe(true);
    expect(guard.deferral('n2', 'blank-t', 'log.2.b')).toMatch(/another process/);
    expect(guard.deferral('n2', 'log.2.b', 'blank-t')).toBeUndefined();
  });

  test('an unknown successor waits, unless this node needs that peer to catch up', () => {
    const { guard, node } = start();
    const waits = [undefined, 'n2', 'n3'].map((leader) => {
      node.leader = leader;
      return guard.deferral('n2', 'new.1.c..5', undefined) !== undefined;
    });
    expect(waits).toEqual([false, false, true]);
    expect(guard.accepts('n2', 'new.1.c..5', 'log.2.b')).toBe(true);
  });

  test('a successor does not act on a meta state that lists its predecessor (rule 4)', () => {
    const guard = new IdentityGuard({
      nodeId: 'n1',
      clock: new VirtualClock(),
      state: () => state,
      memberNumber: () => 4,
    });
    expect([state, replaced].map((each) => guard.mayUse(each))).toEqual([false, true]);
  });

  test('a member exits if its meta state lists a successor', () => {
    const { guard, node } = start();
    expect([state, replaced].map((each) => guard.mayUse(each))).toEqual([true, false]);
    expect([...node.failures]).toEqual(['DATA_OUTDATED']);
  });
});

describe('an id conflict', () => {
  test('ends a node at a new address at once', async () => {
    const { guard, repeat } = start('elsewhere:1');
    expect(await repeat(1, () => guard.onIdConflict(CONFLICT))).toEqual(['NODE_ID_IN_USE']);
  });

  test('ends a node at its registered address only if it persists', async () => {
    const { guard, repeat } = start();
    expect(await repeat(14, () => guard.onIdConflict(CONFLICT))).toEqual([]);
    expect(await repeat(2, () => guard.onDeferred('n2', 'connected'))).toEqual(['NODE_ID_IN_USE']);
  });

  test('never ends a registered start', async () => {
    const { guard, repeat } = start('elsewhere:1');
    guard.confirm();
    expect(guard.isNewcomer()).toBe(false);
    expect(await repeat(60, () => guard.onIdConflict(CONFLICT))).toEqual([]);
    expect(await repeat(60, () => guard.onDeferred('n2', 'connected'))).toEqual([]);
  });
});

describe('a refusal as outdated', () => {
  test('ends a starting node if a member at its registered address sends it', async () => {
    const { guard, repeat } = start();
    expect(await repeat(1, () => guard.onOutdated('n2', 'log.2.b'))).toEqual(['DATA_OUTDATED']);
  });

  test('from another address ends a starting node only if no leader accepts it', async () => {
    const { guard, node, repeat } = start();
    Object.assign(node, { peerPort: 2, leader: 'n3' });
    expect(await repeat(30, () => guard.onOutdated('n2', 'log.3.c.b'))).toEqual([]);
    node.leader = undefined;
    expect(await repeat(1, () => guard.onOutdated('n2', 'log.3.c.b'))).toEqual(['DATA_OUTDATED']);
  });

  test('ends a registered start only if most other members send it', async () => {
    const { guard, repeat } = start();
    guard.confirm();
    expect(await repeat(30, () => guard.onOutdated('n2', 'log.2.b'))).toEqual([]);
    expect(await repeat(1, () => guard.onOutdated('n3', 'log.2.diverged'))).toEqual([]);
    expect(await repeat(1, () => guard.onOutdated('n3', 'log.2.b'))).toEqual(['DATA_OUTDATED']);
  });
});

describe('a refusal by a member that has never registered', () => {
  const members = [...MEMBERS, 'n4', 'n5', 'n6'];
  const restored = (...registered: string[]): MetaState => {
    const cluster = { members, zoneOf: () => '', layout: [MEMBERS], capabilities: capabilitiesOf('1') };
    const result = MetaState.restored(settings, cluster, state, 1);
    for (const [i, id] of registered.entries()) {
      result.apply({ type: 'register', node: { ...state.nodes.get(id)!, capabilities: cluster.capabilities } }, i + 2);
    }
    return result;
  };

  test('does not end a registered member that has no leader', async () => {
    const { guard, repeat } = start('n1:1', restored('n1', 'n2'));
    expect(await repeat(30, () => guard.onOutdated('n3', 'log.1.a'))).toEqual([]);
    expect(await repeat(1, () => guard.onOutdated('n2', 'log.2.b'))).toEqual(['DATA_OUTDATED']);
  });

  test('does not count towards a majority', async () => {
    const { guard, repeat } = start('n1:1', restored('n1', 'n2'));
    for (const peer of ['n4', 'n5', 'n6']) expect(await repeat(1, () => guard.onOutdated(peer, 'log.1.a'))).toEqual([]);
  });

  test('ends an older copy once that member shows a later start', async () => {
    const { guard, repeat } = start('n1:1', restored('n1', 'n2'));
    expect(await repeat(6, () => guard.onOutdated('n3', 'log.2.b.a'))).toEqual(['DATA_OUTDATED']);
  });

  test('ends a restored member that has not registered either (rule 4)', async () => {
    const { guard, repeat } = start('n1:1', restored());
    expect(await repeat(1, () => guard.onOutdated('n3', 'log.1.a'))).toEqual(['DATA_OUTDATED']);
  });
});

test.each([
  ['a node that has not moved', 'n1:1', ['n1:1'], [], []],
  ['a moved node without --join', 'new:1', undefined, ['n2:1'], []],
  ['a moved node that --join does not name', 'new:1', ['n2:1'], [], []],
  ['a moved node that --join names', 'new:1', ['new:1', 'n2:1'], [], ['n3:1']],
  ['a copy that has registered its new address', 'n1:1', ['n1:1'], ['n3:1', 'former:1'], ['n3:1']],
])('stored addresses ignored by %s', (_, address, join, ignored, expected) => {
  const named = join === undefined ? undefined : new Set(join);
  expect(addressesToIgnore({ nodeId: 'n1', state, address, named, ignored, hasSharedName: false })).toEqual(expected);
});

test('a moved node ignores the stored addresses while its shared name does not resolve yet', () => {
  const facts = { nodeId: 'n1', state, address: 'new:1', named: new Set<string>(), ignored: [] };
  expect(addressesToIgnore({ ...facts, hasSharedName: true })).toEqual(['n2:1', 'n3:1']);
});

test('the workers of a copy contact neither the original nor its workers', () => {
  const withWorkers = MetaState.decode(state.encode());
  const node = {
    id: 'n1~1',
    incarnation: 'log.2.b',
    capabilities: decodeCapabilities('1'),
    gossip: 'n1:2',
    http: '',
    stores: [],
  };
  withWorkers.apply({ type: 'join', node }, 9);
  const ignoredBy = (nodeId, address, named) =>
    addressesToIgnore({ nodeId, state: withWorkers, address, named, hasSharedName: false, ignored: [] });
  expect(ignoredBy('n1~1', 'copy:2', new Set(['copy:1']))).toEqual(['n1:1', 'n2:1', 'n3:1']);
  expect(ignoredBy('n1', 'copy:1', undefined)).toEqual(['n1:2']);
  expect(ignoredBy('n1', 'n1:1', undefined)).toEqual([]);
});
