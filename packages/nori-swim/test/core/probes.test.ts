import { describe, expect, test } from 'vitest';
import { addressOf, events, Harness, messages, ofType, receivers, record, sends } from '../helpers/core-harness.js';

describe('a probe', () => {
  test('ends with a direct ack and records the round-trip time', () => {
    const node = new Harness(['b']);
    const ping = node.untilPing('b');
    node.nowMs += 7;
    const ack = { type: 'ack', seq: ping.seq, from: 'b', boot: 100, incarnation: 1, via: '' } as const;
    expect(node.packet('b', ack)).toContainEqual({ type: 'probed', result: 'direct', rttMs: expect.closeTo(7, 3) });
    const [b] = node.core.view(node.nowMs).others;
    expect(b).toMatchObject({ state: 'alive', udp: 'reachable', tcp: 'unknown' });
    expect(messages(node.run(400))).toEqual([]);
  });

  test("is not ended by an ack to a ping of this node's previous process", () => {
    const { seq } = new Harness(['b'], {}, { boot: 499 }).untilPing('b');
    const node = new Harness(['b']);
    node.untilPing('b');
    const actions = node.packet('b', { type: 'ack', seq, from: 'b', boot: 100, incarnation: 1, via: '' });
    expect(actions.filter(({ type }) => type === 'probed')).toEqual([]);
  });

  test('tries three indirect probers and TCP after the timeout, then suspects at the end of the interval', () => {
    const node = new Harness(['b', 'c', 'd', 'e', 'f']);
    const { seq } = node.untilPing('b');
    const asked = node.run(250);
    expect(receivers(asked, 'ping-request')).toHaveLength(3);
    const [request] = ofType(asked, 'ping-request');
    expect(request).toMatchObject({ seq, target: 'b', address: addressOf('b'), waitMs: 200, from: 'a' });
    expect(receivers(asked, 'ping-request')).not.toContain(addressOf('b'));
    expect(asked).toContainEqual(expect.objectContaining({ type: 'request', to: addressOf('b'), timeoutMs: 237.5 }));
    const [first, second] = receivers(asked, 'ping-request').map((to) =>
      String.fromCharCode(Number(/\.(\d+):/.exec(to)![1])),
    );
    node.run(200);
    node.packet(first!, { type: 'nack', seq, from: first! });
    node.packet(second!, { type: 'nack', seq, from: second! });
    const [suspect] = events(node.run(50));
    expect(suspect).toMatchObject({
      type: 'suspect',
      by: 'a',
      helpers: 3,
      nacks: 2,
      member: { id: 'b', suspectedBy: ['a'] },
    });
    expect(suspect).toMatchObject({ evidence: { timeoutMs: 250, tcp: 'no-answer' } });
    const evidence = suspect?.type === 'suspect' ? suspect.evidence : undefined;
    expect(evidence?.helpers).toHaveLength(3);
    expect(evidence?.helpers).toContainEqual({ id: first, answer: 'nack' });
    expect(evidence?.helpers.filter(({ answer }) => answer === 'silent')).toHaveLength(1);
    // One indirect prober did not respond either.
    expect(node.core.localHealth).toBe(1);
  });

  test('succeeds indirectly and counts a missed direct ack', () => {
    const node = new Harness(['b', 'c']);
    for (let misses = 0; misses < 3; misses++) {
      const { seq } = node.untilPing('b');
      node.run(250);
      node.packet('c', { type: 'ack', seq, from: 'b', boot: 100, incarnation: 1, via: 'c' });
    }
    const seen = events(node.actions).filter(({ type }) => type === 'reachability');
    expect(seen).toMatchObject([
      { path: 'udp', now: 'unreachable', member: { id: 'b', udp: 'unreachable', state: 'alive' } },
    ]);
    const { seq } = node.untilPing('b');
    node.packet('b', { type: 'ack', seq, from: 'b', boot: 100, incarnation: 1, via: '' });
    expect(events(node.actions).at(-1)).toMatchObject({ type: 'reachability', path: 'udp', now: 'reachable' });
  });

  test('succeeds over TCP alone', () => {
    const node = new Harness(['b', 'c']);
    const { seq } = node.untilPing('b');
    const request = node.run(250).find(({ type }) => type === 'request');
    const exchange = request?.type === 'request' ? request.exchange : -1;
    const actions = node.step({
      type: 'reply',
      exchange,
      message: { type: 'ack', seq, from: 'b', boot: 100, incarnation: 1, via: '' },
    });
    expect(actions).toContainEqual({ type: 'probed', result: 'tcp' });
    expect(node.core.entry('b')).toMatchObject({ state: 'alive', tcp: 'reachable' });
  });

  test('records a TCP failure', () => {
    const node = new Harness(['b', 'c']);
    node.untilPing('b');
    const request = node.run(250).find(({ type }) => type === 'request');
    const exchange = request?.type === 'request' ? request.exchange : -1;
    const noticed = node.step({ type: 'no-reply', exchange, reason: 'failed' });
    expect(events(noticed)).toMatchObject([{ type: 'reachability', path: 'tcp', now: 'unreachable' }]);
  });

  test('ignores an ack from another member or for another probe', () => {
    const node = new Harness(['b', 'c']);
    const { seq } = node.untilPing('b');
    node.packet('c', { type: 'ack', seq, from: 'c', boot: 100, incarnation: 1, via: '' });
    node.packet('b', { type: 'ack', seq: seq + 1, from: 'b', boot: 100, incarnation: 1, via: '' });
    node.run(600);
    expect(node.state('b')).toBe('suspect');
  });

  test('prefers indirect probers in different zones', () => {
    const others = [
      record('b'),
      ...['c', 'd', 'e', 'f'].map((id) => record(id, { zone: 'x' })),
      record('g', { zone: 'y' }),
    ];
    const zones = [];
    for (let i = 0; i < 10; i++) {
      const node = new Harness(others, { indirectProbes: 2 }, { zone: 'x' });
      for (let skipped = 0; skipped < i; skipped++) node.run(1);
      node.untilPing('b');
      zones.push(receivers(node.run(250), 'ping-request').includes(addressOf('g')));
    }
    expect(zones).not.toContain(false);
  });
});

test('every member is probed within 2(n - 1) - 1 periods, and each once a round', () => {
  const ids = ['b', 'c', 'd', 'e', 'f', 'g'];
  const node = new Harness(ids);
  const probed = ofType(node.runAnswering(60_000), 'ping').map(({ target }) => target);
  expect(probed.length).toBeGreaterThan(110);
  for (let i = 0; i + ids.length <= probed.length; i += ids.length) {
    expect([...probed.slice(i, i + ids.length)].sort()).toEqual(ids);
  }
  for (let i = 0; i + 2 * ids.length - 1 <= probed.length; i++) {
    expect(new Set(probed.slice(i, i + 2 * ids.length - 1)).size).toBe(ids.length);
  }
});

test('local health stretches interval and timeout up to eightfold, and recovers with each ack', () => {
  const node = new Harness(['b']);
  node.run(40_000);
  // Without indirect probers, each failed probe lowers the local health.
  expect(node.core.localHealth).toBeGreaterThan(0);
  const slow = new Harness(['b', 'c'], { suspicionMult: 100 });
  slow.run(16_000);
  expect(slow.core.localHealth).toBe(7);
  const pings = ofType(slow.run(24_000), 'ping').length;
  expect(pings).toBe(24_000 / (8 * 500));
  slow.runAnswering(40_000);
  expect(slow.core.localHealth).toBe(0);
});

test('event loop lag lowers the local health', () => {
  const node = new Harness(['b']);
  node.step({ type: 'loop-delay', delayMs: 100 });
  expect(node.core.localHealth).toBe(0);
  node.step({ type: 'loop-delay', delayMs: 130 });
  expect(node.core.localHealth).toBe(1);
  node.step({ type: 'loop-delay', delayMs: 5_000 });
  expect(node.core.localHealth).toBe(3);
});

describe('a paused node', () => {
  test('discards its probe and immediately repeats it', () => {
    const node = new Harness(['b', 'c', 'd']);
    const { target } = node.untilPing('c');
    node.nowMs += 3_000;
    const woken = node.step({ type: 'tick' });
    expect(events(woken)).toMatchObject([{ type: 'paused' }]);
    expect(ofType(woken, 'ping').map((ping) => ping.target)).toEqual([target]);
    expect(node.state('c')).toBe('alive');
    expect(node.core.localHealth).toBe(1);
  });

  test('restarts all suspicion timeouts', () => {
    const node = new Harness(['b', 'c']);
    node.packet('c', { type: 'suspect', id: 'b', incarnation: 1, from: 'c', helpers: 0, nacks: 0 });
    node.nowMs += 30_000;
    node.step({ type: 'tick' });
    expect(node.state('b')).toBe('suspect');
    expect(node.core.entry('b')?.suspicion?.deadlineMs).toBe(42_000);
  });

  test('would declare a member dead without pause detection', () => {
    const node = new Harness(['b', 'c'], { pauseDetection: false });
    node.packet('c', { type: 'suspect', id: 'b', incarnation: 1, from: 'c', helpers: 0, nacks: 0 });
    node.nowMs += 30_000;
    node.step({ type: 'tick' });
    expect(node.state('b')).toBe('dead');
  });

  test('a shortened suspicion is not mistaken for a pause', () => {
    const node = new Harness(['b', 'c', 'd', 'e']);
    const accuse = (from: string) =>
      node.packet(from, { type: 'suspect', id: 'b', incarnation: 1, from, helpers: 0, nacks: 0 });
    accuse('c');
    node.runAnswering(5_000, ['b']);
    accuse('d');
    accuse('e');
    node.runAnswering(1_000, ['b']);
    expect(node.state('b')).toBe('dead');
    expect(events(node.actions).filter(({ type }) => type === 'paused')).toEqual([]);
  });
});

describe('an indirect prober', () => {
  const request = {
    type: 'ping-request',
    seq: 77,
    target: 'b',
    address: addressOf('b'),
    boot: 100,
    incarnation: 1,
    waitMs: 200,
    from: 'c',
  } as const;

  test('pings with its own sequence number and relays the ack', () => {
    const node = new Harness([]);
    const [ping] = sends(node.packet('c', request));
    expect(ping).toMatchObject({ to: addressOf('b'), messages: [{ type: 'ping', target: 'b', from: 'a' }] });
    const [message] = ping!.messages;
    const seq = message?.type === 'ping' ? message.seq : -1;
    expect(seq).not.toBe(77);
    const [handed] = sends(node.packet('b', { type: 'ack', seq, from: 'b', boot: 100, incarnation: 1, via: '' }));
    expect(handed).toMatchObject({ to: addressOf('c'), messages: [{ type: 'ack', seq: 77, from: 'b', via: 'a' }] });
    expect(ofType(node.run(1_000), 'nack')).toEqual([]);
  });

  test('sends a nack in time, and still relays a late ack', () => {
    const node = new Harness([]);
    const [ping] = ofType(node.packet('c', request), 'ping');
    expect(ofType(node.run(199), 'nack')).toEqual([]);
    expect(sends(node.run(2))).toMatchObject([
      { to: addressOf('c'), messages: [{ type: 'nack', seq: 77, from: 'a' }] },
    ]);
    node.nowMs += 50;
    expect(
      ofType(node.packet('b', { type: 'ack', seq: ping!.seq, from: 'b', boot: 100, incarnation: 1, via: '' }), 'ack'),
    ).toHaveLength(1);
  });

  test('runs at most 512 probes at a time', () => {
    const node = new Harness([]);
    for (let i = 0; i < 600; i++) node.packet('c', { ...request, seq: i });
    expect(node.actions.filter(({ type }) => type === 'ignored')).toHaveLength(88);
    node.run(1_000);
    expect(sends(node.packet('c', request))).toHaveLength(1);
  });
});

test('a ping for another ID is ignored', () => {
  const node = new Harness(['b']);
  const ping = { type: 'ping', seq: 1, target: 'z', boot: 1, incarnation: 1, from: 'b' } as const;
  expect(node.packet('b', ping)).toEqual([{ type: 'ignored', reason: 'misdirected' }]);
});

test('a ping from an unknown node is acked and triggers a push-pull', () => {
  const node = new Harness(['b']);
  const actions = node.packet('z', { type: 'ping', seq: 9, target: 'a', boot: 500, incarnation: 1, from: 'z' });
  expect(ofType(actions, 'ack')).toMatchObject([{ seq: 9, from: 'a', boot: 500, incarnation: 1 }]);
  expect(actions).toContainEqual(expect.objectContaining({ type: 'request', to: addressOf('z') }));
});
