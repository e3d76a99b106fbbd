import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { encodeJson, PeerFacts } from '../../../src/core/health/peer-facts.js';

const pair = () => {
  const clock = new VirtualClock();
  const link = { sinceMs: 0, calls: 0 };
  const memberOf = (id, other) => {
    const call = async (_to, _method, body) => {
      link.calls++;
      const { peers, facts } = members[other];
      peers.onCall(id, JSON.parse(new TextDecoder().decode(body)), facts);
      return encodeJson(facts);
    };
    const links = () => new Map([[other, clock.monotonic() - link.sinceMs]]);
    return { facts: { ready: true, findings: [] }, peers: new PeerFacts({ clock, calls: () => ({ call }), links }) };
  };
  const members = { a: memberOf('a', 'b'), b: memberOf('b', 'a') };
  const seconds = async (count) => {
    for (let left = count; left > 0; left--) {
      for (const { peers, facts } of Object.values(members)) peers.exchange(facts);
      await clock.advanceAsync(1000);
    }
  };
  return { ...members, clock, link, seconds, seen: () => members.a.peers.current().get('b') };
};

test('a change reaches the peer with the next sample, changing figures less often, and a calm pair sends nothing', async () => {
  const { b, link, seconds, seen } = pair();
  await seconds(3);
  link.calls = 0;
  await seconds(20);
  expect(link.calls).toBe(0);
  for (let bytes = 1; bytes <= 8; bytes++) {
    b.facts = { ...b.facts, behind: [{ peer: 'c', bytes }] };
    await seconds(1);
    expect(seen().behind[0].bytes).toBe(bytes < 5 ? 1 : 5);
  }
  expect(link.calls).toBe(2);
});

test('the facts of a peer do not speak for its next connection (rule 35)', async () => {
  const { clock, link, seconds, seen } = pair();
  await seconds(3);
  link.sinceMs = clock.monotonic();
  expect(seen()).toBeUndefined();
  await seconds(1);
  expect(seen()).toMatchObject({ ready: true });
});

test('facts that a poll has seen are corrected if they have passed by the next sample (rule 35)', async () => {
  const { a, b, seconds, seen } = pair();
  await seconds(3);
  b.facts = { ...b.facts, ready: false };
  await a.peers.request('b', 0);
  expect(seen().ready).toBe(false);
  b.facts = { ...b.facts, ready: true };
  await seconds(1);
  expect(seen().ready).toBe(true);
});

test('a peer of 0.8.0, which sends nothing by itself, is asked with every sample', async () => {
  const { a, b, clock, seen } = pair();
  for (const ready of [true, false, true]) {
    b.facts = { ready, problems: [] };
    a.peers.exchange(a.facts);
    await clock.advanceAsync(1000);
    expect(seen()).toMatchObject({ ready, findings: [] });
  }
});

test('facts that arrive late do not replace newer ones (rule 35)', () => {
  const { a, seen } = pair();
  for (const uptimeMs of [2, 1]) a.peers.onCall('b', { facts: { uptimeMs, findings: [] } }, a.facts);
  expect(seen().uptimeMs).toBe(2);
});
