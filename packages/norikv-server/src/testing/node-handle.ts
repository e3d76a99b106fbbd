// Controls the thread of one test node, from its start to its exit. The thread runs node-thread.ts.
import type { Worker } from 'node:worker_threads';
import type { ThreadCommand, ThreadData, ThreadReport } from './messages.js';
import { startThread } from './start-thread.js';
import { TestClusterError } from './test-cluster-error.js';

/** A thread that has not exited this long after the request is terminated. */
const STUCK_MS = 10_000;

export class NodeHandle {
  /** Resolves when the node serves. @throws TestClusterError `NODE_FAILED` */
  readonly ready: Promise<void>;
  /** Resolves when the thread has exited, with an error if the exit was unexpected. */
  readonly ended: Promise<TestClusterError | undefined>;
  readonly #data: ThreadData;
  readonly #worker: Worker;
  readonly #pendingSyncs: (() => void)[] = [];
  #hasEnded = false;
  #isWanted = true;
  #awaited = 0;

  constructor(id: string, workerData: ThreadData) {
    Atomics.store(workerData.shared.running, workerData.index, 1);
    const worker = startThread('test-node', `norikv ${id}`, workerData);
    this.#data = workerData;
    this.#worker = worker;
    let failure: TestClusterError | undefined;
    const fail = (why: string, code?: string) => {
      const cause = code === undefined ? undefined : Object.assign(new Error(why), { code });
      const message = `Node ${id} of the test cluster exited unexpectedly: ${why}`;
      failure ??= new TestClusterError('NODE_FAILED', message, {
        cause,
      });
    };
    worker.on('error', (error) => fail(String(error)));
    this.ended = new Promise((resolve) =>
      worker.once('exit', (code) => {
        this.#hasEnded = true;
        if (this.#isWanted) fail(`exit code ${code}`);
        for (const settle of this.#pendingSyncs.splice(0)) settle();
        resolve(failure);
      }),
    );
    const serves = new Promise<void>((resolve) =>
      worker.on('message', (report: ThreadReport) => {
        if (report.type === 'ready') resolve();
        else if (report.type === 'synced') this.#pendingSyncs.shift()?.();
        else {
          fail(report.message, report.code);
          void this.kill();
        }
      }),
    );
    const killed = new TestClusterError('NODE_FAILED', `Node ${id} of the test cluster was killed during startup.`);
    this.ready = this.#keepAlive(Promise.race([serves, this.ended.then((reason) => Promise.reject(reason ?? killed))]));
    this.ready.catch(() => {});
  }

  get isRunning(): boolean {
    return this.#isWanted && !this.#hasEnded;
  }

  /** Makes the node apply the shared state. Resolves when it has done so, or has exited. */
  async sync(): Promise<void> {
    if (this.#hasEnded) return;
    const synced = new Promise<void>((resolve) => this.#pendingSyncs.push(resolve));
    this.#worker.postMessage('sync' satisfies ThreadCommand);
    await this.#keepAlive(synced);
  }

  /** Ends the thread without a shutdown. */
  async kill(): Promise<void> {
    if (!this.#requestEnd()) return;
    const stuck = setTimeout(() => void this.#worker.terminate(), STUCK_MS);
    await this.#keepAlive(this.ended);
    clearTimeout(stuck);
  }

  /** Like {@link kill}, but blocks. It is for the exit of the process, which would terminate the thread. */
  killSync(): void {
    const { shared, index } = this.#data;
    if (this.#requestEnd()) Atomics.wait(shared.running, index, 1, STUCK_MS);
  }

  /** Returns false if the thread has exited already. */
  #requestEnd(): boolean {
    this.#isWanted = false;
    if (this.#hasEnded) return false;
    // The thread exits by itself: Node.js can abort the process if a thread is terminated while receiving datagrams.
    this.#worker.postMessage('end' satisfies ThreadCommand);
    const { shared, index } = this.#data;
    Atomics.store(shared.paused, index, 0);
    Atomics.notify(shared.paused, index);
    return true;
  }

  /** The thread keeps the process alive only during `work`, so that a test which forgets its cluster can exit. */
  async #keepAlive<T>(work: Promise<T>): Promise<T> {
    if (this.#awaited++ === 0) this.#worker.ref();
    try {
      return await work;
    } finally {
      if (--this.#awaited === 0) this.#worker.unref();
    }
  }
}
