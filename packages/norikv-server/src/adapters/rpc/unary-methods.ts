// The unary methods of `Kv`, from request bytes to a prefixed gRPC response message.
import { create, type DescMessage, fromBinary, type MessageShape, toBinary } from '@bufbuild/protobuf';
import {
  CloseViewRequestSchema,
  DeleteRequestSchema,
  DeleteResponseSchema,
  decodeTxnRequest,
  encodeScanResponse,
  encodeTxnResponse,
  frameMessage,
  OpenViewRequestSchema,
  OpenViewResponseSchema,
} from 'norikv-protocol';
import { NodeError } from '../../domain/node-error.js';
import { OperationFrameDecoder } from './operation-frame-decoder.js';
import { OperationRunner, type RunnerContext } from './operation-runner.js';
import { fromVersion } from './request-fields.js';
import type { ResultColumns } from './result-columns.js';
import { ScanCancellation } from './scan-cancellation.js';
import { type CallContext, UnaryCalls } from './unary-calls.js';
import { encodeFound, encodeWritten, readable, requests, withPrefix } from './unary-codecs.js';

/** Serves one call. Any rejection other than a `NodeError` is a bug. */
export type UnaryMethod = (message: Uint8Array, call: CallContext, parts: RunnerContext) => Promise<Uint8Array>;

const decode = <D extends DescMessage>(schema: D, message: Uint8Array): MessageShape<D> =>
  readable(schema.typeName, () => fromBinary(schema, message));

const ABSENT = frameMessage(new Uint8Array(0));
const frames = new OperationFrameDecoder();
const MEMORY = { take: (length: number) => Buffer.allocUnsafe(length) };

const batch: UnaryMethod = (message, { deadlineMs, signal }, parts) =>
  new Promise((resolve, reject) => {
    const output = {
      congested: false,
      write: (results: ResultColumns) => resolve(results.toGrpcMessage(MEMORY)),
      settled: () => {},
    };
    const runner = new OperationRunner({ ...parts, output, whole: true, deadlineMs });
    signal.addEventListener('abort', () => {
      runner.close();
      reject(new NodeError('CANCELLED', 'The client disconnected'));
    });
    const frame = readable(
      'norikv.v1.OperationFrame',
      () => frames.decode(message),
      () => requests.isWellFormed(message),
    );
    runner.submit(frame);
    if (frame.keys.length === 0) resolve(ABSENT);
  });

/** The methods by path. */
export const UNARY_METHODS: ReadonlyMap<string, UnaryMethod> = new Map<string, UnaryMethod>([
  [
    '/norikv.v1.Kv/Get',
    async (message, call, parts) => {
      const found = await new UnaryCalls(parts).get(
        readable('norikv.v1.GetRequest', () => requests.get(message)),
        call,
      );
      return found === undefined ? ABSENT : encodeFound(found);
    },
  ],
  [
    '/norikv.v1.Kv/Put',
    async (message, call, parts) => {
      const { version } = await new UnaryCalls(parts).put(
        readable('norikv.v1.PutRequest', () => requests.put(message)),
        call,
      );
      return encodeWritten(version);
    },
  ],
  [
    '/norikv.v1.Kv/Delete',
    async (message, call, parts) => {
      const { version, existed } = await new UnaryCalls(parts).delete(decode(DeleteRequestSchema, message), call);
      const response = create(DeleteResponseSchema, { deleted: existed, version: fromVersion(version) });
      return frameMessage(toBinary(DeleteResponseSchema, response));
    },
  ],
  [
    '/norikv.v1.Kv/Scan',
    async (message, call, parts) => {
      const request = readable('norikv.v1.ScanRequest', () => requests.scan(message));
      const cancellation = new ScanCancellation();
      call.disconnect.addEventListener('abort', () => cancellation.cancel());
      return withPrefix(encodeScanResponse, await new UnaryCalls(parts).scan(request, call.deadlineMs, cancellation));
    },
  ],
  [
    '/norikv.v1.Kv/Txn',
    async (message, call, parts) => {
      const [txn, identity] = readable(
        'norikv.v1.TxnRequest',
        () => [decodeTxnRequest(message), requests.txnIdentity(message)] as const,
        () => requests.isWellFormed(message),
      );
      return withPrefix(encodeTxnResponse, await new UnaryCalls(parts).txn(txn, identity, call));
    },
  ],
  [
    '/norikv.v1.Kv/OpenView',
    async (message, call, parts) => {
      const view = await new UnaryCalls(parts).openView(decode(OpenViewRequestSchema, message), call);
      return frameMessage(toBinary(OpenViewResponseSchema, create(OpenViewResponseSchema, { view })));
    },
  ],
  [
    '/norikv.v1.Kv/CloseView',
    async (message, call, parts) => {
      await new UnaryCalls(parts).closeView(decode(CloseViewRequestSchema, message), call);
      return ABSENT;
    },
  ],
  ['/norikv.v1.Kv/Batch', batch],
]);
