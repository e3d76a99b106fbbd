// A model cluster and a real repository, in virtual time.
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, VirtualClock } from 'nori-testkit';
import { expect } from 'vitest';
import { Repository } from '../../../src/backup/repository/repository.js';
import { openWriter } from '../../../src/backup/repository/writer.js';
import { sleep } from '../../../src/core/time/waiting.js';
import type { LogEntry } from '../../../src/ports/backup.js';
import { collect, RecordingStore } from '../repository/archive.js';
import { ModelCluster } from './model-cluster.js';

/** A directory that can be slow, or fail. */
class FaultyStore extends RecordingStore {
  beforeWrite: (name: string) => Promise<void> | void = () => {};
  afterWrite: (name: string) => void = () => {};
  beforeRead: (name: string) => Promise<void> | void = () => {};
  shuffle = (items) => items;

  override async get(name, part) {
    await this.beforeRead(name);
    return super.get(name, part);
  }

  override async *list(prefix) {
    yield* this.shuffle(await collect(super.list(prefix)));
  }

  override async put(name: string, bytes: Uint8Array): Promise<void> {
    await this.beforeWrite(name);
    await super.put(name, bytes);
    await this.afterWrite(name);
  }
}

export const setUp = async (
  groupCount = 6,
  seed = 1,
  store = new FaultyStore(new MemoryFileSystem(), '/backups'),
  writerOptions = {},
) => {
  const clock = new VirtualClock();
  const rng = new Rng(seed);
  /** What each wall clock adds to the virtual time. */
  const skew = { clusterMs: 0, commandMs: 0 };
  const skewed = (name) =>
    new Proxy(clock, { get: (_, key) => (key === 'now' ? () => clock.now() + skew[name] : clock[key].bind(clock)) });
  const cluster = new ModelCluster(skewed('clusterMs'), groupCount);
  const randomBytes = (length: number): Uint8Array => rng.bytes(length);
  const { clusterId } = cluster;
  const holder = { host: 'here', pid: 1, isAlive: () => true };
  const notices: string[] = [];
  const shared = { clusterId, clock: skewed('commandMs'), randomBytes };
  const onNotice = (text) => notices.push(text);
  const open = () => openWriter(store, { ...shared, holder, objectBytes: 64 * 1024, onNotice, ...writerOptions });
  const writer = await open();

  /** Advances time until `work` has settled. */
  const finish = async <T>(work: Promise<T>): Promise<T> => {
    let isSettled = false;
    void Promise.allSettled([work]).then(() => (isSettled = true));
    while (!isSettled) await clock.advanceAsync(100);
    return work;
  };
  const list = async () => (await Repository.open(store)).list();

  /** Checks that a backup is one of the cluster's cuts, byte for byte. */
  const expectWhole = async (id: string): Promise<void> => {
    const reader = await (await Repository.open(store)).read(id, writerOptions.keys);
    const { groups, timeMs } = reader.backup;
    const cut = cluster.cuts.findLast((each) => each.timeMs === timeMs)!;
    expect(new Map(Array.from(groups, ([group, { position }]) => [group, position]))).toEqual(cut.positions);
    for (const [group, { snapshotPosition, position }] of groups) {
      const chunks: Uint8Array[] = [];
      for await (const chunk of reader.snapshot(group)) chunks.push(chunk);
      expect(Buffer.compare(Buffer.concat(chunks), cluster.snapshotAt(group, snapshotPosition.index))).toBe(0);
      const entries: LogEntry[] = [];
      for await (const run of reader.entries([group])) entries.push(...run.entries);
      const expected = cluster.logs.get(group)!.slice(snapshotPosition.index, position.index);
      expect(entries.map(textOf)).toEqual(expected.map(textOf));
    }
  };

  return {
    clock,
    rng,
    cluster,
    store,
    writer,
    options: { source: cluster, writer, ...shared },
    open,
    skew,
    notices,
    finish,
    list,
    expectWhole,
    logEndOf: async (id: string, group: number) =>
      (await (await Repository.open(store)).read(id)).backup.groups.get(group)!.position.index,
    wait: (durationMs: number) => sleep(clock, durationMs),
    sessionCount: () => cluster.nodes.reduce((sum, { sessions }) => sum + sessions.size, 0),
  };
};

const textOf = ({ term, index, data }: LogEntry): string => `${term}.${index} ${Buffer.from(data).toString('latin1')}`;
