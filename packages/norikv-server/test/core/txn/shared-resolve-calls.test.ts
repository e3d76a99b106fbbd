// Resolves for several groups of one member, through the real codecs.
import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { txnCaller, txnHandler } from '../../../src/adapters/peer/txn-calls.js';
import { resolveGroups, SharedResolveCalls } from '../../../src/core/txn/shared-resolve-calls.js';
import { ByteReader } from '../../../src/domain/codec/byte-reader.js';
import { readText } from '../../../src/domain/codec/byte-text.js';
import { NodeError } from '../../../src/domain/node-error.js';

const RESOLUTIONS = [{ attempt: { home: 9, term: 2, counter: 3 }, index: 4, commits: true }];
const refuse = (code) => Promise.reject(new NodeError(code, 'Refused.'));

/** Returns a function that resolves three groups, and reports the calls and the results after some time. */
const connect = (resolve, sharedCall?) => {
  const clock = new VirtualClock();
  const serve = txnHandler({ resolve, resolveGroups: sharedCall ?? ((all) => resolveGroups({ resolve }, clock, all)) });
  const rpcs = [];
  const call = (_member, _method, body) => {
    rpcs.push(readText(new ByteReader(body)));
    return serve(body);
  };
  const calls = new SharedResolveCalls(txnCaller({ call })('n2'));
  return async (afterMs) => {
    const results = [1, 2, 3].map((group) =>
      calls.resolve(group, RESOLUTIONS).then(
        () => 'ok',
        ({ code }) => code,
      ),
    );
    await new Promise((turn) => setImmediate(turn));
    await clock.advanceAsync(afterMs);
    await new Promise((turn) => setImmediate(turn));
    return { rpcs: rpcs.splice(0), results: await Promise.all(results.map((each) => Promise.race([each, 'pending']))) };
  };
};

test('resolves that arise together share one call, without a delay', async () => {
  const received = [];
  const send = connect(async (...each) => received.push(each));
  expect(await send(0)).toEqual({ rpcs: ['ResolveGroups'], results: ['ok', 'ok', 'ok'] });
  expect(received).toEqual([1, 2, 3].map((group) => [group, RESOLUTIONS]));
});

test('a shared call confirms only the groups that have applied their resolves', async () => {
  const never = new Promise(() => {});
  const stuck = connect(async (group) => group === 2 && never);
  expect(await stuck(600)).toEqual({ rpcs: ['ResolveGroups', 'Resolve'], results: ['ok', 'pending', 'ok'] });
  const moved = connect(async (group) => (group === 1 ? refuse('NOT_LEADER') : group === 2 && never));
  expect((await moved(0)).results).toEqual(['NOT_LEADER', 'pending', 'ok']);
  const lost = connect(
    async () => {},
    () => refuse('UNAVAILABLE'),
  );
  expect((await lost(0)).results).toEqual(new Array(3).fill('UNAVAILABLE'));
});
