// Creates messages. All have the same object shape, which keeps the code that handles them monomorphic.
import type { Entry, Message, MessageType, Snapshot } from '../types.js';

/** Shared by all messages without entries. */
export const NO_ENTRIES: readonly Entry[] = Object.freeze([]);

/** The order defines the wire codes (docs/formats/raft-frame.md), so append only. */
export const MESSAGE_TYPES: readonly MessageType[] = [
  'append',
  'append-response',
  'heartbeat',
  'heartbeat-response',
  'vote',
  'vote-response',
  'pre-vote',
  'pre-vote-response',
  'snapshot',
  'timeout-now',
  'transfer-leader',
  'propose',
  'read-index',
  'read-index-response',
];

/**
 * A class rather than an object literal. Once a literal has held large numbers, V8 migrates each new object from it on
 * first access.
 */
export class MessageRecord implements Message {
  type: MessageType;
  from: number;
  to: number;
  term: number;
  index: number;
  logTerm: number;
  commit: number;
  entries: readonly Entry[];
  reject: boolean;
  rejectHint: number;
  snapshot: Snapshot | undefined;
  context: number;
  transfer: number;

  constructor(
    type: MessageType,
    from: number,
    to: number,
    term: number,
    index: number,
    logTerm: number,
    commit: number,
    entries: readonly Entry[],
    reject: boolean,
    rejectHint: number,
    snapshot: Snapshot | undefined,
    context: number,
    transfer: number,
  ) {
    this.type = type;
    this.from = from;
    this.to = to;
    this.term = term;
    this.index = index;
    this.logTerm = logTerm;
    this.commit = commit;
    this.entries = entries;
    this.reject = reject;
    this.rejectHint = rejectHint;
    this.snapshot = snapshot;
    this.context = context;
    this.transfer = transfer;
  }
}

/** A message with only its type, addresses and term set. The caller fills in the other fields. */
export function blankMessage(type: MessageType, from: number, to: number, term: number): MessageRecord {
  return new MessageRecord(type, from, to, term, 0, 0, 0, NO_ENTRIES, false, 0, undefined, 0, 0);
}
