// Automatic repair of corrupt tables, on real nodes in this process.
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { nodeFileSystem, systemClock } from 'nori-io';
import { eventually } from 'nori-testkit';
import { Credentials } from 'norikv-client';
import { afterAll, afterEach, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { recover } from '../../src/backup/recover/recover.js';
import { DirectoryStore } from '../../src/backup/stores/directory-store.js';
import { takeBackup } from '../../src/backup/take/take-backup.js';
import { withBackupSource } from '../../src/cli/backup/remote-source.js';
import { openSystemWriter } from '../../src/cli/backup/writer.js';
import { asGroupId } from '../../src/domain/cluster/groups.js';
import { NodeError } from '../../src/domain/node-error.js';
import { decodeRepairStep, type RepairStep } from '../../src/domain/peer-calls/repair-step.js';
import { PEER_METHOD } from '../../src/ports/peer-calls.js';
import { DamagedCluster, type DamagedNode, type StoredKey, WAIT } from './damaged-nodes.js';

vi.setConfig({ testTimeout: 120_000, hookTimeout: 120_000 });

const collect = async <T>(items: AsyncIterable<T>): Promise<T[]> => {
  const all: T[] = [];
  for await (const item of items) all.push(item);
  return all;
};
const pathOf = ({ key }: { readonly key: string }): string => `/kv/${encodeURIComponent(key)}`;
const noIntactReplica = ({ group }: StoredKey) => ({
  code: 'CORRUPTION',
  message: expect.stringMatching(new RegExp(`Raft group ${group} is corrupt, .*\\.sst.*norikv restore`)),
});

/** Runs `before` ahead of each repair call of a node, which may delay or fail the call. */
const intercept = (node: DamagedNode, before: (step: RepairStep, to: string) => unknown): void => {
  const calls = node.parts.cluster.calls!;
  const call = calls.call.bind(calls);
  vi.spyOn(calls, 'call').mockImplementation(async (to, method, body, timeoutMs) => {
    if (method === PEER_METHOD.repair) await before(decodeRepairStep(body), to);
    return call(to, method, body, timeoutMs);
  });
};

/** Holds back a node's reads of a snapshot until `open` is called. `reached` resolves with the source. */
const gateReads = (node: DamagedNode) => {
  let open!: () => void;
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  const reached = new Promise<string>((resolve) =>
    intercept(node, ({ kind }, to) => {
      if (kind !== 'read') return undefined;
      resolve(to);
      return opened;
    }),
  );
  return { reached, open };
};

/** Corrupts a key on a node, and has the node find that. */
const damage = async (node: DamagedNode, stored: StoredKey): Promise<void> => {
  await node.flip(stored);
  expect(() => node.read(stored)).toThrow();
};

afterEach(() => void vi.restoreAllMocks());

describe('three nodes', () => {
  const cluster = new DamagedCluster();
  beforeAll(() => cluster.start(3));
  afterAll(() => cluster.close());

  const scanned = async ({ key, value }: StoredKey, options: Parameters<typeof cluster.client.scan>[0]) =>
    expect(
      (await collect(cluster.client.scan(options))).find((entry) => Buffer.from(entry.key).toString() === key),
    ).toMatchObject({ value });
  const restScan = async (node: DamagedNode, { key }: StoredKey, query: string): Promise<void> => {
    const response = await node.fetch(`/kv/?limit=1000&${query}`);
    expect([response.status, await response.text()]).toEqual([200, expect.stringContaining(key)]);
  };

  /** `nodes` has the leader first. A request that deletes the key resolves with null. */
  type Request = (stored: StoredKey, nodes: DamagedNode[]) => Promise<unknown>;
  const get =
    (consistency: 'lease' | 'linearizable' | 'stale_ok'): Request =>
    async ({ key, value }) =>
      expect(await cluster.client.get(key, { consistency })).toMatchObject({ value });
  const restGet =
    (at: number, query: string): Request =>
    async (stored, nodes) => {
      const response = await nodes[at]!.fetch(pathOf(stored) + query);
      expect(new Uint8Array(await response.arrayBuffer())).toEqual(stored.value);
    };
  const sdkDelete: Request = async ({ key }) => {
    expect(await cluster.client.delete(key)).toMatchObject({ deleted: true });
    return null;
  };

  test.each<[string, 'leader' | 'follower', Request]>([
    ['a lease get', 'leader', get('lease')],
    ['a linearizable get', 'leader', get('linearizable')],
    ['a stale get', 'leader', get('stale_ok')],
    ['a forwarded REST get', 'leader', restGet(1, '')],
    ['a stale REST get', 'follower', restGet(1, '?consistency=stale_ok')],
    ['a delete', 'leader', sdkDelete],
    ['a delete', 'follower', sdkDelete],
    [
      'a delete on a slow disk',
      'leader',
      (stored, nodes) => {
        vi.spyOn(nodes[0]!.store.storage, 'hasSlowReads', 'get').mockReturnValue(true);
        return sdkDelete(stored, nodes);
      },
    ],
    [
      'a REST delete without an idempotency key',
      'leader',
      async (stored, [leader]) => {
        expect((await leader!.fetch(pathOf(stored), { method: 'DELETE' })).status).toBe(200);
        return null;
      },
    ],
    [
      'a conditional Connect put',
      'leader',
      async ({ key }, [leader]) => {
        const body = JSON.stringify({ key: btoa(key), value: btoa('new'), ifAbsent: true });
        const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body };
        const response = await fetch(`http://${leader!.running!.rpcAddress}/norikv.v1.Kv/Put`, init);
        expect(await response.json()).toMatchObject({ code: 'already_exists' });
      },
    ],
    [
      'an atomic batch',
      'leader',
      async ({ key }) => {
        const put = { type: 'put', key: `${key}2`, value: 'x' } as const;
        await cluster.client.batch([put, { type: 'delete', key }], { atomic: true });
        return null;
      },
    ],
    ['a scan', 'leader', (stored) => scanned(stored, {})],
    [
      'a REST scan in pages',
      'leader',
      async ({ key }, [leader]) => {
        const pages: unknown[] = [];
        // A snapshot would be lost with the replica.
        for (let path: string | undefined = '/kv/?limit=2&snapshot=false'; path !== undefined;) {
          const response: Response = await leader!.fetch(path);
          expect(response.status).toBe(200);
          const page = (await response.json()) as { readonly next?: string };
          pages.push(page);
          path = page.next;
        }
        expect(JSON.stringify(pages).split(`"key":"${key}"`)).toHaveLength(2);
      },
    ],
    ['a scan of a hash tag', 'leader', (stored) => scanned(stored, { prefix: stored.key })],
    ['a REST scan', 'leader', (stored, [leader]) => restScan(leader!, stored, '')],
    ['a REST scan with follower reads', 'follower', (stored, [, follower]) => restScan(follower!, stored, '')],
    ['a stale REST scan', 'follower', (stored, [, follower]) => restScan(follower!, stored, 'consistency=stale_ok')],
    [
      'a part of a REST scan',
      'leader',
      (stored, [, follower]) => {
        vi.spyOn(follower!.store.storage, 'exceedsCache', 'get').mockReturnValue(true);
        return restScan(follower!, stored, '');
      },
    ],
  ])('%s that finds corruption on the %s succeeds, and the replica is rebuilt', async (_, role, request) => {
    const [stored] = (await cluster.store(1)) as [StoredKey];
    const nodes = await cluster.byRole(stored.group);
    const node = nodes[role === 'leader' ? 0 : 1]!;
    const { repaired } = node.repair;
    await node.flip(stored);
    const expected = (await request(stored, nodes)) === null ? undefined : stored.value;
    await cluster.healed(() => {
      // If the leadership has moved meanwhile, this read is the one that finds the corruption.
      expect(node.read(stored)).toEqual(expected);
      expect(node.repair.repaired).toBeGreaterThan(repaired);
    });
  });

  test('while a replica is copied, it neither leads nor serves stale reads, and writes go on', async () => {
    const [stored, intact] = (await cluster.store(2, 2)) as [StoredKey, StoredKey];
    const [node] = (await cluster.byRole(stored.group)) as [DamagedNode];
    const gate = gateReads(node);
    node.log.lines.length = 0;
    await damage(node, stored);
    await gate.reached;
    await eventually(() => expect(node.store.leads(stored.group)).toBe(false), WAIT);
    expect(node.repair.damaged).toContainEqual({
      ...{ group: stored.group, file: expect.stringMatching(/\.sst$/) },
      ...{ state: 'repairing', reason: '' },
    });
    expect(await (await node.fetch('/metrics')).text()).toMatch(/norikv_damaged_replicas{state="repairing"} [1-3]/);
    await cluster.client.put(intact.key, 'newer');
    // The paused replica still has the older value.
    expect(await (await node.fetch(`${pathOf(intact)}?consistency=stale_ok`)).text()).toBe('newer');
    const page = await node.fetch(`/kv/?consistency=stale_ok&prefix=${encodeURIComponent(intact.key)}`);
    expect((await page.text()).length).toBeLessThan(1_000);

    gate.open();
    await cluster.healed(() => expect(node.read(intact)).toEqual(new TextEncoder().encode('newer')));
    expect(node.read(stored)).toEqual(stored.value);
    expect(node.log.lines.filter((line) => line.includes(`replica of Raft group ${stored.group}`))).toEqual([
      expect.stringMatching(/^error: .* is damaged. Table /),
      expect.stringMatching(/^info: Rebuilt .* from node n\d$/),
    ]);
  });

  test('two replicas of a group, and all nodes in different groups, are rebuilt', async () => {
    const keys = await cluster.store(1, 1, 1, 2, 2, 2, 3, 3, 3);
    const [n1, n2, n3] = cluster.nodes as [DamagedNode, DamagedNode, DamagedNode];
    const sorted = keys.toSorted((a, b) => a.group - b.group || (a.key < b.key ? -1 : 1));
    // The middle key of each group, whose block has no key of another group.
    const flips = [
      [n1, 1],
      [n2, 1],
      [n2, 4],
      [n3, 7],
    ] as const;
    for (const [node, at] of flips) await node.flip(sorted[at]!);
    await cluster.healed(() => {
      for (const node of cluster.nodes) for (const stored of keys) expect(node.read(stored)).toEqual(stored.value);
    });
  });

  test('a source that finds corruption of its own during the export is replaced by another', async () => {
    const [stored] = (await cluster.store(3)) as [StoredKey];
    const [leader, node, other] = (await cluster.byRole(stored.group)) as [DamagedNode, DamagedNode, DamagedNode];
    await other.flip(stored);
    await damage(node, stored);
    await cluster.healed(() => {
      for (const each of [leader, node, other]) expect(each.read(stored)).toEqual(stored.value);
    });
  });

  test('a replica keeps applying while its sources refuse, and resumes after a failed copy', async () => {
    const [stored] = (await cluster.store(1)) as [StoredKey];
    const [node] = cluster.nodes as [DamagedNode];
    let fault: 'refused' | 'lost' | undefined = 'refused';
    intercept(node, ({ kind }) => {
      if (fault === 'refused') throw new NodeError('UNAVAILABLE', 'The node is starting.');
      if (fault !== 'lost' || kind !== 'read') return;
      fault = 'refused';
      throw new NodeError('UNAVAILABLE', 'The connection ended.');
    });
    const applies = async (): Promise<void> => {
      const fresh = { ...cluster.newKey(stored.group), value: Uint8Array.of(1) };
      await cluster.client.put(fresh.key, fresh.value);
      await eventually(() => expect(node.read(fresh)).toEqual(fresh.value), WAIT);
    };
    await damage(node, stored);
    const waiting = { state: 'waiting', reason: expect.stringContaining('node n2 does not respond') };
    await eventually(() => expect(node.repair.damaged[0]).toMatchObject(waiting), WAIT);
    await applies();
    fault = 'lost';
    await eventually(
      () => expect(node.log.lines.join()).toMatch(/the copy from node n\d failed .The connection ended/),
      WAIT,
    );
    await applies();
    fault = undefined;
    await cluster.healed(() => expect(node.read(stored)).toEqual(stored.value));
  });

  test('a node whose storage stalls behind a corrupt table hands over, and no write fails', async () => {
    const [node] = cluster.nodes as [DamagedNode];
    const { store } = node;
    intercept(node, () => Promise.reject(new NodeError('UNAVAILABLE', 'The connection ended.')));
    const stored = await cluster.stall(node);
    const writes = [1, 2, 3].map((each) => node.fetch(pathOf(cluster.newKey(each)), { method: 'PUT', body: 'x' }));
    expect((await Promise.all(writes)).map(({ status }) => status)).toEqual([200, 200, 200]);
    await eventually(() => expect([...store.activeGroups()].filter((each) => store.leads(each))).toEqual([]), WAIT);
    expect(store.storage.isStalledByDamage).toBe(true);
    vi.restoreAllMocks();
    await cluster.healed(() => expect([store.storage.stalled, node.read(stored)]).toEqual([false, stored.value]));
  });

  test('writes to other groups go on while a replica is installed after a failed compaction', async () => {
    const [stored] = (await cluster.store(1)) as [StoredKey];
    const [node] = (await cluster.byRole(asGroupId(3))) as [DamagedNode];
    const gate = gateReads(node);
    const failures = /^norikv_lsm_compaction_failures_total (\d+)/m;
    const failureCount = async () => Number(failures.exec(await (await node.fetch('/metrics')).text())![1]);
    const before = await failureCount();
    await node.flip(stored);
    while ((await failureCount()) === before) {
      await Promise.all([1, 1, 1].map((group) => cluster.client.put(cluster.newKey(group).key, stored.value)));
      // The compaction can fail at any moment. The repair then pauses the replica until the gate opens.
      await node.store.reads.followerBarrier(stored.group).catch(() => {});
      await node.store.storage.flush();
    }
    await gate.reached;
    let isHealed = false;
    const write = async (): Promise<void> => {
      while (!isHealed) await cluster.client.put(cluster.newKey(3).key, 'x');
    };
    const writers = Promise.all(Array.from({ length: 4 }, write));
    node.log.lines.length = 0;
    gate.open();
    const healed = cluster.healed(() => expect(node.read(stored)).toEqual(stored.value));
    await Promise.all([writers, healed.finally(() => (isHealed = true))]);
    expect(node.log.lines.join()).not.toContain('blocks compaction');
  });

  test('a node that stops during a copy is repaired after its restart', async () => {
    const [stored] = (await cluster.store(2)) as [StoredKey];
    const node = cluster.nodes[2]!;
    const gate = gateReads(node);
    await damage(node, stored);
    await gate.reached;
    await node.stop();
    gate.open();
    await node.start();
    await cluster.healed(() => expect(node.read(stored)).toEqual(stored.value));
  });

  test('if every replica is corrupt, only the affected requests fail, until one file is put back', async () => {
    const [stored, elsewhere] = (await cluster.store(2, 3)) as [StoredKey, StoredKey];
    for (const node of cluster.nodes) await node.flip(stored);
    const { client } = cluster;
    await expect(client.delete(stored.key)).rejects.toMatchObject(noIntactReplica(stored));
    await eventually(() => {
      for (const { repair } of cluster.nodes) expect(repair.damaged[0]).toMatchObject({ state: 'no_copy' });
    }, WAIT);
    await expect(client.get(stored.key)).rejects.toMatchObject(noIntactReplica(stored));
    await expect(client.get(stored.key, { consistency: 'stale_ok' })).rejects.toMatchObject(noIntactReplica(stored));
    await expect(collect(client.scan())).rejects.toMatchObject(noIntactReplica(stored));
    const fresh = cluster.newKey(stored.group);
    await client.put(fresh.key, 'new');
    expect(await client.getString(fresh.key)).toBe('new');
    expect(await client.get(elsewhere.key)).toMatchObject({ value: elsewhere.value });

    const [node] = cluster.nodes as [DamagedNode];
    await node.stop();
    await node.flip(stored);
    await node.start();
    await cluster.healed(() => {
      for (const each of cluster.nodes) expect(each.read(stored)).toEqual(stored.value);
    });
  });

  test('on slow disks, a delete that halts every replica fails, and the group resumes with a good file', async () => {
    const [stored, intact] = (await cluster.store(2, 2)) as [StoredKey, StoredKey];
    for (const node of cluster.nodes) {
      vi.spyOn(node.store.storage, 'hasSlowReads', 'get').mockReturnValue(true);
      await node.flip(stored);
    }
    const { client } = cluster;
    // The entry is committed, so the SDK cannot tell whether it will be applied.
    const unknown = { code: 'OUTCOME_UNKNOWN', message: noIntactReplica(stored).message };
    await expect(client.delete(stored.key)).rejects.toMatchObject(unknown);
    await expect(client.get(intact.key)).rejects.toMatchObject(noIntactReplica(stored));
    await expect(collect(client.scan())).rejects.toMatchObject(noIntactReplica(stored));
    await client.put(cluster.newKey(1).key, 'x');

    const [node] = cluster.nodes as [DamagedNode];
    await node.stop();
    await node.start();
    await node.stop();
    await node.flip(stored);
    await node.start();
    await cluster.healed(() => {
      for (const each of cluster.nodes)
        expect([each.read(stored), each.read(intact)]).toEqual([undefined, intact.value]);
    });
  });

  test('a backup and a recovery take the snapshot of an intact replica', async () => {
    const [first, second] = (await cluster.store(1, 3)) as [StoredKey, StoredKey];
    const [n1, n2, n3] = cluster.nodes as [DamagedNode, DamagedNode, DamagedNode];
    for (const node of [n1, n2]) intercept(node, () => Promise.reject(new NodeError('UNAVAILABLE', 'No route.')));
    // One is known, and the export finds the other.
    await damage(n1, first);
    await n2.flip(second);
    const { endpoints } = cluster;
    const credentials = async () => new Credentials({ endpoints, tls: false, token: '' });
    const session = { endpoints: endpoints.slice(0, 1), output: 'plain', timeoutMs: 30_000, credentials } as const;
    const { clusterId } = n1.parts.cluster;
    const optionsFor = async (name: string) => {
      const writer = await openSystemWriter(new DirectoryStore(nodeFileSystem, join(cluster.dir, name)), clusterId);
      onTestFinished(() => writer.close());
      return { writer, clock: systemClock, randomBytes };
    };
    const [forBackup, forRecovery] = [await optionsFor('backup'), await optionsFor('recovery')];
    const { backup } = await withBackupSource(session, (source) => takeBackup({ ...forBackup, source, clusterId }));
    expect(backup.groups.size).toBe(3);

    // Two survivors of three keep their quorum. The surveys report a lost one, so that the recovery proceeds.
    await n3.stop();
    const recovery = await eventually(
      () =>
        withBackupSource(session, (source) => {
          const nodeOf = source.node.bind(source);
          vi.spyOn(source, 'node').mockImplementation((nodeId) => {
            const survey = async () => ({ ...(await nodeOf(nodeId).survey()), metaVoters: ['n3'] });
            return { ...nodeOf(nodeId), survey };
          });
          return recover({ ...forRecovery, source, lost: ['n3'], allowEmpty: false });
        }),
      WAIT,
    );
    expect(recovery.backup.groups.size).toBe(3);
  });
});

test('a single node whose storage is stalled behind corrupt tables refuses writes, and restarts', async () => {
  const cluster = new DamagedCluster();
  onTestFinished(() => cluster.close());
  await cluster.start(1);
  const [node] = cluster.nodes as [DamagedNode];
  const [intact] = (await cluster.store(2)) as [StoredKey];
  const stored = await cluster.stall(node);
  await node.stop();
  await node.start();
  await expect(cluster.client.put(intact.key, 'x')).rejects.toMatchObject(noIntactReplica(stored));
  expect(await cluster.client.get(intact.key)).toMatchObject({ value: intact.value });
  expect(node.failure).toBeUndefined();
});

test('a single node serves its intact keys across restarts, and all of them once the file is put back', async () => {
  const cluster = new DamagedCluster();
  onTestFinished(() => cluster.close());
  await cluster.start(1);
  const { client } = cluster;
  const [node] = cluster.nodes as [DamagedNode];
  const [stored] = (await cluster.store(1)) as [StoredKey];
  const [intact] = (await cluster.store(1)) as [StoredKey];
  await node.flip(stored);
  for (let starts = 0; starts < 2; starts++) {
    await expect(client.delete(stored.key)).rejects.toMatchObject(noIntactReplica(stored));
    await expect(client.get(stored.key)).rejects.toMatchObject(noIntactReplica(stored));
    await expect(collect(client.scan())).rejects.toMatchObject(noIntactReplica(stored));
    expect(await client.get(intact.key)).toMatchObject({ value: intact.value });
    expect(node.repair.damaged).toMatchObject([{ group: stored.group, state: 'no_copy' }]);
    await node.stop();
    if (starts === 1) await node.flip(stored);
    await node.start();
  }
  expect(await client.get(stored.key)).toMatchObject({ value: stored.value });
  expect([node.failure, node.repair.damaged]).toEqual([undefined, []]);

  await node.stop();
  const tables = join(node.dir, 'store-0/tables');
  const manifest = readdirSync(tables).find((name) => name.startsWith('MANIFEST'))!;
  const segment = join(node.dir, 'store-0/raft', readdirSync(join(node.dir, 'store-0/raft')).toSorted()[0]!);
  for (const file of [segment, join(tables, manifest), join(tables, 'CURRENT'), join(node.dir, 'store-0/meta')]) {
    const good = readFileSync(file);
    writeFileSync(
      file,
      good.map((byte, at) => (at === 12 ? byte ^ 0x40 : byte)),
    );
    const error = await node.start().catch((cause: unknown) => cause);
    expect(error).toMatchObject({
      code: 'DATA_CORRUPT',
      message: expect.stringMatching(/move the data directory away/),
    });
    expect((error as Error).message).not.toMatch(/from a (backup|copy)|\.\./);
    writeFileSync(file, good);
  }
});
