// A member that a majority contradicts gives out nothing of its state, until it agrees again.
import { describe, expect, test } from 'vitest';
import { CommandRejected } from '../../src/node.js';
import { Cluster, errorOf, using, withOwnDisk } from './cluster.js';

const reject = () => {
  throw new CommandRejected('unknown');
};
const inMemory = (apply) => using((host) => ({ apply: (command) => apply(host.list, command, host) }));
const otherResult = (list, command, host) => list.push(command) + (host.isWrong ? 1 : 0);
const otherOutcome = (list, command, host) => (host.isWrong ? reject() : list.push(command));
const otherState = (list, command, host) => list.push(host.isWrong ? 'wrong' : command);
const FAULTS = [
  ['result', inMemory(otherResult)],
  ['outcome', inMemory(otherOutcome)],
  ['state', inMemory(otherState)],
  ['result', withOwnDisk(otherResult)],
  ['outcome', withOwnDisk(otherOutcome)],
];

const isOutvoted = ({ node }) => /is outvoted/.test(node.status().problem);
const expectRefused = async (call) => expect(await errorOf(call)).toMatch(/^RAFT_OUTVOTED/);

/** The members with the numbers `wrong` apply command 2 wrongly. n1 leads. */
async function diverged(options, wrong) {
  const [cluster, ...hosts] = await Cluster.start(3, options);
  await hosts[0].propose('a');
  for (const number of wrong) hosts[number - 1].isWrong = true;
  await hosts[0].propose('b').catch(() => {});
  await cluster.until(() => hosts.some(isOutvoted));
  return [cluster, ...hosts];
}

describe.each(FAULTS)('with another %s (%#)', (subject, options) => {
  test('a leader serves nothing and resigns, votes after restarts of all, and serves after a rewind', async () => {
    const [cluster, n1, n2, n3] = await diverged(options, [1]);
    expect(n1.node.status().problem).toContain(`another ${subject} at command 2`);
    await expectRefused(n1.read());
    await expectRefused(n1.node.read());
    await expectRefused(n1.propose('refused'));
    await expectRefused(n1.node.snapshot());
    await expectRefused(n1.node.backup('/backup'));
    await cluster.until(() => n2.node.isLeader || n3.node.isLeader);
    expect([await n2.read(), await n3.read()]).toEqual([
      ['a', 'b'],
      ['a', 'b'],
    ]);

    // The restarts lose the outcomes that have shown the difference.
    await cluster.fill(n2, 70);
    for (const host of [n1, n2, n3]) await host.close();
    await expectRefused((await n1.start()).read());
    await (await n2.start()).propose('needs the vote of n1');
    await cluster.advance(5000);
    await expectRefused(n1.read());

    n1.isWrong = false;
    await (await n1.close()).rewind();
    await n1.start();
    await cluster.advance(5000);
    expect(await n1.read()).toEqual(n2.list);
  });

  test('the only correct member serves again once another is rewound, also after its own restart', async () => {
    const [cluster, n1, n2, n3] = await diverged(options, [2, 3]);
    await expectRefused(n1.read());
    await (await n1.close()).start();
    n2.isWrong = false;
    await (await n2.close()).rewind();
    await n2.start();
    await cluster.until(() => !isOutvoted(n1) && isOutvoted(n3));
    expect(await n1.read()).toEqual(['a', 'b']);
  });
});

test('calls in flight get no result', async () => {
  const [cluster, n1, , n3] = await Cluster.start(3, {
    ...using((host) => ({
      apply: (command) =>
        command === 'slow' && host.isWrong ? host.sleep(2000) : otherResult(host.list, command, host),
    })),
  });
  n3.isWrong = true;
  await n1.propose('a');
  const proposed = errorOf(n3.node.propose('slow'));
  await cluster.advance(30);
  expect(isOutvoted(n3)).toBe(false);
  await expectRefused(n3.read());
  expect(await cluster.run(proposed)).toMatch(/^RAFT_OUTCOME_UNKNOWN.*is outvoted/);
});

test('equal states do not excuse the results of running code, but hasLocalResults does', async () => {
  const options = inMemory(otherResult);
  const [cluster, n1, , n3] = await diverged(options, [3]);
  await cluster.advance(10_000);
  await expectRefused(n3.read());
  await n3.deploy({ machine: (host) => ({ ...options.machine(host), hasLocalResults: true }) });
  await n1.propose('c');
  await cluster.advance(5000);
  expect(await n3.propose('d')).toBe(5);
});

test('a leader that no other member can replace sends none its state', async () => {
  const [cluster, n1, n2, n3] = await diverged({ ...inMemory(otherState), keptLogBytes: 0 }, [1]);
  cluster.isolate(n3);
  await cluster.fill(n2, 100);
  await cluster.advance(40_000);
  await cluster.fill(n2);
  n2.kill();
  cluster.net.unblock();
  await cluster.until(() => /snapshot transfer with n3 failed.*is outvoted/.test(n1.warnings));
  expect(n3.list).not.toContain('wrong');
  await n2.start();
  expect(await n3.read({ timeoutMs: 60_000 })).toEqual(n2.list);
});
