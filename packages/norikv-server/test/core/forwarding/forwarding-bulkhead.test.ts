import { expect, test } from 'vitest';
import { ForwardingBulkhead, type Reservation } from '../../../src/core/forwarding/forwarding-bulkhead.js';
import { asGroupId, type GroupId } from '../../../src/domain/cluster/groups.js';

const MIB = 1024 * 1024;

/** Reserves for the groups in turn until all of them are refused. */
const fill = (budget: ForwardingBulkhead, groups: readonly GroupId[], nodeId: string, bytes: number): Reservation[] => {
  const held: Reservation[] = [];
  for (let before = -1; before < held.length; ) {
    before = held.length;
    for (const group of groups) {
      const reservation = budget.reserve(group, nodeId, bytes);
      if (reservation !== undefined) held.push(reservation);
    }
  }
  return held;
};

test.each([
  [1, 16_384],
  [MIB, 64],
])('a stuck group leaves room for other groups of its leader (requests of %i bytes)', (bytes, limit) => {
  const budget = new ForwardingBulkhead();
  const stuck = fill(budget, [asGroupId(1)], 'n2', bytes);
  expect(stuck).toHaveLength(limit);
  expect(fill(budget, [asGroupId(2)], 'n2', bytes).length).toBeGreaterThan(limit / 4);
});

test("a cluster's only group gets the whole budget", () => {
  const counts = [1, MIB].map((bytes) => fill(new ForwardingBulkhead(true), [asGroupId(1)], 'n2', bytes).length);
  expect(counts).toEqual([49_152, 192]);
});

test('a frozen node leaves room for other nodes, however many groups it leads', () => {
  const budget = new ForwardingBulkhead();
  const groups = Array.from({ length: 300 }, (_, group) => group + 1);
  expect(fill(budget, groups.map(asGroupId), 'n2', MIB).length).toBeLessThanOrEqual(96);
  expect(fill(budget, [asGroupId(301)], 'n3', MIB).length).toBeGreaterThanOrEqual(32);
});

test('requests that move to another node and end give all their room back', () => {
  const budget = new ForwardingBulkhead();
  for (const reservation of fill(budget, [asGroupId(1)], 'n2', MIB)) {
    reservation.moveTo('n3');
    reservation.release();
  }
  for (const nodeId of ['n2', 'n3']) {
    const held = fill(budget, [asGroupId(1)], nodeId, MIB);
    expect(held).toHaveLength(64);
    for (const reservation of held) reservation.release();
  }
});
