// Serves the small unary calls of `Kv` in Connect's binary form, which is what the web client sends. The general handler
// of connect-node costs four times as much as the get that it carries.
import type { IncomingHttpHeaders, IncomingMessage, ServerResponse } from 'node:http';
import { codeToHttpStatus, errorToJsonBytes } from '@connectrpc/connect/protocol-connect';
import { MESSAGE_PREFIX_BYTES } from 'norikv-protocol';
import type { PooledCaller } from '../../domain/kv/txn.js';
import { LIGHT } from '../../domain/memory-limits.js';
import { NodeError } from '../../domain/node-error.js';
import { readBody } from '../http/read-body.js';
import type { DisconnectSignal } from '../requests/single-operation.js';
import { incompleteRequest } from './call-timeout.js';
import { toConnectError } from './connect-errors.js';
import type { RunnerContext } from './operation-runner.js';
import { gzip } from './request-limit.js';
import type { CallContext } from './unary-calls.js';
import type { UnaryMethod } from './unary-methods.js';
import { COMPRESSED_BYTES_MIN, LISTS_GZIP } from './unary-stream.js';

const PROTO = 'application/proto';

/** Whether a request is well formed, small and uncompressed. The general handler serves or refuses any other. */
export const isPlainConnectCall = (method: string | undefined, headers: IncomingHttpHeaders): boolean =>
  method === 'POST' &&
  headers['content-type'] === PROTO &&
  headers['content-encoding'] === undefined &&
  Number(headers['content-length']) <= LIGHT.bytes &&
  /^[1-9]\d{0,8}$/.test(`${headers['connect-timeout-ms'] ?? 1}`);

/** One call, from its authorized request to its response. */
export class ConnectUnaryCall implements CallContext, DisconnectSignal {
  readonly deadlineMs: number;
  readonly pool: PooledCaller;
  readonly disconnect: DisconnectSignal = this;
  aborted = false;
  readonly #request: IncomingMessage;
  readonly #response: ServerResponse;
  readonly #context: RunnerContext;
  #onDisconnect: (() => void) | undefined;

  constructor(request: IncomingMessage, response: ServerResponse, context: RunnerContext, pool: PooledCaller) {
    this.#request = request;
    this.#response = response;
    this.#context = context;
    this.pool = pool;
    this.deadlineMs = context.clock.monotonic() + Number(request.headers['connect-timeout-ms'] ?? 'Infinity');
    response.on('error', ignore).once('close', () => {
      if (response.writableEnded) return;
      this.aborted = true;
      this.#onDisconnect?.();
    });
  }

  /** Created on demand, because an `AbortController` costs as much as a get. */
  get signal(): AbortSignal {
    const controller = new AbortController();
    this.#onDisconnect = () => controller.abort();
    return controller.signal;
  }

  addEventListener(_type: 'abort', listener: () => void): void {
    this.#onDisconnect = listener;
  }

  async serve(method: UnaryMethod): Promise<void> {
    try {
      const message = (await method(await this.#read(), this, this.#context)).subarray(MESSAGE_PREFIX_BYTES);
      const compresses =
        message.length >= COMPRESSED_BYTES_MIN && LISTS_GZIP.test(`${this.#request.headers['accept-encoding']}`);
      if (compresses)
        this.#send(200, { 'content-type': PROTO, 'content-encoding': 'gzip' }, await gzip.compress(message));
      else this.#send(200, { 'content-type': PROTO }, message);
    } catch (reason) {
      if (!(reason instanceof NodeError)) this.#context.logger.error({ err: reason }, 'A call failed');
      const error = toConnectError(reason);
      this.#send(
        codeToHttpStatus(error.code),
        { 'content-type': 'application/json' },
        errorToJsonBytes(error, undefined),
      );
    }
  }

  /** Enforces the deadline until the request is complete. After that the operation does. */
  #read(): Promise<Uint8Array> {
    const { account, clock } = this.#context;
    const body = readBody(this.#request, 'The request', LIGHT.bytes, account, 1);
    if (this.deadlineMs === Number.POSITIVE_INFINITY) return body;
    return new Promise((resolve, reject) => {
      const timer = clock.setTimer(this.deadlineMs - clock.monotonic(), () => reject(incompleteRequest()), {
        unref: true,
      });
      body.then(resolve, reject).finally(() => timer.cancel());
    });
  }

  #send(status: number, headers: Readonly<Record<string, string>>, body: Uint8Array): void {
    if (this.aborted) return;
    this.#context.account.keepResponse(body.length);
    this.#response.writeHead(status, { ...headers, 'content-length': body.length }).end(body);
  }
}

const ignore = (): void => {};
