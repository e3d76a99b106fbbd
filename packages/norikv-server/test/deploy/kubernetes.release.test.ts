// Follows docs/operations/kubernetes.md with deploy/kubernetes. The pods are local processes with the manifests' own
// commands and environment; the folder kubernetes/ stands in for kubectl, the kubelet and cluster DNS.
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  cpSync,
  mkdirSync,
  mkdtempSync,
  openSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { get } from 'node:https';
import { createRequire } from 'node:module';
import { Socket } from 'node:net';
import { platform, tmpdir } from 'node:os';
import { delimiter, dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { freePort, IS_SOAK } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { expect, onTestFailed, onTestFinished, test } from 'vitest';
import { readText, root } from '../../../../test/support/workspace.js';
import { environmentOf, SETTINGS } from '../../src/config/settings.js';
import { ENTRY } from '../node-process.js';
import { kubectl } from './kubernetes/kubectl-commands.js';
import { LocalKubernetes } from './kubernetes/local-kubernetes.js';
import { matches, readKustomization, type Strings } from './kubernetes/objects.js';

const { namespace, objects } = readKustomization(join(root, 'deploy/kubernetes/kustomization.yaml'));
const [DNS, KUBECTL] = ['cluster-dns.cjs', 'kubectl.sh'].map((name) =>
  fileURLToPath(new URL(`./kubernetes/${name}`, import.meta.url)),
) as [string, string];
const POLL = { timeout: 120_000, interval: 250 };

/** The `sh` blocks below a heading of the page. */
const blocksOf = (heading: string): string[] => {
  const section = readText('docs/operations/kubernetes.md').split(`\n## ${heading}\n`)[1]!.split('\n## ')[0]!;
  return [...section.matchAll(/^```sh\n(.*?)^```/gms)].map(([, block]) => block!);
};
const ADMIN = /^admin\(\) \{.*?^\}\n/ms.exec(blocksOf('Connect')[0]!)![0];
const ROLLOUT = blocksOf('Upgrade and restart')[0]!;

/** Starts an empty cluster. `shell` runs commands as its operator, and returns their output. */
const startKubernetes = async (): Promise<{
  cluster: LocalKubernetes;
  shell(script: string, exitCode?: number): Promise<string>;
}> => {
  const dir = mkdtempSync(join(tmpdir(), 'norikv-kubernetes-'));
  cpSync(join(root, 'deploy'), join(dir, 'deploy'), { recursive: true });
  mkdirSync(join(dir, 'bin'));
  symlinkSync(ENTRY, join(dir, 'bin/norikv'));
  symlinkSync(KUBECTL, join(dir, 'bin/kubectl'));
  const environment = {
    PATH: [join(dir, 'bin'), dirname(process.execPath), process.env.PATH].join(delimiter),
    NODE_OPTIONS: `--require "${DNS}"`,
    CLUSTER_DNS: join(dir, 'dns.json'),
    // The manifests turn service links off, but a node must also start with them.
    NORIKV_PORT: 'tcp://norikv:7447',
    NORIKV_CLIENT_SERVICE_PORT: '7447',
    // These only save time.
    NORIKV_REPLICATION_GROUPS: '3',
    NORIKV_BALLAST_MB: '0',
    NODE_COMPILE_CACHE: join(dir, 'compile-cache'),
  };
  const ports = new Map<number, number>();
  for (const port of [7447, 7448, 7449, 8080]) ports.set(port, await freePort());
  const cluster = new LocalKubernetes(dir, namespace, ports, environment);
  process.env.CLUSTER_DNS = environment.CLUSTER_DNS;
  createRequire(import.meta.url)(DNS);

  const calls = join(dir, 'kubectl.calls');
  execFileSync('mkfifo', [calls]);
  const fifo = new Socket({ fd: openSync(calls, 'r+'), writable: false });
  createInterface(fifo).on('line', async (call) => {
    const [list, input] = ['args', 'input'].map((name) => readFileSync(join(call, name), 'utf8'));
    const args = list.split('\0').slice(0, -1);
    const failed = (error: Error) => ({ code: 1, text: '', errors: `kubectl ${args.join(' ')}: ${error.stack}\n` });
    const { code, text, errors } = await kubectl(cluster, args, input).catch(failed);
    if (fifo.destroyed) return;
    writeFileSync(join(call, 'text'), text);
    writeFileSync(join(call, 'errors'), errors);
    writeFileSync(join(call, 'code'), `${code ?? 1}\n`, { flag: 'r+' });
  });
  const shells = new Set<number>();
  onTestFailed(() => {
    for (const { options, log } of cluster.history.slice(-5)) console.error(`${options.name}:\n${log.slice(-4_000)}`);
  });
  onTestFinished(async () => {
    for (const pid of shells) process.kill(-pid, 'SIGKILL');
    fifo.destroy();
    await cluster.close();
    rmSync(dir, { recursive: true, force: true, maxRetries: 5 });
  });

  const env = { ...environment, HOME: dir, LOCAL_KUBERNETES: calls };
  const shell = async (script: string, exitCode = 0): Promise<string> => {
    // An operator's shell goes on after a failure, so commands that must stop there get no help from -e.
    const child = spawn('sh', [exitCode === 0 ? '-euc' : '-uc', ADMIN + script], { cwd: dir, env, detached: true });
    shells.add(child.pid!);
    let [text, errors] = ['', ''];
    child.stdout.on('data', (chunk) => (text += String(chunk)));
    child.stderr.on('data', (chunk) => (errors += String(chunk)));
    const [code] = await once(child, 'close');
    shells.delete(child.pid!);
    expect(code, `${script}\n${text}${errors}`).toBe(exitCode);
    return text + errors;
  };
  return { cluster, shell };
};

/** An application with the Secret of the page, which keeps writing new keys. */
const startWriter = async (cluster: LocalKubernetes) => {
  const { token, 'ca.crt': ca } = cluster.get('Secret', 'shop-norikv').data!;
  const endpoints = `norikv-client.${namespace}.svc:${cluster.ports.get(7447)}`;
  const client = await NoriClient.connect({ endpoints, tls: { ca: ca! }, token: token!.trim() });
  const acknowledged: string[] = [];
  let isStopped = false;
  const writing = (async () => {
    for (let number = 0; !isStopped; number++) {
      const key = `shop:${number}`;
      await client.put(key, key).then(
        () => acknowledged.push(key),
        () => {},
      );
      await sleep(200);
    }
  })();
  const stop = (): Promise<void> => {
    isStopped = true;
    return writing;
  };
  onTestFinished(async () => void (await Promise.all([stop(), client.close()])));
  const lostKeys = async (): Promise<string[]> => {
    const keys = [...acknowledged];
    const entries = await Promise.all(keys.map((key) => client.get(key)));
    return keys.filter((key, at) => new TextDecoder().decode(entries[at]?.value) !== key);
  };
  return {
    stop,
    /** Expects that writes succeed, unless the writer is stopped, and that all acknowledged ones can be read. */
    check: async (): Promise<void> => {
      const count = acknowledged.length;
      await expect.poll(() => isStopped || acknowledged.length > count, POLL).toBe(true);
      let lost: string[] | undefined;
      await expect.poll(async () => (lost = await lostKeys()), POLL).toBeDefined();
      expect(lost).toEqual([]);
    },
  };
};

/** The cluster as norikv-0 sees it, requested by the pod's advertised name. */
const membersOf = async (cluster: LocalKubernetes): Promise<{ clusterId: string; nodes: string[] }> => {
  const { token, 'ca.crt': ca } = cluster.get('Secret', 'shop-norikv').data!;
  const url = `https://norikv-0.norikv.${namespace}.svc:${cluster.ports.get(8080)}/meta/cluster`;
  const headers = { authorization: `Bearer ${token!.trim()}` };
  const [response] = await once(get(url, { ca, headers, agent: false }), 'response');
  const { clusterId, nodes } = (await json(response)) as { clusterId: string; nodes: Record<string, string>[] };
  return { clusterId, nodes: nodes.map(({ nodeId, state, zone }) => `${nodeId} ${state} ${zone}`).sort() };
};

test('the Services, the disruption budget and the network policy select the nodes, and not the backups', () => {
  const labels = objects.flatMap<Strings>((object) => {
    if (object.kind === 'CronJob') return object.spec.jobTemplate.spec.template.metadata!.labels;
    return object.kind === 'StatefulSet' ? object.spec.template.metadata!.labels : [];
  });
  const selectors = objects.flatMap<Strings>((object) => {
    if (object.kind === 'PodDisruptionBudget') return object.spec.selector.matchLabels;
    if (object.kind === 'NetworkPolicy') return object.spec.podSelector.matchLabels;
    return object.kind === 'Service' ? object.spec.selector : [];
  });
  const selected = selectors.map((selector) => labels.map((each) => matches(selector, each)));
  expect(selected).toEqual([1, 2, 3, 4].map(() => [true, false]));
});

test('the ServiceMonitor scrapes a port of the Service that lists all pods', () => {
  const [{ spec }] = readKustomization(join(root, 'deploy/kubernetes/monitoring/kustomization.yaml')).objects;
  const services = objects.filter(
    ({ kind, metadata }) => kind === 'Service' && matches(spec.selector.matchLabels, metadata.labels),
  );
  const ports = expect.arrayContaining([{ name: spec.endpoints[0].port, port: 8080 }]);
  expect(services).toMatchObject([{ metadata: { name: 'norikv' }, spec: { publishNotReadyAddresses: true, ports } }]);
});

// Other systems have only one loopback address.
test.skipIf(platform() !== 'linux')('the commands of the page operate a cluster', { timeout: 600_000 }, async () => {
  const { cluster, shell } = await startKubernetes();
  const follow = (heading: string): Promise<string> => shell(blocksOf(heading).join(''));
  const status = () => membersOf(cluster);
  const FIVE = ['east', 'west', 'north', 'east', 'west'].map((zone, ordinal) => `norikv-${ordinal} alive ${zone}`);

  await follow('Install');
  await follow('Connect');
  const { clusterId } = await status();
  const writer = await startWriter(cluster);
  const expectCluster = async (size: number): Promise<void> => {
    await writer.check();
    await expect.poll(status, POLL).toEqual({ clusterId, nodes: FIVE.slice(0, size) });
  };
  await writer.check();

  await follow('Encrypt');
  await follow('Upgrade and restart');
  await expectCluster(3);
  const identity = readFileSync(join(cluster.volumeOf('data-norikv-0'), 'NORIKV'), 'utf8');
  expect(identity).toContain('encryptionKeyIds');
  const { environment } = cluster.pods.get('norikv-0')!;
  expect(await shell('sh deploy/kubernetes/init.sh cluster', 1)).toContain('ALREADY_EXISTS');
  const variables = Object.keys(environment).filter((name) => name.startsWith('NORIKV_'));
  expect([...SETTINGS.map(environmentOf), 'NORIKV_ENDPOINTS']).toEqual(expect.arrayContaining(variables));

  // All pods return at once, each on the address of another.
  const [first, ...others] = [...cluster.pods].sort().map(([, { options }]) => options.address);
  await cluster.deletePods([...cluster.pods.keys()], [...others, first!]);
  await cluster.untilReady();
  await expectCluster(3);

  await follow('Renew the certificate');
  const renewed = [...cluster.pods.values()];

  await follow('Lost volume');
  await expectCluster(3);
  expect(renewed.filter(({ log }) => log.includes('Reloaded credentials')).length).toBeGreaterThanOrEqual(2);

  const [up, down] = blocksOf('Scale') as [string, string];
  for (const [script, size] of [
    [up, 5],
    [down, 3],
  ] as const) {
    await shell(script);
    await expectCluster(size);
    // The manifest still has three replicas, so applying it would stop two pods.
    if (size === 5) expect(await shell(ROLLOUT, 1)).toMatch(/Nothing was changed.*replicas: 5/);
  }

  const failures = cluster.history.flatMap(({ options, failures: all }) =>
    all.map((each) => `${options.name} ${each}`),
  );
  expect(failures.filter((line) => !/^norikv-[34] exit code 4: .*NODE_REMOVED/.test(line))).toEqual([]);
});

test.runIf(IS_SOAK && platform() === 'linux')(
  'no command of the page stops a second pod',
  { timeout: 600_000 },
  async () => {
    const { cluster, shell } = await startKubernetes();
    await shell([...blocksOf('Install'), ...blocksOf('Connect')].join(''));
    const writer = await startWriter(cluster);
    const replaced = (): string[] => cluster.history.slice(3).map(({ options }) => options.name);
    const config = join(cluster.dir, 'deploy/kubernetes/config.yaml');
    const settings = readFileSync(config, 'utf8');

    // The lowest pod is down, and a broken setting keeps its successor down.
    await cluster.pods.get('norikv-0')!.delete('SIGKILL');
    await writer.check();
    expect(await shell(`POD=norikv-2\n${blocksOf('Lost volume')[0]}`, 1)).toContain('not safe to stop');
    writeFileSync(config, `${settings}  NORIKV_MEMTABLE_MB: plenty\n`);
    expect(await shell(`TIMEOUT_S=15 ${ROLLOUT}`, 1)).toContain('incomplete: norikv-0 is not ready');
    expect(replaced()).toEqual(['norikv-0']);
    await writer.check();

    // The next rollout repairs it. It fails again midway, while Kubernetes still takes it for ready.
    writeFileSync(config, settings);
    const log = join(cluster.dir, 'rollout.log');
    const rollout = shell(`exec > rollout.log 2>&1\n${ROLLOUT}`);
    await expect.poll(() => readFileSync(log, 'utf8'), { ...POLL, interval: 10 }).toContain('Replaced norikv-2');
    const failed = cluster.pods.get('norikv-0')!;
    await failed.delete('SIGKILL');
    Object.defineProperty(failed, 'isReady', { get: () => true, set: () => {} });
    const offset = readFileSync(log, 'utf8').length;
    await expect.poll(() => readFileSync(log, 'utf8').slice(offset), POLL).toContain('Waiting: norikv:');
    await writer.check();
    expect(replaced()).toEqual(['norikv-0', 'norikv-0', 'norikv-2']);

    await cluster.deletePods(['norikv-0']);
    await rollout;
    expect(replaced().slice(3)).toEqual(['norikv-0', 'norikv-1']);
    await writer.check();
  },
);

test.runIf(IS_SOAK && platform() === 'linux')(
  'restore.sh survives slips and two disasters',
  { timeout: 600_000 },
  async () => {
    const { cluster, shell } = await startKubernetes();
    const follow = (heading: string): Promise<string> => shell(blocksOf(heading).join(''));
    const status = () => membersOf(cluster);
    for (const heading of ['Encrypt', 'Install', 'Connect']) await follow(heading);
    const { clusterId } = await status();
    const writer = await startWriter(cluster);
    await writer.check();
    await writer.stop();
    await follow('Back up');
    expect((await cluster.jobs.get('first-backup'))!.log).toMatch(/prun/i);
    const stored = join(cluster.volumeOf('norikv-backups'), 'norikv/objects');
    // Every byte, because the backup does not need those of a snapshot that it retried.
    const flipBits = (): void => {
      for (const name of readdirSync(stored)) {
        const flipped = readFileSync(join(stored, name)).map((byte) => byte ^ 1);
        writeFileSync(join(stored, name), flipped);
      }
    };
    const RESTORE = blocksOf('Restore')[0]!.trim();
    flipBits();
    expect(await shell(RESTORE, 1)).toMatch(/BACKUP_CORRUPT.*No data was changed/s);
    flipBits();
    const dataKey = cluster.get('ConfigMap', 'norikv-data-key');
    await cluster.delete('ConfigMap', 'norikv-data-key');
    expect(await shell(RESTORE, 1)).toMatch(/encrypted at rest.*No data was changed/s);
    await cluster.apply([dataKey]);
    expect(cluster.get('CronJob', 'norikv-backup').spec.suspend).toBe(false);
    expect(cluster.history.filter(({ options }) => options.name === 'norikv-0')).toHaveLength(1);

    // The last backup is b2, and the new cluster's first one b3.
    const confirmed = `${RESTORE} --confirm ${clusterId}`;
    expect(await shell(`admin put shop:late yes\n${confirmed}`)).toMatch(
      /OK b2.*the only member.*OK b3.*OK restored b1/s,
    );
    await writer.check();
    const second = (await status()).clusterId;
    const volume = cluster.volumeOf('data-norikv-1');
    const kept = readdirSync(volume).find((name) => name.startsWith('.before-restore-'));
    expect(readFileSync(join(volume, kept, 'NORIKV'), 'utf8')).toContain(clusterId);
    expect(await shell(confirmed, 1)).toMatch(new RegExp(`Backup b3 .*--confirm ${second}. No data was changed`, 's'));

    // A second disaster takes all volumes, and now every machine can mount the backups.
    await shell(
      'kubectl scale statefulset/norikv --replicas 0\nkubectl delete pvc data-norikv-0 data-norikv-1 data-norikv-2',
    );
    cluster.get('StatefulSet', 'norikv').spec.replicas = 3;
    cluster.get('PersistentVolumeClaim', 'norikv-backups').spec.accessModes = ['ReadWriteMany'];
    expect(await shell(RESTORE)).toMatch(/norikv-2 is one of 3 members.*OK restored b3/s);
    await writer.check();
    expect(await shell('admin check\nadmin get shop:late', 3)).toContain('EQUAL');
  },
);
