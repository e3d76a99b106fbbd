import { Rng } from 'nori-testkit';
import { expect, test } from 'vitest';
import { RangeUnion } from '../../../src/backup/history/logged-deletes.js';

test('a union of ranges has exactly their keys, also with open and shared bounds', () => {
  const rng = new Rng(1);
  const END = 12;
  const boundOf = (at: number): Uint8Array => (at % END === 0 ? Uint8Array.of() : Uint8Array.of(at));
  const keys = Array.from({ length: END - 1 }, (_, at) => at + 1);
  for (let round = 0; round < 300; round++) {
    const union = new RangeUnion();
    const covered = new Set<number>();
    for (let i = 0; i < 5; i++) {
      const start = rng.int(END);
      const end = Math.min(END, start + 1 + rng.int(4));
      union.add({ start: boundOf(start), end: boundOf(end) });
      for (let at = start; at < end; at++) covered.add(at);
      expect(keys.filter((at) => union.has(boundOf(at)))).toEqual(keys.filter((at) => covered.has(at)));
    }
  }
});
