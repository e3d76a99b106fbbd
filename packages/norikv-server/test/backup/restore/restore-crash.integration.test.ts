// Interrupts a restore at each of its file operations.
import { encryptedFileSystem, IoError } from 'nori-io';
import { KeyStreamRecorder, MemoryFileSystem } from 'nori-io/memory';
import { Rng, seedFromEnv } from 'nori-testkit';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { AtomicFile } from '../../../src/adapters/storage/atomic-file.js';
import { openDataDir } from '../../../src/adapters/storage/data-dir.js';
import { asGroupId } from '../../../src/domain/cluster/groups.js';
import { KEY_A } from '../../encryption-keys.js';
import { DATA_DIR, openRestored, restore, SourceGroups } from './source-groups.js';

const SEED = seedFromEnv();
let source: SourceGroups;

beforeAll(async () => {
  source = await SourceGroups.open(2);
  for (let i = 0; i < 12; i++) {
    await source.put(`key ${i}`, 'value');
    if (i === 7) for (const group of [1, 2]) await source.snapshot(asGroupId(group));
  }
});
afterAll(() => source.storage.close());

/** What a starting node finds. */
const stateOf = async (fs): Promise<'blank' | 'interrupted' | 'complete'> => {
  try {
    const { identity, lock } = await openDataDir({ fs, dir: DATA_DIR, nodeId: 'n1', nowMs: 0 });
    await lock.release();
    return identity === undefined ? 'blank' : 'complete';
  } catch (error) {
    expect(error).toMatchObject({ code: 'DATA_DIR_FOREIGN', message: expect.stringContaining('was interrupted') });
    return 'interrupted';
  }
};

describe.each([
  [2, false],
  [3, false],
  [2, true],
  [3, true],
])('a restore of 2 groups as %i (encrypted: %s)', (groupCount, isEncrypted) => {
  const recorder = new KeyStreamRecorder();
  const keyed = (fs) => (isEncrypted ? encryptedFileSystem(recorder.wrap(fs), KEY_A) : fs);
  const run = (fs: MemoryFileSystem) => restore(keyed(fs), source.reader(), { groupCount });

  const expectComplete = async (disk: MemoryFileSystem, context: string): Promise<void> => {
    const fs = keyed(disk);
    expect([recorder.violations, recorder.bytes > 0]).toEqual([[], isEncrypted]);
    expect(await stateOf(fs), context).toBe('complete');
    expect(await fs.readdir(`${DATA_DIR}/store-0`), context).toEqual(['last-backup', 'meta', 'raft', 'tables']);
    expect(await new AtomicFile(fs, `${DATA_DIR}/store-0/meta`).load(), context).toBeDefined();
    await using restored = await openRestored(fs);
    expect([restored.machines.size, Object.keys(restored.rows()).length], context).toEqual([groupCount, 12]);
  };

  test('is complete or can be repeated after a kill or a power failure, even during the repetition', async () => {
    const rng = new Rng(SEED);
    const first = new MemoryFileSystem();
    let killed!: MemoryFileSystem;
    const beforeCommit = async () => {
      killed = first.kill();
    };
    await restore(keyed(first), source.reader(), { groupCount, beforeCommit });

    const states = new Set<string>();
    const found: [string, MemoryFileSystem][] = [];
    const fs = killed;
    fs.onOperation = ({ kind, path }) => {
      found.push([`NORI_SEED=${SEED}, before ${kind} ${path}`, rng.chance(0.25) ? fs.kill() : fs.crash(rng)]);
    };
    await run(fs);
    fs.onOperation = undefined;
    await expectComplete(fs.crash(rng), `NORI_SEED=${SEED}, after the restore`);
    for (const [context, each] of found) {
      const state = await stateOf(keyed(each));
      states.add(state);
      // Repeating all of them would take several seconds.
      if (state !== 'complete' && rng.chance(0.7)) continue;
      if (state !== 'complete') await run(each);
      await expectComplete(each, context);
    }
    expect([...states].sort()).toEqual(['blank', 'complete', 'interrupted']);
  });

  test.each([
    ['the disk fills', 'IO_NO_SPACE'],
    ['one operation fails', 'IO_FAILED'],
  ] as const)('succeeds or leaves nothing if %s at any point', async (_, code) => {
    const healthy = new MemoryFileSystem();
    await run(healthy);
    let failures = 0;
    for (let at = 0; at < healthy.stats().mutations; at++) {
      const fs = new MemoryFileSystem();
      await fs.mkdir(DATA_DIR);
      fs.onOperation = ({ index, kind, path }) => {
        const fails = code === 'IO_FAILED' ? index === at : index >= at && ['create', 'write', 'mkdir'].includes(kind);
        if (fails && kind !== 'unlock') throw new IoError(code, `Cannot ${kind} ${path}`, { path });
      };
      const error = await run(fs).then(
        () => undefined,
        (failure: unknown) => failure,
      );
      fs.onOperation = undefined;
      if (error === undefined) await expectComplete(fs, `operation ${at}`);
      else {
        failures++;
        expect(error, `operation ${at}`).toMatchObject({ code: 'RESTORE_FAILED' });
        expect(await fs.readdir(DATA_DIR), `operation ${at}`).toEqual([]);
      }
    }
    expect(failures).toBeGreaterThan(30);
  });
});
