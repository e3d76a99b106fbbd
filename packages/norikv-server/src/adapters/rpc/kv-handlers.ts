// The `Kv` service for connect-node. It serves the calls that pipeline-stream.ts, unary-stream.ts, watch-stream.ts and
// connect-unary.ts do not, and shares its logic with them.
import { fromBinary, toBinary } from '@bufbuild/protobuf';
import { createContextKey, type HandlerContext, type ServiceImpl } from '@connectrpc/connect';
import {
  CLUSTER_ID_HEADER,
  decodeTxnRequest,
  encodeTxnResponse,
  encodeWatchResponse,
  type Kv,
  type OperationFrame,
  type ResultFrame,
  TxnRequestSchema,
  TxnResponseSchema,
  WatchResponseSchema,
} from 'norikv-protocol';
import type { Share } from '../../core/admission/budget.js';
import type { PooledCaller } from '../../domain/kv/txn.js';
import { LIGHT } from '../../domain/memory-limits.js';
import { NodeError } from '../../domain/node-error.js';
import type { CallOrigin } from '../../ports/trace.js';
import type { WatchCall } from '../requests/watch-call.js';
import { rpcOrigin } from '../telemetry/call-origin.js';
import { type NoticeSources, sendNotices } from './notices.js';
import { OperationRunner, type RunnerContext, type RunnerOutput } from './operation-runner.js';
import { fromVersion } from './request-fields.js';
import type { ResultColumns } from './result-columns.js';
import { fromScanPage } from './scan-messages.js';
import { type CallContext, isDeadline, UnaryCalls } from './unary-calls.js';

/** The state of a `Watch` call, which rpc-handler.ts creates and closes. */
export const WATCH_CALL = createContextKey<WatchCall | undefined>(undefined);

/** Queues result frames for an async iterator. */
class FrameQueue implements RunnerOutput {
  readonly #frames: { readonly frame: ResultFrame; readonly bytes: number }[] = [];
  readonly #responses: Share;
  #bytes = 0;
  #waiting: (() => void)[] = [];

  constructor(responses: Share) {
    this.#responses = responses;
  }

  get congested(): boolean {
    return this.#bytes > LIGHT.bytes && !this.#responses.budget.allows(this.#bytes, 0);
  }

  write(results: ResultColumns): void {
    this.#frames.push({ frame: results.toMessage(), bytes: results.bytes });
    this.#bytes += results.bytes;
    this.#responses.add(results.bytes);
    this.wake();
  }

  sendNotice(frame: ResultFrame): void {
    this.#frames.push({ frame, bytes: 0 });
    this.wake();
  }

  settled(): void {
    this.wake();
  }

  take(): ResultFrame | undefined {
    const next = this.#frames.shift();
    if (next === undefined) return undefined;
    this.#bytes -= next.bytes;
    this.#responses.add(-next.bytes);
    return next.frame;
  }

  /** Resolves at the next {@link wake}. */
  changed(): Promise<void> {
    return new Promise((resolve) => this.#waiting.push(resolve));
  }

  wake(): void {
    const waiting = this.#waiting;
    this.#waiting = [];
    for (const resolve of waiting) resolve();
  }
}

const originOf = ({ protocolName, service, method, requestHeader }: HandlerContext): CallOrigin =>
  rpcOrigin(protocolName === 'connect' ? 'connectrpc' : 'grpc', `${service.typeName}/${method.name}`, {
    traceparent: requestHeader.get('traceparent') ?? undefined,
    tracestate: requestHeader.get('tracestate') ?? undefined,
  });

/** Every release of the web client sends this header, and repeats a request after `RESOURCE_EXHAUSTED`. */
const poolOf = ({ requestHeader }: HandlerContext): PooledCaller =>
  requestHeader.has(CLUSTER_ID_HEADER) ? 'retrying' : 'plain';

/** Builds the implementation of `norikv.v1.Kv`. */
export const kvService = (parts: RunnerContext, notices: NoticeSources): ServiceImpl<typeof Kv> => {
  const partsOf = (context: HandlerContext): RunnerContext =>
    parts.tracing === undefined ? parts : { ...parts, tracing: parts.tracing.within(originOf(context)) };
  const untraced = new UnaryCalls(parts);
  const callsOf = (context: HandlerContext): UnaryCalls =>
    parts.tracing === undefined ? untraced : new UnaryCalls(partsOf(context));
  const deadlineOf = (context: HandlerContext) => {
    const timeoutMs = context.timeoutMs();
    return timeoutMs === undefined ? Number.POSITIVE_INFINITY : parts.clock.monotonic() + timeoutMs;
  };
  const callOf = (context: HandlerContext): CallContext => ({
    deadlineMs: deadlineOf(context),
    signal: context.signal,
    disconnect: context.signal,
    pool: poolOf(context),
  });

  return {
    async get(request, context) {
      const found = await callsOf(context).get(request, callOf(context));
      if (found === undefined) return { found: false };
      const { value, version, expiresAtMs } = found;
      return { found: true, value, version: fromVersion(version), expiresAtMs: BigInt(expiresAtMs) };
    },

    async put(request, context) {
      const { version } = await callsOf(context).put(request, callOf(context));
      return { version: fromVersion(version) };
    },

    async delete(request, context) {
      const { version, existed } = await callsOf(context).delete(request, callOf(context));
      return { deleted: existed, version: fromVersion(version) };
    },

    async scan(request, context) {
      return fromScanPage(await callsOf(context).scan(request, deadlineOf(context), context.signal));
    },

    async txn(request, context) {
      // Converting through bytes gives all protocols the same validation.
      const txn = decodeTxnRequest(toBinary(TxnRequestSchema, request));
      const result = await callsOf(context).txn(txn, request.identity, callOf(context));
      return fromBinary(TxnResponseSchema, encodeTxnResponse(result));
    },

    async openView(request, context) {
      return { view: await callsOf(context).openView(request, callOf(context)) };
    },

    async closeView(request, context) {
      await callsOf(context).closeView(request, callOf(context));
      return {};
    },

    async *watch(request, { signal, values }) {
      const call = values.get(WATCH_CALL)!;
      signal.throwIfAborted();
      signal.addEventListener('abort', () => call.end(new NodeError('CANCELLED', 'The call has ended')));
      try {
        call.start(request);
        while (true) yield fromBinary(WatchResponseSchema, encodeWatchResponse(await call.next()));
      } catch (error) {
        throw signal.aborted ? signal.reason : error;
      }
    },

    batch(request: OperationFrame, context) {
      return new Promise<ResultFrame | Record<string, never>>((resolve, reject) => {
        const output: RunnerOutput = {
          congested: false,
          write: (results) => resolve(results.toMessage()),
          settled: () => {},
        };
        const deadlineMs = deadlineOf(context);
        const runner = new OperationRunner({ ...partsOf(context), output, whole: true, deadlineMs });
        const { signal } = context;
        signal.addEventListener('abort', () => {
          if (isDeadline(signal)) return;
          runner.close();
          reject(signal.reason);
        });
        runner.submit(request);
        if (request.keys.length === 0) resolve({});
      });
    },

    async *pipeline(requests, context) {
      const { signal } = context;
      const queue = new FrameQueue(parts.account.responses);
      const runner = new OperationRunner({ ...partsOf(context), output: queue, deadlineMs: deadlineOf(context) });
      let ended = false;
      let failure: unknown;
      const read = async () => {
        for await (const frame of requests) runner.submit(frame);
      };
      read()
        .catch((error: unknown) => {
          failure = error;
        })
        .finally(() => {
          ended = true;
          queue.wake();
        });
      signal.addEventListener('abort', () => queue.wake());
      const stopNotices = sendNotices(
        notices,
        (name) => context.requestHeader.has(name),
        (notice) => queue.sendNotice(notice),
      );
      try {
        while (!signal.aborted) {
          const frame = queue.take();
          if (frame !== undefined) {
            yield frame;
            runner.advance();
          } else if (failure !== undefined) throw failure;
          else if (ended && runner.idle) return;
          else await queue.changed();
        }
        throw signal.reason;
      } finally {
        stopNotices();
        runner.close();
        queue.wake();
      }
    },
  };
};
