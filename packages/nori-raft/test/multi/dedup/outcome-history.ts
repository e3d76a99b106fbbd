// Fixtures for exactlyOnce: a state machine whose results show what was applied, a random history of proposals, and a
// naive model of their outcomes.
import {
  type Entry,
  encodeRequest,
  type Outcome,
  type OutcomeRequest,
  OutcomeSession,
  type RequestVersion,
} from 'nori-raft';
import type { Rng } from 'nori-testkit';
import { GENERATION_MS } from '../../../src/multi/dedup/evicted-clients.js';
import type { OutcomeLimits } from '../../../src/multi/dedup/outcome-table.js';
import type { Mark, SnapshotSource, StagedSnapshot, StateMachine } from '../../../src/multi/ports.js';

export const START_MS = 1_700_000_000_000;
export const CONFIG = { voters: [1], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
export const FIRST_MARK: Mark = { term: 1, index: 1, config: CONFIG };

/** The durable state of a {@link Tally}. */
export interface StoredTally {
  readonly mark: Mark;
  readonly attachment: Uint8Array | undefined;
  readonly applied: readonly string[];
}

export const FRESH: StoredTally = { mark: FIRST_MARK, attachment: undefined, applied: [] };

/** Keeps each payload it is given; a result is how many there are with that one, and the payload. */
export class Tally implements StateMachine<string> {
  mark: Mark;
  applied_: string[];
  stored: StoredTally;
  /** Whether results are returned asynchronously. */
  readonly isLate: () => boolean;

  constructor(stored: StoredTally = FRESH, isLate = () => false) {
    const { mark, attachment, applied } = stored;
    this.mark = { ...mark, attachment: attachment === undefined ? undefined : () => attachment };
    this.applied_ = [...applied];
    this.stored = stored;
    this.isLate = isLate;
  }

  apply(entries: readonly Entry[]): readonly string[] | Promise<readonly string[]> {
    const run = () => entries.map(({ data }) => this.#apply(new TextDecoder().decode(data)));
    return this.isLate() ? Promise.resolve().then(run) : run();
  }

  #apply(payload: string): string {
    this.applied_.push(payload);
    return `${this.applied_.length} ${payload}`;
  }

  applied(mark: Mark): void {
    this.mark = mark;
  }

  /** Makes the current state durable. */
  store(): void {
    this.stored = { mark: this.mark, attachment: this.mark.attachment?.(), applied: [...this.applied_] };
  }

  durableIndex(): number {
    return this.stored.mark.index;
  }

  snapshot(): SnapshotSource {
    const { term, index, config } = this.mark;
    const bytes = new TextEncoder().encode(JSON.stringify(this.applied_));
    return {
      term,
      index,
      config,
      async *read(offset: number) {
        for (let at = offset; at < bytes.length; at += 100) yield bytes.subarray(at, at + 100);
      },
      release() {},
    };
  }

  async stage(mark: Mark, chunks: AsyncIterable<Uint8Array>): Promise<StagedSnapshot> {
    const decoder = new TextDecoder();
    let text = '';
    for await (const chunk of chunks) text += decoder.decode(chunk, { stream: true });
    return {
      install: async () => {
        this.applied_ = JSON.parse(text);
        this.mark = mark;
        this.store();
      },
      discard: async () => {},
    };
  }
}

export const TEXT_RESULTS = {
  encodeResult: (result: string) => new TextEncoder().encode(result),
  decodeResult: (bytes: Uint8Array) => new TextDecoder().decode(bytes),
};

/** A logged request in readable form. */
export interface LoggedRequest {
  readonly version: RequestVersion;
  readonly client: string;
  readonly sequence: number;
  readonly floor: number;
  readonly ageMs: number;
  readonly timeMs: number;
  readonly payload: string;
}

export interface History {
  readonly entries: readonly Entry[];
  /** Undefined for a request without an identity. */
  readonly requests: readonly (LoggedRequest | undefined)[];
}

interface Open {
  readonly session: OutcomeSession;
  readonly request: OutcomeRequest;
  readonly payload: string;
}

/** Transit times stay below 25 s and leaders' clock errors within 15 s, which is inside the margin. */
const TRANSIT_MAX_MS = 25_000;
const CLOCK_ERROR_MAX_MS = 15_000;

/**
 * The log that results when clients send, lose, retry, reorder, abandon and restart. From entry `upgradedAt` on,
 * requests have version 2, and first attempts can be delayed like any other.
 */
export function randomHistory(rng: Rng, steps: number, upgradedAt = rng.pick([0, steps >>> 1, steps])): History {
  const entries: Entry[] = [];
  const requests: (LoggedRequest | undefined)[] = [];
  let nowMs = START_MS;
  let clockErrorMs = 0;
  let count = 0;
  let index = 1;
  const sessions = Array.from({ length: rng.range(2, 7) }, () => new OutcomeSession(rng.bytes(16)));
  let open: Open[] = [];
  const onTheWay: { readonly arrivesMs: number; readonly deliver: () => void }[] = [];

  const log = (data: Uint8Array, request: LoggedRequest | undefined) => {
    // New leaders' entries and configuration changes take indexes too.
    index += rng.chance(0.1) ? 2 : 1;
    entries.push({ type: 'normal', term: 1, index, data });
    requests.push(request);
  };
  const send = ({ request, payload }: Open) => {
    const isUpgraded = entries.length >= upgradedAt;
    const identity = request.identity(nowMs);
    const { clientId, sequence, floor, ageMs } = identity;
    const deliver = () => {
      const timeMs = nowMs + clockErrorMs;
      const client = String.fromCharCode(...clientId);
      const version = isUpgraded ? 2 : 1;
      log(encodeRequest({ ...identity, timeMs }, new TextEncoder().encode(payload), version), {
        version,
        client,
        sequence,
        floor,
        ageMs,
        timeMs,
        payload,
      });
    };
    // A first attempt of version 1 is not overtaken by later ones: it is in the log at once, or never.
    if (ageMs === 0 && !isUpgraded) {
      if (rng.chance(0.7)) deliver();
    } else
      for (let i = rng.pick([0, 1, 1, 1, 2]); i > 0; i--)
        onTheWay.push({ arrivesMs: nowMs + rng.int(TRANSIT_MAX_MS), deliver });
  };
  const arrive = () => {
    onTheWay.sort((a, b) => a.arrivesMs - b.arrivesMs);
    while (onTheWay.length > 0 && onTheWay[0]!.arrivesMs <= nowMs) onTheWay.shift()!.deliver();
  };

  while (entries.length < steps) {
    const action = rng.next();
    if (action < 0.35) {
      const session = rng.pick(sessions);
      const payload = `${count++}${rng.chance(0.05) ? '#'.repeat(80) : ''}`;
      const opened = { session, request: session.request(new TextEncoder().encode(payload)), payload };
      open.push(opened);
      send(opened);
    } else if (action < 0.65) {
      if (open.length > 0) send(rng.pick(open));
    } else if (action < 0.85) {
      const [resolved] = open.splice(rng.int(open.length), 1);
      resolved?.request.resolve();
    } else if (action < 0.87) {
      const at = rng.int(sessions.length);
      open = open.filter(({ session }) => session !== sessions[at]);
      sessions[at] = new OutcomeSession(rng.bytes(16));
    } else if (action < 0.9) {
      log(encodeRequest(undefined, new TextEncoder().encode(`anonymous ${count++}`)), undefined);
    } else if (action < 0.92) clockErrorMs = rng.range(-CLOCK_ERROR_MAX_MS, CLOCK_ERROR_MAX_MS);
    // Time passes, so that requests in flight arrive in order along the way, not all at the end.
    const untilMs = nowMs + (rng.chance(0.01) ? rng.int(1_800_000) : rng.chance(0.1) ? rng.int(20_000) : rng.int(300));
    while (nowMs < untilMs) {
      nowMs = Math.min(untilMs, Math.max(nowMs + 1, onTheWay[0]?.arrivesMs ?? untilMs));
      arrive();
    }
  }
  return { entries, requests };
}

interface Remembered {
  readonly client: string;
  readonly sequence: number;
  readonly result: string;
}

interface KnownClient {
  readonly client: string;
  readonly watermarkMs: number;
  floor: number;
  lastTimeMs: number;
  evicted: number[];
}

/** Computes the expected outcome of each request, with linear searches only. */
export class NaiveOutcomes {
  readonly #limits: OutcomeLimits;
  /** Longest idle first. */
  #clients: KnownClient[] = [];
  #outcomes: Remembered[] = [];
  #timeMs = 0;
  #watermarkMs = 0;
  /** Most recently evicted first. */
  #evicted: { readonly client: string; readonly greatest: number; readonly generation: number }[] = [];
  /** When each generation began; empty: no request had version 2. */
  readonly #generations: number[] = [];
  /** Every applied request, by client and sequence, to check that none is applied twice. */
  readonly everApplied = new Set<string>();
  applied: string[] = [];

  constructor(limits: OutcomeLimits) {
    this.#limits = limits;
  }

  decide(request: LoggedRequest | undefined, payload: string): Outcome<string> {
    if (request === undefined) return { status: 'applied', result: this.#apply(payload) };
    const { version, client, sequence, floor, ageMs, timeMs } = request;
    this.#timeMs = Math.max(this.#timeMs, timeMs);
    if (version === 2 && this.#generations.length === 0) this.#generations.push(this.#timeMs);
    let known = this.#clients.find((each) => each.client === client);
    if (known !== undefined) {
      known.floor = Math.max(known.floor, floor);
      const { floor: raised } = known;
      this.#outcomes = this.#outcomes.filter((each) => each.client !== client || each.sequence >= raised);
    }
    const first = this.#outcomes.find((each) => each.client === client && each.sequence === sequence);
    if (first !== undefined) {
      if (first.result.length > this.#limits.resultBytesMax) return { status: 'result-forgotten' };
      return { status: 'applied', result: first.result };
    }
    if (known !== undefined && sequence < known.floor) return { status: 'below-floor' };
    const watermarkMs = known?.watermarkMs ?? this.#watermarkMs;
    if (ageMs > 0 && this.#timeMs - ageMs <= watermarkMs) return { status: 'unknown' };
    if (known?.evicted.some((each) => sequence <= each)) return { status: 'unknown' };
    const greatest = this.#evicted.find((each) => each.client === client)?.greatest ?? 0;
    if (known === undefined && sequence <= greatest) return { status: 'unknown' };
    const key = `${client} ${sequence}`;
    if (this.everApplied.has(key)) throw new Error(`Sequence ${sequence} would be applied twice.`);
    this.everApplied.add(key);
    known ??= { client, watermarkMs, floor, lastTimeMs: 0, evicted: [greatest] };
    known.lastTimeMs = this.#timeMs;
    this.#clients = [...this.#clients.filter((each) => each !== known), known];
    const result = this.#apply(payload);
    this.#outcomes.push({ client, sequence, result });
    const own = this.#outcomes.filter((each) => each.client === client);
    if (own.length > this.#limits.outcomesPerClientMax) {
      known.evicted.push(own[0]!.sequence);
      this.#outcomes = this.#outcomes.filter((each) => each !== own[0]);
    }
    while (this.#clients.length > this.#limits.clientsMax || this.#outcomes.length > this.#limits.outcomesMax) {
      const idle = this.#clients.shift()!;
      const sequences = this.#outcomes.filter((each) => each.client === idle.client).map((each) => each.sequence);
      this.#outcomes = this.#outcomes.filter((each) => each.client !== idle.client);
      if (this.#generations.length > 0) {
        const all = Math.max(idle.floor - 1, ...idle.evicted, ...sequences);
        this.#evicted.unshift({ client: idle.client, greatest: all, generation: this.#generations.length });
      } else {
        this.#watermarkMs = Math.max(this.#watermarkMs, Math.min(this.#timeMs, idle.lastTimeMs + 600_000) + 60_000);
      }
    }
    this.#beginGeneration();
    return { status: 'applied', result };
  }

  /** Once a minute. Drops the third oldest generation. */
  #beginGeneration(): void {
    const { length } = this.#generations;
    if (length === 0 || this.#timeMs < this.#generations.at(-1)! + GENERATION_MS) return;
    this.#generations.push(this.#timeMs);
    const isOld = ({ generation }: { readonly generation: number }) => generation <= length - 2;
    if (this.#evicted.some(isOld)) {
      this.#watermarkMs = Math.max(this.#watermarkMs, this.#generations[length - 2]! + 60_000);
    }
    this.#evicted = this.#evicted.filter((each) => !isOld(each));
  }

  #apply(payload: string): string {
    this.applied.push(payload);
    return `${this.applied.length} ${payload}`;
  }
}
