// The space that a dry run reports for a regrouping, against the disk of a real restore.
import { systemClock as clock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { workersOf } from '../../../src/backup/restore/initial-cluster.js';
import { measureShare } from '../../../src/backup/restore/measure-share.js';
import { Share } from '../../../src/backup/restore/share.js';
import { nodesOf, operation, planOf, relatedValue, restore, SourceGroups } from './source-groups.js';

const KEYS = 6000;
const SIX = 'n1,n2,n3,n4,n5,n6';
const ordered = (i) => `order:${1e6 + i}`;
const tagged = (i) => `{shop}:${1e6 + i}`;
const DEFAULTS = { from: 1, to: 24, members: 'n1', keyAt: ordered, isInLog: false, compression: 'lz4', backup: 'lz4' };

test.each([
  ['related values', {}],
  ['a compressed backup on a node without compression', { compression: 'none' }],
  ['a backup without compression', { compression: 'none', backup: undefined }],
  ['a number of groups that is no multiple', { from: 2, to: 25, members: SIX }],
  ['one hash tag in a snapshot', { members: SIX, keyAt: tagged, compression: 'none', backup: undefined }],
  ['one hash tag in the log', { members: SIX, keyAt: tagged, isInLog: true, compression: 'none', backup: undefined }],
])('a regrouping of %s fits into the measured space, which is not excessive', async (_, change) => {
  const { from, to, members, keyAt, isInLog, compression, backup } = { ...DEFAULTS, ...change };
  await using source = await SourceGroups.open(from, backup);
  const all = Array.from({ length: KEYS }, (_each, i) => operation(keyAt(i), relatedValue(i)));
  for (const group of new Set(all.map(({ key }) => source.router.groupOf(key)))) {
    const own = all.filter(({ key }) => source.router.groupOf(key) === group);
    while (own.length > 0) await source.write({ operations: own.splice(0, 500), identity: undefined });
    if (!isInLog) await source.snapshot(group);
  }
  const reader = source.reader();
  const plan = await planOf(reader, { groupCount: to, members: nodesOf(members) });
  const measured = [];
  for (const member of plan.members) {
    const share = new Share(reader.backup, plan, workersOf(member));
    const size = await measureShare({ reader, share, groupCount: to, compression, clock });
    measured.push({ nodeId: member.id, share, size, bytes: size.snapshotBytes + size.logBytes });
  }
  const { nodeId, share, size, bytes } = measured.toSorted((a, b) => b.bytes - a.bytes)[0];
  const fs = new MemoryFileSystem({ capacityBytes: share.neededBytesFor(size) });
  const report = await restore(fs, reader, { plan, nodeId, compression });
  expect(bytes / report.bytes).toSatisfy((ratio) => ratio >= 0.99 && ratio < 1.2);
});
