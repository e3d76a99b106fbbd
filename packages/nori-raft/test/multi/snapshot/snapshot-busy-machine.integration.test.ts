// A follower that needs a snapshot of a state machine that is never idle.
import type { Entry } from 'nori-raft';
import { expect, test } from 'vitest';
import { bytes, type ListMachine, MultiCluster, outcomeOf } from '../cluster.js';

/** Each apply takes 10 ms. */
function slowDown(c: MultiCluster, machine: ListMachine): void {
  const apply = machine.apply.bind(machine);
  machine.apply = async (entries: readonly Entry[]) => {
    await new Promise<void>((resolve) => c.clock.setTimer(10, resolve));
    return apply(entries);
  };
}

test("a snapshot is sent although the leader's state machine is always applying", async () => {
  const c = await MultiCluster.start();
  await c.run(500);
  const leader = c.node(1);
  for (const peer of ['n1', 'n2']) c.network.disconnect('n3', peer);
  for (let i = 0; i < 50; i++) await c.settled(leader.group(0).propose(bytes(`${i}`)));
  await c.run(2500);
  for (const number of [1, 2]) c.node(number).machine(0).flush();
  await c.run(1000);
  expect(leader.group(0).status().firstIndex).toBeGreaterThan(50);

  slowDown(c, leader.machine(0));
  for (const peer of ['n1', 'n2']) c.network.reconnect('n3', peer);
  for (let i = 0; i < 10_000; i++) {
    outcomeOf(leader.group(0).propose(bytes('y')));
    await c.run(2);
  }
  expect(leader.group(0).role).toBe('leader');
  expect(c.node(3).machine(0).installs).toBe(1);
  await c.close();
});
