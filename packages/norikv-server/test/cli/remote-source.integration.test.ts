// The CLI's `BackupSource` against three secured nodes in this process: RPC, access control, relay and service. The
// tests share the cluster, and the last ones stop its nodes.
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { mkdtemp, rm } from 'node:fs/promises';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import { freePorts } from 'nori-testkit';
import { Credentials } from 'norikv-client';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { initCaDirectory, writeNodeDirectory } from '../../src/adapters/pki/ca-directory.js';
import { checkLost, surveyCluster } from '../../src/backup/recover/survey.js';
import { callAdmin } from '../../src/cli/admin.js';
import { followSuccessors } from '../../src/cli/backup/follow-successors.js';
import { withBackupSource } from '../../src/cli/backup/remote-source.js';
import { fetchText } from '../../src/cli/connection.js';
import { describeFailure, EXIT } from '../../src/cli/failure.js';
import { type SessionOptions, withClient } from '../../src/cli/session.js';
import type { NodeConfig } from '../../src/config/node-config.js';
import { asGroupId } from '../../src/domain/cluster/groups.js';
import { NodeError } from '../../src/domain/node-error.js';
import { type RunningNode, startNode } from '../../src/node.js';
import type { BackupNode, BackupSource, LogEntry, LogPosition } from '../../src/ports/backup.js';
import { silentLogger } from '../../src/ports/logger.js';
import { testConfig } from '../../src/testing/test-config.js';
import { createdDisk } from '../cluster/created-disk.js';

const WAIT = { timeout: 30_000, interval: 50 };
const SLOW = { timeout: 60_000 };
const MIB = 1024 * 1024;
const IDS = ['n1', 'n2', 'n3'];
const GROUP = asGroupId(1);

const members = new Map<string, { config: NodeConfig; fs: MemoryFileSystem; node: RunningNode }>();
const audit: Record<string, unknown>[] = [];
let dir: string;
let rootToken: string;

const start = (config: NodeConfig, fs = new MemoryFileSystem()): Promise<RunningNode> => {
  const logger = { ...silentLogger, info: (fields: object) => void ('audit' in fields && audit.push({ ...fields })) };
  return startNode(config, { logger, fs, executor: inlineExecutor(fs) });
};

const configsOf = async (ids: readonly string[], certsDirs: readonly string[] = []): Promise<NodeConfig[]> => {
  const free = [...(await freePorts(4 * ids.length))];
  const ports = ids.map(() => ({ rpc: free.pop()!, http: free.pop()!, peer: free.pop()!, gossip: free.pop()! }));
  return ids.map((id, index) => ({ ...testConfig(ports, index, id, '/data', certsDirs[index]), replicationGroups: 1 }));
};

const sessionAt = (endpoints: readonly string[], options: object): SessionOptions => {
  const credentials = new Credentials({ endpoints, ...options }, {});
  return { endpoints, output: 'plain', timeoutMs: 20_000, credentials: async () => credentials };
};

const sessionOf = (ids: readonly string[], options: object = {}): SessionOptions =>
  sessionAt(
    ids.map((id) => members.get(id)!.node.rpcAddress),
    { tls: { caFile: join(dir, 'n1/ca.crt') }, token: rootToken, ...options },
  );

const through = <T>(ids: readonly string[], use: (source: BackupSource) => Promise<T>): Promise<T> =>
  withBackupSource(sessionOf(ids), use);

const layoutFailure = (session: SessionOptions) =>
  withBackupSource(session, (source) => source.layout()).then(() => undefined, describeFailure);

const readSnapshot = async (node: BackupNode, session: string): Promise<Uint8Array[]> => {
  const [held] = await node.reserve(session, [{ group: GROUP, after: undefined }]);
  if (held?.kind !== 'snapshot') throw new Error(`No snapshot: ${JSON.stringify(held)}`);
  const chunks: Uint8Array[] = [];
  for (let offset = 0; ; offset += chunks.at(-1)!.length) {
    const chunk = await node.readSnapshot(session, {
      group: GROUP,
      position: held.position,
      offset,
      bytesMax: 2 ** 40,
    });
    if (chunk!.length === 0) return chunks;
    chunks.push(chunk!);
  }
};

const readLog = async (node: BackupNode, after: LogPosition, last: LogPosition): Promise<LogEntry[]> => {
  const entries: LogEntry[] = [];
  for (let afterIndex = after.index; afterIndex < last.index; afterIndex = entries.at(-1)!.index) {
    const [slice] = await node.readLogs('log', [{ group: GROUP, afterIndex, through: last }], 16 * MIB);
    if (slice?.kind !== 'entries') throw new Error(`No entries: ${JSON.stringify(slice)}`);
    entries.push(...slice.entries);
  }
  return entries;
};

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'norikv-test-'));
  ({ rootToken } = await initCaDirectory(dir));
  const certsDirs: string[] = [];
  for (const id of IDS) certsDirs.push(await writeNodeDirectory(dir, id));
  const started = (await configsOf(IDS, certsDirs)).map(async (config) => {
    const fs = await createdDisk(config);
    members.set(config.nodeId, { config, fs, node: await start(config, fs) });
  });
  await Promise.all(started);
  await vi.waitFor(() => through(IDS, (source) => source.startGroups()), WAIT);
}, 90_000);

afterAll(async () => {
  await Promise.all([...members.values()].map(({ node }) => node.stop('test')));
  await rm(dir, { recursive: true, force: true });
}, 30_000);

test('describes the cluster and each member through one endpoint', SLOW, async () => {
  await through(['n2'], async (source) => {
    await vi.waitFor(async () => expect((await source.layout()).marksAssignedIds).toBe(true), WAIT);
    expect(await source.layout()).toEqual({
      nodeId: 'n2',
      clusterId: expect.stringMatching(/^[0-9a-f]{32}$/),
      featureLevel: expect.any(Number),
      groupOfShard: new Uint16Array(1024).fill(GROUP),
      groupCount: 1,
      members: IDS,
      marksAssignedIds: true,
    });
    await vi.waitFor(async () => {
      for (const id of IDS) {
        const survey = await source.node(id).survey();
        expect(survey).toMatchObject({ replicas: [{ group: GROUP, isVoter: true }], isFenced: false });
        expect(survey.connected.toSorted()).toEqual(IDS.filter((other) => other !== id));
        const lists = [survey.placement.get(GROUP)!, survey.initialPlacement.get(GROUP)!, survey.metaVoters];
        expect(lists.map((ids) => ids.toSorted())).toEqual([IDS, IDS, IDS]);
      }
    }, WAIT);
    await expect(source.node('n4').survey()).rejects.toThrow('not a member of the cluster');
  });
});

test('reads the same large entries and snapshots directly and through a relay', SLOW, async () => {
  await through(['n1'], async (source) => {
    const cut = async () => (await vi.waitFor(() => source.cut(), WAIT)).positions.get(GROUP)!;
    const [direct, relayed] = [source.node('n1'), source.node('n3')];
    const before = await cut();
    for (const node of [direct, relayed]) {
      const hold = () => node.reserve('log', [{ group: GROUP, after: before }]);
      await expect.poll(hold, WAIT).toMatchObject([{ kind: 'log' }]);
    }
    const large = randomBytes(MIB);
    await withClient(sessionOf(IDS), (client) => Promise.all([...'abcde'].map((key) => client.put(key, large))));
    const after = await cut();

    const dataOf = (entries: LogEntry[]) => Buffer.concat(entries.map(({ data }) => data));
    const [own, other] = await vi.waitFor(
      () => Promise.all([readLog(direct, before, after), readLog(relayed, before, after)]),
      WAIT,
    );
    expect(other.at(-1)).toMatchObject(after);
    expect(dataOf(other).includes(large)).toBe(true);
    expect(dataOf(other).equals(dataOf(own))).toBe(true);

    await expect.poll(async () => (await relayed.survey()).replicas[0]!.appliedIndex >= after.index, WAIT).toBe(true);
    const chunks = await readSnapshot(relayed, 'snapshot');
    expect(Math.max(...chunks.map(({ length }) => length))).toBeLessThanOrEqual(4 * MIB);
    expect(Buffer.concat(chunks).length).toBeGreaterThan(4 * MIB);
    await relayed.renew('snapshot');
    await relayed.closeSnapshots('snapshot', [GROUP]);
    const read = { group: GROUP, position: after, offset: 0, bytesMax: MIB };
    expect(await relayed.readSnapshot('snapshot', read)).toBeUndefined();
    expect(await relayed.reserve('log', [{ group: asGroupId(2), after }])).toEqual([
      { kind: 'refused', reason: 'no-replica' },
    ]);
    await Promise.all([direct.release('log'), relayed.release('log'), relayed.release('snapshot')]);
  });
});

test('logs the start, the reservations and the fence for the audit, but no reads', SLOW, () =>
  through(['n1'], async (source) => {
    audit.length = 0;
    await source.startGroups();
    await readSnapshot(source.node('n2'), 'audited');
    await source.node('n2').release('audited');
    await source.node('n2').setFence(undefined);
    expect(audit).toMatchObject([
      { operation: 'backup start', user: 'root', status: 'OK' },
      { operation: 'backup hold', target: 'n2', groups: 1 },
      { operation: 'lift fence', target: 'n2' },
    ]);
  }),
);

test('reports a backup to all members', SLOW, async () => {
  const session = sessionOf(IDS);
  const metrics = () => fetchText(session, members.get('n3')!.node.httpAddress, '/metrics');
  expect(await metrics()).not.toContain('norikv_last_backup');
  await vi.waitFor(async () => {
    await through(['n1'], (source) => source.recordBackup(1_700_000_000_500));
    for (const endpoint of session.endpoints) {
      expect((await callAdmin(session, endpoint, (admin) => admin.status({}))).lastBackupMs).toBe(1_700_000_000_500n);
    }
  }, WAIT);
  expect(await metrics()).toMatch(/^norikv_last_backup_timestamp_seconds\S* 1700000000.5$/m);
});

test('keeps the messages and exit codes of credential failures', SLOW, async () => {
  expect(await layoutFailure(sessionOf(IDS, { token: 'wrong' }))).toEqual({
    exitCode: EXIT.denied,
    line: expect.stringContaining('UNAUTHENTICATED: The token is not valid'),
  });
  expect(await layoutFailure(sessionOf(['n1'], { tls: false }))).toEqual({
    exitCode: EXIT.denied,
    line: expect.stringContaining('accepts only TLS'),
  });
  const untrusted = withBackupSource(sessionOf(['n1'], { tls: true }), (source) => source.layout());
  await expect(untrusted).rejects.toMatchObject({
    name: 'CommandFailure',
    message: expect.stringMatching(/certificate/),
  });
});

test('explains a server without the service', async () => {
  const server = createServer((_, response) => response.writeHead(404).end()).listen(0, '127.0.0.1');
  onTestFinished(() => void server.close());
  await once(server, 'listening');
  const address = `127.0.0.1:${(server.address() as AddressInfo).port}`;
  const failure = await layoutFailure(sessionAt([address], {}));
  expect(failure?.line).toContain(`UNIMPLEMENTED: ${address} is not the client port of a node`);
});

test('refuses endpoints of two clusters, and another cluster at the same address', SLOW, async () => {
  const configs = [...(await configsOf(['n1'])), ...(await configsOf(['n1']))];
  const nodes = [await start(configs[0]!), await start(configs[1]!)];
  onTestFinished(async () => void (await Promise.all(nodes.map((node) => node.stop('test')))));
  const addresses = nodes.map(({ rpcAddress }) => rpcAddress);
  await expect
    .poll(async () => (await layoutFailure(sessionAt(addresses, {})))?.line, WAIT)
    .toMatch(/is in cluster \w+, but .* Give only the endpoints of one cluster/);
  await withBackupSource(sessionAt(addresses.slice(0, 1), {}), async (source) => {
    await source.layout();
    await nodes[0]!.stop('test');
    nodes.push(await start(configs[0]!));
    await expect(source.cut()).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
      message: expect.stringMatching(/belongs to cluster/),
    });
  });
});

/** A single node, which can be restarted with the certificate of another CA and with its own. */
const nodeWithTwoCas = async () => {
  const otherCa = await mkdtemp(join(dir, 'ca-'));
  await initCaDirectory(otherCa);
  const certsDirs = { trusted: join(dir, 'n1'), untrusted: await writeNodeDirectory(otherCa, 'n1') };
  const [config] = await configsOf(['n1'], [certsDirs.trusted]);
  const fs = new MemoryFileSystem();
  let node = await start(config, fs);
  onTestFinished(() => node.stop('test'));
  const session = sessionAt([node.rpcAddress], { tls: { caFile: join(dir, 'n1/ca.crt') }, token: rootToken });
  await expect.poll(() => layoutFailure(session), WAIT).toBeUndefined();
  const restart = async (kind) => {
    await node.stop('test');
    node = await start({ ...config, certsDir: certsDirs[kind] }, fs);
  };
  return { session, restart };
};

test('reports an untrusted certificate as an outage once the cluster has responded', SLOW, async () => {
  const { session, restart } = await nodeWithTwoCas();
  await withBackupSource(session, async (source) => {
    const { clusterId } = await source.layout();
    await restart('untrusted');
    for (const call of [() => source.layout(), () => source.node('n1').survey()]) {
      const failure = await call().catch((error) => error);
      expect(failure).toBeInstanceOf(NodeError);
      expect(failure).toMatchObject({ code: 'UNAVAILABLE', message: expect.stringContaining('not issued by a CA') });
    }
    await restart('trusted');
    await expect.poll(() => source.layout(), WAIT).toMatchObject({ clusterId });
  });
});

test('keeps looking for a successor while the certificate is untrusted', SLOW, async () => {
  const { session, restart } = await nodeWithTwoCas();
  const handshakes = vi.spyOn(await session.credentials(), 'handshakeError');
  const refusal = new NodeError('INVALID_ARGUMENT', 'The node belongs to another cluster.');
  const follow = async (source) => {
    await source.layout();
    await restart('untrusted');
    throw refusal;
  };
  const ended = followSuccessors(session, follow, new AbortController().signal, () => {}).catch((error) => error);
  await vi.waitFor(() => expect(handshakes).toHaveReturnedWith(expect.any(Error)), WAIT);
  await restart('trusted');
  // The search has found the same cluster, so the refusal stands.
  expect(await ended).toBe(refusal);
});

test('fails over to another endpoint, and names a member that is down', SLOW, async () => {
  await through(['n1', 'n3'], async (source) => {
    expect((await source.layout()).nodeId).toBe('n1');
    await members.get('n1')!.node.stop('test');
    expect((await source.layout()).nodeId).toBe('n3');
    expect((await vi.waitFor(() => source.cut(), WAIT)).positions.size).toBe(1);
    const failure = await source.node('n1').survey().catch(describeFailure);
    expect(failure).toMatchObject({ line: expect.stringMatching(/UNAVAILABLE: .*node n1 /i) });
  });
  expect((await layoutFailure(sessionOf(['n1'])))?.line).toMatch(/UNAVAILABLE: No response from .*ECONNREFUSED/);
});

test('serves a recovery from a lone survivor that has restarted without a quorum', SLOW, async () => {
  const survivor = members.get('n3')!;
  await members.get('n2')!.node.stop('test');
  await survivor.node.stop('test');
  survivor.node = await start(survivor.config, survivor.fs);
  await through(IDS, async (source) => {
    expect(await source.layout()).toMatchObject({ nodeId: 'n3', members: IDS });
    const node = source.node('n3');
    await node.setFence({ lost: ['n1', 'n2'] });
    expect(audit.at(-1)).toMatchObject({ operation: 'fence', target: 'n3', lost: ['n1', 'n2'], status: 'OK' });
    const { isFenced, connected, replicas, metaVoters } = await node.survey();
    expect([isFenced, connected, metaVoters.length]).toEqual([true, [], 3]);
    expect(Buffer.concat(await readSnapshot(node, 'log')).length).toBeGreaterThan(MIB);
    const { last } = replicas[0]!;
    expect(await readLog(node, { ...last, index: last.index - 1 }, last)).toMatchObject([last]);
  });
  const status = await callAdmin(sessionOf(['n3']), survivor.node.rpcAddress, (admin) => admin.status({}));
  expect(status).toMatchObject({ ready: false, lastBackupMs: 1_700_000_000_500n });
});

test('a recovery names the untrusted certificate of a member that is running', SLOW, async () => {
  const otherCa = await mkdtemp(join(dir, 'ca-'));
  await initCaDirectory(otherCa);
  const member = members.get('n2');
  member.node = await start({ ...member.config, certsDir: await writeNodeDirectory(otherCa, 'n2') }, member.fs);
  const survey = await through(IDS, surveyCluster);
  expect([...survey.survivors.keys()]).toEqual(['n3']);
  expect(() => checkLost(survey, ['n1'])).toThrow(new RegExp(`${member.node.rpcAddress}: .*not issued by a CA`));
});
