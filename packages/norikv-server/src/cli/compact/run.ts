// Runs a manual compaction through one node, and continues it through any endpoint if the connection is lost.
import { randomUUID } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import type { CompactProgress, CompactResponse, CompactResult } from 'norikv-protocol';
import { callAdmin, callAnyEndpoint, followAdminStream } from '../admin.js';
import { describeTransfer, ProgressLine } from '../backup/progress.js';
import { isCredentialFailure } from '../connection.js';
import { CommandFailure } from '../failure.js';
import { surviveBrokenPipe, writeOut } from '../output.js';
import type { SessionOptions } from '../session.js';
import { StopSignal } from '../stop-signal.js';
import { describeResult, failureOf, notCompacted, writeResults } from './report.js';

/** How long the endpoints are tried after a lost connection. A node takes about as long to restart. */
const RECONNECT_MS = 15_000;
const RETRY_MS = 500;
/** The nodes also stop without being told, a little later. */
const CANCEL_MS = 3_000;

export interface CompactOptions {
  /** Empty: all. */
  readonly nodeIds: readonly string[];
  readonly bytesPerSecond: bigint;
}

/** @throws CommandFailure unless every node is done */
export const runCompact = async (session: SessionOptions, options: CompactOptions): Promise<void> => {
  // As in `norikv compact | head -1`, exit code 0 must still mean that every node is done.
  surviveBrokenPipe();
  const compaction = new RemoteCompaction(session, options);
  const signal = await Promise.race([compaction.run(), new StopSignal().received]).finally(() => compaction.line.end());
  const stopped = signal && new CommandFailure('CANCELLED', `Stopped by ${signal}. The work so far is kept.`);
  if (stopped !== undefined) await compaction.cancel(stopped);
  if (session.output !== 'plain') await writeResults(session.output, compaction.results);
  const failure = stopped ?? failureOf(compaction.results);
  if (failure !== undefined) throw failure;
};

/** Collects the results of `Admin.Compact`. Each call asks only for the members that have no result yet. */
class RemoteCompaction {
  readonly line = new ProgressLine();
  readonly results: CompactResult[] = [];
  readonly #session: SessionOptions;
  readonly #options: CompactOptions;
  readonly #runId = randomUUID();
  readonly #stop = new AbortController();
  /** Undefined until a node has sent its plan. */
  #remaining: string[] | undefined;
  #endpoint: string | undefined;
  /** When the first of the failures since the last progress occurred. */
  #lostMs: number | undefined;
  /** When the current member began. */
  #sinceMs = performance.now();

  constructor(session: SessionOptions, options: CompactOptions) {
    this.#session = session;
    this.#options = options;
  }

  /** @throws CommandFailure if no node began the run */
  async run(): Promise<undefined> {
    while (this.#remaining?.length !== 0 && !this.#stop.signal.aborted) {
      try {
        await callAnyEndpoint(this.#session, (endpoint) => this.#runOn(endpoint));
      } catch (error) {
        if (this.#remaining === undefined || !(error instanceof CommandFailure)) throw error;
        this.#lostMs ??= performance.now();
        const isLasting = isCredentialFailure(error) || performance.now() - this.#lostMs > RECONNECT_MS;
        if (isLasting) this.#giveUp(error);
        else await sleep(RETRY_MS);
      }
    }
  }

  /** Ends the run, and tells the nodes if that is possible. */
  async cancel(cause: CommandFailure): Promise<void> {
    this.#stop.abort();
    this.#giveUp(cause);
    if (this.#endpoint === undefined) return;
    await callAdmin(this.#session, this.#endpoint, async (admin) => {
      for await (const _ of admin.compact({ runId: this.#runId, cancel: true }, { timeoutMs: CANCEL_MS }));
    }).catch(() => {});
  }

  #giveUp(cause: CommandFailure): void {
    for (const nodeId of this.#remaining?.splice(0) ?? []) this.#add(notCompacted(nodeId, cause));
  }

  async #runOn(endpoint: string): Promise<void> {
    if (this.#stop.signal.aborted) return;
    const request = { ...this.#options, runId: this.#runId, nodeIds: [...(this.#remaining ?? this.#options.nodeIds)] };
    this.#endpoint = endpoint;
    await followAdminStream(this.#session, endpoint, {
      work: 'compaction',
      open: (admin, signal) => admin.compact(request, { signal }),
      signal: this.#stop.signal,
      onMessage: ({ event }) => {
        if (!this.#stop.signal.aborted) this.#onEvent(event);
        return this.#remaining?.length === 0;
      },
    });
  }

  #onEvent(event: CompactResponse['event']): void {
    if (event.case === 'plan') this.#remaining ??= event.value.nodeIds;
    else this.#lostMs = undefined;
    if (event.case === 'progress') this.line.update(this.#describe(event.value));
    if (event.case !== 'result' || !this.#remaining?.includes(event.value.nodeId)) return;
    this.#remaining.splice(this.#remaining.indexOf(event.value.nodeId), 1);
    this.#add(event.value);
  }

  /** Plain output shows each result at once, because the next may take hours. */
  #add(result: CompactResult): void {
    this.results.push(result);
    this.#sinceMs = performance.now();
    this.line.end();
    // Stdout may be a file on the full disk. The run goes on, and the exit code has its result.
    if (this.#session.output === 'plain') writeOut(`${describeResult(result)}\n`).catch(() => {});
  }

  #describe({ nodeId, doneBytes, totalBytes }: CompactProgress): string {
    const done = this.results.length;
    const what = `Compacting ${nodeId} (${done + 1} of ${done + (this.#remaining?.length ?? 0)})`;
    if (totalBytes === 0n) return `${what}: preparing`;
    const transfer = describeTransfer(Number(doneBytes), Number(totalBytes), performance.now() - this.#sinceMs);
    return `${what}: ${this.line.bar(Number(doneBytes) / Number(totalBytes))}${transfer}`;
  }
}
