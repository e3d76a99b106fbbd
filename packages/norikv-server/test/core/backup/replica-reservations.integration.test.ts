import { crc32c } from 'nori-io';
import { MetricRegistry } from 'nori-observe';
import { renderPrometheus } from 'nori-observe/prometheus';
import { WalStorage } from 'nori-raft/wal-storage';
import { Rng } from 'nori-testkit';
import { afterEach, describe, expect, test, vi } from 'vitest';
import { ReplicaReservations } from '../../../src/core/backup/replica-reservations.js';
import { asGroupId, type GroupId } from '../../../src/domain/cluster/groups.js';
import { type LogEntry, type LogPosition, SESSION_IDLE_MS } from '../../../src/ports/backup.js';
import { silentLogger } from '../../../src/ports/logger.js';
import type { OpenedStore } from '../../../src/wiring/store.js';
import { MIB, StoreCluster } from '../store-cluster.js';

const [A, B] = [asGroupId(1), asGroupId(2)];
const SESSION = 'session';

let cluster: StoreCluster;
let node: OpenedStore;
let reservations: ReplicaReservations;
let metrics: MetricRegistry;

afterEach(async () => {
  reservations.close();
  await cluster.close();
});

const serve = (nodeId: string): void => {
  node = cluster.node(nodeId);
  metrics = new MetricRegistry();
  reservations = new ReplicaReservations({ ...node, clock: cluster.clock, meter: metrics, logger: silentLogger });
};

/** Starts groups that `hosts` replicate, and serves those of the first host. */
const start = async (hosts = ['n1'], groups: readonly GroupId[] = [A, B], running = hosts): Promise<void> => {
  cluster = new StoreCluster(() => hosts);
  await cluster.start(...running);
  serve(hosts[0]!);
  await done(Promise.all(groups.map((group) => node.log.awaitLeader(group))));
  await cluster.pass(100);
};

const done = <T>(work: Promise<T>): Promise<T> => cluster.complete(work);

/** Writes one entry per value, each under its own key. Returns the group's last position on the served node. */
const write = async (group: GroupId, ...values: Uint8Array[]): Promise<LogPosition> => {
  for (const value of values) {
    const key = Uint8Array.of(1, node.history.lastPosition(group)!.index);
    const written = cluster.put(group, value, Number.POSITIVE_INFINITY, key);
    while (written.outcome === 'pending') await cluster.pass(10);
    expect(written.outcome).toBe('written');
  }
  return node.history.lastPosition(group)!;
};

const values = (count: number, bytes = 100): Uint8Array[] => {
  const rng = new Rng(count);
  return Array.from({ length: count }, () => rng.bytes(bytes));
};

const flush = async (opened = node): Promise<void> => {
  await done(opened.store.storage.flush());
  await cluster.pass(1_000);
};

const reserveOne = async (group: GroupId, after: LogPosition | undefined) =>
  (await done(reservations.reserve(SESSION, [{ group, after }])))[0]!;

const reserveSnapshot = async (group: GroupId): Promise<LogPosition> => {
  const result = await reserveOne(group, undefined);
  if (result.kind !== 'snapshot') throw new Error(`No snapshot: ${JSON.stringify(result)}`);
  return result.position;
};

/** The entries, or the reason for the refusal. */
const readLog = async (group: GroupId, afterIndex: number, through: LogPosition) => {
  const slice = (await done(reservations.readLogs(SESSION, [{ group, afterIndex, through }], MIB)))[0]!;
  return slice.kind === 'entries' ? slice.entries : slice.reason;
};

const readAt = (group: GroupId, position: LogPosition, offset: number, bytesMax = MIB) =>
  done(reservations.readSnapshot(SESSION, { group, position, offset, bytesMax }));

const readAll = async (group: GroupId, position: LogPosition, afterRead = async () => {}): Promise<Uint8Array[]> => {
  const chunks: Uint8Array[] = [];
  for (let offset = 0; ; offset += chunks.at(-1)!.length) {
    const chunk = (await readAt(group, position, offset))!;
    if (chunk.length === 0) return chunks;
    chunks.push(chunk);
    await afterRead();
  }
};

/** Installs a snapshot in place of a group on the served node. */
const install = async (group: GroupId, chunks: readonly Uint8Array[]): Promise<void> => {
  async function* source(): AsyncGenerator<Uint8Array> {
    yield* chunks;
  }
  await done(node.log.retire(group));
  await done(node.store.snapshots.stage(group, source()).then((staged) => staged.install()));
};

const temporaryBytes = async (): Promise<number> => {
  const fs = cluster.disk('n1');
  let bytes = 0;
  for (const dir of await fs.readdir('/snapshots')) {
    for (const name of await fs.readdir(`/snapshots/${dir}`)) {
      bytes += (await fs.stat(`/snapshots/${dir}/${name}`))?.sizeBytes ?? 0;
    }
  }
  return bytes;
};

const metric = (name: string): number =>
  Number(
    renderPrometheus(metrics)
      .split('\n')
      .find((line) => line.startsWith(`kv_backup_${name} `))
      ?.split(' ')[1],
  );

describe('logs', () => {
  test('a reservation retains flushed entries until they are read past', async () => {
    await start();
    const after = await write(A, ...values(1));
    const [entry] = (await readLog(A, after.index - 1, after)) as LogEntry[];
    const checksum = crc32c(entry!.data);
    expect(await reserveOne(A, undefined)).toMatchObject({ kind: 'snapshot', position: after, checksum });
    expect(await reserveOne(A, after)).toEqual({ kind: 'log', checksum });
    const through = await write(A, ...values(5));
    await flush();
    const entries = (await readLog(A, after.index, through)) as LogEntry[];
    expect(entries.map(({ index }) => index - after.index)).toEqual([1, 2, 3, 4, 5]);
    expect(Buffer.from(entries[4]!.data).includes(Buffer.from(values(5)[4]!))).toBe(true);
    expect(metric('served_bytes_total{of="log"}')).toBeGreaterThan(600);
    expect(await readLog(A, after.index + 3, through)).toEqual(entries.slice(3));
    await cluster.pass(1_000);
    expect(await readLog(A, after.index + 2, through)).toBe('compacted');
    expect(await readLog(A, after.index + 3, through)).toEqual(entries.slice(3));
  });

  test.each(['snapshot', 'log'])(
    'a %s hold retains three times the limit of the log, until it expires',
    async (kind) => {
      const { open } = WalStorage;
      const small = { keptBytesMax: MIB / 2, segmentBytesMax: MIB / 4 };
      const opening = vi.spyOn(WalStorage, 'open').mockImplementation((options) => open({ ...options, ...small }));
      await start().finally(() => opening.mockRestore());
      const before = await write(A, ...values(1));
      await reserveOne(A, kind === 'log' ? before : undefined);
      for (let round = 0; round < 4; round++) {
        await write(A, ...values(8, MIB / 16));
        await flush();
      }
      expect(await readLog(A, before.index, node.history.lastPosition(A)!)).not.toBe('compacted');
      await cluster.pass(SESSION_IDLE_MS + 3000);
      expect(node.history.termAt(A, before.index + 1)).toBeUndefined();
    },
  );

  test('an idle group continues from its last position after its entries are gone', async () => {
    await start();
    const last = await write(A, ...values(2));
    await flush();
    expect(await reserveOne(A, { ...last, index: last.index - 1 })).toEqual({ kind: 'refused', reason: 'compacted' });
    expect(await reserveOne(A, last)).toEqual({ kind: 'log', checksum: undefined });
    expect(await readLog(A, last.index, last)).toEqual([]);
  });

  test('refuses positions that the log does not contain, and waits for one that is about to arrive', async () => {
    await start();
    const { term, index } = await write(A, ...values(2));
    for (const [group, position, reason] of [
      [A, { term, index: index + 1 }, 'behind'],
      [A, { term: term + 1, index }, 'diverged'],
      [asGroupId(9), { term, index }, 'no-replica'],
    ] as const) {
      expect(await reserveOne(group, position)).toEqual({ kind: 'refused', reason });
      expect(await readLog(group, 1, position)).toBe(reason);
    }
    expect(metric('sessions')).toBe(0);
    cluster.clock.setTimer(300, () => cluster.put(A, values(1)[0]!));
    expect(await readLog(A, index, { term, index: index + 1 })).toHaveLength(1);
  });

  test("returns Raft's own entries without data", async () => {
    await start();
    await done(node.log.control(A)!.add([2], 'learner'));
    const entries = (await readLog(A, 1, node.history.lastPosition(A)!)) as LogEntry[];
    expect(entries.map(({ data }) => data.length)).toEqual([0, 0]);
  });

  test('only the first entry of a response may exceed bytesMax', async () => {
    await start();
    const ranges = [
      { group: A, afterIndex: 2, through: await write(A, ...values(3, 1000)) },
      { group: B, afterIndex: 2, through: await write(B, ...values(3, 1000)) },
    ];
    const counts = async (bytesMax: number): Promise<number[]> =>
      (await done(reservations.readLogs(SESSION, ranges, bytesMax))).map((slice) =>
        slice.kind === 'entries' ? slice.entries.length : -1,
      );
    expect(await counts(1)).toEqual([1, 0]);
    expect(await counts(3500)).toEqual([3, 0]);
    expect(await counts(4500)).toEqual([3, 1]);
    expect(await counts(2 ** 40)).toEqual([3, 3]);
  });

  test('a replica without a quorum serves its uncommitted tail, which a leader may still replace', async () => {
    await start(['n1', 'n2', 'n3'], [A]);
    const applied = await write(A, ...values(1));
    for (const other of ['n2', 'n3']) cluster.network.disconnect('n1', other);
    cluster.put(A, values(1)[0]!);
    await cluster.pass(5_000);
    const last = { term: applied.term, index: applied.index + 1 };
    expect(reservations.replicas()).toMatchObject([
      { group: A, isLeader: false, isVoter: true, appliedIndex: applied.index, last },
    ]);
    expect(await reserveSnapshot(A)).toEqual(applied);
    expect(await readLog(A, applied.index, last)).toMatchObject([last]);
    expect(await readLog(A, applied.index, { ...last, term: last.term + 1 })).toBe('behind');
  });
});

describe('snapshots', () => {
  test('has the keys as of the reservation, with few temporary files at any time', async () => {
    await start();
    const written = values(36, MIB - 100);
    const last = await write(A, ...written);
    const position = await reserveSnapshot(A);
    expect(position).toEqual(last);
    await write(A, ...values(1));
    expect(await temporaryBytes()).toBe(0);
    let temporaryBytesMax = 0;
    const chunks = await readAll(A, position, async () => {
      temporaryBytesMax = Math.max(temporaryBytesMax, await temporaryBytes());
    });
    expect(temporaryBytesMax).toBeGreaterThan(0);
    expect(temporaryBytesMax).toBeLessThan(28 * MIB);
    expect(await temporaryBytes()).toBe(0);
    expect(metric('served_bytes_total{of="snapshot"}')).toBe(chunks.reduce((sum, { length }) => sum + length, 0));
    await install(A, chunks);
    const valueAt = (index: number) => node.store.storage.get(A, Uint8Array.of(1, index))?.value;
    expect(written.every((value, i) => Buffer.compare(value, valueAt(2 + i)!) === 0)).toBe(true);
    expect(valueAt(last.index)).toBeUndefined();
  });

  test('a retried read returns the same bytes, also while the first is running and at the end', async () => {
    await start();
    await write(A, ...values(10));
    const position = await reserveSnapshot(A);
    const [first, retry] = await Promise.all([readAt(A, position, 0, 700), readAt(A, position, 0, 700)]);
    expect(first).toHaveLength(700);
    expect(retry).toEqual(first);
    await expect(readAt(A, position, 701)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
    const rest = (await readAt(A, position, 700))!;
    expect(await readAt(A, position, 700)).toEqual(rest);
    await expect(readAt(A, position, 0)).rejects.toMatchObject({ code: 'INVALID_ARGUMENT' });
    for (let i = 0; i < 2; i++) expect(await readAt(A, position, 700 + rest.length)).toHaveLength(0);
    expect(await readAt(A, { ...position, index: position.index + 1 }, 0)).toBeUndefined();
  });

  test('a replica that has applied nothing has an empty snapshot at the start of its log', async () => {
    await start(['n1', 'n2', 'n3'], [A], ['n1']);
    expect(reservations.replicas()).toMatchObject([{ group: A, isVoter: true, appliedIndex: 1 }]);
    const position = await reserveSnapshot(A);
    expect(position).toEqual({ term: 1, index: 1 });
    await install(A, await readAll(A, position));
    expect(node.store.position(A)).toMatchObject(position);
  });

  test('many snapshots take one flush and no other sync, and only 16 are read at a time', async () => {
    const groups = Array.from({ length: 17 }, (_, i) => asGroupId(i + 1));
    await start(['n1'], groups);
    await write(A, ...values(1));
    const synced: string[] = [];
    cluster.disk('n1').onOperation = ({ kind, path }) => void (kind === 'datasync' && synced.push(path));
    const requests = groups.map((group) => ({ group, after: undefined }));
    const positions = (await done(reservations.reserve(SESSION, requests))).map((result) =>
      result.kind === 'snapshot' ? result.position : { term: 0, index: 0 },
    );
    const reads = groups.slice(0, 16).map((group, i) => ({ group, position: positions[i]!, offset: 0, bytesMax: MIB }));
    const reading = Promise.all(reads.map((read) => reservations.readSnapshot(SESSION, read)));
    cluster.put(B, values(1)[0]!);
    expect((await done(reading)).every((bytes) => bytes!.length > 0)).toBe(true);
    expect(synced.filter((path) => path.endsWith('.sst'))).toEqual([expect.stringMatching(/^\/tables/)]);
    await expect(readAt(groups[16]!, positions[16]!, 0)).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
    await reservations.closeSnapshots(SESSION, [A]);
    expect(await readAt(A, positions[0]!, 0)).toBeUndefined();
    expect(await readAt(groups[16]!, positions[16]!, 0)).toBeDefined();
  });

  test('a failed export is reported, and a new hold succeeds', async () => {
    await start();
    await write(A, ...values(1));
    await flush();
    const position = await reserveSnapshot(A);
    await cluster.pass(100);
    cluster.disk('n1').inject({ on: 'write', code: 'IO_NO_SPACE' });
    await expect(readAt(A, position, 0)).rejects.toMatchObject({ code: 'UNAVAILABLE' });
    expect(await readAt(A, position, 0)).toBeUndefined();
    expect(await readAll(A, await reserveSnapshot(A))).toHaveLength(1);
  });
});

describe('sessions', () => {
  const endings: Record<string, () => Promise<unknown>> = {
    'it is released': () => reservations.release(SESSION),
    'it is idle': () => cluster.pass(SESSION_IDLE_MS),
    'the node stops': async () => reservations.close(),
    'the replica is removed': () => done(node.log.retire(A)),
    'the disk is full': async () => {
      const fault = cluster.disk('n1').inject({ on: 'write', code: 'IO_NO_SPACE', times: Number.POSITIVE_INFINITY });
      cluster.put(B, values(1)[0]!);
      await cluster.pass(1_100);
      await expect(reserveSnapshot(B)).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
      fault.remove();
    },
  };

  test.each(Object.keys(endings))('a session loses its snapshot and its pin when %s', async (ending) => {
    await start();
    await write(A, ...values(3));
    const position = await reserveSnapshot(A);
    await readAt(A, position, 0, 200);
    const through = await write(A, ...values(3));
    await flush();
    expect([metric('sessions'), (await temporaryBytes()) > 0]).toEqual([1, true]);
    await endings[ending]!();
    await cluster.pass(2_000);
    expect([metric('sessions'), await temporaryBytes()]).toEqual([0, 0]);
    expect(node.history.termAt(A, through.index - 1)).toBeUndefined();
    const read = await readAt(A, position, 200).catch((error) => error.code);
    expect(read).toBe(ending === 'the node stops' ? 'UNAVAILABLE' : undefined);
  });

  test('a snapshot is dropped when a Raft snapshot replaces the replica', async () => {
    await start(['n1', 'n2', 'n3'], [A]);
    await write(A, ...values(1));
    serve('n3');
    const position = await reserveSnapshot(A);
    for (const other of ['n1', 'n2']) cluster.network.disconnect('n3', other);
    // The missing log is so much larger than the one key that the leader sends a snapshot.
    for (const value of values(14, MIB - 100)) {
      cluster.put(A, value);
      await cluster.pass(300);
    }
    await flush(cluster.node('n1'));
    for (const other of ['n1', 'n2']) cluster.network.reconnect('n3', other);
    await cluster.pass(5_000);
    expect(node.store.position(A)!.index).toBeGreaterThanOrEqual(position.index + 14);
    expect(await readAt(A, position, 0)).toBeUndefined();
    expect(metric('sessions')).toBe(0);
  });

  test('renewing keeps a session, and their number is limited', async () => {
    await start(['n1'], [A]);
    const requests = [{ group: A, after: await write(A) }];
    for (let i = 0; i < 32; i++) await done(reservations.reserve(`s${i}`, requests));
    await expect(reservations.reserve(SESSION, requests)).rejects.toMatchObject({ code: 'RESOURCE_EXHAUSTED' });
    await cluster.pass(SESSION_IDLE_MS / 2);
    await reservations.renew('s7');
    await cluster.pass(SESSION_IDLE_MS / 2 + 2_000);
    expect(metric('sessions')).toBe(1);
  });

  test('rejects invalid arguments without changing any hold', async () => {
    await start();
    const position = await reserveSnapshot(A);
    const request = { group: A, after: position };
    const range = { group: A, afterIndex: 1, through: position };
    const read = { group: A, position, offset: 0, bytesMax: MIB };
    const calls = [
      ...['', 'x'.repeat(129)].map((session) => reservations.reserve(session, [request])),
      ...[0, 1025, 1.5, 1].map((group) =>
        reservations.reserve(SESSION, [request, { ...request, group: asGroupId(group) }]),
      ),
      ...[-1, 0.5, Number.NaN, 2 ** 53].flatMap((bad) => [
        reservations.reserve(SESSION, [{ group: A, after: { term: 1, index: bad } }]),
        reservations.readLogs(SESSION, [{ ...range, afterIndex: bad }], MIB),
        reservations.readLogs(SESSION, [{ ...range, through: { term: bad, index: 2 } }], MIB),
        reservations.readLogs(SESSION, [range], bad),
        reservations.readSnapshot(SESSION, { ...read, offset: bad }),
        reservations.readSnapshot(SESSION, { ...read, bytesMax: bad }),
        reservations.closeSnapshots(SESSION, [A, asGroupId(bad)]),
      ]),
      reservations.readLogs(SESSION, [{ ...range, afterIndex: position.index + 1 }], MIB),
    ];
    const codes = await Promise.all(calls.map((call) => call.catch((error) => error.code)));
    expect(new Set(codes)).toEqual(new Set(['INVALID_ARGUMENT']));
    expect(await readAll(A, position)).toHaveLength(1);
  });
});
