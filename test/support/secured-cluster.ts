// Manages the users of a secure test cluster through its Users service.
import { createHash, randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import type { TestCluster } from '../../packages/norikv-server/dist/testing.js';

export const newToken = (): string => `nkv_${randomBytes(6).toString('hex')}_${randomBytes(32).toString('base64url')}`;

const ATTEMPTS_MAX = 40;

const idOf = (token: string): string => token.split('_')[1]!;

/** For each prefix, the access to it. */
type Grants = Readonly<Record<string, 'read' | 'write'>>;

const toPermissions = (grants: Grants): object => ({
  grants: Object.entries(grants).map(([prefix, access]) => ({ prefix: btoa(prefix), write: access === 'write' })),
});

export class TestUsers {
  readonly #cluster: TestCluster;
  /** The revision after the changes so far. Each change waits for it, so concurrent tests do not conflict. */
  #revision: Promise<string> = Promise.resolve('0');

  constructor(cluster: TestCluster) {
    this.#cluster = cluster;
  }

  add(name: string, grants: Grants | 'admin', tokens: readonly string[]): Promise<void> {
    const hashes = tokens.map((token) => ({
      id: idOf(token),
      sha256: createHash('sha256').update(token).digest('base64'),
    }));
    const permissions = grants === 'admin' ? { admin: true } : toPermissions(grants);
    return this.#change({ name, add: { permissions, tokens: hashes } });
  }

  revoke(name: string, grants: Grants): Promise<void> {
    return this.#change({ name, revoke: toPermissions(grants) });
  }

  dropToken(name: string, token: string): Promise<void> {
    return this.#change({ name, dropToken: idOf(token) });
  }

  /** Resolves when every reachable node has applied the change. */
  async #change(change: object): Promise<void> {
    this.#revision = this.#revision.then(async (expectedRevision) => {
      const changeId = Number(expectedRevision) + 1;
      return (await this.#call('ChangeUser', { ...change, expectedRevision, changeId })).revision;
    });
    await this.#call('AwaitUsers', { revision: await this.#revision });
  }

  /** Retries while the cluster has no quorum, as on a busy machine. A repeated change is applied once. */
  async #call(method: string, message: object): Promise<{ readonly revision: string }> {
    for (let attempt = 1; ; attempt++) {
      try {
        return await this.#send(method, message);
      } catch (error) {
        if (attempt === ATTEMPTS_MAX || (error as Error).cause !== 503) throw error;
        await sleep(500);
      }
    }
  }

  #send(method: string, message: object): Promise<{ readonly revision: string }> {
    const { endpoints, certsDir, rootToken } = this.#cluster;
    const headers = { 'content-type': 'application/json', authorization: `Bearer ${rootToken}` };
    const options = { method: 'POST', headers, ca: readFileSync(join(certsDir!, 'ca.crt')), agent: false };
    return new Promise((resolve, reject) => {
      request(`https://${endpoints[0]}/norikv.v1.Users/${method}`, options, (response) => {
        json(response).then((body) => {
          if (response.statusCode === 200) resolve(body as { readonly revision: string });
          else reject(new Error(`${method} failed: ${JSON.stringify(body)}`, { cause: response.statusCode }));
        }, reject);
      })
        .on('error', reject)
        .end(JSON.stringify(message));
    });
  }
}
