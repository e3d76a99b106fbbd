// One bundle, with a thread for each concurrent job. Threads are reused, because their first job is twice as slow.
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { Worker } from 'node:worker_threads';

export type Runner<Job, Result extends object> = Pick<ThreadPool<Job, Result>, 'run'>;

export class ThreadPool<Job, Result extends object> {
  readonly built: Promise<void>;
  readonly #dir = mkdtempSync(join(tmpdir(), 'norikv-world-'));
  readonly #bundle = join(this.#dir, 'world.mjs');
  readonly #timeoutMs: number | undefined;
  readonly #threads: Worker[] = [];
  readonly #idle: Worker[] = [];
  readonly #threadOf = new WeakMap<Result, Worker>();

  /** @param build writes a module that responds to each message with one result */
  constructor(build: (bundle: string) => Promise<void>, timeoutMs?: number) {
    this.built = build(this.#bundle);
    this.#timeoutMs = timeoutMs;
  }

  /**
   * @param earlier a result whose thread must not get this job
   * @throws Error if the thread crashes or times out. Later jobs get another one.
   */
  async run(job: Job, earlier?: Result): Promise<Result> {
    await this.built;
    const at = this.#idle.findLastIndex((idle) => earlier === undefined || idle !== this.#threadOf.get(earlier));
    const [thread] = at < 0 ? [this.#startThread()] : this.#idle.splice(at, 1);
    const signal = this.#timeoutMs === undefined ? undefined : AbortSignal.timeout(this.#timeoutMs);
    thread.postMessage(job);
    const [result] = await once(thread, 'message', { signal }).catch(async (error) => {
      await thread.terminate();
      throw signal?.aborted ? new Error(`The run did not end within ${this.#timeoutMs} ms of real time`) : error;
    });
    this.#threadOf.set(result, thread);
    this.#idle.push(thread);
    return result;
  }

  #startThread(): Worker {
    const thread = new Worker(this.#bundle, { resourceLimits: { maxYoungGenerationSizeMb: 96 } });
    this.#threads.push(thread);
    return thread;
  }

  async close(): Promise<void> {
    await Promise.allSettled([this.built, ...this.#threads.map((thread) => thread.terminate())]);
    rmSync(this.#dir, { recursive: true, force: true });
  }
}
