// What comes from other nodes: frames are taken apart, and each message goes to its group.
import type { Message } from '../../types.js';
import type { GroupDriver } from '../group-driver.js';
import type { GroupHost } from '../group-host.js';
import type { EchoClock } from '../lease/echo-clock.js';
import type { Lane, NodeId } from '../ports.js';
import type { SnapshotReceiver } from '../snapshot/snapshot-receiver.js';
import type { SnapshotSender } from '../snapshot/snapshot-sender.js';
import { decodeFrame } from './frame-decoder.js';

/** Messages that are kept for a group that is being created: the first vote requests and appends of a new group. */
const PARKED_MAX = 16;

/**
 * Messages that no node sends. Snapshots come in chunks: one without its state could not be installed. Proposals are made at the leader,
 * whose state machine has a say.
 */
const NEVER_SENT: ReadonlySet<string> = new Set(['snapshot', 'propose']);

/** A message of a frame, for a group. */
interface Received {
  readonly groupId: number;
  readonly message: Message;
  readonly isCurrent: boolean;
}

/** Where it goes. */
export interface Receivers {
  readonly groups: ReadonlyMap<number, GroupDriver>;
  readonly echoClock: EchoClock;
  readonly sender: SnapshotSender;
  readonly receiver: SnapshotReceiver;
}

export class Inbox {
  readonly #host: GroupHost<GroupDriver>;
  readonly #to: Receivers;
  /** For groups that are being created. */
  readonly #parked = new Map<number, { readonly from: NodeId; readonly message: Message }[]>();
  framesRefused = 0;
  unknownGroupMessages = 0;
  messagesDropped = 0;

  constructor(host: GroupHost<GroupDriver>, to: Receivers) {
    this.#host = host;
    this.#to = to;
  }

  receive(from: NodeId, lane: Lane, frame: Uint8Array): void {
    const { clock, disk, options, outbox, quiescenceTable, tick, scheduler } = this.#host;
    const { echoClock, receiver, sender } = this.#to;
    // Once a frame: all of it was sent before now.
    const nowMs = clock.nowMs();
    const leaseNowMs = clock.leaseNowMs();
    const canSend = disk.isAlive;
    let sentAfterMs: number | undefined;
    const messages: Received[] = [];
    try {
      decodeFrame(frame, {
        times: (sentMs, echo) => {
          outbox.heard(from, sentMs);
          sentAfterMs = echoClock.timeOf(echo);
        },
        heartbeat: (heartbeat) => quiescenceTable.take(from, heartbeat, tick, nowMs, canSend, sentAfterMs),
        message: (groupId, message, isCurrent) => {
          messages.push({ groupId, message, isCurrent });
        },
        snapshotChunk: (chunk) => receiver.receiveChunk(from, chunk),
        snapshotAck: (ack) => sender.receiveAck(from, ack),
      });
      for (const { groupId, message, isCurrent } of messages) {
        const asOfMs = isCurrent ? sentAfterMs : undefined;
        this.#receiveMessage(from, groupId, message, nowMs, leaseNowMs, asOfMs);
      }
    } catch (error) {
      this.framesRefused++;
      options.onEvent({ type: 'raft.bad_frame', from, message: (error as Error).message });
    }
    // Acknowledgements may have made room.
    this.#host.windows.serve();
    // Somebody waits for what acknowledgements commit, while entries are better written together with those of the next frames.
    if (lane === 'control') scheduler.runNow();
    // Answers to heartbeats, of groups that need no turn.
    if (!outbox.isEmpty) scheduler.schedule();
  }

  /** The group is being created: what comes for it is kept. */
  park(groupId: number): void {
    this.#parked.set(groupId, []);
  }

  /** It is there, and gets what was kept for it; or it could not be created. */
  unpark(groupId: number): void {
    const { clock } = this.#host;
    const group = this.#to.groups.get(groupId);
    const parked = this.#parked.get(groupId)!;
    this.#parked.delete(groupId);
    if (group === undefined) return;
    for (const { from, message } of parked) {
      this.#step(group, from, message, clock.nowMs(), clock.leaseNowMs(), undefined);
    }
  }

  /** Whether the group is being created. */
  isParking(groupId: number): boolean {
    return this.#parked.has(groupId);
  }

  #receiveMessage(
    from: NodeId,
    groupId: number,
    message: Message,
    nowMs: number,
    leaseNowMs: number,
    asOfMs: number | undefined,
  ): void {
    const group = this.#to.groups.get(groupId);
    if (group !== undefined) {
      this.#step(group, from, message, nowMs, leaseNowMs, asOfMs);
      return;
    }
    this.unknownGroupMessages++;
    if (!this.#parked.has(groupId)) this.#host.options.onUnknownGroup(groupId, from);
    // It may be created because of this very message, which would come once more only after an election timeout.
    const parked = this.#parked.get(groupId);
    if (parked !== undefined && parked.length < PARKED_MAX) parked.push({ from, message });
  }

  #step(
    group: GroupDriver,
    from: NodeId,
    message: Message,
    nowMs: number,
    leaseNowMs: number,
    asOfMs: number | undefined,
  ): void {
    const reason = NEVER_SENT.has(message.type)
      ? 'malformed'
      : group.receive(from, message, this.#host.tick, nowMs, leaseNowMs, asOfMs);
    if (reason === undefined) return;
    this.messagesDropped++;
    if (reason !== 'stale-term' && reason !== 'leader-alive') {
      this.#host.options.onEvent({ type: 'raft.message_dropped', groupId: group.groupId, reason });
    }
  }
}
