// The cluster's state, from the facts of its members.
import fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { withoutConsequences } from '../../../src/core/health/reports/combined-problems.js';
import { problemsOf } from '../../../src/core/health/reports/problem-lists.js';
import { assess } from '../../../src/core/health/state/assess.js';
import { placedGroups, withFindings } from '../../../src/core/health/state/cluster-facts.js';
import { absencesIn } from '../../../src/core/health/state/member-history.js';
import { underReplicated } from '../../../src/core/health/state/verdicts.js';
import { factsOf, obstaclesOf, stateAfter } from './support.js';

const MIB = 2 ** 20;
const three = (n3 = {}, n1 = {}, n2 = {}) => factsOf({ n1, n2, n3 });
const listed = (state) => problemsOf(state).map(({ code, severity }) => `${severity} ${code}`);
const shown = (state) =>
  withoutConsequences(problemsOf(state)).map((each) => `${each.severity}: ${each.message} ${each.advice}`.trim());
const lag = (mebibytes) => ({ behind: [{ peer: 'n3', bytes: mebibytes * MIB }] });
const found = (...findings) => ({ findings: findings.map((finding) => ({ sinceMs: 0, ...finding })) });

describe('a node that is away', () => {
  test('is reported from the time it went down, and not for a brief outage', () => {
    const state = stateAfter(30, (s) => three(s < 10 ? {} : 'dead'));
    expect(problemsOf(state)).toMatchObject([
      { id: 'NODE_AWAY/nodeAway/n3', isCritical: true, sinceMs: 10_000, advice: expect.stringMatching(/^Restart/) },
      { code: 'FEW_COPIES', isCritical: false, cause: 'NODE_AWAY/nodeAway/n3', advice: '' },
    ]);
    for (const seconds of [12, 13, 15])
      expect(listed(stateAfter(seconds, (s) => three([9, 10, 13, 14].includes(s) ? 'dead' : {})))).toEqual([]);
  });

  test.each([
    ['left', 20, 'planned'],
    ['left', 70, 'warning'],
    ['left', 310, 'critical'],
    ['suspect', 20, 'warning'],
    ['suspect', 40, 'critical'],
    [{ ready: false, isStopping: true }, 20, 'planned'],
  ])('and %j for %i s is %s', (n3, seconds, severity) => {
    expect(withoutConsequences(problemsOf(stateAfter(seconds, () => three(n3))))).toMatchObject([
      { code: 'NODE_AWAY', severity },
    ]);
  });

  test('is no problem from the moment that it is back', () => {
    expect(listed(stateAfter(11, (s) => three(s < 10 ? 'dead' : {})))).toEqual([]);
  });

  test('is one problem with all its workers, and a worker is named by itself', () => {
    const codesOf = (down) =>
      shown(stateAfter(5, () => factsOf({ n1: {}, n2: {}, 'n2~1': {}, n3: {}, ...down }, [['n1', 'n2~1', 'n3']])));
    expect(codesOf({ n2: 'dead', 'n2~1': 'dead' })).toEqual([expect.stringContaining('Node n2 is unreachable')]);
    expect(codesOf({ 'n2~1': 'dead' })).toEqual([expect.stringContaining('Worker 1 of node n2')]);
  });

  test('only by a suspicion that is soon refuted, or beside working links, is no problem', () => {
    expect(listed(stateAfter(60, (s) => three(s % 4 === 0 ? 'suspect' : {})))).toEqual([]);
    expect(listed(stateAfter(20, () => three({ node: { state: 'suspect' } })))).toEqual([]);
  });

  test('again and again is flapping, unless it is dead or was stopped', () => {
    const flapping = (last) => stateAfter(80, (s) => three(s > 70 ? last : s % 20 < 10 ? {} : 'suspect'));
    expect(shown(flapping('suspect'))).toEqual([expect.stringMatching(/^warning: Node n3 is flapping.* 4 times/)]);
    expect(shown(flapping('dead'))).toEqual([expect.stringMatching(/^critical: Node n3 is unr/)]);
    expect(shown(flapping('left'))).toEqual(['planned: Node n3 was stopped and has not rejoined.']);
  });

  test('has the same start and severity for a viewer that has restarted, and so has its flapping', () => {
    const seenBy = (factsAt) => ({ absences: absencesIn(stateAfter(80, factsAt).members) });
    const stopped = seenBy((s) => three(s < 10 ? {} : 'left'));
    const at = (monotonicMs) => ({ ...three('left', {}, stopped), atMs: 80_000 + monotonicMs, monotonicMs });
    const state = assess(at(4000), assess(at(0)));
    expect(problemsOf(state)[0]).toMatchObject({ code: 'NODE_AWAY', sinceMs: 10_000, severity: 'warning' });
    const flapping = seenBy((s) => three(s % 20 < 10 ? 'suspect' : {}));
    expect(shown(stateAfter(5, () => three({}, {}, flapping)))).toEqual([
      expect.stringContaining('Node n3 is flapping'),
    ]);
  });

  test('again and again does not take the others for flapping', () => {
    const state = stateAfter(80, (s) => (s % 20 < 10 ? three('suspect', {}, 'suspect') : three()));
    expect([listed(state), absencesIn(state.members)]).toEqual([[], []]);
  });

  test.each(['dead', 'left'])('and %s is to be decommissioned only if enough nodes would stay', (n3) => {
    const adviceWith = (more) =>
      shown(stateAfter(70, () => factsOf({ n1: {}, n2: {}, n3, ...more }, [['n1', 'n2', 'n3']])));
    expect([{}, { n4: {} }].map((more) => /decommission/.test(adviceWith(more)))).toEqual([false, true]);
  });

  test('after a clean stop gets no advice about a lost disk', () => {
    expect(shown(stateAfter(70, () => three('left')))).toEqual([expect.not.stringContaining('disk')]);
  });
});

describe('a lost quorum', () => {
  const refusing = { ready: false, ...found({ kind: 'noMajority' }) };

  test('has one piece of advice, and keeps the codes of its consequences', () => {
    const state = stateAfter(20, () => three('dead', refusing, 'dead'));
    expect(shown(state)).toEqual([
      expect.stringMatching(/^critical: 1 Raft group .* Nodes n2, n3 are down\. Start the nodes/),
    ]);
    expect(listed(state).sort()).toEqual(
      ['NODE_AWAY', 'NODE_AWAY', 'NO_LEADER', 'WRITES_REFUSED'].map((code) => `critical ${code}`),
    );
  });

  test('explains why the survivor does not lead, if the others are down', () => {
    const deposed = { ready: false, ...found({ kind: 'impaired', reason: 'quorum', detail: 'it hears nobody' }) };
    expect(shown(stateAfter(20, () => three('dead', deposed, 'dead')))).toEqual([expect.stringContaining('Start the')]);
  });

  test('asks for patience while the nodes start, and for a look at the firewall only later', () => {
    const after = (seconds) =>
      shown(stateAfter(seconds, (s) => three(s < 20 ? 'dead' : 'alive', refusing, s < 20 ? 'dead' : 'alive')));
    expect(after(25)).toEqual([expect.stringMatching(/Wait until nodes n2, n3 have started\.$/)]);
    expect(after(90)).toEqual([expect.stringContaining('firewall')]);
  });

  test('must last by itself beside a node that is down, and blames no firewall for a second crash', () => {
    const after = (seconds) => shown(stateAfter(seconds, (s) => three('dead', {}, s < 30 ? {} : 'alive')));
    expect(after(33)).toEqual([expect.stringMatching(/^critical: Node n3 is unreachable/)]);
    expect(after(34)).toEqual([expect.stringMatching(/no majority.*Start the nodes that are down.*--help\.$/)]);
    expect(after(37)).toEqual([expect.stringContaining('firewall')]);
  });

  test('leaves no consequence behind, unless that lasts by itself', () => {
    const after = (seconds) =>
      listed(stateAfter(seconds, (s) => (s < 20 ? three('dead', refusing, 'dead') : three({}, refusing))));
    expect(after(22)).toEqual([]);
    expect(after(24)).toContain('critical WRITES_REFUSED');
  });

  test('is not reported by a node that has only just started', () => {
    const starting = () => three('suspect', { ready: false }, 'suspect');
    expect([9, 12].map((seconds) => shown(stateAfter(seconds, starting)).length)).toEqual([0, 1]);
  });

  test('of some groups leaves the others available', () => {
    const groups = ['123', '234', '345', '456', '561'].map((digits) => [...digits].map((digit) => `n${digit}`));
    const { counts } = stateAfter(5, () => factsOf({ n1: {}, n2: 'dead', n3: 'dead', n4: {}, n5: {}, n6: {} }, groups));
    expect(counts.groups.map(({ spare }) => spare)).toEqual([-1, -1, 0, 1, 1]);
  });

  test('includes running nodes that know no leader (rule 35)', () => {
    const lost = { leaderlessShards: [0, 1] };
    expect(stateAfter(5, () => three(lost, lost, lost)).counts.failureTolerance).toBe(-1);
  });
});

describe('a returning node', () => {
  const busy = found({ kind: 'loopBlocked', lateMs: 175 });
  /** It is stopped for 30 s, and takes 20 s to start. */
  const returning = (mebibytesAt) => (s) =>
    s < 30
      ? three('left')
      : s < 50
        ? three('alive', found({ kind: 'peerDisconnected', peer: 'n3' }))
        : three(busy, lag(mebibytesAt(s)));

  test('is planned work for as long as it gains on its leaders, whatever that does to it', () => {
    const factsAt = returning((s) => 900 - s + 3 * (s % 3));
    let state = stateAfter(1, factsAt);
    for (let second = 1; second < 300; second++) {
      state = assess({ ...factsAt(second), monotonicMs: 1000 * second }, state);
      expect(problemsOf(state).filter(({ severity }) => severity !== 'planned')).toEqual([]);
    }
    expect(
      shown(
        stateAfter(
          101,
          returning((s) => 200 - s),
        ),
      ),
    ).toEqual(['planned: Node n3 is catching up, with 100 MiB left.']);
  });

  test('stays planned work while gossip suspects it, and does not itself blame the nodes that it suspects', () => {
    const suspected = (s) => (s < 55 ? returning(() => 9)(s) : three('suspect'));
    expect(shown(stateAfter(62, suspected))).toEqual(['planned: Node n3 is rejoining.']);
    const slow = { ready: false, isCatchingUp: true };
    expect(listed(stateAfter(40, (s) => (s < 30 ? three({}, slow) : three('suspect', slow, 'suspect'))))).toEqual([]);
  });

  test('may be declared dead after a clean stop, until it has made no progress for a minute', () => {
    const severitiesOf = (first, seconds) => {
      const factsAt = (s) => three(s < 30 ? first : s % 10 < 5 ? 'alive' : 'dead');
      return withoutConsequences(problemsOf(stateAfter(seconds, factsAt))).map(({ severity }) => severity);
    };
    expect([severitiesOf('left', 40), severitiesOf('left', 80)]).toEqual([['planned'], ['planned']]);
    expect([severitiesOf('left', 100), severitiesOf('dead', 40)]).toEqual([['critical'], ['critical']]);
    expect(listed(stateAfter(40, (s) => three(s < 30 ? 'left' : s < 32 ? {} : 'dead')))[0]).toBe('critical NODE_AWAY');
  });

  test('cannot keep up once it has not gained for a minute', () => {
    const after = (seconds) =>
      shown(
        stateAfter(
          seconds,
          returning((s) => s + 3 * (s % 2)),
        ),
      )[0];
    expect([after(105), after(115)]).toEqual([
      expect.stringMatching(/^planned/),
      expect.stringMatching(/^critical: .* cannot keep up/),
    ]);
  });

  test('does not excuse a broken link, a full disk or another node', () => {
    const severitiesWith = (...members) =>
      withoutConsequences(problemsOf(stateAfter(20, (s) => (s < 10 ? three('left') : three(...members))))).map(
        ({ code, severity }) => `${severity} ${code}`,
      );
    expect(severitiesWith('alive', found({ kind: 'linkBroken', peer: 'n3' }), { unlinkedMembers: [] })).toEqual([
      'warning PEER_UNREACHABLE',
    ]);
    expect(severitiesWith({ ready: false, ...found({ kind: 'refusal', detail: 'Full' }) }, lag(50))).toEqual([
      'critical WRITES_REFUSED',
    ]);
    expect(severitiesWith({}, { ...lag(50), ...busy })).toEqual(['warning PROCESS_BUSY', 'planned REPLICA_BEHIND']);
  });

  test('is a fault if it falls behind long after', () => {
    expect(shown(stateAfter(40, (s) => three({}, s < 30 ? {} : lag(100 - s))))).toEqual([
      expect.stringMatching(/^warning: Node n3 is 61 MiB behind/),
    ]);
  });
});

describe('new replicas', () => {
  const learner = { votingShards: [] };

  test('show their progress, and what the cluster survives meanwhile', () => {
    const sending = { snapshots: [{ peer: 'n4', bytes: 30 * MIB }] };
    const state = stateAfter(90, () =>
      factsOf({ n1: sending, n2: {}, n3: {}, n4: learner, n5: {} }, undefined, { factor: 5 }),
    );
    expect(shown(state)).toEqual([expect.stringMatching(/^planned: Node n4 is receiving .* 30 MiB left\.$/)]);
    expect(state.counts.failureTolerance).toBe(1);
  });

  test('of a move are no problem, and neither is a node that leaves', () => {
    expect(listed(stateAfter(9, () => factsOf({ n1: {}, n2: {}, n3: {}, n4: learner })))).toEqual([]);
    expect(listed(stateAfter(9, () => three({ ...learner, node: { leaving: true } })))).toEqual([]);
  });
});

test("a node's own list has the cause that another node reports, and no other problem of that node", () => {
  const state = stateAfter(9, () =>
    three({ ready: false, ...found({ kind: 'diskStalled', forMs: 5000 }, { kind: 'heapLow' }) }),
  );
  expect(problemsOf(state, 'n1').map(({ code }) => code)).toEqual(['DISK_STALLED', 'FEW_COPIES']);
});

test('the restart of a split is planned work, until that takes too long', () => {
  const restarting = () =>
    three('left', found({ kind: 'splitRestarting' }, { kind: 'refusal', detail: 'It restarts' }), 'left');
  expect([20, 70].map((seconds) => shown(stateAfter(seconds, restarting)))).toEqual([
    [expect.stringMatching(/^planned/)],
    [expect.stringMatching(/^critical/)],
  ]);
});

test('a finding of a later release is skipped, and a node of 0.8.0 is quoted without its verdicts', () => {
  const problem = (code) => ({ code, message: 'This node is slow.', advice: 'Act.', isCritical: false, sinceMs: 0 });
  const released = withFindings({ ready: true }, ['DISK_SLOW', 'NODE_AWAY'].map(problem));
  expect(shown(stateAfter(9, () => three(released, found({ kind: 'unheardOf' }))))).toEqual([
    'warning: Node n3 reports: This node is slow. Act.',
  ]);
});

test('shards that are replicated together are one group', () => {
  const map = { stores: [{ nodeId: 'a' }, { nodeId: 'b' }], shardLeaders: [1, 1, 2, 0], shardTerms: [5, 5, 6, 0] };
  expect(
    placedGroups({ ...map, replicaCounts: [2, 2, 1, 0], replicas: [1, 2, 1, 2, 2] }, Uint16Array.of(1, 1, 2, 3)),
  ).toEqual([
    { shards: 2, firstShard: 0, leader: 'a', term: 5, replicas: ['a', 'b'] },
    { shards: 1, firstShard: 2, leader: 'b', term: 6, replicas: ['b'] },
    { shards: 1, firstShard: 3, term: 0, replicas: [] },
  ]);
});

test('no state contradicts itself (rule 35)', () => {
  const IDS = ['n1', 'n2', 'n3', 'n4', 'n5', 'n1~1'];
  const rarely = (arbitrary, usual) => fc.oneof({ arbitrary: fc.constant(usual), weight: 5 }, arbitrary);
  const shards = fc.constantFrom([], [0, 1], [1, 2], [0, 2]);
  const peer = fc.constantFrom(...IDS);
  const kinds = [
    'noMajority',
    'diskStalled',
    'loopBlocked',
    'linkBroken',
    'peerDisconnected',
    'splitRestarting',
    'logCheck',
  ];
  const reporting = fc.record({
    ...{ ready: rarely(fc.boolean(), true), isCatchingUp: rarely(fc.boolean(), false) },
    ...{
      votingShards: rarely(shards, [0, 2]),
      damagedShards: rarely(shards, []),
      leaderlessShards: rarely(shards, []),
    },
    ...{
      unlinkedMembers: rarely(fc.subarray(IDS, { maxLength: 2 }), []),
      node: fc.record({ zone: fc.constantFrom('', 'a', 'b') }),
    },
    behind: rarely(fc.array(fc.record({ peer, bytes: fc.nat(1e8) }), { maxLength: 1 }), []),
    findings: rarely(
      fc.array(fc.record({ kind: fc.constantFrom(...kinds), peer, sinceMs: fc.constant(0) }), { maxLength: 2 }),
      [],
    ),
  });
  const member = fc.oneof({ arbitrary: reporting, weight: 6 }, fc.constantFrom('alive', 'suspect', 'dead', 'left'));
  const moment = fc.record(Object.fromEntries(IDS.map((id) => [id, id === 'n1' ? reporting : member])));
  const groups = fc.array(fc.shuffledSubarray(IDS, { minLength: 3 }), { minLength: 2, maxLength: 2 });
  const seen = new Set();
  const holds = (moments, placement, factor, lastSeconds) => {
    for (const members of moments)
      for (const [id, each] of Object.entries(members))
        if (each.unlinkedMembers) each.unlinkedMembers = each.unlinkedMembers.filter((other) => other !== id);
    const state = stateAfter(10 + lastSeconds, (s) =>
      factsOf(moments[Math.min(2, Math.floor(s / 5))], placement, { factor }),
    );
    const { counts, facts } = state;
    const problems = problemsOf(state);
    const has = (code) => problems.some((problem) => problem.code === code);
    const isLost = counts.groups.some(({ spare }) => spare < 0);
    const hosts = IDS.slice(0, 5);
    const safe = hosts.filter((host) => obstaclesOf(facts, host).length === 0);
    const isDamaged = [...facts.reports.values()].some(({ damagedShards }) => damagedShards.length > 0);
    seen.add(counts.failureTolerance);

    if (has('NO_LEADER')) expect(isLost).toBe(true);
    if (isLost && lastSeconds > 3 && !state.isStarting) expect(has('NO_LEADER')).toBe(true);
    if (isLost) expect(counts.failureTolerance).toBe(-1);
    if (has('FEW_COPIES'))
      expect([underReplicated(state).length > 0, 2 * counts.failureTolerance + 1 < factor]).toEqual([true, true]);
    if (counts.failureTolerance > 0) expect(safe).toEqual(hosts);
    else if (!isDamaged) expect(safe).not.toEqual(hosts);
    if (counts.failureTolerance > 0 && lastSeconds > 3) expect(has('NO_LEADER')).toBe(false);
    expect(new Set(problems.map(({ id }) => id)).size).toBe(problems.length);
    for (const { id, cause, advice, severity, message } of problems) {
      if (cause !== undefined) expect([problems.some((each) => each.id === cause), advice], id).toEqual([true, '']);
      else if (severity !== 'planned') expect(advice, id).not.toBe('');
      expect(message).not.toMatch(/undefined|[Tt]his node/);
    }
    // The headline has the highest severity, although the consequences are hidden.
    expect(withoutConsequences(problems)[0]?.severity).toBe(problems[0]?.severity);
    // An outage has one piece of advice.
    if (has('NO_LEADER'))
      expect(problems.filter(({ code, advice }) => advice && ['NODE_AWAY', 'FEW_COPIES'].includes(code))).toEqual([]);
  };
  const moments = fc.array(moment, { minLength: 3, maxLength: 3 });
  fc.assert(fc.property(moments, groups, fc.constantFrom(3, 5), fc.constantFrom(1, 5), holds), {
    numRuns: 150,
  });
  expect([...seen]).toEqual(expect.arrayContaining([-1, 0, 1]));
});
