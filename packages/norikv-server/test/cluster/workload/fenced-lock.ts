// Contenders for one lock, whose holders write a resource behind `lock.check`. Some holders vanish, so that their lock
// expires, and each writes again under its successor, as a paused process would. Holders must not overlap,
// tokens must rise, and the resource must accept no write of a holder that has been replaced.
import { type Rng, sleep } from 'nori-testkit';
import type { NoriClient, Version } from 'norikv-client';
import { expect } from 'vitest';
import { isNewer, textOfVersion } from '../store-client.js';
import { FINAL_READ, type Part, SdkPart, textOf } from './part.js';

type Lock = Awaited<ReturnType<NoriClient['lock']>>;

const CONTENDERS = 3;
const LOCK_OPTIONS = { ttlMs: 2000, timeoutMs: 6000 };
/** Every so many holders, one vanishes. */
const VANISH_EVERY = 6;

export class FencedLock extends SdkPart implements Part {
  readonly progress = { holders: 0, takeovers: 0, accepted: 0, fenced: 0 };
  readonly quota = { holders: 3, accepted: 3, fenced: 2 };
  readonly #resource = `${this.name} resource`;
  readonly #holding = new Set<Lock>();
  readonly #tokens = new Set<string>();
  readonly #accepted: { token: Version; version: Version }[] = [];
  /** The lock with the highest token. */
  #latest: Lock | undefined;
  #hasVanished = false;
  #unknown = 0;

  get #highest(): Version {
    return this.#latest?.token ?? { term: 0, index: 0 };
  }

  isEnough(): boolean {
    return this.progress.takeovers > 0;
  }

  async run(isDone: () => boolean): Promise<void> {
    await Promise.all(Array.from({ length: CONTENDERS }, () => this.#contend(this.rng.fork(), isDone)));
  }

  async #contend(rng: Rng, isDone: () => boolean): Promise<void> {
    for (; !isDone(); await sleep(100)) {
      const client = await this.attempt(this.cluster.client({ timeoutMs: 6000 }));
      // Closing a client loses its lock without releasing it.
      if (typeof client !== 'string') await this.#holdUntilVanishing(client, rng, isDone).finally(() => client.close());
    }
  }

  async #holdUntilVanishing(client: NoriClient, rng: Rng, isDone: () => boolean): Promise<void> {
    for (; !isDone(); await sleep(rng.int(50))) {
      const floor = this.#highest;
      const lock = await this.attempt(client.lock(`${this.name} lock`, LOCK_OPTIONS));
      if (typeof lock === 'string') continue;
      const former = this.#latest;
      this.#acquired(lock, floor);
      const vanishes = this.progress.holders % VANISH_EVERY === 0;
      await Promise.all([this.#write(lock), former && this.#write(former)]);
      // Some holders stay for a renewal.
      await sleep(rng.chance(0.15) ? 900 : rng.int(40));
      await this.#write(lock);
      this.#holding.delete(lock);
      if (vanishes) {
        this.#hasVanished = true;
        return;
      }
      await this.attempt(lock.release());
    }
  }

  /** @param floor the highest token at the time of the request */
  #acquired(lock: Lock, floor: Version): void {
    const token = textOfVersion(lock.token);
    expect(isNewer(lock.token, floor), `Lock: token ${token} must exceed ${textOfVersion(floor)}`).toBe(true);
    expect(this.#tokens, 'Lock: a token must have one holder').not.toContain(token);
    this.#tokens.add(token);
    this.#holding.add(lock);
    const holders = [...this.#holding].filter(({ signal }) => !signal.aborted).map((each) => textOfVersion(each.token));
    // A step of the cluster's clock may end a lock before its holder notices.
    if (!this.cluster.mayTimeHaveJumped) expect(holders.length, `Lock: ${holders} hold it at once`).toBeLessThan(2);
    if (isNewer(lock.token, this.#highest)) this.#latest = lock;
    if (this.#hasVanished) this.progress.takeovers++;
    this.#hasVanished = false;
    this.progress.holders++;
  }

  async #write({ token, check }: Lock): Promise<void> {
    const isReplaced = isNewer(this.#highest, token);
    const writes = [{ type: 'increment', key: this.#resource, by: 1 }] as const;
    const result = await this.attempt(this.db.txn({ checks: [check], writes }));
    if (result === 'unknown' && !isReplaced) this.#unknown++;
    if (typeof result === 'string') return;
    if (isReplaced) {
      expect(result.ok, `Lock: the replaced holder ${textOfVersion(token)} must not write`).toBe(false);
      this.progress.fenced++;
    } else if (result.ok) {
      this.#accepted.push({ token, version: result.writes[0].version });
      this.progress.accepted++;
    }
  }

  async verify(): Promise<void> {
    const writes = this.#accepted.toSorted((a, b) => (isNewer(a.version, b.version) ? 1 : -1));
    const late = writes.filter(({ token }, at) => at > 0 && isNewer(writes[at - 1].token, token));
    expect(late, 'Lock: writes after one with a higher token').toEqual([]);
    const applied = Number(textOf((await this.db.get(this.#resource, FINAL_READ)).value));
    expect(applied, 'Lock: the applied writes').toBeGreaterThanOrEqual(writes.length);
    expect(applied, 'Lock: the applied writes').toBeLessThanOrEqual(writes.length + this.#unknown);
  }
}
