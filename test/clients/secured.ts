// Runs the secured cases of one SDK against a cluster that all SDKs share.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { startTestCluster, type TestCluster } from '../../packages/norikv-server/dist/testing.js';
import { createCa } from '../../packages/norikv-server/src/adapters/pki/certificates.js';
import { newToken, TestUsers } from '../support/secured-cluster.js';
import { root } from '../support/workspace.js';
import type { TestedClient } from './clients.js';
import { runSecuredCoordination } from './coordination/secured.js';
import { Driver, type DriverClient, type DriverResponse, expectedFields, readable, withKeyPrefix } from './driver.js';
import { securedCases } from './secured-cases.js';

/** Longer than the test may take, so an error that waits for the deadline fails it. */
export const SECURED_TIMEOUT_MS = 120_000;

/** On a busy machine, a Raft group can lose its quorum at any time. The request was then not applied. */
const sendWithQuorum = async (client: Pick<DriverClient, 'send'>, request: object): Promise<DriverResponse> => {
  const response = await client.send(request);
  return response.error?.code === 'QUORUM_UNAVAILABLE' ? sendWithQuorum(client, request) : response;
};

export class SecuredCluster {
  readonly cluster: TestCluster;
  readonly caFile: string;
  readonly #users: TestUsers;
  readonly #dir: string;

  private constructor(cluster: TestCluster, dir: string) {
    this.cluster = cluster;
    this.caFile = join(cluster.certsDir!, 'ca.crt');
    this.#users = new TestUsers(cluster);
    this.#dir = dir;
  }

  /** @param dir a new directory for the clients' files */
  static async start(dir: string): Promise<SecuredCluster> {
    mkdirSync(dir);
    writeFileSync(join(dir, 'foreign.crt'), (await createCa()).cert);
    return new SecuredCluster(
      await startTestCluster({ secure: true, replicationGroups: 24, leaderPlacement: 'spread' }),
      dir,
    );
  }

  runCoordination(drivers: ReadonlyMap<TestedClient, Driver>): Promise<void> {
    const endpoints = this.cluster.endpoints.map((address) => `https://${address}`);
    const options = { endpoints, caFile: this.caFile, timeoutMs: SECURED_TIMEOUT_MS };
    const connect = (driver: Driver) => async (fields: object) => {
      const client = await driver.connect({ ...options, ...fields });
      return { ...client, send: (request: object) => sendWithQuorum(client, request) };
    };
    return runSecuredCoordination(this.#users, new Map([...drivers].map(([{ name }, each]) => [name, connect(each)])));
  }

  async runCases({ name: sdk, driver: command, without = [] }: TestedClient, driver: Driver): Promise<void> {
    const user = sdk.replace(/\W+/g, '-');
    const [kept, rotated, fixed, inFile] = [newToken(), newToken(), newToken(), newToken()];
    const tokens = { kept, rotated, fixed, inFile, unknown: newToken() };
    const grants = { [`${sdk} shop:`]: 'write', [`${sdk} shared:`]: 'read' } as const;
    await this.#users.add(user, grants, [kept, rotated, fixed, inFile]);
    const [address, certsDir] = [this.cluster.endpoints[0]!, this.cluster.certsDir!];
    const [caFile, tokenFile] = [this.caFile, join(this.#dir, `${user}.token`)];
    writeFileSync(tokenFile, `${inFile}\n`);
    const foreignCaFile = join(this.#dir, 'foreign.crt');
    const cases = securedCases({ address, caFile, caPem: readFileSync(caFile, 'utf8'), foreignCaFile, tokens });

    const withVariables = without.includes('variables')
      ? undefined
      : new Driver(command, root, [address], { NORIKV_CERTS_DIR: certsDir, NORIKV_TOKEN_FILE: tokenFile });
    try {
      for (const { name, needs = '', connect, steps } of cases) {
        if (without.includes(needs) || steps.some((step) => 'request' in step && without.includes(step.request.op))) {
          continue;
        }
        const timeoutMs = SECURED_TIMEOUT_MS;
        const connected = connect && (await driver.connect({ ...connect, timeoutMs }));
        for (const step of steps) {
          if ('dropToken' in step) await this.#users.dropToken(user, step.dropToken);
          else if ('writeTokenFile' in step) writeFileSync(tokenFile, step.writeTokenFile);
          else {
            const { request, returns = {}, fails, says = /^/ } = step;
            const response = await sendWithQuorum(connected ?? withVariables!, {
              ...withKeyPrefix(request, sdk),
              timeoutMs,
            });
            const { code, message = '' } = response.error ?? {};
            const what = `${name}: ${request.op}: ${message}`;
            expect(code, what).toBe(fails);
            expect(message, what).toMatch(says);
            for (const token of Object.values(tokens)) expect(message, what).not.toContain(token.slice(-20));
            expect(readable(response), what).toMatchObject(expectedFields(returns, sdk));
          }
        }
        await connected?.close();
      }
      const { code = 0, stderr = '' } = (await withVariables?.end()) ?? {};
      expect(code, stderr).toBe(0);
      expect(stderr).not.toContain('nkv_');
    } finally {
      await withVariables?.end();
    }
  }
}
