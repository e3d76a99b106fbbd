// A caller that issues one operation at a time and records a history for the linearizability checker of nori-testkit.
// Every error except `OUTCOME_UNKNOWN` is recorded as "not applied".

import { FAILED, type Operation, type RegisterInput, type RegisterOutput, UNKNOWN } from 'nori-testkit';
import { type Consistency, type GetResult, type NoriClient, NoriError, type Version } from 'norikv-client';
import type { RestClient } from './rest-client.js';

export type StoreOperation = Operation<RegisterInput, RegisterOutput>;

let values = 0;
/** A unique value. */
export const freshValue = (): string => `v${++values}`;

/** Errors that faults can cause. Any other code fails the test. */
const EXPECTED: ReadonlySet<string> = new Set([
  'COMMIT_TIMEOUT',
  'DEADLINE_EXCEEDED',
  'NOT_LEADER',
  'OUTCOME_UNKNOWN',
  'QUORUM_UNAVAILABLE',
  'RESOURCE_EXHAUSTED',
  'UNAVAILABLE',
]);

export const isNewer = (a: Version, b: Version): boolean => (a.term - b.term || a.index - b.index) > 0;
export const textOfVersion = ({ term, index }: Version): string => `${term}.${index}`;
const text = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

/** The observations that all callers of a test share. */
export class Observations {
  /** The version of each value, which must never change. */
  readonly #versions = new Map<string, string>();
  /** Failures by code. */
  readonly failures = new Map<string, number>();
  /** Responses that are wrong in any order of operations. */
  readonly violations: string[] = [];
  /** The acknowledged versions of each key in ascending order, with the time of each acknowledgement. */
  readonly #acknowledged = new Map<string, { readonly version: Version; readonly atMs: number }[]>();

  acknowledged(key: string, version: Version): void {
    const all = this.#acknowledged.get(key) ?? [];
    this.#acknowledged.set(key, all);
    const last = all.at(-1)?.version;
    if (last === undefined || isNewer(version, last)) all.push({ version, atMs: performance.now() });
  }

  /** The newest version of a key that was acknowledged before that time. */
  newestBefore(key: string, atMs: number): Version | undefined {
    return this.#acknowledged.get(key)?.findLast((each) => each.atMs < atMs)?.version;
  }

  sawVersion(value: string, version: Version): void {
    const known = this.#versions.get(value);
    const seen = textOfVersion(version);
    if (known === undefined) this.#versions.set(value, seen);
    else if (known !== seen) this.violations.push(`${value} had version ${known} and has ${seen}`);
  }

  failed(error: unknown): string {
    if (!(error instanceof NoriError)) throw error;
    if (!EXPECTED.has(error.code)) {
      const last = error.details.attempts.at(-1);
      throw new Error(`A call failed with ${error.code}: ${error.message} ${JSON.stringify(last)}`, { cause: error });
    }
    this.failures.set(error.code, (this.failures.get(error.code) ?? 0) + 1);
    return error.code;
  }
}

/** The last state of a key that a caller saw, for compare-and-set. */
interface Known {
  readonly value: string;
  readonly version: Version;
}

/** norikv-client, or a {@link RestClient}, which cannot scan. */
export type KvClient = Pick<RestClient, 'get' | 'put' | 'delete'> & Partial<Pick<NoriClient, 'scan'>>;

export class StoreClient {
  readonly #completed: StoreOperation[] = [];
  /** The write in flight. */
  #inFlight: StoreOperation | undefined;
  readonly #client: KvClient;
  readonly #observations: Observations;
  readonly #process: number;
  readonly #known = new Map<string, Known | undefined>();
  timeoutMs = 6000;

  /** @param process the caller's number in the history; its scans use the numbers from `process * 1000` on */
  constructor(client: KvClient, observations: Observations, process: number) {
    this.#client = client;
    this.#observations = observations;
    this.#process = process;
  }

  /** A write in flight counts as one with an unknown outcome. */
  get history(): StoreOperation[] {
    return this.#inFlight === undefined ? this.#completed : [...this.#completed, this.#inFlight];
  }

  /** Resolves with the value, null when there is none, undefined when it could not be read. */
  async get(key: string, consistency: Consistency = 'linearizable'): Promise<string | null | undefined> {
    const callAt = performance.now();
    let found: GetResult | undefined;
    try {
      found = await this.#client.get(key, { consistency, timeoutMs: this.timeoutMs });
    } catch (error) {
      this.#observations.failed(error);
      this.#record({ f: 'get', key }, FAILED, callAt);
      return undefined;
    }
    const value = this.#saw(key, found);
    this.#record({ f: 'get', key }, value, callAt);
    return value ?? null;
  }

  /** Resolves with whether the write was applied, or with undefined if its outcome is unknown. */
  async put(key: string, value = freshValue()): Promise<boolean | undefined> {
    return this.#write({ f: 'put', key, value }, async () => {
      const { version } = await this.#client.put(key, value, { timeoutMs: this.timeoutMs });
      this.#observations.acknowledged(key, version);
      this.#observations.sawVersion(value, version);
      this.#known.set(key, { value, version });
      return undefined;
    });
  }

  /** Writes on condition that the key is unchanged since this caller last saw it. Resolves like `put`. */
  async compareAndSet(key: string, value = freshValue()): Promise<boolean | undefined> {
    if (!this.#known.has(key)) await this.get(key);
    const known = this.#known.get(key);
    return this.#write({ f: 'cas', key, expected: known?.value, value }, async () => {
      const condition = known === undefined ? { ifAbsent: true } : { ifVersion: known.version };
      try {
        const { version } = await this.#client.put(key, value, { ...condition, timeoutMs: this.timeoutMs });
        this.#observations.acknowledged(key, version);
        this.#observations.sawVersion(value, version);
        this.#known.set(key, { value, version });
        return true;
      } catch (error) {
        const code = error instanceof NoriError ? error.code : '';
        if (code !== 'VERSION_MISMATCH' && code !== 'ALREADY_EXISTS') throw error;
        this.#known.delete(key);
        return false;
      }
    });
  }

  async delete(key: string): Promise<boolean | undefined> {
    return this.#write({ f: 'delete', key }, async () => {
      const { deleted, version } = await this.#client.delete(key, { timeoutMs: this.timeoutMs });
      this.#observations.acknowledged(key, version);
      this.#known.set(key, undefined);
      return deleted;
    });
  }

  get canScan(): boolean {
    return this.#client.scan !== undefined;
  }

  /** Scans a prefix that fits in one page, and records a read of each of `keys`, present or absent. */
  async scan(prefix: string, keys: readonly string[], consistency: Consistency = 'lease'): Promise<boolean> {
    const callAt = performance.now();
    const found = new Map<string, GetResult>();
    let before = '';
    try {
      for await (const entry of this.#client.scan!({ prefix, consistency, timeoutMs: this.timeoutMs })) {
        const key = text(entry.key);
        if (key <= before || !keys.includes(key))
          this.#observations.violations.push(`a scan of ${prefix} has ${key} after ${before}`);
        before = key;
        found.set(key, entry);
      }
    } catch (error) {
      this.#observations.failed(error);
      return false;
    }
    keys.forEach((key, i) => {
      const value = this.#saw(key, found.get(key));
      this.#record({ f: 'get', key }, value, callAt, this.#process * 1000 + i);
    });
    return true;
  }

  #saw(key: string, found: GetResult | undefined): string | undefined {
    if (found === undefined) {
      this.#known.set(key, undefined);
      return undefined;
    }
    const value = text(found.value);
    this.#observations.sawVersion(value, found.version);
    this.#known.set(key, { value, version: found.version });
    return value;
  }

  async #write(input: RegisterInput, call: () => Promise<RegisterOutput>): Promise<boolean | undefined> {
    const callAt = performance.now();
    this.#inFlight = { process: this.#process, input, output: UNKNOWN, callAt };
    try {
      const output = await call();
      this.#record(input, output, callAt);
      return output !== false || input.f === 'delete';
    } catch (error) {
      this.#known.delete(input.key);
      const isUnknown = this.#observations.failed(error) === 'OUTCOME_UNKNOWN';
      this.#record(input, isUnknown ? UNKNOWN : FAILED, callAt);
      return isUnknown ? undefined : false;
    } finally {
      this.#inFlight = undefined;
    }
  }

  #record(input: RegisterInput, output: StoreOperation['output'], callAt: number, process = this.#process): void {
    this.#completed.push({ process, input, output, callAt, returnAt: performance.now() });
  }
}
