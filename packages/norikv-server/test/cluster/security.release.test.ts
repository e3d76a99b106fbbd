// A plaintext cluster is secured by rolling restarts, rotates every secret, and replaces and adds a node, all under
// load. No operation fails, no acknowledged write is lost, and keys and values disappear from the wire.
import { execFile } from 'node:child_process';
import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import type { IncomingMessage } from 'node:http';
import { get } from 'node:https';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import type { TLSSocket } from 'node:tls';
import { promisify } from 'node:util';
import { Rng, seedFromEnv, sleep } from 'nori-testkit';
import type { NoriClient } from 'norikv-client';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { initCaDirectory, writeNodeDirectory } from '../../src/adapters/pki/ca-directory.js';
import { rotate } from '../../src/adapters/pki/rotation.js';
import { ENTRY, NodeProcess } from '../node-process.js';
import { expectLinearizable, historyOf } from './checker.js';
import { NO_BALLAST, ServerCluster, textOf, type View } from './server-cluster.js';
import { freshValue, type KvClient, Observations, StoreClient } from './store-client.js';

/** The last release without TLS. */
const [KEY, VALUE] = ['secret-key-', 'secret-value-'];
const CALLERS = 4;
const TIMEOUT_MS = 60_000;
const PLAINTEXT_PEERS = 'norikv_peer_connections{transport="plaintext"}';

/** Callers that write and read through whichever clients are current, and keep a history. */
class SwitchableLoad {
  clients: readonly NoriClient[];
  readonly observations = new Observations();
  readonly callers: readonly StoreClient[];
  /** The acknowledged keys that are written once, and their values. */
  readonly written = new Map<string, string>();
  readonly running: Promise<unknown>;
  readonly #rounds: number[] = new Array(CALLERS).fill(0);
  #isStopped = false;

  constructor(client: NoriClient, rng: Rng) {
    this.clients = [client];
    this.callers = this.#rounds.map((_, i) => {
      const current = () => this.clients[i % this.clients.length]!;
      const facade: KvClient = {
        get: (key, options) => current().get(key, options),
        put: (key, value, options) => current().put(key, value, options),
        delete: (key, options) => current().delete(key, options),
      };
      return Object.assign(new StoreClient(facade, this.observations, i + 1), { timeoutMs: TIMEOUT_MS });
    });
    this.running = Promise.all(this.callers.map((_, i) => this.#call(i, rng.fork())));
    this.running.catch(() => {});
  }

  async #call(at: number, rng: Rng): Promise<void> {
    const caller = this.callers[at]!;
    while (!this.#isStopped) {
      const [unique, contended] = [freshValue(), KEY + rng.int(8)];
      if (await caller.put(KEY + unique, VALUE + unique)) this.written.set(KEY + unique, VALUE + unique);
      await caller.compareAndSet(contended, VALUE + freshValue());
      await caller.get(contended, 'linearizable');
      this.#rounds[at]!++;
      await sleep(rng.int(80));
    }
  }

  /** Waits until every caller has made a few more rounds, and checks that nothing has failed so far. */
  async progress(): Promise<void> {
    const before = [...this.#rounds];
    const hasAdvanced = () => expect(this.#rounds.every((rounds, i) => rounds > before[i]! + 2)).toBe(true);
    await Promise.race([this.running, until(hasAdvanced)]);
    expect(Object.fromEntries(this.observations.failures), cluster.logs()).toEqual({});
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    await this.running;
  }
}

let dir: string;
let certs: string;
let cluster: ServerCluster;
let load: SwitchableLoad;
let joiner: NodeProcess | undefined;
/** The token that the clients of the user `shop` present. */
let shopToken = '';
/** Which of keys and values the proxies have seen, and on which links. */
const seen = new Set<string>();
const proxiedBytes = { peer: 0, client: 0 };

const until = (check: () => unknown): Promise<unknown> =>
  Promise.race([vi.waitFor(check, { timeout: TIMEOUT_MS, interval: 50 }), cluster.broken]);
const read = (...path: string[]): string => readFileSync(join(certs, ...path), 'utf8').trim();

const https = async (number: number, path: string, token = read('root.token')) => {
  const options = { ca: read('ca.crt'), headers: { authorization: `Bearer ${token}` }, agent: false };
  const request = get(cluster.http(number).replace('http:', 'https:') + path, options);
  const [response] = (await once(request, 'response')) as [IncomingMessage];
  const { fingerprint256 } = (response.socket as TLSSocket).getPeerCertificate();
  return { status: response.statusCode, fingerprint256, body: await text(response) };
};

/** The sum of a metric's series over the first three nodes. */
const metric = async (series: string): Promise<number> => {
  const pages = await Promise.all(cluster.numbers.map((number) => https(number, '/metrics')));
  const lines = pages.flatMap(({ body }) => body.split('\n')).filter((line) => line.startsWith(series));
  expect(lines, series).not.toEqual([]);
  return lines.reduce((sum, line) => sum + Number(line.split(' ').at(-1)), 0);
};

/** Runs `norikv user` as root, and returns the token that it prints, if any. */
const user = async (...args: string[]): Promise<string> => {
  const env = { ...process.env, NORIKV_CERTS_DIR: certs, NORIKV_TOKEN_FILE: join(certs, 'root.token') };
  const command = [ENTRY, 'user', ...args, '--endpoints', cluster.rpc(1)];
  const { stdout } = await promisify(execFile)(process.execPath, command, { env });
  return /nkv_[\w-]+/.exec(stdout)?.[0] ?? '';
};

const restartAll = async (...args: string[]): Promise<void> => {
  for (const number of cluster.numbers) {
    await cluster.upgrade(number, ['--certs-dir', join(certs, `n${number}`), ...args]);
    await until(async () => expect((await fetch(`${cluster.http(number)}/readyz`)).status).toBe(200));
    await load.progress();
  }
};

/** Runs `change`, and waits until each node has logged the reload of `part`. */
const reloaded = async (part: string, change: () => Promise<unknown>): Promise<void> => {
  const reloads = (number: number): number =>
    cluster.node(number)!.log.match(new RegExp(`"${part}".*Reloaded credentials`, 'g'))?.length ?? 0;
  const before = cluster.numbers.map(reloads);
  await change();
  await until(() => expect(cluster.numbers.filter((number, i) => reloads(number) === before[i])).toEqual([]));
  await load.progress();
};

const expectCurrentCertificates = async (): Promise<void> => {
  for (const number of cluster.numbers) {
    const { fingerprint256 } = new X509Certificate(read(`n${number}`, 'tls.crt'));
    expect(await https(number, '/health')).toMatchObject({ status: 200, fingerprint256 });
  }
};

beforeAll(async () => {
  dir = await mkdtemp(join(tmpdir(), 'norikv-security-'));
  certs = join(dir, 'certs');
  await initCaDirectory(certs);
  for (const nodeId of ['n1', 'n2', 'n3']) await writeNodeDirectory(certs, nodeId);
  cluster = await ServerCluster.start({
    nodes: 3,
    args: [...NO_BALLAST, '--replication-groups', '4'],
    clientProxies: true,
    onBytes: (link, bytes) => {
      proxiedBytes[link] += bytes.length;
      if (bytes.includes(KEY)) seen.add(`${link} key`);
      if (bytes.includes(VALUE)) seen.add(`${link} value`);
    },
  });
  load = new SwitchableLoad(await cluster.client(), new Rng(seedFromEnv()));
}, 200_000);

afterAll(async () => {
  await joiner?.kill();
  const stopped = load?.stop().catch(() => {});
  await cluster?.close();
  await stopped;
  await rm(dir, { recursive: true, force: true });
});

// Each test continues with the cluster that the one before has left.
const step = (name: string, run: () => Promise<void>): void => test(name, { timeout: 200_000 }, run);

step('with tls=allow, keys and values still pass the proxies in plaintext', async () => {
  await restartAll('--tls', 'allow');
  seen.clear();
  await load.progress();
  expect([...seen].sort()).toEqual(['client key', 'client value', 'peer key', 'peer value']);
  await until(async () => expect(await metric(PLAINTEXT_PEERS)).toBe(24));
  expect(await metric('norikv_swim_plaintext_received_total')).toBeGreaterThan(0);
});

step('with tls=prefer, peers stop using plaintext and clients move to TLS and tokens', async () => {
  await restartAll('--tls', 'prefer', '--auth', 'permissive');
  await until(async () => expect(await metric(PLAINTEXT_PEERS)).toBe(0));
  const plaintextGossip = await metric('norikv_swim_plaintext_received_total');
  shopToken = await user('add', 'shop', '--write', KEY);
  const [plaintext] = load.clients;
  const tls = { caFile: join(certs, 'ca.crt') };
  load.clients = [
    await cluster.client({ tls, tokenFile: join(certs, 'root.token') }),
    await cluster.client({ tls, token: () => shopToken }),
  ];
  await load.progress();
  await plaintext!.close();
  expect(await metric('norikv_swim_plaintext_received_total')).toBe(plaintextGossip);
  seen.clear();
  Object.assign(proxiedBytes, { peer: 0, client: 0 });
});

step('with tls=require, a request needs a token', async () => {
  await restartAll();
  expect((await https(1, '/metrics', 'wrong')).status).toBe(401);
});

step('certificates are renewed without a restart', async () => {
  await reloaded('certificate', async () => {
    for (const number of cluster.numbers) await writeNodeDirectory(certs, `n${number}`, { newKey: true });
  });
  await expectCurrentCertificates();
});

step('the CA, the gossip key and the root token rotate without a restart', async () => {
  const old = { ca: read('ca.crt'), key: read('gossip.key'), token: read('root.token') };
  const dropped = () => metric('norikv_swim_dropped_total{result="unknown-key"}');
  const refused = () => metric('norikv_peer_tls_failures_total{result="untrusted"}');
  for (const each of ['add', 'promote', 'remove'] as const) {
    // The root token's file is written last, so a node that has reloaded it has the others too.
    await reloaded('rootTokenHashes', async () => {
      for (const secret of ['ca', 'gossip-key', 'root-token'] as const) await rotate(certs, secret, each);
    });
  }
  await expectCurrentCertificates();
  expect(read('n1', 'ca.crt')).not.toContain(old.ca);
  expect(read('n1', 'gossip.key')).not.toContain(old.key);
  expect((await https(1, '/metrics', old.token)).status).toBe(401);
  await until(async () => expect(await metric('norikv_peer_connections{transport="tls"}')).toBe(24));
  expect([await dropped(), await refused()]).toEqual([0, 0]);
  for (const number of cluster.numbers) {
    for (const secret of [old.key, old.token, read('gossip.key'), read('root.token'), shopToken]) {
      expect(cluster.node(number)!.log).not.toContain(secret);
    }
  }
});

step("a user's token is replaced while its client is connected", async () => {
  const old = shopToken;
  shopToken = await user('token', 'shop', '--add');
  await user('token', 'shop', '--drop', old.split('_')[1]!);
  await load.progress();
  expect((await https(2, '/metrics', old)).status).toBe(401);
});

step('a node that has lost its disk returns under its ID, and knows the users', async () => {
  await cluster.kill(3);
  await rm(join(cluster.dir, 'n3'), { recursive: true });
  await cluster.startNode(3);
  await until(async () => expect((await https(3, '/readyz')).status).toBe(200));
  expect((await https(3, `/kv/${KEY}absent`, shopToken)).status).toBe(404);
  await load.progress();
});

step('a node with the new secrets joins and receives replicas', async () => {
  const certsDir = await writeNodeDirectory(certs, 'n4');
  joiner = new NodeProcess([...cluster.argumentsOfNew('n4'), ...NO_BALLAST, '--certs-dir', certsDir]);
  await Promise.race([joiner.ready, joiner.exited.then((exit) => Promise.reject(new Error(textOf(exit))))]);
  await until(async () => {
    const { stores, replicas } = JSON.parse((await https(1, '/meta/cluster')).body) as View;
    expect(replicas.map((at) => stores[at - 1]?.nodeId)).toContain('n4');
  });
  await load.progress();
});

step('no operation has failed, no write is lost, and the proxies have seen only ciphertext', async () => {
  await load.stop();
  expect(Object.fromEntries(load.observations.failures)).toEqual({});
  expect(load.observations.violations).toEqual([]);
  expectLinearizable(historyOf(...load.callers));
  const stored = new Map<string, string>();
  const entries = load.clients[0]!.scan({ prefix: `${KEY}v`, timeoutMs: TIMEOUT_MS });
  for await (const { key, value } of entries) {
    stored.set(Buffer.from(key).toString(), Buffer.from(value).toString());
  }
  expect(stored).toEqual(load.written);
  expect(Math.min(proxiedBytes.peer, proxiedBytes.client)).toBeGreaterThan(10_000);
  expect([...seen]).toEqual([]);
});
