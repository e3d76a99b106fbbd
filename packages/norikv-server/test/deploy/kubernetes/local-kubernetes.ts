// Stands in for the control plane of Kubernetes: it keeps objects, runs StatefulSets and Jobs as local processes, and
// publishes the Services' DNS records. Every new pod gets another loopback address.
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Environment } from '../containers.js';
import { type Kind, type KubernetesObject, matches, type Reference, type Strings } from './objects.js';
import { Pod, type PodHost } from './pod.js';

/** How long a record is missing or stale. */
const DNS_DELAY_MS = 1_000;
const ZONES = ['east', 'west', 'north'];

export class LocalKubernetes implements PodHost {
  readonly dir: string;
  readonly namespace: string;
  readonly ports: ReadonlyMap<number, number>;
  readonly environment: Environment;
  /** The running pods of the StatefulSet. */
  readonly pods: Map<string, Pod> = new Map();
  /** Every pod so far. */
  readonly history: Pod[] = [];
  readonly jobs: Map<string, Promise<{ readonly code: number | null; readonly log: string }>> = new Map();
  readonly #objects = new Map<string, KubernetesObject>();
  /** Deleted claims that a pod still uses. */
  readonly #terminating = new Set<string>();
  readonly #records = { direct: {}, cached: {} };
  #isClosed = false;

  /** @param environment for all containers; `CLUSTER_DNS` is the file for the records */
  constructor(dir: string, namespace: string, ports: ReadonlyMap<number, number>, environment: Environment) {
    [this.dir, this.namespace, this.ports, this.environment] = [dir, namespace, ports, environment];
    writeFileSync(environment.CLUSTER_DNS!, '{}');
  }

  all<K extends Kind>(kind: K): KubernetesObject<K>[] {
    return [...this.#objects.values()].filter((object) => object.kind === kind) as KubernetesObject<K>[];
  }

  get<K extends Kind>(kind: K, name: string): KubernetesObject<K> {
    const object = this.#objects.get(`${kind}/${name}`);
    if (object === undefined) throw new Error(`${kind} ${name} does not exist`);
    return object as KubernetesObject<K>;
  }

  async apply(objects: readonly KubernetesObject[]): Promise<void> {
    for (const object of objects) this.#objects.set(`${object.kind}/${object.metadata.name}`, object);
    for (const object of objects) {
      if (object.kind === 'StatefulSet') await this.#reconcile(object);
      if (object.kind === 'Secret') for (const pod of this.pods.values()) pod.syncSecrets();
      if (object.kind === 'Job') this.#runJob(object);
    }
  }

  async delete(kind: Kind, name: string): Promise<void> {
    this.get(kind, name);
    this.#objects.delete(`${kind}/${name}`);
    if (kind === 'StatefulSet') await Promise.all([...this.pods.keys()].map((pod) => this.#stop(pod)));
    if (kind === 'PersistentVolumeClaim') this.#terminating.add(name);
    this.#releaseVolumes();
  }

  /** Deletes these pods together. The StatefulSet replaces them, at `addresses` if those are given. */
  async deletePods(names: readonly string[], addresses: string[] = []): Promise<void> {
    await Promise.all(names.map((name) => this.#stop(name)));
    await this.#reconcile(this.all('StatefulSet')[0]!, addresses);
  }

  /** @throws if a pod fails before all are ready */
  async untilReady(): Promise<void> {
    while (!this.#isClosed && ![...this.pods.values()].every(({ isReady }) => isReady)) {
      for (const [name, { failures }] of this.pods) if (failures.length > 0) throw new Error(`${name}: ${failures[0]}`);
      await sleep(50);
    }
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    await Promise.all(this.history.map((pod) => pod.delete('SIGKILL')));
  }

  dataOf(kind: 'ConfigMap' | 'Secret', { name, optional }: Reference): Strings {
    return optional && !this.#objects.has(`${kind}/${name}`) ? {} : this.get(kind, name).data!;
  }

  volumeOf(claim: string): string {
    this.get('PersistentVolumeClaim', claim);
    mkdirSync(join(this.dir, claim, 'lost+found'), { recursive: true });
    return join(this.dir, claim);
  }

  onReadinessChange(): void {
    this.#publish();
  }

  async #reconcile({ metadata, spec }: KubernetesObject<'StatefulSet'>, addresses: string[] = []): Promise<void> {
    const names = Array.from({ length: spec.replicas }, (_, ordinal) => `${metadata.name}-${ordinal}`);
    await Promise.all([...this.pods.keys()].filter((name) => !names.includes(name)).map((name) => this.#stop(name)));
    for (const [ordinal, name] of names.entries()) {
      if (this.pods.has(name) || this.#isClosed) continue;
      if (spec.podManagementPolicy !== 'Parallel') await this.untilReady();
      const { labels } = spec.template.metadata!;
      const volumes = [...spec.template.spec.volumes];
      for (const template of spec.volumeClaimTemplates) {
        const claimName = `${template.metadata.name}-${name}`;
        await this.apply([{ kind: 'PersistentVolumeClaim', metadata: { name: claimName, labels }, spec: {} }]);
        volumes.push({ name: template.metadata.name, persistentVolumeClaim: { claimName } });
      }
      const pod = this.#create({
        name,
        address: addresses.shift() ?? this.#newAddress(),
        labels: { ...labels, 'topology.kubernetes.io/zone': ZONES[ordinal % ZONES.length]! },
        spec: { ...spec.template.spec, volumes },
      });
      this.pods.set(name, pod);
      void pod.keepRunning();
      this.#publish();
    }
  }

  #runJob({ metadata: { name }, spec: { template } }: KubernetesObject<'Job'>): void {
    const pod = this.#create({ name, address: this.#newAddress(), labels: {}, spec: template.spec });
    const ended = pod.run().then((code) => ({ code, log: pod.log }));
    this.jobs.set(name, ended);
  }

  #create(options: Pod['options']): Pod {
    if (this.#isClosed) throw new Error('The test has ended.');
    this.history.push(new Pod(this, options));
    return this.history.at(-1)!;
  }

  /** From a loopback network of this process, so that no other test's node answers at a stale address. */
  #newAddress(): string {
    return `127.${1 + (process.pid % 250)}.${1 + (Math.floor(process.pid / 250) % 250)}.${this.history.length + 1}`;
  }

  async #stop(name: string): Promise<void> {
    await this.pods.get(name)!.delete('SIGTERM');
    this.pods.delete(name);
    this.#releaseVolumes();
    this.#publish();
  }

  #releaseVolumes(): void {
    const used = [...this.pods.values()].flatMap(({ options }) => options.spec.volumes);
    for (const claim of this.#terminating) {
      if (used.some(({ persistentVolumeClaim }) => persistentVolumeClaim?.claimName === claim)) continue;
      rmSync(join(this.dir, claim), { recursive: true, force: true });
      this.#terminating.delete(claim);
    }
  }

  /** Rewrites the records: those of headless Services after a delay, and the others at once. */
  #publish(): void {
    const direct: Record<string, string[]> = {};
    const cached: Record<string, string[]> = {};
    const pods = [...this.pods.values()];
    // A pod finds its own name in /etc/hosts.
    for (const { options } of pods) direct[options.name] = [options.address];
    for (const { metadata, spec } of this.all('Service')) {
      const domain = `${metadata.name}.${this.namespace}.svc`;
      const endpoints = pods
        .filter(
          ({ options, isReady }) =>
            matches(spec.selector, options.labels) && (isReady || spec.publishNotReadyAddresses),
        )
        .map(({ options }) => options);
      // A cluster IP leads to any of the endpoints.
      (spec.clusterIP === 'None' ? cached : direct)[domain] = endpoints.map(({ address }) => address);
      if (this.all('StatefulSet')[0]?.spec.serviceName !== metadata.name) continue;
      for (const { name, address } of endpoints) cached[`${name}.${domain}`] = [address];
    }
    this.#write('direct', direct);
    setTimeout(() => this.#write('cached', cached), DNS_DELAY_MS).unref();
  }

  #write(part: 'direct' | 'cached', records: Readonly<Record<string, string[]>>): void {
    if (this.#isClosed) return;
    this.#records[part] = records;
    const file = this.environment.CLUSTER_DNS!;
    writeFileSync(`${file}.next`, JSON.stringify({ ...this.#records.direct, ...this.#records.cached }));
    renameSync(`${file}.next`, file);
  }
}
