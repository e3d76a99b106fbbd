// What a replay records about a key, and its encoding in a temporary file.
import { ByteReader } from '../../domain/codec/byte-reader.js';
import { readText, writeText } from '../../domain/codec/byte-text.js';
import { ByteWriter } from '../../domain/codec/byte-writer.js';
import { toHex } from '../../domain/codec/hex.js';
import { NO_VALUE } from '../../domain/kv/read.js';
import type { StoredValue } from '../../ports/stored-value.js';
import { PHASES, type Phase } from './archive.js';
import { NO_UNDO, UNDO_KINDS, type UndoMark } from './undo-mark.js';

/** Two are no writes. `state`: the key where the replay begins, or after a gap. `lock`: this version is a lock. */
const KINDS = ['put', 'delete', 'touch', 'increment', 'state', 'lock'] as const;
/** A lock is an ordinary key, so only its use shows it. `maybe`: its put is not in the log, or a delete names a version. */
const LOCK_SIGNS = ['no', 'maybe', 'yes'] as const;
/** `prepared`: the part of a transaction is unresolved at the last cut. `cluster`: a watch saw the write after that. */
const SOURCES = ['log', 'prepared', 'cluster'] as const;

export interface KeyState extends StoredValue {
  readonly lock: (typeof LOCK_SIGNS)[number];
}

/** A touch may lack the value. */
export interface KeyEvent extends KeyState {
  readonly kind: (typeof KINDS)[number];
}

/** The request that made a write. */
export interface Origin extends UndoMark {
  readonly timeMs: number;
  readonly phase: Phase;
  /** As hex. Empty if the request had none of its own, or is unknown. */
  readonly clientId: string;
  /** Numbers the requests of the period that changed several keys, from 1. Otherwise 0. */
  readonly txn: number;
  /** Whether the request also made changes that the history lacks, as outside its prefix. */
  readonly isPartial: boolean;
  /** Absent if it comes from the decision of a transaction over several groups. */
  readonly source?: (typeof SOURCES)[number];
}

export interface EventContext extends Origin {
  readonly source: (typeof SOURCES)[number];
  /** Counts the replays. A gap precedes the events of its replay. */
  readonly replay: number;
  /** The number of range records before the event. */
  readonly ranges: number;
  /** Names the part of a transaction over several groups, whose decision has the real origin. Otherwise empty. */
  readonly part: string;
}

export const NO_CONTEXT: EventContext = {
  timeMs: 0,
  phase: 'before',
  clientId: '',
  txn: 0,
  isPartial: false,
  ...NO_UNDO,
  source: 'log',
  replay: 0,
  ranges: 0,
  part: '',
};

export class EventCodec {
  readonly #to = new ByteWriter();
  readonly #hasValues: boolean;
  #clientBytes: Uint8Array = NO_VALUE;
  #clientId = '';

  constructor(hasValues: boolean) {
    this.#hasValues = hasValues;
  }

  /** Valid until the next call. */
  encode(event: KeyEvent, context: EventContext, ranges: number): Uint8Array {
    const to = this.#to;
    to.reset();
    to.u8(KINDS.indexOf(event.kind));
    to.u8(LOCK_SIGNS.indexOf(event.lock));
    to.varint(event.term);
    to.varint(event.index);
    to.varint(event.expiresAtMs);
    to.blob(this.#hasValues ? event.value : NO_VALUE);
    to.varint(context.timeMs);
    to.u8(PHASES.indexOf(context.phase));
    to.u8(context.clientId.length / 2);
    to.hex(context.clientId);
    to.varint(context.txn);
    to.u8(Number(context.isPartial));
    to.u8(UNDO_KINDS.indexOf(context.undo));
    to.varint(context.setId);
    to.u8(SOURCES.indexOf(context.source));
    to.varint(context.replay);
    to.varint(ranges);
    if (context.part !== '') writeText(context.part, to);
    return to.view();
  }

  decode(data: Uint8Array): KeyEvent & EventContext {
    const from = new ByteReader(data);
    return {
      kind: KINDS[from.u8()]!,
      lock: LOCK_SIGNS[from.u8()]!,
      term: from.varint(),
      index: from.varint(),
      expiresAtMs: from.varint(),
      value: from.blob(),
      timeMs: from.varint(),
      phase: PHASES[from.u8()]!,
      clientId: this.#readClientId(from),
      txn: from.varint(),
      isPartial: from.u8() === 1,
      undo: UNDO_KINDS[from.u8()]!,
      setId: from.varint(),
      source: SOURCES[from.u8()]!,
      replay: from.varint(),
      ranges: from.varint(),
      part: from.remaining > 0 ? readText(from) : '',
    };
  }

  #readClientId(from: ByteReader): string {
    const length = from.u8();
    if (length === 0) return '';
    if (length !== this.#clientBytes.length || !from.skip(this.#clientBytes)) {
      this.#clientBytes = from.bytes(length);
      this.#clientId = toHex(this.#clientBytes);
    }
    return this.#clientId;
  }
}
