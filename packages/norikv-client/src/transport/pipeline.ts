import { LIMITS } from 'norikv-protocol';
import type { ClientClock, ClientTimer } from '../clock.js';
import type { WriteIdentity } from '../common/write-identity.js';
import { type Operation, STATE } from '../operation.js';
import type { PipelineOrigin, StreamEnd } from './carrier.js';
import type { Probed } from './channel-health.js';
import { FrameReader, type Notice, type ResultListener } from './frame-reader.js';
import { FrameWriter } from './frame-writer.js';
import { InFlight } from './in-flight.js';
import type { OperationQueue } from './operation-queue.js';
import { type CarriersHost, PipelineCarriers } from './pipeline-carriers.js';
import type { ResponseTime } from './response-time.js';

/** The target frame size. Larger frames add no throughput and delay the operations behind them. */
const FRAME_BYTES = 128 * 1024;
const FRAME_ROWS = 512;
/** The limit on bytes buffered in the carrier. */
const UNSENT_BYTES_MAX = 1024 * 1024;
const IN_FLIGHT_ROWS_MAX = 16_384;
/** This many abandoned rows without results mean that the node replies to pings but processes nothing. */
const ABANDONED_MAX = 65_536;
const ID_WRAP = 0xfff0_0000;
/** To move to its upgraded connection, a pipeline holds back operations for at most this long. */
const HOLD_MS = 50;
/** The pause after the first hold that was in vain. It doubles each time. */
const HOLD_PAUSE_MS = 1000;
const NO_CHANGE: Notice = {};

/** The channel, as seen by its pipeline. */
export interface PipelineHost extends ResultListener, CarriersHost {
  readonly identity: WriteIdentity;
  readonly clock: ClientClock;
  readonly inFlightBytesMax: number;
  framesSent(rows: number): void;
  readonly responseTime: ResponseTime;
  /** Fails an operation that has left the queue, and would not complete in time. */
  shed(operation: Operation): void;
}

/** What happens on the stream of a {@link Pipeline}. */
export interface PipelineEvents {
  /** A node has accepted the stream. */
  onOpen(isReady: boolean, pipeline: Pipeline): void;
  /** Bytes have arrived, possibly only part of a frame. */
  onData(): void;
  /**
   * A valid result frame has arrived.
   *
   * @param isEmpty it only says that the node is still receiving a request
   */
  onFrame(isEmpty: boolean, notice: Notice | undefined): void;
  /** Backpressure has ended, so the queue can be flushed. */
  onRoom(): void;
  /** The stream has ended. Called at most once, and not after {@link Pipeline.close}. */
  onEnd(end: StreamEnd): void;
}

/** One `Kv.Pipeline` stream: operation frames out, result frames in. Every get and put passes through here. */
export class Pipeline {
  readonly #host: PipelineHost;
  readonly #events: PipelineEvents;
  readonly #carriers: PipelineCarriers;
  readonly #writer: FrameWriter;
  readonly inFlight = new InFlight();
  #nextId = 1;
  #ended = false;
  #blocked = false;
  /** Backpressure has held operations in the queue, which has not been empty since. */
  #isBehind = false;
  /** IDs to cancel with the next frame that has room for them. */
  readonly #cancels: number[] = [];
  #holdTimer: ClientTimer | undefined;
  #holdEndMs = Number.NEGATIVE_INFINITY;
  #holdPauseMs = HOLD_PAUSE_MS / 2;

  constructor(origin: PipelineOrigin, host: PipelineHost, events: PipelineEvents) {
    this.#host = host;
    this.#events = events;
    this.#writer = new FrameWriter(host.identity);
    const reader = new FrameReader(this.inFlight, host);
    this.#carriers = new PipelineCarriers(origin, host, {
      onOpen: (isReady) => events.onOpen(isReady, this),
      onData: () => events.onData(),
      onMessage: (message) => {
        const notice = reader.read(message, host.now());
        if (notice?.upgradeOffer !== undefined) this.#carriers.upgrade(notice.upgradeOffer);
        events.onFrame(message.length === 0, notice);
      },
      onControl: () => events.onFrame(false, NO_CHANGE),
      onProgress: () => {
        if (this.#blocked && !this.#ended) this.#unblock();
      },
      onEnd: (end) => this.#end(end),
    });
  }

  /** The connection that carries the pipeline, once that is not the gRPC connection. */
  get upgraded(): Probed | undefined {
    return this.#carriers.upgraded;
  }

  /** Sends queued operations until the queue is empty or an in-flight limit is reached. */
  flush(queue: OperationQueue): void {
    if (this.#ended) return;
    const writer = this.#writer;
    const now = Math.floor(this.#host.now());
    const wallMs = this.#host.clock.now();
    if (this.#carriers.canMove && this.#cancels.length === 0 && this.#holdsForMove(now)) return;
    for (;;) {
      if (!this.#hasRoom()) {
        this.#blocked = true;
        this.#isBehind = queue.size > 0;
        break;
      }
      const firstId = this.#nextId;
      let bytes = 0;
      for (let operation = queue.peek(); operation !== undefined; operation = queue.peek()) {
        const count = operation.rowCount;
        const rows = writer.rows;
        if (rows > 0 && (rows + count > FRAME_ROWS || bytes + operation.bytes > FRAME_BYTES)) break;
        queue.shift();
        if (this.#isBehind && operation.firstSentMs < 0 && this.#host.responseTime.isTooLate(operation, now)) {
          this.#host.shed(operation);
          continue;
        }
        this.#add(operation, firstId + rows, now, wallMs);
        bytes += operation.bytes;
      }
      if (queue.size === 0) this.#isBehind = false;
      if (writer.rows === 0) break;
      this.#write(firstId, bytes <= FRAME_BYTES);
    }
    while (this.#cancels.length > 0) this.#write(this.#nextId, true);
  }

  /** Abandons an in-flight operation. With `cancel`, the next flush also cancels it on the node. */
  release(operation: Operation, cancel: boolean): void {
    this.inFlight.abandon(operation);
    if (cancel && !this.#ended) {
      for (let row = 0; row < operation.rowCount; row++) this.#cancels.push(operation.id + row);
    }
    if (this.inFlight.abandoned > ABANDONED_MAX) {
      this.#end({ message: 'The node accepts operations but returns no results', status: undefined });
    }
  }

  /** Half-closes the stream. The node finishes the operations in flight and then ends it. */
  drain(): void {
    this.#carriers.end();
  }

  /** Resets the stream without calling `onEnd`. */
  close(): void {
    this.#ended = true;
    this.#carriers.close();
  }

  /** Moves if nothing is in flight. Otherwise returns whether to wait for that, and then has the queue flushed again. */
  #holdsForMove(nowMs: number): boolean {
    if (this.inFlight.rows === 0) {
      this.#carriers.move();
      return false;
    }
    if (nowMs >= this.#holdEndMs + this.#holdPauseMs) {
      this.#holdEndMs = nowMs + HOLD_MS;
      this.#holdPauseMs *= 2;
    }
    if (nowMs >= this.#holdEndMs) return false;
    this.#holdTimer ??= this.#host.clock.setTimer(1, () => {
      this.#holdTimer = undefined;
      if (!this.#ended) this.#events.onRoom();
    });
    return true;
  }

  #hasRoom(): boolean {
    return (
      this.inFlight.rows < IN_FLIGHT_ROWS_MAX &&
      this.inFlight.bytes < this.#host.inFlightBytesMax &&
      this.#carriers.current.unsentBytes < UNSENT_BYTES_MAX
    );
  }

  #unblock(): void {
    if (!this.#hasRoom()) return;
    this.#blocked = false;
    this.#events.onRoom();
  }

  #add(operation: Operation, id: number, now: number, wallMs: number): void {
    this.#writer.add(operation, now, wallMs);
    operation.state = STATE.sent;
    operation.id = id;
    operation.attemptMs = now;
    if (operation.firstSentMs < 0) {
      operation.firstSentMs = now;
      operation.firstSentAtMs = wallMs;
    }
    if (operation.rows !== undefined) operation.expectRows();
    this.inFlight.add(operation);
  }

  /** @param cancels attach pending cancellations; false for a frame that may be near the request size limit */
  #write(firstId: number, cancels: boolean): void {
    const rows = this.#writer.rows;
    if (cancels && this.#cancels.length > 0) this.#writer.cancel(this.#cancels.splice(0, LIMITS.frameRowsMax));
    this.#nextId = firstId + rows >= ID_WRAP ? 1 : firstId + rows;
    this.#carriers.current.write(this.#writer.take(firstId));
    this.#host.framesSent(rows);
  }

  #end(end: StreamEnd): void {
    if (this.#ended) return;
    this.close();
    this.#events.onEnd(end);
  }
}
