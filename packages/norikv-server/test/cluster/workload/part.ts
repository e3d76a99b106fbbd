import type { Rng } from 'nori-testkit';
import type { NoriClient } from 'norikv-client';
import type { ServerCluster } from '../server-cluster.js';
import { Observations } from '../store-client.js';

export type Progress = Readonly<Record<string, number>>;

/** One kind of traffic in a nemesis round, with its checker. */
export interface Part {
  /** Counts what has succeeded. */
  readonly progress: Progress;
  /** The progress that shows that the cluster serves this part. */
  readonly quota: Progress;
  /** Whether the whole history is long enough to be worth checking. */
  isEnough?(): boolean;
  /** Called before the first fault. */
  connect(): Promise<void>;
  /** Rejects at the first result that is wrong by itself. */
  run(isDone: () => boolean): Promise<void>;
  /** Compares what `run` has seen with the healed cluster. */
  verify(): Promise<void>;
  summary(): string;
  close(): Promise<void>;
}

/** For the reads of a healed cluster. */
export const FINAL_READ = { timeoutMs: 60_000 };

export const textOf = (bytes: Uint8Array): string => new TextDecoder().decode(bytes);

/** The base of the parts that use the SDK. */
export abstract class SdkPart {
  abstract readonly progress: Progress;
  protected db!: NoriClient;
  readonly #observations = new Observations();

  /** @param name the prefix of all keys, unique to the round */
  constructor(
    protected readonly cluster: ServerCluster,
    protected readonly rng: Rng,
    protected readonly name: string,
  ) {}

  async connect(): Promise<void> {
    this.db = await this.cluster.client({ timeoutMs: 6000 });
  }

  /** A call that has `failed` was not applied. @throws an error that no fault explains */
  protected async attempt<T>(call: Promise<T>): Promise<T | 'failed' | 'unknown'> {
    try {
      return await call;
    } catch (error) {
      return this.#observations.failed(error) === 'OUTCOME_UNKNOWN' ? 'unknown' : 'failed';
    }
  }

  summary(): string {
    return JSON.stringify({ ...this.progress, failures: Object.fromEntries(this.#observations.failures) });
  }

  async close(): Promise<void> {
    await this.db?.close();
  }
}
