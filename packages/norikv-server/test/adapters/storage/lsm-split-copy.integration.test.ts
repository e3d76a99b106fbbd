// The copy of a split against a model, while the first tree is written, flushed and read slowly.
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import { noopMeter } from 'nori-observe';
import { Rng, seedFromEnv, VirtualClock } from 'nori-testkit';
import { expect, onTestFinished, test } from 'vitest';
import { COPY_HOOKS } from '../../../src/adapters/storage/lsm-split-copy.js';
import { LsmStorage } from '../../../src/adapters/storage/lsm-storage.js';
import { splitFiles } from '../../../src/adapters/storage/split-files.js';
import { sleep } from '../../../src/core/time/waiting.js';
import { groupIdAt } from '../../../src/domain/cluster/groups.js';
import { ONLY_GROUP } from '../../../src/domain/cluster/split-state.js';
import { text, utf8 } from '../../core/fixture.js';

const GROUPS = [0, 1, 2].map(groupIdAt);
const STATES = GROUPS.map((group) => [group, Uint8Array.of(group)] as const);
const KEYS = 120;
/** Few of them fill a slice, so that the keys need several ranges. Only the first bytes differ. */
const VALUE_BYTES = 128 * 1024;
const LABEL_BYTES = 8;

const groupOf = (key: Uint8Array) => GROUPS[key.at(-1) % GROUPS.length];

/** @param taskMs how long each task of the kind `slow` takes in the second tree */
const open = async (rng: Rng, taskMs = 0, slow = 'compact') => {
  const [fs, clock] = [new MemoryFileSystem(), new VirtualClock()];
  const openTree = (on: MemoryFileSystem, dir: string): Promise<LsmStorage> => {
    const sizes = { memtableBytes: 4 * 2 ** 20, blockCacheBytes: 0, diskReads: 'async', compression: 'lz4' };
    const inline = inlineExecutor(on);
    const run = (task) =>
      taskMs > 0 && task.kind === slow && task.dir.includes('/split/')
        ? sleep(clock, taskMs).then(() => inline.run(task))
        : inline.run(task);
    const options = { ...sizes, fs: on, clock, meter: noopMeter, executor: { ...inline, run }, paceBackground: false };
    return LsmStorage.open({ ...options, dir: `/store-0/${dir}`, snapshotsDir: '/snapshots' }, COPY_HOOKS);
  };
  const settle = async <T>(promise: Promise<T>): Promise<T> => {
    let isSettled = false;
    void Promise.allSettled([promise]).then(() => {
      isSettled = true;
    });
    while (!isSettled) await clock.advanceAsync(5);
    return promise;
  };
  const source = await settle(openTree(fs, 'tables'));
  onTestFinished(() => settle(source.close()));
  /** By key: its group, value, version and expiry. */
  const model = new Map<string, string>();
  const value = new Uint8Array(VALUE_BYTES);
  let index = 0;
  const write = (number: number, isDelete = false): void => {
    // A key may be the prefix of the next one, which continues with a zero byte.
    const name = `${String(number >> 1).padStart(3, '0')}${number % 2 === 0 ? '' : '\0'}`;
    const [key, label, expiresAtMs] = [utf8(name), String(++index).padStart(LABEL_BYTES), rng.pick([0, 0, index])];
    value.set(utf8(label));
    if (isDelete) source.stageDelete(ONLY_GROUP, key);
    else
      source.stagePut(
        ONLY_GROUP,
        key,
        value.subarray(0, index > KEYS ? LABEL_BYTES : undefined),
        1,
        index,
        expiresAtMs,
      );
    if (isDelete) model.delete(name);
    else model.set(name, `${groupOf(key)} ${label} ${index} ${expiresAtMs}`);
    // The caller of a storage reuses its buffers.
    key.fill(0);
  };
  const contentOf = async (tree: LsmStorage): Promise<Map<string, string>> => {
    const found = new Map<string, string>();
    const cursor = tree.cursor();
    for (const group of GROUPS) {
      for (cursor.seek(group, undefined); ; cursor.next()) {
        for (; cursor.isSuspended; cursor.resume()) await cursor.pendingRead;
        if (!cursor.valid) break;
        const { value, index, expiresAtMs } = cursor.entry();
        found.set(text(cursor.key()), `${group} ${text(value.subarray(0, LABEL_BYTES))} ${index} ${expiresAtMs}`);
      }
    }
    cursor.close();
    return found;
  };
  const files = splitFiles({ fs, clock, random: () => 0.5, dir: '', dataDir: undefined }, source);
  return { fs, clock, source, model, files, write, settle, openTree, contentOf };
};

test('the stored copy equals the first tree, whatever is written while its ranges are read (rule 23)', async () => {
  const first = seedFromEnv();
  let ranges = 0;
  for (let seed = first; seed < first + 4; seed++) {
    const rng = new Rng(seed);
    const { fs, clock, source, model, files, write, settle, openTree, contentOf } = await open(rng);
    for (let number = 0; number < KEYS; number++) {
      write(number);
      source.commit();
      await settle(source.whenWritable());
    }
    fs.onRead = () => new Promise((resolve) => clock.setTimer(rng.next() * 5, resolve));
    const copy = await settle(files.openCopy(groupOf));
    const written: number[] = [];
    const copying = (async () => {
      for (; !copy.isComplete; ranges++) {
        await copy.advance();
        // No cursor is open between two ranges.
        for (const number of written.splice(0)) if (number % 2 === 0) write(number, rng.chance(0.8));
        source.commit();
      }
    })();
    const writeSome = (): void => {
      for (let left = rng.range(1, 2); left > 0; left--) {
        written.push(rng.int(KEYS + 8));
        write(written.at(-1), rng.chance(0.4));
      }
      source.commit();
    };
    while (!copy.isComplete) {
      if (rng.chance(0.4)) writeSome();
      if (rng.chance(0.005)) void source.flush();
      await Promise.race([clock.advanceAsync(3), copying]);
    }
    for (let left = 5; left > 0; left--) writeSome();
    await settle(copy.store(STATES));
    const stored = await settle(openTree(fs.crash(rng), 'split/tables'));
    expect(await settle(contentOf(stored)), `NORI_SEED=${seed}`).toEqual(model);
    expect([...stored.appliedStates()]).toEqual(STATES);
    await settle(Promise.all([copy.close(), stored.close()]));
  }
  expect(ranges).toBeGreaterThanOrEqual(8);
});

test('a copy that has missed a write cannot be stored, and the first tree goes on', async () => {
  const { source, model, files, write, settle, contentOf } = await open(new Rng(1));
  const openSecond = source.openSecond.bind(source);
  let target: LsmStorage;
  source.openSecond = async (...args) => {
    target = await openSecond(...args);
    return target;
  };
  const copy = await settle(files.openCopy(groupOf));
  await settle(copy.advance());
  const failure = new Error('Injected failure');
  target.commit = () => {
    delete target.commit;
    throw failure;
  };
  for (const number of [0, 1]) {
    write(number);
    source.commit();
  }
  await expect(settle(copy.store(STATES))).rejects.toBe(failure);
  expect(await contentOf(source)).toEqual(model);
  await settle(copy.close());
});

/** Starts a copy of 128 MiB whose compactions are slow. `append` puts the next key, as soon as writes may proceed. */
const openSlowCopy = async () => {
  const { clock, source, files, settle } = await open(new Rng(1), 1000);
  const value = new Uint8Array(VALUE_BYTES);
  let keys = 0;
  const append = async (bytes = VALUE_BYTES) => {
    while (source.stalled) await source.whenWritable();
    source.stagePut(ONLY_GROUP, utf8(String(++keys).padStart(6, '0')), value.subarray(0, bytes), 1, keys, 0);
    source.commit();
    return keys;
  };
  while (keys < 1024) await settle(append());
  const copy = await settle(files.openCopy(groupOf));
  onTestFinished(() => settle(copy.close()));
  const isCopied = async (write: () => Promise<boolean>) => {
    let isWriting = true;
    const copying = async () => {
      while (isWriting && !copy.isComplete) await copy.advance();
    };
    const writing = async () => {
      while (isWriting && !copy.isComplete) isWriting = await write();
    };
    await settle(Promise.all([copying(), writing()]));
    return copy.isComplete;
  };
  return { clock, source, append, isCopied };
};

test('a writer of rising keys that is faster than the second tree is slowed until the copy ends', async () => {
  const { clock, append, isCopied } = await openSlowCopy();
  expect(await isCopied(() => sleep(clock, 2).then(async () => (await append()) < 3000))).toBe(true);
});

test('a slow writer is not held up by the backlog of the second tree', async () => {
  const { clock, source, append, isCopied } = await openSlowCopy();
  const staysWritable = async () => {
    await append(LABEL_BYTES);
    await sleep(clock, 2);
    return !source.stalled;
  };
  expect(await isCopied(staysWritable)).toBe(true);
});

test('whenWritable waits for the second tree too, if the stall of the first one ends earlier', async () => {
  const { source, files, settle } = await open(new Rng(1), 1000, 'flush');
  const copy = await settle(files.openCopy(groupOf));
  onTestFinished(() => settle(copy.close()));
  await settle(copy.advance());
  for (let index = 1; index <= 3; index++) {
    source.stagePut(ONLY_GROUP, utf8('key'), new Uint8Array(4 * 2 ** 20), 1, index, 0);
    source.commit();
  }
  expect(copy.isStalled).toBe(true);
  await settle(source.whenWritable());
  expect(source.stalled).toBe(false);
});
