import type { Message } from '../../types.js';
import type { GroupDriver } from '../group-driver.js';
import type { ResolvedMultiOptions } from '../multi-options.js';
import type { NodeId, SnapshotSource } from '../ports.js';
import { encodeSnapshotChunk } from '../wire/frame-encoder.js';
import type { SnapshotAck, SnapshotHead } from '../wire/frame-format.js';
import type { OpenedSnapshot, SnapshotEnd, SnapshotSlot } from './snapshot-slots.js';
import { SnapshotWindow } from './snapshot-window.js';

/** Chunks that a transfer may always have in flight. */
const WINDOW_CHUNKS = 4;
/** More are sent only while all transfers together have less in flight: half of the TCP transport's queue. */
const INFLIGHT_BYTES_MAX = 32 * 1024 * 1024;
/** Chunks that may be sent back to back after a pause. */
const BURST_CHUNKS = 2;
/** At a high rate, what it allows in this time instead. Timers are late on a busy event loop. */
const BURST_MS = 30;
/** Election timeouts without an acknowledgement until a transfer resumes at the receiver's offset, or is aborted. */
const RESUME_TIMEOUTS = 2;
const GIVE_UP_TIMEOUTS = 20;
/** Instead of `RESUME_TIMEOUTS` on a congested link, where chunks are late rather than lost. */
const CONGESTED_RESUME_TIMEOUTS = 10;

interface Stream {
  readonly id: number;
  readonly group: GroupDriver;
  readonly to: number;
  readonly slot: SnapshotSlot;
  readonly term: number;
  readonly head: SnapshotHead;
  readonly source: SnapshotSource;
  readonly window: SnapshotWindow;
  /** Bytes that the receiver has acknowledged. */
  acked: number;
  sent: number;
  /** The last chunk was sent, so `sent` is the total length. */
  isWhole: boolean;
  /** Counts resumptions. A read of the source stops when this changes. */
  attempt: number;
  ackedAtMs: number;
  resumedAtMs: number;
  done: boolean;
  wake: (() => void) | undefined;
}

/**
 * Sends snapshots in chunks. Each transfer has its own window and all share a rate limit, so that they do not delay
 * appends. A transfer whose acknowledgements stop resumes at the receiver's offset. One that makes no progress is
 * aborted, and the core retries.
 */
export class SnapshotSender {
  readonly #options: ResolvedMultiOptions;
  readonly #streams = new Map<number, Stream>();
  #nextId: number;
  #nowMs = 0;
  /** Token bucket of bytes. Negative while chunks wait for their turn. */
  #budgetBytes = 0;
  #budgetAtMs: number;

  constructor(options: ResolvedMultiOptions) {
    this.#options = options;
    this.#nextId = Math.floor(options.random() * 2 ** 40) + 1;
    this.#budgetAtMs = options.clock.monotonic();
  }

  get #bytesPerSecond(): number {
    return this.#options.snapshotBytesPerSecond * this.#options.snapshotRateShare();
  }

  /** At a low rate, at most what one stream may send per election timeout. Otherwise it would appear stalled. */
  get #chunkBytes(): number {
    const { snapshotsMax, snapshotChunkBytes, electionTimeoutMs } = this.#options;
    return Math.min(snapshotChunkBytes, Math.ceil((this.#bytesPerSecond * electionTimeoutMs) / 1000 / snapshotsMax));
  }

  /** Takes ownership of the source and its slot. */
  send(group: GroupDriver, message: Message, { source, slot }: OpenedSnapshot): void {
    const { to } = message;
    this.#replace(group, to);
    const { term, index, config } = message.snapshot!;
    const stream: Stream = {
      id: this.#nextId++,
      group,
      to,
      slot,
      term: message.term,
      head: { term, index, config },
      source,
      window: new SnapshotWindow(),
      acked: 0,
      sent: 0,
      isWhole: false,
      attempt: 0,
      ackedAtMs: this.#nowMs,
      resumedAtMs: this.#nowMs,
      done: false,
      wake: undefined,
    };
    this.#streams.set(stream.id, stream);
    void this.#run(stream);
  }

  /**
   * Closes an earlier transfer to the same replica without reporting it. The core would take its end for the end of the
   * new transfer, and restart that one forever.
   */
  #replace(group: GroupDriver, to: number): void {
    for (const stream of [...this.#streams.values()])
      if (stream.group === group && stream.to === to) this.#close(stream, 'given-up');
  }

  receiveAck(from: NodeId, ack: SnapshotAck): void {
    const stream = this.#streams.get(ack.streamId);
    if (stream === undefined || stream.slot.node !== from || stream.group.groupId !== ack.groupId) return;
    if (ack.status === 'complete') this.#end(stream, 'arrived', '');
    else if (ack.status !== 'accepted') {
      this.#end(stream, ack.status, `The receiver responded with "${ack.status}".`);
    } else if (ack.offset > stream.acked && ack.offset <= stream.sent) {
      stream.group.followers.snapshotAcknowledged(stream.to, from, ack.offset, ack.offset - stream.acked);
      stream.acked = ack.offset;
      stream.window.acknowledged(ack.offset, this.#options.clock.monotonic());
      stream.ackedAtMs = this.#nowMs;
      stream.source.passed?.(ack.offset);
      stream.wake?.();
    } else if (stream.isWhole && ack.offset === stream.sent) {
      // The receiver has all bytes and is alive, but its state machine is still working.
      stream.ackedAtMs = this.#nowMs;
    }
  }

  tick(nowMs: number): void {
    const { electionTimeoutMs } = this.#options;
    this.#nowMs = nowMs;
    for (const stream of [...this.#streams.values()]) {
      if (nowMs - stream.ackedAtMs > GIVE_UP_TIMEOUTS * electionTimeoutMs) {
        this.#end(stream, 'given-up', 'The receiver timed out.');
      } else if (nowMs - Math.max(stream.ackedAtMs, stream.resumedAtMs) > this.#resumeAfterMs(stream)) {
        stream.resumedAtMs = nowMs;
        stream.attempt++;
        stream.wake?.();
        void this.#run(stream);
      } else stream.wake?.();
    }
  }

  #resumeAfterMs({ slot }: Stream): number {
    const { electionTimeoutMs, transport } = this.#options;
    const isCongested = transport.queuedBytes(slot.node, 'bulk') > 0;
    return (isCongested ? CONGESTED_RESUME_TIMEOUTS : RESUME_TIMEOUTS) * electionTimeoutMs;
  }

  drop(groupId: number): void {
    for (const stream of [...this.#streams.values()]) {
      if (stream.group.groupId === groupId) this.#end(stream, 'given-up', 'The group was removed.');
    }
  }

  close(): void {
    for (const stream of [...this.#streams.values()]) this.#end(stream, 'given-up', 'The node was closed.');
  }

  /** Reads the source from the acknowledged offset, and sends it. */
  async #run(stream: Stream): Promise<void> {
    const { attempt } = stream;
    const isActive = () => !stream.done && stream.attempt === attempt;
    try {
      stream.sent = stream.acked;
      stream.isWhole = false;
      stream.window.reset();
      for await (const bytes of stream.source.read(stream.acked)) {
        for (let at = 0; at < bytes.length;) {
          const chunk = bytes.subarray(at, at + this.#chunkBytes);
          await this.#untilMaySend(stream, chunk.length, isActive);
          if (!isActive()) return;
          this.#sendChunk(stream, chunk, { last: false });
          at += chunk.length;
        }
      }
      if (isActive()) this.#sendChunk(stream, new Uint8Array(0), { last: true });
    } catch (error) {
      if (isActive()) this.#end(stream, 'failed', (error as Error).message);
    }
  }

  async #untilMaySend(stream: Stream, bytes: number, isActive: () => boolean): Promise<void> {
    const woken = (): Promise<void> => new Promise((resolve) => (stream.wake = resolve));
    while (isActive() && this.#isWindowFull(stream)) await woken();
    if (!isActive()) return;
    let pauseMs = this.#pauseMs();
    // Paying before the pause makes the transfers take turns. Otherwise one could starve until it is aborted.
    this.#budgetBytes -= bytes;
    if (pauseMs === 0) return;
    const endPause = (): void => {
      pauseMs = 0;
      stream.wake?.();
    };
    this.#options.clock.setTimer(pauseMs, endPause, { unref: true });
    while (isActive() && pauseMs > 0) await woken();
  }

  #isWindowFull({ sent, acked, window }: Stream): boolean {
    if (sent - acked < WINDOW_CHUNKS * this.#chunkBytes) return false;
    let totalBytes = 0;
    for (const stream of this.#streams.values()) totalBytes += stream.sent - stream.acked;
    return sent - acked >= window.bytes || totalBytes >= INFLIGHT_BYTES_MAX;
  }

  /** The delay needed to stay within the rate. Chunks are paced one by one, because appends queue behind a burst. */
  #pauseMs(): number {
    const nowMs = this.#options.clock.monotonic();
    const bytesPerMs = this.#bytesPerSecond / 1000;
    const burstBytes = Math.max(BURST_CHUNKS * this.#chunkBytes, BURST_MS * bytesPerMs);
    this.#budgetBytes = Math.min(this.#budgetBytes + (nowMs - this.#budgetAtMs) * bytesPerMs, burstBytes);
    this.#budgetAtMs = nowMs;
    return this.#budgetBytes > 0 ? 0 : Math.max(1, -this.#budgetBytes / bytesPerMs);
  }

  #sendChunk(stream: Stream, bytes: Uint8Array, { last }: { readonly last: boolean }): void {
    const { id: streamId, group, to, term, head: snapshot, sent: offset } = stream;
    stream.sent += bytes.length;
    stream.isWhole = last;
    stream.window.sent(stream.sent, bytes.length, this.#options.clock.monotonic());
    const { groupId, replicaId: from } = group;
    const frame = encodeSnapshotChunk({ groupId, from, to, term, snapshot, streamId, offset, last, bytes });
    // A lost frame is resent when the acknowledgements stop.
    this.#options.transport.send(stream.slot.node, 'bulk', frame);
  }

  #end(stream: Stream, end: SnapshotEnd, message: string): void {
    if (stream.done) return;
    this.#close(stream, end);
    const ok = end === 'arrived';
    stream.group.snapshotSent(stream.to, ok, end === 'refused');
    const { groupId } = stream.group;
    const to = stream.slot.node;
    if (ok) this.#options.onEvent({ type: 'raft.snapshot_sent', groupId, to, bytes: stream.sent });
    else this.#options.onEvent({ type: 'raft.snapshot_failed', groupId, to, message, isRefused: end === 'refused' });
  }

  #close(stream: Stream, end: SnapshotEnd): void {
    stream.done = true;
    this.#streams.delete(stream.id);
    stream.wake?.();
    stream.source.release();
    stream.slot.release(end);
  }
}
