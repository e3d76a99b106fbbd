// A snapshot holds the group as it was at capture, whatever has expired since.
import { MemoryFileSystem } from 'nori-io/memory';
import { afterEach, expect, test } from 'vitest';
import { votersOnly } from '../../../src/domain/cluster/group-config.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { ByteWriter } from '../../../src/domain/codec/byte-writer.js';
import { encodeCommands } from '../../../src/domain/kv/command.js';
import type { Version } from '../../../src/domain/kv/version.js';
import { type Fixture, openFixture, utf8 } from '../../core/fixture.js';

const GROUP = asGroupId(7);
const config = votersOnly([1, 2]);

const opened: Fixture[] = [];
afterEach(async () => {
  for (const { store } of opened.splice(0)) await store.close({ flush: false });
});

const open = async (): Promise<Fixture> => {
  const fixture = await openFixture({ fs: new MemoryFileSystem() });
  opened.push(fixture);
  return fixture;
};

/** Applies a put as the log does on every replica. */
const apply = (
  { store }: Fixture,
  index: number,
  timeMs: number,
  key: string,
  { ttlMs = 0, ifVersion }: { readonly ttlMs?: number; readonly ifVersion?: Version } = {},
) => {
  const to = new ByteWriter();
  to.varint(timeMs);
  const put = { kind: 'put', key: utf8(key), value: utf8(`at ${timeMs}`), ttlMs, ifAbsent: false, tag: 0 } as const;
  encodeCommands([{ identity: undefined, operations: [{ ...put, ifVersion }] }], to, 2);
  const [verdict] = store.applier.apply({ group: GROUP, term: 1, index }, to.view());
  store.applier.advance(GROUP, { term: 1, index, config });
  return verdict;
};

test('a snapshot contains keys that expire between its capture and its transfer', async () => {
  const [leader, follower] = [await open(), await open()];
  apply(leader, 1, 1_000, 'lock', { ttlMs: 100 });
  const snapshot = leader.store.snapshots.take(GROUP, { term: 1, index: 1, config });
  const renew = (replica: Fixture) =>
    apply(replica, 2, 1_050, 'lock', { ttlMs: 5_000, ifVersion: { term: 1, index: 1 } });
  expect(renew(leader)).toMatchObject({ status: 'done' });
  apply(leader, 3, 2_000, 'other');
  const staged = await follower.store.snapshots.stage(GROUP, snapshot.read(0));
  await staged.install();
  snapshot.release();
  expect(renew(follower)).toMatchObject({ status: 'done' });
});
