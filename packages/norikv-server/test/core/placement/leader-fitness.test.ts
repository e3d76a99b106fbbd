import { MetricRegistry } from 'nori-observe';
import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { Cooldown } from '../../../src/core/placement/cooldown.js';
import { LeaderFitness } from '../../../src/core/placement/leader-fitness.js';
import { silentLogger } from '../../../src/ports/logger.js';

test('a cooldown doubles with each relapse up to its maximum, and is forgotten after a quiet time', () => {
  const cooldown = new Cooldown({ minMs: 10, maxMs: 30, relapseMs: 100 });
  let nowMs = 0;
  const durations = [0, 100, 0, 101].map((quietMs) => {
    nowMs += quietMs;
    cooldown.start(nowMs);
    nowMs += 5;
    cooldown.extend(nowMs);
    const fromMs = nowMs;
    while (cooldown.isRunning(nowMs)) nowMs++;
    return nowMs - fromMs;
  });
  expect(durations).toEqual([10, 20, 30, 10]);
});

test.each([
  ['its reason', { penalty: 2, reason: 'replication' }, ['n2', 'n2~1']],
  ['no other reason', { penalty: 3, reason: 'disk' }, ['n2']],
])("a peer's whole host is avoided for lost entries, which it shows by %s", (_, standing, avoided) => {
  let penalized: string[] = [];
  const links = {
    standing: { nodeId: 'n1', penalty: 0, reason: '', waivesPacing: false },
    others: ['n2', 'n2~1', 'n3'],
    blamed: [],
    unlinked: [],
    round: 1,
    isBroken: () => false,
    bulkBytesFrom: () => 0,
  };
  const fitness = new LeaderFitness({
    clock: new VirtualClock(),
    meter: new MetricRegistry(),
    logger: silentLogger,
    links,
    quorum: { isLost: false },
    source: { syncs: () => ({ count: 0, durationMs: 0, bytes: 0 }) },
    log: {
      stalledPeers: () => new Set(),
      setStandings: (standings) => {
        penalized = standings.map(({ nodeId }) => nodeId);
      },
    },
  });
  fitness.handleProbe({ nodeId: 'n2', waivesPacing: false, requestedBy: '', ...standing });
  fitness.onRound(0, () => {});
  expect(penalized).toEqual(avoided);
});
