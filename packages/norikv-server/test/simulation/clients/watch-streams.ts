// The two ways in which a simulated caller watches: through norikv-client, or with one stream to one node.
import { NoriClient } from '../../../../norikv-client/src/index.js';
import { NodeError } from '../../../src/domain/node-error.js';
import type { ChangeFeed } from '../../../src/ports/change-feed.js';
import type { TextChange } from '../cluster/group-model.js';
import type { SharedState } from '../cluster/simulated-node.js';
import { bytesOf, textOf } from './txn-requests.js';

export interface WatchRequest {
  readonly keys: readonly string[];
  readonly prefixes: readonly string[];
  readonly initial: boolean;
  /** Only a plain watch uses it. Its cursors then have no starts. */
  readonly partial: boolean;
  readonly cursor: string | undefined;
  readonly progressIntervalMs: number;
}

export interface TextBatch {
  readonly changes: readonly TextChange[];
  readonly cursor: string | undefined;
  readonly resume?: string | undefined;
  readonly synced: boolean;
  readonly reset: boolean;
  /** When the node made it, on the monotonic clock. Unknown behind an SDK. */
  readonly madeAtMs?: number;
}

export interface WatchStream {
  /** @throws an error with a `code` */
  next(): Promise<TextBatch>;
  close(): void;
}

/** A batch of a node or of norikv-client. */
interface Batch extends Omit<TextBatch, 'changes'> {
  readonly changes: readonly (Pick<TextChange, 'kind' | 'version'> & {
    readonly key: Uint8Array;
    readonly value?: Uint8Array;
    readonly expiresAtMs?: number;
    readonly expired?: true;
  })[];
}

const textBatchOf = ({ changes, cursor, resume, synced, reset }: Batch): TextBatch => ({
  changes: changes.map(({ kind, expired, key, value, version: { term, index }, expiresAtMs = 0 }) => ({
    ...{ kind: expired ? 'expire' : kind, key: textOf(key), value: value === undefined ? '' : textOf(value) },
    ...{ version: { term, index }, expiresAtMs },
  })),
  cursor: cursor || undefined,
  resume,
  synced,
  reset,
});

/** Reconnects by itself. */
export const sdkWatch = (client: NoriClient, { keys, prefixes, partial: _, ...request }: WatchRequest): WatchStream => {
  const abort = new AbortController();
  const ranges = prefixes.includes('')
    ? {}
    : { ...(keys.length > 0 && { keys }), ...(prefixes.length > 0 && { prefixes }) };
  // The released client must ask for expiries.
  const expiries = client instanceof NoriClient ? {} : { expiries: true };
  const batches = client.watch({ ...request, ...ranges, ...expiries, signal: abort.signal });
  return { next: async () => textBatchOf((await batches.next()).value!), close: () => abort.abort() };
};

/** Fails with `UNAVAILABLE` after three progress intervals of silence. */
export const plainWatch = (shared: SharedState, name: string, nodeId: string, request: WatchRequest): WatchStream => {
  const { clock, wires, nodeOf } = shared;
  const { keys, prefixes, cursor = '' } = request;
  const query = { ...request, expiries: true, keys: keys.map(bytesOf), prefixes: prefixes.map(bytesOf), cursor };
  const service = nodeOf(nodeId)?.service;
  let feed: ChangeFeed | undefined;
  /** Runs `fn` in the process that the stream was opened to. */
  const send = (fn: () => void): void =>
    wires.send(name, nodeId, 'watch', () => {
      if (service !== undefined && nodeOf(nodeId)?.service === service) nodeOf(nodeId)!.run(fn, name);
    });
  const next = (): Promise<TextBatch> =>
    new Promise((resolve, reject) => {
      const silent = (): void => reject(new NodeError('UNAVAILABLE', `${nodeId} is silent.`));
      const timer = clock.setTimer(3 * request.progressIntervalMs, silent);
      const respond = (settle: () => void): void =>
        wires.send(nodeId, name, 'watch', () => {
          timer.cancel();
          settle();
        });
      send(() => {
        feed ??= service!.watch(query);
        feed.next().then(
          (batch) => {
            const madeAtMs = clock.monotonic();
            respond(() => resolve({ ...textBatchOf(batch), madeAtMs }));
          },
          (error: unknown) => respond(() => reject(error)),
        );
      });
    });
  return { next, close: () => send(() => feed?.close()) };
};
