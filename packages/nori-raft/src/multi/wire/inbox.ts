import type { Message } from '../../types.js';
import type { GroupDriver } from '../group-driver.js';
import type { GroupHost } from '../group-host.js';
import { isIntroductionFrame } from '../identity/identity-format.js';
import type { IdentityGuard } from '../identity/identity-guard.js';
import type { SuspectedLeaders } from '../leadership/suspected-leaders.js';
import { type EchoClock, promiseOf } from '../lease/echo-clock.js';
import type { Lane, NodeId } from '../ports.js';
import type { SnapshotReceiver } from '../snapshot/snapshot-receiver.js';
import type { SnapshotSender } from '../snapshot/snapshot-sender.js';
import { decodeFrame } from './frame-decoder.js';
import { FRAME_KIND, type SnapshotChunk } from './frame-format.js';

/** Messages buffered for a group that is being created: its first vote requests and appends. */
const PARKED_MAX = 16;

/**
 * Message types that no node sends, and that are dropped. Snapshots arrive in chunks; one without its data could not be
 * installed. Proposals are made at the leader, whose state machine must validate them.
 */
const NEVER_SENT: ReadonlySet<string> = new Set(['snapshot', 'propose']);

interface Received {
  readonly groupId: number;
  readonly message: Message;
  readonly isCurrent: boolean;
}

export interface Receivers {
  readonly groups: ReadonlyMap<number, GroupDriver>;
  readonly guard: IdentityGuard | undefined;
  readonly echoClock: EchoClock;
  readonly suspected: SuspectedLeaders;
  readonly sender: SnapshotSender;
  readonly receiver: SnapshotReceiver;
}

/** Decodes frames from other nodes and dispatches each message to its group. */
export class Inbox {
  readonly #host: GroupHost<GroupDriver>;
  readonly #to: Receivers;
  /** Buffered messages of groups that are being created. */
  readonly #parked = new Map<number, { readonly from: NodeId; readonly message: Message }[]>();
  framesRefused = 0;
  unknownGroupMessages = 0;
  messagesDropped = 0;

  constructor(host: GroupHost<GroupDriver>, to: Receivers) {
    this.#host = host;
    this.#to = to;
  }

  receive(from: NodeId, lane: Lane, frame: Uint8Array): void {
    const { clock, confirmations, disk, options, outbox, pace, quiescenceTable, tick, scheduler } = this.#host;
    const { echoClock, guard, sender, suspected } = this.#to;
    // Read the clocks once per frame: all its messages were sent before now.
    const nowMs = clock.nowMs();
    const leaseNowMs = clock.leaseNowMs();
    const canSend = disk.isAlive;
    let sentAfterMs: number | undefined;
    let promiseMs = 0;
    let hasResponse = false;
    const messages: Received[] = [];
    try {
      if (guard !== undefined && isIntroductionFrame(frame)) {
        guard.receive(from, frame);
        return;
      }
      decodeFrame(frame, {
        times: (sentMs, echo) => {
          outbox.heard(from, sentMs, tick);
          sentAfterMs = echoClock.timeOf(echo);
          promiseMs = Math.ceil(promiseOf(sentMs) * options.electionTimeoutMs);
          suspected.heard(from, lane, nowMs, promiseMs);
        },
        heartbeat: (heartbeat) => {
          if (guard?.admits(from, heartbeat.groupId, heartbeat.from, false) === false) return false;
          hasResponse ||= heartbeat.isResponse;
          return quiescenceTable.take(from, heartbeat, tick, nowMs, promiseMs, canSend, sentAfterMs);
        },
        message: (groupId, message, isCurrent) => {
          messages.push({ groupId, message, isCurrent });
        },
        snapshotChunk: (chunk) => this.#receiveChunk(from, chunk),
        snapshotAck: (ack) => {
          if (guard?.admits(from, ack.groupId, ack.from, false) !== false) sender.receiveAck(from, ack);
        },
        confirmationRequest: (id, queries) => confirmations.receiveRequest(from, id, queries),
        confirmationResponse: (id, isConfirmed) => confirmations.receiveResponse(from, id, isConfirmed),
      });
      // A Ready cycle here would delay the confirmed reads, and split the batch of the queued writes.
      if (frame[1] === FRAME_KIND.confirmationRequest || frame[1] === FRAME_KIND.confirmationResponse) return;
      if (hasResponse && sentAfterMs !== undefined) pace.noteResponse(leaseNowMs - sentAfterMs);
      for (const { groupId, message, isCurrent } of messages) {
        const asOfMs = isCurrent ? sentAfterMs : undefined;
        this.#receiveMessage(from, groupId, message, nowMs, leaseNowMs, asOfMs, promiseMs);
      }
    } catch (error) {
      this.framesRefused++;
      options.onEvent({ type: 'raft.bad_frame', from, message: (error as Error).message });
    }
    // Acknowledgements may have freed space in send windows.
    this.#host.windows.serve();
    // Process acknowledgements at once, because clients wait for what they commit. Appends wait for the end of the
    // event loop iteration, so that they share a write with those of later frames.
    if (lane === 'control') scheduler.runNow();
    // Flush the heartbeat responses of groups that need no Ready cycle.
    if (!outbox.isEmpty) scheduler.schedule();
  }

  /** Starts buffering messages for a group that is being created. */
  park(groupId: number): void {
    this.#parked.set(groupId, []);
  }

  /** Delivers the buffered messages, or drops them if the group could not be created. */
  unpark(groupId: number): void {
    const group = this.#to.groups.get(groupId);
    const parked = this.#parked.get(groupId)!;
    this.#parked.delete(groupId);
    if (group === undefined) return;
    for (const { from, message } of parked) this.#stepNow(group, from, message);
  }

  /** Whether the group is being created. */
  isParking(groupId: number): boolean {
    return this.#parked.has(groupId);
  }

  #receiveChunk(from: NodeId, chunk: SnapshotChunk): void {
    const { guard, receiver } = this.#to;
    if (guard === undefined || guard.admits(from, chunk.groupId, chunk.from, true)) receiver.receiveChunk(from, chunk);
    else guard.hold(from, chunk.groupId, chunk.from, this.#receiveChunk.bind(this, from, chunk));
  }

  #stepNow(group: GroupDriver, from: NodeId, message: Message): void {
    const { clock } = this.#host;
    this.#step(group, from, message, clock.nowMs(), clock.leaseNowMs(), undefined, undefined);
  }

  #receiveMessage(
    from: NodeId,
    groupId: number,
    message: Message,
    nowMs: number,
    leaseNowMs: number,
    asOfMs: number | undefined,
    promiseMs: number,
  ): void {
    const group = this.#to.groups.get(groupId);
    if (group !== undefined) {
      this.#step(group, from, message, nowMs, leaseNowMs, asOfMs, promiseMs);
      return;
    }
    this.unknownGroupMessages++;
    if (!this.#parked.has(groupId)) this.#host.options.onUnknownGroup(groupId, from);
    // The callback may create the group for this message, which would otherwise be resent only after an election
    // timeout.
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
    promiseMs: number | undefined,
  ): void {
    const { guard } = this.#to;
    if (guard?.admits(from, group.groupId, message.from, message.type === 'append') === false) {
      // A closure here would cost every call an allocation.
      guard.hold(from, group.groupId, message.from, this.#stepNow.bind(this, group, from, message));
      return;
    }
    const reason = NEVER_SENT.has(message.type)
      ? 'malformed'
      : group.receive(from, message, this.#host.tick, nowMs, leaseNowMs, asOfMs, promiseMs);
    if (reason === undefined) return;
    this.messagesDropped++;
    if (reason !== 'stale-term' && reason !== 'leader-alive') {
      this.#host.options.onEvent({ type: 'raft.message_dropped', groupId: group.groupId, reason });
    }
  }
}
