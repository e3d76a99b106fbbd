// What a kubelet does for one pod: it builds its environment, mounts its volumes, probes it and restarts it.
import { once } from 'node:events';
import { mkdtempSync, renameSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Container, type Environment, readImage, runContainer } from '../containers.js';
import type { PodTemplate, Probe, Reference, Strings, Volume } from './objects.js';

const PROBE_INTERVAL_MS = 200;
const RESTART_DELAY_MS = 5_000;

/** What a pod needs from its cluster. */
export interface PodHost {
  readonly dir: string;
  readonly namespace: string;
  /** The free port that stands for each port of the manifests. */
  readonly ports: ReadonlyMap<number, number>;
  /** Variables that every container gets. */
  readonly environment: Environment;
  /** The data of a ConfigMap or Secret. @throws if a required one is missing */
  dataOf(kind: 'ConfigMap' | 'Secret', reference: Reference): Strings;
  /** The directory of a PersistentVolumeClaim. */
  volumeOf(claim: string): string;
  onReadinessChange(): void;
}

export interface PodOptions extends PodTemplate {
  readonly name: string;
  readonly address: string;
  readonly labels: Strings;
}

export class Pod {
  readonly options: PodOptions;
  /** Each container that has exited without being asked to, and each failed liveness probe. */
  readonly failures: string[] = [];
  isReady = false;
  readonly #host: PodHost;
  /** The directory of each volume. */
  readonly #volumes = new Map<string, string>();
  readonly #deleted = new AbortController();
  #container: Container | undefined;
  #environment: Environment = {};

  constructor(host: PodHost, options: PodOptions) {
    this.#host = host;
    this.options = options;
    for (const { name, persistentVolumeClaim: claim } of options.spec.volumes) {
      this.#volumes.set(name, claim ? host.volumeOf(claim.claimName) : mkdtempSync(join(host.dir, 'secret-')));
    }
    this.syncSecrets();
  }

  get log(): string {
    return this.#container?.log() ?? '';
  }

  get environment(): Environment {
    return this.#environment;
  }

  /** Writes the Secret volumes as a kubelet does: each file is a link through `..data`, which is replaced at once. */
  syncSecrets(): void {
    for (const volume of this.options.spec.volumes) {
      const mode = (volume.secret ?? volume.projected)?.defaultMode;
      if (mode === undefined) continue;
      const dir = this.#volumes.get(volume.name)!;
      const version = mkdtempSync(join(dir, '..version'));
      const files = this.#filesOf(volume);
      for (const [name, text] of files) writeFileSync(join(version, name), text, { mode });
      symlinkSync(basename(version), join(dir, '..next'));
      renameSync(join(dir, '..next'), join(dir, '..data'));
      if (this.#container === undefined) for (const [name] of files) symlinkSync(`..data/${name}`, join(dir, name));
    }
  }

  #filesOf({ secret, projected }: Volume): (readonly [name: string, text: string])[] {
    const sources: Reference[] = projected?.sources.map((each) => each.secret) ?? [
      { ...secret, name: secret!.secretName },
    ];
    return sources.flatMap((source) => {
      const data = this.#host.dataOf('Secret', source);
      return source.items?.map(({ key, path }) => [path, data[key]!] as const) ?? Object.entries(data);
    });
  }

  /** Runs the container once, and resolves with its exit code. */
  async run(): Promise<number | null> {
    const { name, address, labels, spec } = this.options;
    const [{ command: entrypoint, args = [], envFrom, env = [] }] = spec.containers;
    const fields: Record<string, string> = {
      'metadata.name': name,
      'metadata.namespace': this.#host.namespace,
      'status.podIP': address,
    };
    for (const [label, value] of Object.entries(labels)) fields[`metadata.labels['${label}']`] = value;
    const variables: Record<string, string> = {};
    const expand = (text: string): string => text.replace(/\$\((\w+)\)/g, (all, each) => variables[each] ?? all);
    for (const { configMapRef, secretRef } of envFrom) {
      Object.assign(variables, this.#host.dataOf(configMapRef ? 'ConfigMap' : 'Secret', configMapRef ?? secretRef!));
    }
    for (const { name: variable, value, valueFrom } of env) {
      variables[variable] = valueFrom ? (fields[valueFrom.fieldRef.fieldPath] ?? '') : expand(value!);
    }
    const image = readImage();
    this.#environment = { ...image.env, ...variables };
    const command = [...(entrypoint ?? image.entrypoint), ...args.map(expand)];
    this.#container = runContainer(command, this.#environment, this.#local, this.#host.environment);
    return (await once(this.#container.process, 'close'))[0];
  }

  /** Stands in for the pod's mount and network namespaces. */
  readonly #local = (text: string): string => {
    const { volumeMounts } = this.options.spec.containers[0];
    const mount = volumeMounts.find(({ mountPath }) => `${text}/`.startsWith(`${mountPath}/`));
    if (mount !== undefined) return this.#volumes.get(mount.name)! + text.slice(mount.mountPath.length);
    return text
      .replace(/^0\.0\.0\.0(?=:)/, this.options.address)
      .replace(/(?<=:)\d+$/, (port) => String(this.#host.ports.get(Number(port)) ?? port));
  };

  /** Runs and probes the container until the pod is deleted. */
  async keepRunning(): Promise<void> {
    const { signal } = this.#deleted;
    while (!signal.aborted) {
      const exited = this.run();
      await this.#probeWhileRunning();
      const code = await exited;
      if (!signal.aborted) this.failures.push(`exit code ${code}: ${this.log.trim().split('\n').at(-1)}`);
      await sleep(RESTART_DELAY_MS, undefined, { signal }).catch(() => {});
    }
  }

  get #isRunning(): boolean {
    const child = this.#container?.process;
    return child?.exitCode === null && child.signalCode === null;
  }

  async #probeWhileRunning(): Promise<void> {
    const [{ startupProbe, livenessProbe, readinessProbe }] = this.options.spec.containers;
    let hasStarted = false;
    while (this.#isRunning && !this.#deleted.signal.aborted) {
      hasStarted ||= (await this.#probe(startupProbe!)) === 200;
      if (hasStarted) {
        // No response is no failure here: the process may be exiting, or the machine busy.
        const status = (await this.#probe(livenessProbe!)) ?? 200;
        if (status !== 200) this.failures.push(`liveness probe: HTTP ${status}`);
        this.#setReady((await this.#probe(readinessProbe!)) === 200 && !this.#deleted.signal.aborted);
      }
      await sleep(this.isReady ? 5 * PROBE_INTERVAL_MS : PROBE_INTERVAL_MS);
    }
    this.#setReady(false);
  }

  #setReady(isReady: boolean): void {
    if (isReady === this.isReady) return;
    this.isReady = isReady;
    this.#host.onReadinessChange();
  }

  async #probe({ httpGet, timeoutSeconds }: Probe): Promise<number | undefined> {
    const { containerPort } = this.options.spec.containers[0].ports!.find(({ name }) => name === httpGet.port)!;
    const url = `http://${this.options.address}:${this.#host.ports.get(containerPort)}${httpGet.path}`;
    const request = { headers: { connection: 'close' }, signal: AbortSignal.timeout(timeoutSeconds * 1000) };
    const response = await fetch(url, request).catch(() => undefined);
    await response?.body?.cancel().catch(() => {});
    return response?.status;
  }

  exec(command: readonly string[], input: string): ReturnType<Container['exec']> {
    return this.#container!.exec(command, input);
  }

  async delete(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    this.#deleted.abort();
    this.#setReady(false);
    if (!this.#isRunning) return;
    const hook = this.options.spec.containers[0].lifecycle?.preStop;
    if (signal === 'SIGTERM' && hook !== undefined) await this.exec(hook.exec.command, '');
    if (!this.#isRunning) return;
    const child = this.#container!.process;
    child.kill(signal);
    await once(child, 'exit');
  }
}
