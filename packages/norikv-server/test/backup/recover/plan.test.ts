import { describe, expect, test } from 'vitest';
import { checkNothingMissing, planRecovery, type RecoveryPlan } from '../../../src/backup/recover/plan.js';
import { describePlan, planJson } from '../../../src/cli/recover/report.js';
import { at, backupAt, placed, replica, surveyOf, usersAt } from './surveys.js';

/** For each group: `lost` or `intact`, and the node or the kind of its origin. */
const outline = ({ groups }: RecoveryPlan): string[] =>
  groups.map(
    ({ hasQuorum, origin }) => `${hasQuorum ? 'intact' : 'lost'} ${'nodeId' in origin ? origin.nodeId : origin.kind}`,
  );

const refusal = (message: RegExp): unknown =>
  expect.objectContaining({ code: 'RECOVERY_REFUSED', message: expect.stringMatching(message) });

describe('refuses', () => {
  const lone = surveyOf('abc', placed('abc'), { a: { replicas: [replica(1, at(2, 9))] } });

  test.each([
    ['an unknown name, and lists the members', ['b', 'C\u001b'], /no member "C\\u001b"\. Its members are a, b, c\./],
    ['a named node that responds', ['a', 'b', 'c'], /Node a is named as lost, but responds/],
    ['an unnamed member that does not respond', ['b'], /c: Node c cannot be reached.*--lost b,c/],
  ])('%s', (_, lost, message) => {
    expect(() => planRecovery(lone, lost, undefined)).toThrow(refusal(message));
  });

  test('a named node that only another survivor reaches', () => {
    const survey = surveyOf('abcde', placed('abc'), { a: {}, d: {}, e: { connected: ['a', 'b'] } });
    expect(() => planRecovery(survey, ['b', 'c'], undefined)).toThrow(refusal(/b is named as lost, but e is conn/));
  });

  test('a contacted node that cannot relay to a member because it does not know it', () => {
    const survey = surveyOf('abcde', placed('abe'), { a: { epoch: 1 }, d: {} });
    const outdated = { ...survey, layout: { ...survey.layout, members: [...'abcd'] } };
    expect(() => planRecovery(outdated, ['b', 'c'], undefined)).toThrow(refusal(/only node d in --endpoints/));
  });

  test('a cluster whose quorums are all intact', () => {
    const replicas = [replica(1, at(2, 9))];
    const survey = surveyOf('abc', placed('abc', 'cab'), { a: { replicas }, b: { replicas } });
    expect(() => planRecovery(survey, ['c'], undefined)).toThrow(refusal(/needs no recovery.*decommission c/));
  });
});

test('recovers if only the meta group has lost its quorum', () => {
  const own = { replicas: [replica(1, at(2, 9))], metaVoters: [...'abc'] };
  const plan = planRecovery(surveyOf('abcd', placed('acd'), { c: own, d: own }), ['a', 'b'], undefined);
  expect([plan.hasMetaQuorum, outline(plan)]).toEqual([false, ['intact c']]);
});

test('five replicas keep a quorum without two, unless the factor was being lowered', () => {
  const own = { replicas: [replica(1, at(2, 9))], metaVoters: [...'abcde'] };
  const survey = surveyOf('abcde', placed('abcde'), { c: own, d: own, e: own });
  const atFive = { ...survey, layout: { ...survey.layout, replicationFactor: 5 } };
  expect(() => planRecovery(atFive, ['a', 'b'], undefined)).toThrow(refusal(/needs no recovery/));
  expect(outline(planRecovery(survey, ['a', 'b'], undefined))).toEqual(['lost c']);
});

test('takes the highest term, then the highest index, whatever is applied', () => {
  const survey = surveyOf('abcde', placed('abd', 'abd', 'ade'), {
    a: { replicas: [replica(1, at(2, 90)), replica(2, at(3, 12), { appliedIndex: 0 }), replica(3, at(1, 5))] },
    b: { replicas: [replica(1, at(3, 10)), replica(2, at(3, 11), { isLeader: true })] },
    // The meta state does not list this replica yet.
    c: { replicas: [replica(3, at(1, 6), { isVoter: false })] },
  });
  const plan = planRecovery(survey, ['d', 'e'], undefined);
  expect(outline(plan)).toEqual(['intact b', 'intact a', 'lost c']);
  expect(plan.groups[1]!.origin).toMatchObject({ last: at(3, 12) });
});

test('learners do not count toward a quorum, and replicas that are still empty prove nothing', () => {
  // Node c ran alone. The replicas of a and b were being added.
  const initialPlacement = placed('c', 'c', 'c');
  const learners = [replica(1, at(2, 9), { isVoter: false }), replica(2, at(0, 0), { isVoter: false })];
  const own = { replicas: learners, initialPlacement, metaVoters: ['c'] };
  const plan = planRecovery(surveyOf('abc', placed('cab', 'cab', 'cab'), { a: own, b: own }), ['c'], undefined);
  expect(outline(plan)).toEqual(['lost a', 'lost missing', 'lost missing']);
});

test('only a quorum of initial replicas proves that a group was never used', () => {
  const own = { initialPlacement: placed('abc', 'acd', 'cde', 'a.d') };
  const survey = surveyOf('abcde', placed('abc', 'acd', 'cde', 'adc'), { a: own, b: own });
  const plan = planRecovery(survey, ['c', 'd', 'e'], undefined);
  expect(outline(plan)).toEqual(['intact unused', 'lost unused', 'lost missing', 'lost missing']);
  expect(() => checkNothingMissing(plan)).toThrow(refusal(/2 of 4 Raft groups.*--allow-empty/));
});

test('uses the latest backup where it is ahead of the survivors', () => {
  const replicas = [replica(1, at(2, 9)), replica(2, at(2, 8)), replica(3, at(1, 50))];
  const survey = surveyOf('abcd', placed('abc', 'abc', 'abc', 'abc', 'bcd'), { a: { replicas } });
  const plan = planRecovery(survey, ['b', 'c', 'd'], backupAt(new Array(5).fill(at(2, 9))));
  expect(outline(plan)).toEqual(['lost a', 'lost backup', 'lost backup', 'lost backup', 'lost backup']);
  checkNothingMissing(plan);
  expect(describePlan(plan, '')).toContain('The groups from backup b3 lack all writes after 2026-03-01T00:00:00.000Z');
  const repeated = { ...plan, latest: { ...plan.latest!, kind: 'recovery' } } as const;
  expect(describePlan(repeated, '')).not.toContain('2026-03-01');
});

test('follows the newest meta state, and takes the users with the highest revision', () => {
  const replicas = [replica(1, at(2, 9))];
  const survey = surveyOf('abcde', placed('abc'), {
    a: { replicas, users: usersAt(1) },
    b: { replicas, users: usersAt(3) },
    c: { epoch: 8, placement: placed('ade'), users: usersAt(2) },
  });
  const plan = planRecovery(survey, ['d', 'e'], undefined);
  expect([outline(plan), plan.users.nodeId, plan.users.table.revision]).toEqual([['lost a'], 'b', 3]);
  const { users } = planRecovery(survey, ['d', 'e'], backupAt([at(1, 1)], usersAt(4)));
  expect([users.nodeId, users.table.revision]).toEqual([undefined, 4]);
});

test('the plan for 1,024 groups has a few short lines, and its JSON lists every group', () => {
  const hosts = Array.from({ length: 1024 }, (_, index) => ['abc', 'ade', 'bde', 'cab'][index % 4]!);
  const on = (id: string) => ({
    replicas: hosts.flatMap((each, index) => (each.includes(id) ? replica(index + 1, at(2, 9)) : [])),
  });
  const survey = surveyOf('abcde', placed(...hosts), { a: on('a'), b: on('b'), c: on('c') });
  const plan = planRecovery(survey, ['e', 'd'], undefined);
  const text = describePlan(plan, 'norikv recover dest --lost d,e --yes');
  expect(text).toContain('Quorum lost: 512 of 1024 Raft groups, but not the meta group.');
  expect(text).toMatch(/^intact +node a +512 +1, 4-5, 8-9, .*\(-o json lists all\)$/m);
  expect(text).toContain('acknowledged writes may be missing, and writes that failed may appear');
  expect(text.split('\n').length).toBeLessThan(20);
  expect(planJson(plan).groups).toHaveLength(1024);
  expect(text).toContain('may be applied in part if it wrote to any of 2-3, 6-7,');
});

test('an emptied replica is no origin, and shows that its group was used (rule 25)', () => {
  const emptied = { ...replica(1, at(2, 9)), appliedIndex: 0, isVoter: false };
  const survey = surveyOf('abc', placed('abc'), { a: { replicas: [emptied] } });
  expect(outline(planRecovery(survey, ['b', 'c'], undefined))).toEqual(['lost missing']);
});
