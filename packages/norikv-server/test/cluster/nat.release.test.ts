// Clusters with TLS behind NAT and on links with delay, set up as docs/operations/network.md says.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { describe, expect, onTestFailed, onTestFinished, test } from 'vitest';
import { lacking, runs } from '../../../../test/support/prerequisites.js';
import { ENTRY, environment, NodeProcess } from '../node-process.js';
import { temporaryDir } from './launch.js';
import { NAT_NETWORK_CHECK, NatNetwork } from './nat-network.js';

const CLIENT = fileURLToPath(new URL('child/outside-client.mjs', import.meta.url));
const PORTS = { rpc: 7447, peer: 7448, gossip: 7449, http: 8080 };
const WORKER_PORTS = [7450, 7451, 7452, 7453, 7454, 7455];
const ALL_PORTS = [...Object.values(PORTS), ...WORKER_PORTS];
const PROXY_HOST = '203.0.113.100';
const SHIFT = 10_000;
const POLL = { timeout: 90_000, interval: 250 };
const UNREACHED = 'No other node has reached this one at its gossip address';

const addresses = (kind, host, names, shift = 0) =>
  names.flatMap((name) => [`--${name}-${kind}`, `${host}:${PORTS[name] + shift}`]);
const advertiseAll = (host, shift = 0) => addresses('advertise', host, Object.keys(PORTS), shift);
const advertiseExceptGossip = (host, shift = 0) => addresses('advertise', host, ['rpc', 'peer', 'http'], shift);

/** Three machines without published ports, and a client on the outside. */
const createSite = async (ipVersion, roundTripMs, placement) => {
  const dir = await temporaryDir();
  const network = await NatNetwork.create(dir.path, ipVersion, roundTripMs);
  const nodes = [];
  onTestFailed(() => console.log(nodes.map(({ log }) => log.slice(-5_000)).join('\n')));
  onTestFinished(async () => {
    await Promise.all(nodes.map((node) => node.kill()));
    await network.close();
    await dir.remove();
  });
  const certs = `${dir.path}/certs`;
  const cert = (...args) =>
    execFileSync(process.execPath, [ENTRY, 'cert', ...args], { cwd: dir.path, env: environment(), stdio: 'pipe' });
  cert('init');
  const machines = [];
  for (const number of [1, 2, 3]) {
    const [id, machine] = [`db${number}`, await network.addMachine(number)];
    cert('node', id, machine.name, machine.ip, 'kv.internal');
    const common = [
      ...['--node-id', id, '--data-dir', `${dir.path}/${id}`, '--certs-dir', `${certs}/${id}`],
      ...['--ballast-mb', '0', '--log-segment-mb', '4', '--memory-budget', '768MiB'],
      ...['--replication-groups', '4', '--leader-placement', placement],
      ...addresses('addr', network.family.any, Object.keys(PORTS)),
    ];
    const start = (...flags) => {
      nodes.push(new NodeProcess([...common, ...flags.flat()], { wrapper: machine.container.wrapper }));
      return nodes.at(-1);
    };
    machines.push({ ...machine, start });
  }
  const env = environment({
    NORIKV_CERTS_DIR: certs,
    NORIKV_TOKEN_FILE: `${certs}/root.token`,
    NODE_EXTRA_CA_CERTS: `${certs}/ca.crt`,
  });
  const clientIn = (namespace) => {
    const client = namespace.spawn([process.execPath, CLIENT], { env, stdio: ['ignore', 1, 2, 'ipc'] });
    return async (...request) => {
      client.send(request);
      return (await once(client, 'message'))[0];
    };
  };
  const ask = clientIn(network.outside);
  /** Waits until these nodes are ready, and miss no member, link or replica. */
  const expectHealthy = async (...httpAddresses) => {
    for (const address of httpAddresses) {
      const summary = async () => {
        const { ready, problems = [], workers = [], error } = await ask('json', `https://${address}/health`);
        const missing = problems.filter(({ code }) =>
          /^(NODE|PEER|WORKER)_|GOSSIP|UDP|NO_LEADER|FEW_COPIES/.test(code),
        );
        return { ready, error, missing, idle: workers.filter(({ activeGroups }) => !activeGroups) };
      };
      await expect.poll(summary, POLL).toEqual({ ready: true, missing: [], idle: [] });
    }
  };
  const expectCounters = async (endpoint, value) =>
    expect(await ask('incrementTwice', endpoint)).toEqual({ count: 100, values: [value] });
  const init = async (endpoint) => {
    const command = [process.execPath, ENTRY, 'init', '--endpoints', endpoint, '--wait-s', '120'];
    expect((await once(network.outside.spawn(command, { env, stdio: ['ignore', 'ignore', 2] }), 'exit'))[0]).toBe(0);
  };
  return { network, machines, cert, init, clientIn, expectHealthy, expectCounters };
};

/** Runs the manual's nginx configuration at {@link PROXY_HOST}. Returns a function that reads its error log. */
const startProxy = async ({ network: { dir, outside }, cert }) => {
  cert('node', 'proxy', PROXY_HOST);
  const recipe = /```nginx\n(.*?)```/s
    .exec(readFileSync(new URL('../../../../docs/operations/network.md', import.meta.url), 'utf8'))[1]
    .replace(/(db\d)\.internal/g, '$1.test')
    .replace('db2.test:7447', 'db2.test:17447')
    .replaceAll('/etc/nginx/kv', `${dir}/certs/proxy/tls`)
    .replace('/etc/nginx', `${dir}/certs`);
  const main = `daemon off; master_process off; pid ${dir}/nginx.pid; error_log ${dir}/nginx.log; events {}`;
  writeFileSync(`${dir}/nginx.conf`, `${main} http { access_log off; ${recipe} }`);
  const command = ['/usr/sbin/nginx', '-c', `${dir}/nginx.conf`];
  outside.run(`${command.join(' ')} -tq`);
  outside.spawn(['setpriv', '--pdeathsig', 'KILL', ...command]);
  await expect.poll(() => outside.run('ss -ltn'), POLL).toContain(':7447');
  return () => readFileSync(`${dir}/nginx.log`, 'utf8');
};

const expectStarted = (...nodes) =>
  Promise.all(nodes.map(async (node) => expect(await Promise.race([node.ready, node.exited])).toBeUndefined()));
const expectLogged = (node, text) => expect.poll(() => node.log, POLL).toContain(text);

const remedy = 'run as root on Linux, with iproute2, nftables, nginx, vde-switch and vde-wirefilter';
const canRun = runs('sh', '-c', NAT_NETWORK_CHECK) && runs('/usr/sbin/nginx', '-v');
describe.skipIf(lacking(canRun, remedy))('behind NAT', { timeout: 240_000 }, () => {
  test('nodes with workers bootstrap, serve through nginx and restart, with IPv4 and spread leaders', async () => {
    const site = await createSite(4, 20, 'spread');
    const { network, machines, expectHealthy, expectCounters } = site;
    const [db1, db2, db3] = machines;
    db1.publish(ALL_PORTS);
    db2.publish(ALL_PORTS, SHIFT);
    db3.publish(ALL_PORTS);
    const join = ['--join', 'db1.test:7449,db2.test:17449,db3.test:7449', '--expect', '3'];
    const http = ['db1.test:8080', 'db2.test:18080', 'db3.test:8080'];
    const startFirst = () => db1.start(join, advertiseExceptGossip(db1.name), '--workers', '2');
    const first = startFirst();
    const second = db2.start(
      join,
      advertiseAll(db2.name, SHIFT),
      '--workers=2',
      '--worker-ports-advertise=17450-17455',
    );

    const mistaken = db3.start(join);
    await expectLogged(mistaken, 'not in --join: this node at 172.17.0.2:7449');
    await expectLogged(second, 'not in --join: db3 at 172.17.0.2:7449');
    await mistaken.stop();

    const third = db3.start(join, '--gossip-advertise', 'db3.test:7449');
    await site.init('db1.test:7447');
    await expectStarted(first, second, third);
    await expectCounters('db1.test:7447', 2);
    await expectHealthy(...http);

    const proxyLog = await startProxy(site);
    const office = await network.addMachine(4);
    office.drop(`oifname wan ip daddr != ${PROXY_HOST}`);
    const askBehindProxy = site.clientIn(office.container);
    expect(await askBehindProxy('watchWrites', `${PROXY_HOST}:7447`)).toBe(3 * 2 ** 20);
    expect(proxyLog()).not.toMatch(/too large|certificate/);

    network.setRoundTrip(100);
    await first.kill();
    await expectCounters('db2.test:17453', 4);
    expect(await askBehindProxy('incrementTwice', `${PROXY_HOST}:7447`)).toEqual({ count: 100, values: [6] });
    const restarted = startFirst();
    await expectStarted(restarted);
    await expectHealthy(http[0]);
    await expectCounters('db1.test:7453', 8);
    expect(restarted.log).not.toContain('may be a copy');
  });

  test('nodes join a single one, with IPv6 and gathered leaders', async () => {
    const { machines, init, expectHealthy, expectCounters } = await createSite(6, 20, 'gather');
    const [db1, db2, db3] = machines;
    db1.publish(ALL_PORTS);
    db2.publish(ALL_PORTS, SHIFT);
    db3.publish(ALL_PORTS.filter((port) => port !== PORTS.gossip && port !== PORTS.peer));
    const join = ['--join', `${db1.host}:7449`];
    const first = db1.start(join, '--gossip-advertise', `${db1.host}:7449`, '--workers', '2');
    await init(`${db1.host}:7447`);
    await expectStarted(first);
    await expectCounters(`${db1.host}:7447`, 2);

    const second = db2.start(join, advertiseExceptGossip(db2.host, SHIFT));
    const third = db3.start(join, advertiseAll(db3.name));
    await expectLogged(third, `${UNREACHED} ${db3.host}:7449`);
    await expectLogged(third, 'must also reach this node at db3.test:7448');
    db3.publish([PORTS.gossip, PORTS.peer]);
    await expectStarted(second, third);
    await expectHealthy(`${db1.host}:8080`, `${db2.host}:18080`, 'db3.test:8080');
    await expectCounters(`${db2.host}:17447`, 4);
    expect(second.log).not.toContain(`${UNREACHED} ${db2.host}`);
  });
});
