// Starts the peer servers: etcd with one or three members, and Valkey or Redis. All fsync every write.
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { etcdServer } from './go-programs.mjs';
import { addEtcdUser, etcdSecurityFlags } from './security.mjs';
import { freePorts, requestText, startProcess, until } from './servers.mjs';

const TOKEN = 'norikv-bench';
/** etcd's default quota is 2 GiB, which a minute of puts nearly reaches and the `ycsb` load exceeds. */
const QUOTA_BYTES = 64 * 2 ** 30;
const GC_PERCENT = '400';
const CLIENTS_TRIED = [1, 3, 12, 48];

class EtcdCluster {
  constructor(servers, endpoints, ca) {
    this.servers = servers;
    this.endpoints = endpoints;
    this.ca = ca;
  }

  /** @type {(path: string, message: object, endpoint?: string) => Promise<any>} Through etcd's JSON gateway. */
  call = async (path, message, endpoint = this.endpoints[0]) => {
    const { ca, token } = this;
    const options = { method: 'POST', ca, headers: token && { authorization: token } };
    const url = `${ca ? 'https' : 'http'}://${endpoint}/v3/${path}`;
    const { status, body } = await requestText(url, options, JSON.stringify(message));
    if (status !== 200) throw new Error(`etcd refused ${path}: ${body}`);
    return JSON.parse(body);
  };

  /** Returns the leader's index, or undefined if the members do not agree on one. */
  async leaderAt() {
    const status = await Promise.all(this.endpoints.map((endpoint) => this.call('maintenance/status', {}, endpoint)));
    const leaders = new Set(status.map(({ leader }) => leader));
    const at = status.findIndex(({ header, leader }) => header.member_id === leader);
    return leaders.size === 1 && at >= 0 ? at : undefined;
  }

  async settle() {
    await until('etcd has a leader', this.servers, async () => (await this.leaderAt()) !== undefined);
  }

  async leader() {
    return this.servers[await this.leaderAt()];
  }

  async leaderEndpoint() {
    return this.endpoints[await this.leaderAt()];
  }
}

/** The connection setups that a Go client tries on `nodes` servers: to the leader, or spread over all of them. */
export const connectionSetups = (nodes, counts = CLIENTS_TRIED) => [
  ...counts.map((clients) => ({ clients, toLeader: true })),
  ...counts.filter((clients) => nodes > 1 && clients >= nodes).map((clients) => ({ clients, toLeader: false })),
];

/** @param measuresMemory keeps Go's default garbage collection, which is slower but uses less memory */
export const openEtcd = async ({ nodes, dir, servers, measuresMemory = false, certificates }) => {
  const host = `${certificates ? 'https' : 'http'}://127.0.0.1`;
  const env = measuresMemory ? process.env : { GOGC: GC_PERCENT, ...process.env };
  const etcd = await etcdServer();
  const ports = await freePorts(2 * nodes);
  const members = Array.from({ length: nodes }, (_, at) => ({
    name: `etcd-${at + 1}`,
    client: `${host}:${ports[2 * at]}`,
    peer: `${host}:${ports[2 * at + 1]}`,
  }));
  const all = members.map(({ name, peer }) => `${name}=${peer}`).join(',');
  for (const [at, { name, client, peer }] of members.entries()) {
    servers.push(
      startProcess(
        name,
        etcd,
        [
          '--name',
          name,
          '--data-dir',
          join(dir, name),
          '--listen-client-urls',
          client,
          '--advertise-client-urls',
          client,
          '--listen-peer-urls',
          peer,
          '--initial-advertise-peer-urls',
          peer,
          '--initial-cluster',
          all,
          '--initial-cluster-token',
          TOKEN,
          '--initial-cluster-state',
          'new',
          '--quota-backend-bytes',
          String(QUOTA_BYTES),
          '--logger',
          'zap',
          '--log-level',
          'error',
          ...(certificates ? etcdSecurityFlags(certificates, at + 1) : []),
        ],
        { env },
      ),
    );
  }
  for (const { child } of servers) child.stdout.resume();
  const cluster = new EtcdCluster(
    servers,
    members.map(({ client }) => new URL(client).host),
    certificates?.ca,
  );
  await cluster.settle();
  return Object.assign(cluster, certificates && (await addEtcdUser(cluster.call, certificates)));
};

/** The `redis` store is Valkey if it is on the PATH, and otherwise Redis. Returns `{ name, command, version }`. */
export const findRedis = () => {
  for (const name of ['valkey', 'redis']) {
    const command = `${name}-server`;
    try {
      return { name, command, version: /v=(\S+)/.exec(execFileSync(command, ['--version'], { encoding: 'utf8' }))[1] };
    } catch (error) {
      if (error.code !== 'ENOENT') throw error;
    }
  }
  throw new Error('neither valkey-server nor redis-server is on the PATH; see "Peers" in bench/README.md');
};

export const openRedis = async ({ dir, servers }) => {
  const { name, command } = findRedis();
  const [port] = await freePorts(1);
  const server = startProcess(name, command, [
    '--port',
    String(port),
    '--bind',
    '127.0.0.1',
    '--dir',
    dir,
    '--appendonly',
    'yes',
    '--appendfsync',
    'always',
    '--save',
    '',
  ]);
  servers.push(server);
  let text = '';
  server.child.stdout.setEncoding('utf8').on('data', (chunk) => {
    text = (text + chunk).slice(-10_000);
  });
  await until(`${name} accepts connections`, servers, async () => text.includes('Ready to accept connections'));
  return { servers, endpoints: [`127.0.0.1:${port}`], settle: async () => undefined };
};
