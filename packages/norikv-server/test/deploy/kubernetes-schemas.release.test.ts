// Submits deploy/kubernetes to a real Kubernetes API server on loopback, which checks schemas, field values and the Pod
// Security Standard. The scripts then run against the real controllers and scheduler. No container runs.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePort } from 'nori-testkit';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { lacking, runs } from '../../../../test/support/prerequisites.js';
import manifest from '../../package.json' with { type: 'json' };
import { type ApiServer, HollowKubelet } from './kubernetes/hollow-kubelet.js';

const MANIFESTS = fileURLToPath(new URL('../../../../deploy/kubernetes', import.meta.url));
const ZONE = 'topology.kubernetes.io/zone';
const TIMEOUT_MS = 180_000;

const isSkipped = lacking(
  runs('kube-apiserver', '--version') && runs('etcd', '--version') && runs('kubectl', 'version', '--client'),
  'install kube-apiserver 1.34, kubectl and etcd (conda-forge: kubernetes-server, kubernetes-client, etcd)',
);

describe.skipIf(isSkipped)('a Kubernetes API server', { timeout: TIMEOUT_MS }, () => {
  const servers: ChildProcess[] = [];
  let dir: string;
  let log = '';
  /** The output of the kustomization. */
  let built: string;

  let api: ApiServer;

  const file = (name: string, text: string): string => {
    writeFileSync(join(dir, name), text, { mode: 0o700 });
    return join(dir, name);
  };
  const kubectl = (args: string, input = '') => {
    const env = { PATH: process.env.PATH, HOME: dir, KUBECONFIG: join(dir, 'kubeconfig') };
    const { status, stdout, stderr } = spawnSync('kubectl', args.split(' '), { env, input, encoding: 'utf8' });
    return { status, stdout, stderr };
  };
  /** The output of a command that must succeed without a warning. */
  const output = (args: string, input?: string): string => {
    const { status, stdout, stderr } = kubectl(args, input);
    expect({ status, stderr }).toEqual({ status: 0, stderr: '' });
    return stdout;
  };
  const VALIDATE = 'create --filename - --dry-run=server --validate=strict --warnings-as-errors';

  const serve = (program: string, flags: Readonly<Record<string, string | number>>): void => {
    const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
    const server = spawn(program, args, { env: { PATH: process.env.PATH }, stdio: ['ignore', 'ignore', 'pipe'] });
    server.stderr.on('data', (chunk) => (log += String(chunk)));
    servers.push(server);
  };
  const until = async (holds: () => boolean): Promise<void> => {
    const hasExited = () => servers.some(({ exitCode }) => exitCode !== null);
    await vi.waitUntil(() => hasExited() || holds(), { timeout: TIMEOUT_MS, interval: 300 });
    expect(hasExited(), log).toBe(false);
  };

  beforeAll(async () => {
    dir = mkdtempSync(join(tmpdir(), 'norikv-kubernetes-'));
    const [etcd, peer] = [`http://127.0.0.1:${await freePort()}`, `http://127.0.0.1:${await freePort()}`];
    serve('etcd', {
      'data-dir': join(dir, 'etcd'),
      'listen-client-urls': etcd,
      'advertise-client-urls': etcd,
      'listen-peer-urls': peer,
      'initial-advertise-peer-urls': peer,
      'initial-cluster': `default=${peer}`,
    });
    await until(() => log.includes('ready to serve client requests'));

    const [port, token] = [await freePort(), randomBytes(16).toString('hex')];
    const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
    const key = file('accounts.key', String(privateKey.export({ type: 'sec1', format: 'pem' })));
    serve('kube-apiserver', {
      'etcd-servers': etcd,
      'bind-address': '127.0.0.1',
      'advertise-address': '127.0.0.1',
      'endpoint-reconciler-type': 'none',
      'secure-port': port,
      'cert-dir': dir,
      'token-auth-file': file('tokens.csv', `${token},test,test,system:masters\n`),
      'service-account-issuer': 'test',
      'service-account-key-file': key,
      'service-account-signing-key-file': key,
      'service-cluster-ip-range': '10.0.0.0/24',
      'disable-admission-plugins': 'TaintNodesByCondition,StorageObjectInUseProtection',
      'feature-gates': 'PodTopologyLabelsAdmission=true',
    });
    const cluster = { server: `https://127.0.0.1:${port}`, 'certificate-authority': join(dir, 'apiserver.crt') };
    const kubeconfig = {
      clusters: [{ name: 'test', cluster }],
      users: [{ name: 'test', user: { token } }],
      contexts: [{ name: 'test', context: { cluster: 'test', user: 'test', namespace: 'norikv' } }],
      'current-context': 'test',
    };
    file('kubeconfig', JSON.stringify(kubeconfig));
    await until(() => existsSync(cluster['certificate-authority']) && kubectl('get --raw /readyz').status === 0);

    api = { url: cluster.server, ca: readFileSync(cluster['certificate-authority'], 'utf8'), token };
    output('create namespace norikv');
    output('label namespace norikv pod-security.kubernetes.io/enforce=restricted');
    output('create serviceaccount default');
    built = output(`kustomize ${MANIFESTS}`);
  }, TIMEOUT_MS);

  afterAll(async () => {
    const running = servers.filter(({ exitCode }) => exitCode === null);
    await Promise.all(running.map((server) => server.kill('SIGKILL') && once(server, 'exit')));
    rmSync(dir, { recursive: true, force: true });
  });

  test('accepts all manifests without a warning', () => {
    output(VALIDATE, readFileSync(join(MANIFESTS, 'continuous-backup.yaml'), 'utf8'));
    const created = output(VALIDATE, built);
    for (const kind of ['statefulset', 'service', 'poddisruptionbudget', 'cronjob', 'networkpolicy']) {
      expect(created).toMatch(new RegExp(`^${kind}[./]`, 'm'));
    }
  });

  test.each([
    ['a misspelt field', 'readinessProbe:', 'readynessProbe:', /unknown field .*readynessProbe/],
    ['a misspelt value', 'Policy: Parallel', 'Policy: Paralel', /podManagementPolicy: .*Paralel/],
    ['a container that is not restricted', 'Escalation: false', 'Escalation: true', /PodSecurity "restricted/],
  ])('rejects %s', (_, right, wrong, message) => {
    const { status, stderr } = kubectl(VALIDATE, built.replaceAll(right, wrong));
    expect(stderr).toMatch(message);
    expect(status).toBe(1);
  });

  // The server checks a StatefulSet's volume mounts and claims only when the controller creates a pod from them.
  test("accepts a pod of the StatefulSet with its claim, and gives it its machine's zone", () => {
    const [, text] = /^(apiVersion: apps\/v1\n.*?)^---/ms.exec(built)!;
    const { template, volumeClaimTemplates } = JSON.parse(output(`${VALIDATE} --output json`, text)).spec;
    const [claim] = volumeClaimTemplates;
    output(VALIDATE, JSON.stringify(claim));
    const machine = { apiVersion: 'v1', kind: 'Node', metadata: { name: 'machine', labels: { [ZONE]: 'east' } } };
    output('create --filename -', JSON.stringify(machine));
    const { name } = claim.metadata;
    const volumes = [...template.spec.volumes, { name, persistentVolumeClaim: { claimName: name } }];
    const spec = { ...template.spec, volumes, nodeName: 'machine' };
    const pod = JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'norikv-0' }, spec });
    const labels = () => JSON.parse(output(`${VALIDATE} --output json`, pod)).metadata.labels;
    return expect.poll(labels, { timeout: 30_000 }).toEqual({ [ZONE]: 'east' });
  });

  test('changes an existing StatefulSet from the default update strategy to OnDelete', () => {
    const strategy = () => output('get statefulset norikv --output jsonpath={.spec.updateStrategy.type}');
    output('apply --filename -', built.replace(/^ {2}updateStrategy:\n( {4}.*\n)+/m, ''));
    expect(strategy()).toBe('RollingUpdate');
    output(`apply --kustomize ${MANIFESTS}`);
    expect(strategy()).toBe('OnDelete');
  });

  describe('with controllers and a scheduler', () => {
    const POLL = { timeout: TIMEOUT_MS, interval: 500 };
    let kubelet: HollowKubelet;
    const addMachine = (name: string): void => {
      const metadata = { name, labels: { 'kubernetes.io/hostname': name } };
      const status = { capacity: { cpu: '16', memory: '64Gi', pods: '20' } };
      output('create --filename -', JSON.stringify({ apiVersion: 'v1', kind: 'Node', metadata, status }));
    };
    /** Returns the script's output, and then its exit code. */
    const run = async (script: string, TIMEOUT_S = '120', more = {}): Promise<string> => {
      const paths = { PATH: `${dir}:${process.env.PATH}`, HOME: dir, KUBECONFIG: join(dir, 'kubeconfig') };
      const env = { ...paths, TIMEOUT_S, NORIKV_TOKEN_FILE: file('token', 'unused'), ...more };
      const child = spawn('sh', script.split(' '), { cwd: MANIFESTS, env, timeout: TIMEOUT_MS });
      let text = '';
      for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk) => (text += String(chunk)));
      const [code] = await once(child, 'close');
      return `${text}exit ${code}`;
    };

    beforeAll(() => {
      // These two need a container. Both always approve, so the states in Kubernetes alone must stop the scripts.
      const results = "'plan {}' 'backup b7' 'at c1/b7' 'replacesClusterId c1' 'clusterId c2'";
      const stubs = `case $3 in exec) exit ;; logs) printf 'result %s\\n' ${results}; exit ;; esac`;
      file('kubectl', `#!/bin/sh\n${stubs}\nPATH=\${PATH#*:}\nexec kubectl "$@"\n`);
      const kubeconfig = join(dir, 'kubeconfig');
      const common = { 'secure-port': 0, 'leader-elect': 'false' };
      serve('kube-controller-manager', {
        ...common,
        kubeconfig,
        controllers: 'statefulset,disruption,job,garbagecollector',
      });
      const scheduler = {
        apiVersion: 'kubescheduler.config.k8s.io/v1',
        kind: 'KubeSchedulerConfiguration',
        clientConnection: { kubeconfig },
        profiles: [{ plugins: { multiPoint: { disabled: [{ name: 'VolumeBinding' }, { name: 'VolumeZone' }] } } }],
      };
      serve('kube-scheduler', { ...common, config: file('scheduler.json', JSON.stringify(scheduler)) });
      kubelet = new HollowKubelet(api);
      return () => kubelet.close();
    });

    test('the third pod waits for a third machine', async () => {
      for (const name of ['first', 'second']) addMachine(name);
      output(`apply --kustomize ${MANIFESTS}`);
      await expect.poll(() => output('get pod --output jsonpath={..message}'), POLL).toMatch(/2 node.* anti-affinity/);
      addMachine('third');
      const wait = 'wait statefulset/norikv --for jsonpath={.status.readyReplicas}=3 --timeout 0';
      await expect.poll(() => kubectl(wait).status, POLL).toBe(0);
    });

    test('rollout.sh replaces a failed pod first, and no other until it is ready', async () => {
      kubelet.started.length = 0;
      kubelet.isBroken = true;
      await kubelet.report('norikv-1', 'Running', false);
      output('rollout restart statefulset/norikv');
      expect(await run('rollout.sh', '3')).toMatch(/incomplete: norikv-1 is not ready.*exit 1$/s);
      await expect.poll(() => kubelet.started, POLL).toEqual(['norikv-1']);
      kubelet.isBroken = false;
      expect(await run('rollout.sh')).toMatch(/OK replaced 3 pods\nexit 0$/);
      expect(kubelet.started).toEqual(['norikv-1', 'norikv-1', 'norikv-2', 'norikv-0']);
    });

    test('rollout.sh does not undo an overlay, and no script acts on another namespace than the current', async () => {
      cpSync(MANIFESTS, join(dir, 'base'), { recursive: true });
      const page = readFileSync(join(MANIFESTS, '../../docs/operations/kubernetes.md'), 'utf8');
      const [, overlay] = /^```yaml\n(resources:.*?)^```/ms.exec(page)!;
      // The size of the claims cannot be changed in a StatefulSet that exists.
      file(
        'kustomization.yaml',
        overlay
          .replace('../deploy/kubernetes', 'base')
          .replace('500Gi', '50Gi')
          .replace(/.*storageClassName.*\n/, ''),
      );
      output(`apply --kustomize ${dir}`);
      expect(await run('rollout.sh')).toMatch(/applied from an overlay.*exit 1$/s);
      expect(await run('rollout.sh', '120', { KUSTOMIZATION: dir })).toMatch(/exit 0$/);
      output('config set-context --current --namespace staging');
      expect(await run('restore.sh latest')).toMatch(/current namespace is staging.*exit 1$/s);
      output('config set-context --current --namespace norikv');
    });

    const state = () =>
      output('get statefulset norikv --output jsonpath={.spec.replicas},') +
      output('get cronjob norikv-backup --output jsonpath={.spec.suspend}');

    test('restore.sh stops no pod while a backup runs, or before it is confirmed', async () => {
      kubelet.started.length = 0;
      const job = JSON.parse(output('create job nightly --from cronjob/norikv-backup --dry-run=client --output json'));
      output('create --filename -', JSON.stringify({ ...job, spec: { ...job.spec, suspend: true } }));
      expect(await run('restore.sh latest')).toMatch(/job is running: nightly.*exit 1$/s);
      output('delete job nightly');
      expect(await run('restore.sh latest')).toMatch(/--confirm c1. No data was changed.*exit 1$/s);
      expect([kubelet.started, state()]).toEqual([[], '3,false']);
    });

    test('restore.sh starts the old cluster again if a volume fails', async () => {
      output('patch configmap norikv-backup --patch {"data":{"DESTINATION":"s3://backups"}}');
      kubelet.failingJob = 'prepare-norikv-1';
      expect(await run('restore.sh latest --confirm c1')).toMatch(
        /cannot finish on: norikv-1.*their old data.*exit 1$/s,
      );
      expect(state()).toBe('3,false');
    });

    test('restore.sh keeps its backup and the claims, and resumes a switch', async () => {
      const claims = () => output('get pvc --output jsonpath={..uid}');
      const before = claims();
      kubelet.failingJob = 'switch-norikv-2';
      expect(await run('restore.sh latest --confirm c1 --no-last-backup')).toMatch(
        /has chosen the backup c1.b7.*to resume.*exit 1$/s,
      );
      const image = output('get job switch-norikv-2 --output jsonpath={..image}');
      expect(image).toBe(`registry.example/norikv:${manifest.version}`);
      expect(await run('restore.sh b5')).toMatch(/is unfinished.*exit 1$/s);
      kubelet.failingJob = undefined;
      expect(await run('restore.sh latest')).toMatch(/Resuming.*OK restored b7.*exit 0$/s);
      expect([state(), claims()]).toEqual(['3,false', before]);
    });
  });
});
