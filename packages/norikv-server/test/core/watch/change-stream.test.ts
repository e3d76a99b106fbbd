import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { ChangeStream } from '../../../src/core/watch/change-stream.js';
import { LiveTail } from '../../../src/core/watch/live-tail.js';
import { ReplicaClient } from '../../../src/core/watch/replica-client.js';
import { ResponseBudget } from '../../../src/core/watch/response-budget.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { NodeError } from '../../../src/domain/node-error.js';
import { NO_RANGES } from '../../../src/domain/watch/key-ranges.js';
import { ALONE, locatorOf } from '../fixture.js';

test('a stream fails with COMPACTED if the last replica that might have its history is removed', async () => {
  const clock = new VirtualClock();
  const group = asGroupId(1);
  const position = { term: 1, index: 5 };
  let hosts = ['leader', 'follower'];
  const removeFollower = async (): Promise<never> => {
    hosts = ['leader'];
    throw new NodeError('UNAVAILABLE', 'No response.');
  };
  const client = new ReplicaClient({
    clock,
    server: {
      appliedIndex: () => 9,
      locate: async (groups) => groups,
      pin: () => {},
      read: async () => [{ group, status: 'missing', position, appliedIndex: 9, entries: [] }],
    },
    peers: { nodeId: 'leader', membersOf: () => hosts },
    routes: { poll: removeFollower, call: () => new Promise(() => {}) },
  });
  const context = {
    tail: new LiveTail(client, locatorOf(ALONE, undefined, clock), clock),
    client,
    budget: new ResponseBudget(clock, 128 * 2 ** 20),
    clock,
  };
  const stream = new ChangeStream(context, { onWake: () => {} }, { ranges: NO_RANGES, groups: [group] }, [position]);
  for (let round = 0; round < 10 && stream.error === undefined; round++) {
    stream.take();
    await clock.advanceAsync(200);
  }
  expect([hosts, stream.error?.code]).toEqual([['leader'], 'COMPACTED']);
});
