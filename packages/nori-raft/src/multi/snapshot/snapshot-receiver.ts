import { blankMessage } from '../../core/message.js';
import type { GroupDriver } from '../group-driver.js';
import type { ResolvedMultiOptions } from '../multi-options.js';
import type { NodeId } from '../ports.js';
import { encodeSnapshotAck } from '../wire/frame-encoder.js';
import type { SnapshotAckStatus, SnapshotChunk } from '../wire/frame-format.js';

/** A transfer is aborted after this many election timeouts without a chunk. */
const GIVE_UP_TIMEOUTS = 30;
/** Limit of unconsumed bytes per transfer, above any sender's window. Further chunks are dropped. */
const WAITING_BYTES_MAX = 64 * 1024 * 1024;

interface Stream {
  readonly node: NodeId;
  readonly head: SnapshotChunk;
  /** Chunks received and not yet consumed. */
  readonly chunks: Uint8Array[];
  /** Offsets of the next byte to receive and of the next byte to consume. */
  received: number;
  taken: number;
  complete: boolean;
  failure: Error | undefined;
  heardAtMs: number;
  wake: (() => void) | undefined;
}

/**
 * Streams incoming snapshot chunks, in order, into `StateMachine.stage`. Chunks are acknowledged as the state machine
 * consumes them. The core sees the snapshot only once it is complete.
 */
export class SnapshotReceiver {
  readonly #options: ResolvedMultiOptions;
  readonly #groupOf: (groupId: number) => GroupDriver | undefined;
  /** By group, which receives one snapshot at a time. */
  readonly #streams = new Map<number, Stream>();
  #nowMs = 0;

  constructor(options: ResolvedMultiOptions, groupOf: (groupId: number) => GroupDriver | undefined) {
    this.#options = options;
    this.#groupOf = groupOf;
  }

  receiveChunk(node: NodeId, chunk: SnapshotChunk): void {
    const group = this.#groupOf(chunk.groupId);
    if (group === undefined || chunk.to !== group.replicaId) {
      this.#acknowledge(node, chunk, 'refused', 0);
      return;
    }
    let stream = this.#streams.get(chunk.groupId);
    if (stream !== undefined && (stream.head.streamId !== chunk.streamId || stream.node !== node)) {
      // A newer leader or a newer attempt replaces the transfer.
      if (chunk.offset !== 0 || chunk.term < stream.head.term) {
        this.#acknowledge(node, chunk, 'refused', 0);
        return;
      }
      this.#fail(chunk.groupId, stream, 'Another transfer took over.');
      stream = undefined;
    }
    if (stream === undefined) {
      if (chunk.snapshot.index <= group.appliedIndex) {
        // The replica already has this state. If it refused, the leader would offer the snapshot forever.
        this.#acknowledge(node, chunk, 'complete', 0);
        return;
      }
      if (chunk.offset !== 0 || this.#streams.size >= this.#options.snapshotsMax) {
        this.#acknowledge(node, chunk, 'refused', 0);
        return;
      }
      stream = this.#begin(node, chunk, group);
    }
    stream.heardAtMs = this.#nowMs;
    const known = stream.received - chunk.offset;
    const hasRoom = chunk.offset + chunk.bytes.length - stream.taken <= WAITING_BYTES_MAX;
    if (known >= 0 && (known < chunk.bytes.length || chunk.last) && !stream.complete && hasRoom) {
      // After a resumption, the first bytes of a chunk may be duplicates.
      const bytes = chunk.bytes.subarray(known);
      stream.received += bytes.length;
      if (bytes.length > 0) stream.chunks.push(bytes);
      stream.complete = chunk.last;
      stream.wake?.();
    } else this.#acknowledge(node, chunk, 'accepted', stream.taken);
  }

  tick(nowMs: number): void {
    this.#nowMs = nowMs;
    for (const [groupId, stream] of [...this.#streams]) {
      if (nowMs - stream.heardAtMs > GIVE_UP_TIMEOUTS * this.#options.electionTimeoutMs && !stream.complete) {
        this.#fail(groupId, stream, 'The sender timed out.');
      }
    }
  }

  drop(groupId: number): void {
    const stream = this.#streams.get(groupId);
    if (stream !== undefined) this.#fail(groupId, stream, 'The group was removed.');
  }

  close(): void {
    for (const groupId of [...this.#streams.keys()]) this.drop(groupId);
  }

  #begin(node: NodeId, head: SnapshotChunk, group: GroupDriver): Stream {
    const stream: Stream = {
      node,
      head,
      chunks: [],
      received: 0,
      taken: 0,
      complete: false,
      failure: undefined,
      heardAtMs: this.#nowMs,
      wake: undefined,
    };
    this.#streams.set(head.groupId, stream);
    void this.#stage(stream, group);
    return stream;
  }

  async #stage(stream: Stream, group: GroupDriver): Promise<void> {
    const { head, node } = stream;
    let status: SnapshotAckStatus = 'failed';
    try {
      const staged = await group.machine.stage(head.snapshot, this.#chunks(stream));
      if (stream.failure !== undefined) await staged.discard();
      else {
        const message = blankMessage('snapshot', head.from, head.to, head.term);
        message.snapshot = { ...head.snapshot, data: new Uint8Array(0) };
        await group.receiveSnapshot(node, message, staged);
        status = 'complete';
      }
    } catch (error) {
      // The sender aborted, or the state machine could not stage the snapshot.
      if (stream.failure === undefined) {
        const { message } = error as Error;
        this.#options.onEvent({ type: 'raft.snapshot_failed', groupId: head.groupId, to: node, message });
        // The sender has committed more than this replica has applied, so their logs agree up to there.
        if (head.snapshot.index > group.appliedIndex) group.acknowledgeLogStart(head);
      }
    }
    if (this.#streams.get(head.groupId) === stream) this.#streams.delete(head.groupId);
    this.#acknowledge(node, head, status, stream.taken);
  }

  /** Yields chunks to the state machine. Acknowledging each one opens the sender's window. */
  async *#chunks(stream: Stream): AsyncGenerator<Uint8Array> {
    for (;;) {
      const chunk = stream.chunks.shift();
      if (chunk !== undefined) {
        stream.taken += chunk.length;
        this.#acknowledge(stream.node, stream.head, 'accepted', stream.taken);
        yield chunk;
      } else if (stream.failure !== undefined) throw stream.failure;
      else if (stream.complete) return;
      else {
        await new Promise<void>((resolve) => {
          stream.wake = resolve;
        });
        stream.wake = undefined;
      }
    }
  }

  #fail(groupId: number, stream: Stream, why: string): void {
    stream.failure = new Error(why);
    stream.chunks.length = 0;
    this.#streams.delete(groupId);
    stream.wake?.();
  }

  #acknowledge(node: NodeId, chunk: SnapshotChunk, status: SnapshotAckStatus, offset: number): void {
    const { groupId, from, to, streamId } = chunk;
    const frame = encodeSnapshotAck({ groupId, from: to, to: from, streamId, status, offset });
    try {
      this.#options.transport.send(node, 'control', frame);
    } catch {
      // Treat the acknowledgement as lost. The sender retries.
    }
  }
}
