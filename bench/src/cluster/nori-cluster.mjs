// A NoriKV cluster with one `norikv start` process per node.
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { ROOTS } from './client.mjs';
import { addNoriUser } from './security.mjs';
import { assertAlive, freePorts, requestText, startProcess, until } from './servers.mjs';

const ROOT = fileURLToPath(new URL('../../..', import.meta.url));
/** The memory options that `norikv` sets itself (docs/operations/tuning.md). Runs with Node options need them. */
const MEMORY = { GLIBC_TUNABLES: 'glibc.malloc.hugetlb=1' };
const YOUNG_GENERATION = ['--min-semi-space-size=8', '--max-semi-space-size=32'];
/** The leaders have settled once none has moved for this long. */
const STABLE_MS = 1000;
const READY_TIMEOUT_MS = 300_000;
const READY_POLL_MS = 20;
const REQUEST_BUCKET = /^norikv_request_duration_seconds_bucket{.*le="(.+?)".*} (\d+)/gm;

const readyLineOf = ({ child, name, over, lastWords }) =>
  new Promise((resolve, reject) => {
    createInterface({ input: child.stdout }).on('line', (line) => {
      if (!line.startsWith('norikv ready ')) return;
      resolve(Object.fromEntries([...line.matchAll(/(\w+)=(\S+)/g)].map(([, key, value]) => [key, value])));
    });
    void over.then(() => reject(new Error(`${name} exited before it was ready: ${lastWords()}`)));
  });

const startNode = (at, gossip, rpc, { dir, root, execArgv, flags, env, proxy, certificates }) => {
  const norikv = join(root, 'packages/norikv-server/bin/norikv.js');
  const name = `n${at + 1}`;
  const any = '127.0.0.1:0';
  const peers = [
    '--peer-addr',
    ...(proxy === undefined ? [any] : [proxy.target, '--peer-advertise', proxy.address]),
    '--gossip-addr',
    gossip[at],
    '--join',
    gossip.join(','),
    '--expect',
    gossip.length,
  ];
  const args = [
    'start',
    '--node-id',
    name,
    '--data-dir',
    join(dir, name),
    '--rpc-addr',
    rpc ?? any,
    '--http-addr',
    any,
    '--log-level',
    'warn',
    ...(gossip.length > 1 ? peers.map(String) : []),
    ...flags(name),
    ...(certificates ? ['--certs-dir', join(certificates.dir, name)] : []),
  ];
  const options = execArgv(name);
  if (options.length === 0) return startProcess(name, norikv, args, { env: { ...process.env, ...env } });
  return startProcess(name, process.execPath, [...YOUNG_GENERATION, ...options, norikv, ...args], {
    env: { ...process.env, ...MEMORY, ...env },
  });
};

/** Creates the cluster. Releases up to 0.8.0 do that by themselves, and respond with 404. */
const init = async (rpc, servers, certificates) => {
  const { ca, rootToken } = certificates ?? {};
  const url = `${certificates ? 'https' : 'http'}://${rpc}/norikv.v1.Admin/Init`;
  const headers = { 'content-type': 'application/json', ...(rootToken && { authorization: `Bearer ${rootToken}` }) };
  await until('the cluster exists', servers, async () => {
    const { status } = await requestText(url, { method: 'POST', ca, headers }, '{}');
    return [200, 404, 409].includes(status);
  });
};

/** `[node, shards]` for each node that leads any, most first. `shardLeaders` is 1-based; 0 means no leader. */
const ledBy = ({ shardLeaders, stores }) => {
  const led = new Map();
  for (const leader of shardLeaders.filter((each) => each > 0)) {
    const [node] = stores[leader - 1].nodeId.split('~');
    led.set(node, (led.get(node) ?? 0) + 1);
  }
  return [...led].toSorted((a, b) => b[1] - a[1]);
};

class NoriCluster {
  /** @param start starts the node at a position */
  constructor(servers, ready, start, certificates) {
    this.certificates = certificates;
    this.servers = servers;
    this.start = start;
    this.endpoints = ready.map(({ rpc }) => rpc);
    this.https = ready.map(({ http }) => http);
  }

  #get(http, path) {
    const { ca, rootToken } = this.certificates ?? {};
    return requestText(`${http}${path}`, { ca, headers: rootToken && { authorization: `Bearer ${rootToken}` } });
  }

  async #getJson(http, path) {
    return JSON.parse((await this.#get(http, path)).body);
  }

  /** The cluster map of the first node. */
  view() {
    return this.#getJson(this.https[0], '/meta/cluster');
  }

  /** Waits until all nodes are alive and the leaders have stopped moving, wherever they are. */
  async settle(workers = 1) {
    if (this.servers.length === 1) return;
    let last = {};
    await until('the leaders have settled', this.servers, async () => {
      const views = await Promise.all(this.https.map((http) => this.#getJson(http, '/meta/cluster')));
      const leaders = views.map(({ shardLeaders }) => shardLeaders).join();
      if (leaders !== last.leaders) last = { leaders, sinceMs: performance.now() };
      const isComplete = (view) =>
        view.epoch === views[0].epoch &&
        view.nodes.length === this.servers.length * workers &&
        view.replicaCounts.every((count) => count === view.replicationFactor) &&
        view.nodes.every(({ state }) => state === 'alive') &&
        view.shardLeaders.filter((leader) => leader > 0).length === view.shardCount;
      return views.every(isComplete) && performance.now() - last.sinceMs >= STABLE_MS;
    });
  }

  /** The percentage of the shards that each leading node has, such as `100` or `33/33/33`. */
  async leaderShares() {
    const view = await this.view();
    return ledBy(view)
      .map(([, shards]) => Math.round((100 * shards) / view.shardCount))
      .join('/');
  }

  /** Starts a stopped node with its data, on new ports. Resolves when it listens, which is before it has caught up. */
  async restart(at) {
    this.servers[at] = this.start(at);
    const { rpc, http } = await readyLineOf(this.servers[at]);
    this.endpoints[at] = rpc;
    this.https[at] = http;
  }

  /** Writes the memtables of all nodes to tables. */
  async flush() {
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' };
    for (const endpoint of this.endpoints) {
      const { ok, status } = await fetch(`http://${endpoint}/norikv.v1.Admin/Flush`, request);
      if (!ok) throw new Error(`the flush of ${endpoint} failed with status ${status}`);
    }
  }

  async isReady(at) {
    return (await this.#get(this.https[at], '/readyz')).status === 200;
  }

  /** Starts a stopped node. Returns the seconds from the start of its process until `/readyz` responds with 200. */
  async restartUntilReady(at) {
    const startMs = performance.now();
    await this.restart(at);
    while (!(await this.isReady(at).catch(() => false))) {
      assertAlive(this.servers);
      if (performance.now() - startMs > READY_TIMEOUT_MS) {
        throw new Error(`the restarted node was not ready after ${READY_TIMEOUT_MS / 1000} s`);
      }
      await sleep(READY_POLL_MS);
    }
    return (performance.now() - startMs) / 1000;
  }

  /**
   * Takes `{ key: metric name }`, and returns for each key the sum of its metric over all nodes.
   * @param labels by key, the labels of the only series to count
   */
  async sumMetrics(names, labels = {}) {
    const pages = await Promise.all(this.https.map((http) => this.#get(http, '/metrics')));
    const text = pages.map(({ body }) => body).join('\n');
    const sumOf = (name, only = '.*') =>
      [...text.matchAll(new RegExp(`^${name}(?:{${only}})? (\\S+)`, 'gm'))].reduce((sum, [, n]) => sum + Number(n), 0);
    return Object.fromEntries(Object.entries(names).map(([key, name]) => [key, sumOf(name, labels[key])]));
  }

  /** @returns {Promise<Map<number, number>>} By upper bound in seconds, the requests that took at most that long. */
  async requestBuckets() {
    const pages = await Promise.all(this.https.map((http) => this.#get(http, '/metrics')));
    const counts = new Map();
    for (const [, bound, count] of pages.flatMap(({ body }) => [...body.matchAll(REQUEST_BUCKET)])) {
      const seconds = bound === '+Inf' ? Number.POSITIVE_INFINITY : Number(bound);
      counts.set(seconds, (counts.get(seconds) ?? 0) + Number(count));
    }
    return counts;
  }

  /** The process of the node that leads the most shards. */
  async leader() {
    const view = await this.view();
    const [[nodeId]] = ledBy(view);
    return this.servers.find(({ name }) => name === nodeId);
  }
}

/**
 * @param servers receives each process as it starts
 * @param root the checkout that the nodes run from
 * @param execArgv returns the Node options for a node name
 * @param flags returns further flags of `norikv start` for a node name
 * @param env further environment variables
 * @param proxies for each node, the proxy through which the others reach it
 * @param workers of each node, as `flags` set them
 * @param settles whether to wait until all replicas and leaders are in place
 * @param certificates turns on TLS and tokens
 */
export const openNori = async ({
  nodes,
  dir,
  servers,
  root = ROOT,
  execArgv = () => [],
  flags = () => [],
  env = {},
  proxies = [],
  workers = 1,
  settles = true,
  certificates,
}) => {
  const [firstRpc, ...gossip] = (await freePorts(nodes + 1)).map((port) => `127.0.0.1:${port}`);
  const start = (at, rpc) =>
    startNode(at, gossip, rpc, { dir, root, execArgv, flags, env, proxy: proxies[at], certificates });
  for (let at = 0; at < nodes; at++) servers.push(start(at, at === 0 ? firstRpc : undefined));
  const [ready] = await Promise.all([
    Promise.all(servers.map(readyLineOf)),
    nodes > 1 && init(firstRpc, servers, certificates),
  ]);
  const cluster = new NoriCluster(servers, ready, start, certificates);
  cluster.workers = workers;
  for (const endpoint of cluster.endpoints) ROOTS.set(endpoint, root);
  if (settles) await cluster.settle(workers);
  cluster.clientEnv = certificates && addNoriUser(cluster.endpoints, certificates);
  return cluster;
};
