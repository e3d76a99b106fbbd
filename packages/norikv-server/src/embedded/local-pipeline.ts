import type { Clock } from 'nori-io';
import { MESSAGE_PREFIX_BYTES } from 'norikv-protocol';
import { MessageBuffers } from '../adapters/rpc/message-buffers.js';
import { OperationFrameDecoder } from '../adapters/rpc/operation-frame-decoder.js';
import { OperationRunner, type RunnerContext } from '../adapters/rpc/operation-runner.js';
import type { ResultColumns } from '../adapters/rpc/result-columns.js';
import { inMicrotask } from '../core/time/waiting.js';
import type { StoreClock } from './store-clock.js';

/** A read can complete without I/O, so a loop of reads would starve the program's timers and sockets. */
const TURN_MS = 2;

const decoder = new OperationFrameDecoder();
const buffers = new MessageBuffers();

/**
 * Serves the `Kv.Pipeline` call of a client in this process. It takes the place of `PipelineStream`: frames need no
 * splitting or flow control, because the client reads each result at once.
 */
export class LocalPipeline {
  readonly #context: RunnerContext;
  readonly #runner: OperationRunner;
  readonly #system: Clock;
  readonly #gate: StoreClock | undefined;
  #frames: Uint8Array[] = [];
  /** When the first frame since the last turn of the event loop was read, by the system's clock. */
  #sinceMs: number | undefined;
  #isClosed = false;

  /** @param gate frames wait while this clock lags */
  constructor(
    context: RunnerContext,
    system: Clock,
    gate: StoreClock | undefined,
    onMessage: (message: Uint8Array) => void,
  ) {
    this.#context = context;
    this.#system = system;
    this.#gate = gate;
    const write = (results: ResultColumns): void => {
      const message = results.toGrpcMessage(buffers);
      const { buffer, byteOffset, length } = message;
      if (!this.#isClosed) {
        onMessage(new Uint8Array(buffer, byteOffset + MESSAGE_PREFIX_BYTES, length - MESSAGE_PREFIX_BYTES));
      }
      buffers.give(message);
      context.account.progress++;
    };
    this.#runner = new OperationRunner({ ...context, output: { write, congested: false, settled() {} } });
  }

  write(message: Uint8Array): void {
    if (this.#frames.push(message) === 1) inMicrotask(this.#read);
  }

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    // The client may close while the runner delivers a result.
    inMicrotask(() => {
      this.#runner.close();
      this.#context.account.close();
    });
  }

  readonly #read = (): void => {
    if (this.#isClosed) return;
    const nowMs = this.#system.monotonic();
    if (this.#sinceMs === undefined) {
      this.#sinceMs = nowMs;
      this.#system.nextTurn(this.#onTurn);
    }
    if (nowMs - this.#sinceMs > TURN_MS) this.#system.nextTurn(this.#read);
    else if (this.#gate !== undefined && this.#gate.lagMs() > 0) this.#gate.whenCurrent(this.#read);
    else this.#submit();
  };

  #submit(): void {
    const frames = this.#frames;
    this.#frames = [];
    this.#runner.cork();
    for (const frame of frames) this.#runner.submit(decoder.decode(frame.subarray(MESSAGE_PREFIX_BYTES)));
    this.#runner.uncork();
  }

  readonly #onTurn = (): void => {
    this.#sinceMs = undefined;
  };
}
