// The runtime invariant checks detect deliberately broken state.
import { expect, test } from 'vitest';
import { MemoryStorage } from '../../src/core/memory-storage.js';
import { Progress } from '../../src/core/progress.js';
import { ReplicaLog } from '../../src/core/replica-log.js';

/** A log with three entries after the initial configuration. The first of them is committed. */
const logOfThree = (): ReplicaLog => {
  const log = new ReplicaLog(new MemoryStorage({ voters: [1] }), 1000);
  log.append([2, 3, 4].map((index) => ({ term: 1, index, type: 'normal', data: new Uint8Array(1) })));
  log.commitTo(2);
  return log;
};

test('applying an uncommitted entry is detected', () => {
  const log = logOfThree();
  log.appliedTo(2, 0);
  expect(() => log.appliedTo(3, 0)).toThrow('applied <= committed <= last (3, 2, 4)');
});

test('a decreasing applied index is detected', () => {
  const log = logOfThree();
  log.appliedTo(2, 0);
  expect(() => log.appliedTo(1, 0)).toThrow('the applied index never goes back (2, 1)');
});

test('a gap in the entries to apply is detected', () => {
  const log = logOfThree();
  log.commitTo(4);
  expect(() => log.acceptApplying(log.nextCommitted(true).slice(1), true)).toThrow('handed out without a gap');
});

test('resending acknowledged entries is detected', () => {
  const progress = new Progress(2, 5, 5, false, { appendsMax: 1, bytesMax: 1 });
  expect(() => progress.sentEntries(1, 1)).toThrow('match < next (6, 5)');
});
