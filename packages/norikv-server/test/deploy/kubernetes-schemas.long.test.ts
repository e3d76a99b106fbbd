// Submits deploy/kubernetes to a real Kubernetes API server on loopback, which checks schemas, field values and the Pod
// Security Standard. There is no kubelet and no controller, so nothing runs.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { freePort } from 'nori-testkit';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { lacking, runs } from '../../../../test/prerequisites.js';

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
    const file = (name: string, text: string): string => {
      writeFileSync(join(dir, name), text);
      return join(dir, name);
    };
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
    const created = output(VALIDATE, `${built}---\n${readFileSync(join(MANIFESTS, 'restore.yaml'), 'utf8')}`);
    for (const kind of ['statefulset', 'service', 'poddisruptionbudget', 'cronjob', 'job']) {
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
});
