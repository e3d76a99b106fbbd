import { systemClock } from 'nori-io';
import { MemoryFileSystem } from 'nori-io/memory';
import { expect, test } from 'vitest';
import { AtomicFile } from '../../../src/adapters/storage/atomic-file.js';
import { WriteFence } from '../../../src/core/backup/write-fence.js';
import { MetaClient } from '../../../src/core/meta/meta-client.js';
import { MetaGroup, type MetaProposal } from '../../../src/core/meta/meta-group.js';
import { decodeCapabilities } from '../../../src/domain/cluster/capabilities.js';
import { encodeMetaCommand, type MetaCommand } from '../../../src/domain/cluster/meta-command.js';
import type { NodeError } from '../../../src/domain/node-error.js';
import type { GroupControl } from '../../../src/ports/group-control.js';
import { silentLogger } from '../../../src/ports/logger.js';
import type { ReplicatedLog } from '../../../src/ports/replicated-log.js';
import { ALONE, locatorOf } from '../fixture.js';

const newFile = async (): Promise<AtomicFile> => {
  const fs = new MemoryFileSystem();
  await fs.mkdir('/store');
  return new AtomicFile(fs, '/store/fence');
};

/** Opens the fence as a starting node does. `refusals` collects what its store is told. */
const open = async (file: AtomicFile) => {
  const fence = await WriteFence.open(file, silentLogger);
  const refusals: (NodeError | undefined)[] = [];
  fence.attach({ refuseWrites: (error) => refusals.push(error), whenAppended: async () => {} });
  return { fence, refusals };
};

test('is in force from the next start until it is lifted', async () => {
  const file = await newFile();
  await (await open(file)).fence.set({ lost: ['db2', 'db3'] });
  const { fence, refusals } = await open(file);
  expect(refusals).toMatchObject([{ code: 'QUORUM_UNAVAILABLE', message: expect.stringContaining('not applied') }]);
  expect(['db1', 'db2', 'db3'].map((id) => fence.excludes(id))).toEqual([false, true, true]);
  await fence.set(undefined);
  expect([refusals.at(-1), fence.excludes('db2'), await file.load()]).toEqual([undefined, false, undefined]);
  expect((await open(file)).refusals).toEqual([]);
});

test('overlapping calls leave memory and disk at the last one', async () => {
  const file = await newFile();
  const { fence } = await open(file);
  await Promise.all([fence.set({ lost: ['db2'] }), fence.set(undefined), fence.set({ lost: ['db3'] })]);
  for (const each of [fence, (await open(file)).fence]) expect(each.refusal).toMatch(/loss of db3\..*--cancel/);
});

test('a fence that cannot be stored is not in force, and can be set again', async () => {
  const fs = new MemoryFileSystem();
  const { fence, refusals } = await open(new AtomicFile(fs, '/store/fence'));
  await expect(fence.set({ lost: ['db2'] })).rejects.toThrow();
  expect([fence.isActive, refusals]).toEqual([false, []]);
  await fs.mkdir('/store');
  await fence.set({ lost: ['db2'] });
  expect(fence.isActive).toBe(true);
});

test('reads format 1, and refuses to start with a newer one', async () => {
  const file = await newFile();
  await file.save(Buffer.from('{"format":1,"lost":["db2"]}'));
  expect((await open(file)).fence.excludes('db2')).toBe(true);
  await file.save(Buffer.from('{"format":2}'));
  await expect(open(file)).rejects.toMatchObject({ code: 'DATA_DIR_NEWER_FORMAT' });
});

test('a fenced meta leader refuses changes of users, also from other nodes, but registers starts', async () => {
  const { fence } = await open(await newFile());
  await fence.set({ lost: ['db2'] });
  const proposed: unknown[] = [];
  const propose = ([proposal]: { context: MetaProposal }[]): void => {
    proposed.push(proposal);
    proposal!.context.resolve({ ok: true });
  };
  const client = new MetaClient({
    clock: systemClock,
    meta: await MetaGroup.open(await newFile(), systemClock),
    leaders: locatorOf(ALONE, undefined, systemClock),
    control: () => ({ leads: true }) as GroupControl,
    log: () => ({ propose }) as unknown as ReplicatedLog,
    calls: undefined,
    fenceError: () => fence.error,
  });
  const change = { kind: 'add', name: 'shop', isAdmin: false, grants: [], tokens: [] } as const;
  const command: MetaCommand = { type: 'change-user', expectedRevision: 0, changeId: 1, change };
  await expect(client.propose(command, 60_000)).rejects.toBe(fence.error);
  await expect(client.handleProposal(encodeMetaCommand(command))).rejects.toBe(fence.error);
  expect(proposed).toEqual([]);
  const node = {
    id: 'db1',
    incarnation: 'a',
    capabilities: decodeCapabilities('0.1.0'),
    gossip: '',
    http: '',
    stores: [],
  };
  expect((await client.propose({ type: 'register', node }, 60_000)).result).toEqual({ ok: true });
});
