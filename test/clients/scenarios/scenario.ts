// What all scenarios share. A scenario drives one SDK against scripted clusters of its own.
//
// Scenarios assert outcomes, never durations. On a busy machine any node can look frozen to a client, and any short
// deadline can pass early. So what must always hold is asserted directly, and what holds only while the machine keeps
// up is repeated with `eventually`.
import { setTimeout as sleep } from 'node:timers/promises';
import { FaultProxy } from 'nori-testkit';
import { expect, vi } from 'vitest';
import type { Balancer } from '../balancers.js';
import type { TestedClient } from '../clients.js';
import type { Driver, DriverClient, DriverResponse } from '../driver.js';
import { type Attempt, newClusterId, ScriptedCluster } from '../scripted-cluster.js';

export const SCENARIO_TIMEOUT_MS = Number(process.env.NORI_SCENARIO_MS || 120_000);
/** Longer than a scenario may take, so an error that waits for the deadline fails it. */
const CALL_TIMEOUT_MS = 2 * SCENARIO_TIMEOUT_MS;

export interface Scenario {
  readonly name: string;
  /** Skips the SDKs that list this under `without`. */
  readonly needs?: string | undefined;
  run(fixture: Fixture): Promise<void>;
}

/** Starts the clusters and clients of one scenario, and stops them afterwards. */
export class Fixture {
  /** For the nodes of the clusters that start from now on. */
  pipelineUpgrade: string | undefined;
  readonly #sdk: TestedClient;
  readonly #driver: Driver;
  readonly #clusters: ScriptedCluster[] = [];
  readonly #clients: DriverClient[] = [];
  readonly #proxies: (Balancer | FaultProxy)[] = [];

  constructor(sdk: TestedClient, driver: Driver) {
    this.#sdk = sdk;
    this.#driver = driver;
  }

  offers(feature: string): boolean {
    return !this.#sdk.without?.includes(feature);
  }

  /** One request of each operation that the SDK offers, each with the operation's name as its key. */
  everyOperation(): { readonly op: string; readonly [field: string]: unknown }[] {
    return [
      { op: 'get', key: 'get' },
      { op: 'getMany', keys: ['getMany'] },
      { op: 'put', key: 'put', value: '1' },
      { op: 'delete', key: 'delete' },
      { op: 'batch', atomic: true, operations: [{ op: 'put', key: 'batch', value: '1' }] },
      { op: 'batch', atomic: false, operations: [{ op: 'put', key: 'batch', value: '1' }] },
      { op: 'scan', prefix: 'scan' },
      { op: 'count', prefix: 'count' },
      { op: 'deletePrefix', prefix: 'deletePrefix' },
      { op: 'update', key: 'update' },
      { op: 'txn', reads: ['txn'] },
      { op: 'txn', writes: [{ type: 'put', key: 'txn', value: '1' }] },
      { op: 'increment', key: 'increment' },
      { op: 'touch', key: 'touch' },
    ].filter(({ op }) => this.offers(op));
  }

  async cluster(nodes: number, id = newClusterId(), reportsRoles = false): Promise<ScriptedCluster> {
    const cluster = await ScriptedCluster.start(nodes, id, reportsRoles, this.pipelineUpgrade);
    this.#clusters.push(cluster);
    return cluster;
  }

  /** If connecting fails, every call of the client returns that error. */
  async connect(endpoints: readonly string[], options: object = {}): Promise<DriverClient> {
    const client = await this.#driver.connect({ endpoints, timeoutMs: CALL_TIMEOUT_MS, ...options });
    this.#clients.push(client);
    return client;
  }

  /** A new cluster, and a client that has used it. The cluster has no attempts on record. */
  async connected(nodes: number, options: object = {}): Promise<{ cluster: ScriptedCluster; db: DriverClient }> {
    const cluster = await this.cluster(nodes);
    const db = await this.connect(cluster.endpoints, options);
    expectCode(await db.send({ op: 'get', key: 'connected' }), 'OK');
    cluster.attempts.length = 0;
    return { cluster, db };
  }

  /** Like {@link connected}, but the client reaches the nodes only through a balancer, which starts with the first. */
  async balanced<Kind extends Balancer>(kind: new (target: string) => Kind, nodes = 2) {
    const cluster = await this.cluster(nodes);
    // A proxy without a target resets every connection.
    const closed = await Promise.all(cluster.nodes.map(() => FaultProxy.open()));
    cluster.advertised = closed.map(({ address }) => address);
    const balancer = await new kind(cluster.endpoints[0]!).listen();
    this.#proxies.push(...closed, balancer);
    const db = await this.connect([balancer.address]);
    expectCode(await db.send(put('connected')), 'OK');
    cluster.attempts.length = 0;
    return { cluster, balancer, db };
  }

  async close(): Promise<void> {
    // Closing may wait for the calls that a failed scenario has left, which would hide its error.
    await Promise.race([Promise.all(this.#clients.map((client) => client.close())), sleep(2_000)]);
    await Promise.all(this.#proxies.map((proxy) => proxy.close()));
    await Promise.all(this.#clusters.map((cluster) => cluster.stop()));
  }
}

/** Repeats `check` until it passes. */
export const eventually = <T>(check: () => T | Promise<T>): Promise<T> =>
  vi.waitFor(check, { timeout: SCENARIO_TIMEOUT_MS / 2, interval: 20 });

export const put = (key: string, more: object = {}): object => ({ op: 'put', key, value: key, ...more });

export const range = (length: number): number[] => Array.from({ length }, (_, i) => i);

export const codeOf = ({ error }: DriverResponse): string => error?.code ?? 'OK';

/** @param codes the acceptable error codes, or `OK` */
export const expectCode = (response: DriverResponse, ...codes: readonly string[]): void =>
  expect(codes, response.error?.message).toContain(codeOf(response));

/** The attempts share one idempotency key, and at most one of them claims to be the first. */
export const expectOneWrite = (attempts: readonly Attempt[]): void => {
  const identities = attempts.map(({ identity }) => identity!);
  expect(new Set(identities.map(({ clientId, sequence }) => `${clientId} ${sequence}`)).size, 'sequences').toBe(1);
  expect(identities.filter(({ ageMs }) => ageMs === 0).length, 'attempts of age 0').toBeLessThanOrEqual(1);
};
