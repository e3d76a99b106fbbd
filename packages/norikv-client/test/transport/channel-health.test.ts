import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { ChannelHealth, TICK_MS } from '../../src/transport/channel-health.js';

const watched = (handshakeMs = 0) => {
  const probes: ((isReady: boolean) => void)[] = [];
  const connection = { receivedMs: 0, checkHealth: () => new Promise<boolean>((resolve) => probes.push(resolve)) };
  const health = new ChannelHealth(new VirtualClock());
  health.attach(connection, handshakeMs);
  const pass = (ms: number, inFlightBytes = 100): void => {
    for (let passed = 0; passed < ms; passed += TICK_MS) health.tick(inFlightBytes);
  };
  const respond = async (isReady: boolean): Promise<void> => probes.at(-1)!(isReady);
  return { health, connection, probes, pass, respond };
};

test('an idle connection, or one that receives data, is not probed', () => {
  const { health, connection, probes, pass } = watched();
  expect(health.tick(0)).toBe(false);
  pass(5000, 0);
  for (let chunk = 0; chunk < 100; chunk++) {
    connection.receivedMs++;
    pass(200);
  }
  expect(probes).toEqual([]);
});

test('a slow node that responds to probes is neither frozen nor avoided', async () => {
  const { health, probes, pass, respond } = watched();
  for (let round = 1; round <= 10; round++) {
    pass(600);
    expect([probes.length, health.isFrozen, health.isAvoided]).toEqual([round, false, false]);
    await respond(true);
  }
});

test('a silent node is frozen until it responds, and avoided until it is ready a second later', async () => {
  const { health, probes, pass, respond } = watched();
  pass(700);
  expect(health.isFrozen).toBe(true);
  pass(5000, 0);
  expect([probes.length, health.isFrozen]).toEqual([1, true]);
  await respond(true);
  for (const isReady of [false, true]) {
    pass(1000, 0);
    expect([health.isFrozen, health.isAvoided]).toEqual([false, true]);
    await respond(isReady);
  }
  expect([probes.length, health.isAvoided, health.tick(0)]).toEqual([3, false, false]);
});

test.each([
  ['a distant node', 1000, 100],
  ['a large upload', 0, 500_000],
])('%s gets more time', (_, handshakeMs, bytes) => {
  const { health, pass } = watched(handshakeMs);
  pass(4000, bytes);
  expect(health.isFrozen).toBe(false);
  pass(1000, bytes);
  expect(health.isFrozen).toBe(true);
});
