import { expect, test } from 'vitest';
import { announceLeaderships, locateLeaders } from '../../../src/core/leaders/leader-messages.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';

const group = asGroupId(3);

test('a search and an announcement have the released methods and bytes', async () => {
  const sent = [];
  const found = [];
  const calls = {
    reachable: () => ['n2'],
    call: async (_, method, body) => {
      sent.push({ method, body: [...body] });
      // Group 3 in term 5, with a log that ends at index 300.
      return Uint8Array.of(1, 3, 5, 0xac, 2);
    },
  };
  await locateLeaders(calls, 'n2', [group], (led) => found.push(...led));
  await announceLeaderships(calls, 'n2', [{ group, term: 5 }]);
  expect(found).toEqual([{ group, term: 5 }]);
  expect(sent).toEqual([
    { method: 11, body: [0, 1, 3] },
    { method: 26, body: [1, 3, 5, 0] },
  ]);
});
