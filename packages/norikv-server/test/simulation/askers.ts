// How callers of the world ask nodes for what they want: as norikv-client does, by its own code, or as other clients do, call by call.

import type { Rng } from 'nori-testkit';
import { Dispatcher } from '../../../norikv-client/src/dispatcher.js';
import { NoriClient, type NoriClientOptions, NoriError } from '../../../norikv-client/src/index.js';
import { resolveOptions } from '../../../norikv-client/src/options.js';
import type { NodeError } from '../../src/domain/node-error.js';
import type {
  KvNode,
  ReadConsistency,
  ResultSink,
  ScanQuery,
  WriteIdentity,
  WriteOperation,
} from '../../src/ports/kv.js';
import type { Process } from './virtual-net.js';
import { clientAddress, type Surroundings } from './world-node.js';

/** What is asked for. */
export type Wish =
  | { readonly kind: 'get'; readonly key: string; readonly consistency: 'lease' | 'linearizable' }
  | { readonly kind: 'delete'; readonly key: string }
  | ({ readonly kind: 'put' } & Put)
  /** Atomic. `key` is the common prefix. */
  | { readonly kind: 'batch'; readonly key: string; readonly puts: readonly Put[] }
  | ScanWish;

interface Put extends PutConditions {
  readonly key: string;
  readonly value: string;
}

/** One page. `key` is the prefix. */
interface ScanWish {
  readonly kind: 'scan';
  readonly key: string;
  readonly consistency: ReadConsistency;
  readonly reverse: boolean;
  readonly limit: number;
  readonly token: Uint8Array;
}

export interface PutConditions {
  readonly ttlMs?: number;
  readonly ifAbsent?: boolean;
  readonly ifVersion?: Version;
}

export interface Version {
  readonly term: number;
  readonly index: number;
}

export type Answer =
  | { readonly kind: 'value'; readonly value: string; readonly version: Version }
  | { readonly kind: 'absent' }
  | {
      readonly kind: 'page';
      readonly entries: readonly { readonly key: string; readonly value: string }[];
      readonly nextToken: Uint8Array;
    }
  | { readonly kind: 'written'; readonly version: Version; readonly existed: boolean }
  /** Its condition did not hold. */
  | { readonly kind: 'refused' }
  /** Nothing was done, or read. */
  | { readonly kind: 'failed' }
  /** It may have been done, or still be. */
  | { readonly kind: 'unknown' };

/** How long a caller waits, and for what. */
export interface Patience {
  readonly ms: number;
  /** It waits for one answer, whatever that is, unless it is told whom to ask. */
  readonly asksOnce: boolean;
}

export interface Asker {
  ask(wish: Wish, patience: Patience): Promise<Answer>;
  close(): void;
}

/** Callers wait no longer. */
export const PATIENCE_MS = 12_000;
const PATIENT: Patience = { ms: PATIENCE_MS, asksOnce: false };
const ATTEMPT_MS = 1_500;
/** Nodes give up so much earlier, so that they can say so. */
const SOONER_MS = 200;
const RETRY_MS = 60;
/** So often a caller is another client, which no shard has heard of. */
const NEW_CLIENT_SHARE = 0.1;
/** So often it asks any node, whoever answered last. */
const ANY_NODE_SHARE = 0.1;

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Errors that stand for the state of the cluster. All others are defects. */
const EXPECTED: ReadonlySet<string> = new Set([
  'NOT_LEADER',
  'UNAVAILABLE',
  'QUORUM_UNAVAILABLE',
  'DEADLINE_EXCEEDED',
  'RESOURCE_EXHAUSTED',
]);
const REFUSALS: ReadonlySet<string> = new Set(['VERSION_MISMATCH', 'ALREADY_EXISTS']);
/** An attempt that ended so may have been done. */
const OPEN: ReadonlySet<string> = new Set(['COMMIT_TIMEOUT']);

/** norikv-client as it ships. */
export const sdkAsker = async (all: Surroundings, process: Process): Promise<Asker> => {
  const options: NoriClientOptions = { endpoints: all.nodeIds.map(clientAddress), timeoutMs: PATIENCE_MS };
  const { connect } = all.net.of(process);
  const dispatcher = new Dispatcher({ ...resolveOptions(options), dial: connect as never });
  await dispatcher.start();
  const client: NoriClient = Reflect.construct(NoriClient, [dispatcher, all.hasher]);
  const carryOut = async (wish: Wish, timeoutMs: number): Promise<Answer> => {
    if (wish.kind === 'get') {
      const found = await client.get(wish.key, { consistency: wish.consistency, timeoutMs });
      if (found === undefined) return { kind: 'absent' };
      return { kind: 'value', value: decoder.decode(found.value), version: found.version };
    }
    if (wish.kind === 'delete') {
      const { deleted, version } = await client.delete(wish.key, { timeoutMs });
      return { kind: 'written', version, existed: deleted };
    }
    if (wish.kind !== 'put') throw new Error(`A ${wish.kind} needs a plain caller`);
    const { key, value, ttlMs, ifAbsent, ifVersion } = wish;
    const { version } = await client.put(key, value, { ttlMs, ifAbsent, ifVersion, timeoutMs });
    return { kind: 'written', version, existed: true };
  };
  return {
    close: () => dispatcher.close(),
    ask: async (wish, { ms }) => {
      try {
        return await carryOut(wish, ms);
      } catch (error) {
        if (!(error instanceof NoriError)) throw error;
        if (REFUSALS.has(error.code)) return { kind: 'refused' };
        if (error.code === 'OUTCOME_UNKNOWN') return { kind: 'unknown' };
        if (EXPECTED.has(error.code)) return { kind: 'failed' };
        throw new Error(`${process.name} was told ${error.code}: ${error.message}`, { cause: error });
      }
    },
  };
};

const PUT: WriteOperation = {
  kind: 'put',
  key: new Uint8Array(0),
  value: new Uint8Array(0),
  ttlMs: 0,
  ifAbsent: false,
  ifVersion: undefined,
  tag: 0,
};

/** What callers know of it: keys with the same hash tag are together. */
export const shardOf = (key: string): string => key.slice(0, key.indexOf('}') + 1);

const putOf = ({ key, value, ttlMs = 0, ifAbsent = false, ifVersion }: Put, tag = 0): WriteOperation => ({
  ...PUT,
  key: encoder.encode(key),
  value: encoder.encode(value),
  ttlMs,
  ifAbsent,
  ifVersion,
  tag,
});

/** Undefined for a read. */
const operationsOf = (wish: Wish): WriteOperation[] | undefined => {
  if (wish.kind === 'put') return [putOf(wish)];
  if (wish.kind === 'batch') return wish.puts.map(putOf);
  return wish.kind === 'delete' ? [{ ...PUT, kind: 'delete', key: encoder.encode(wish.key) }] : undefined;
};

const scan = async (node: KvNode, wish: ScanWish, deadlineMs: number): Promise<Result> => {
  const { key, consistency, reverse, limit, token } = wish;
  const query: ScanQuery = {
    ...{ prefix: encoder.encode(key), consistency, maxStalenessMs: 0, reverse, limit, token, deadlineMs },
    ...{ start: undefined, startExclusive: false, end: undefined, endInclusive: false, signal: undefined },
  };
  try {
    const page = await node.scan(query);
    const entries = page.entries.map(({ key, value }) => ({ key: decoder.decode(key), value: decoder.decode(value) }));
    return { kind: 'page', entries, nextToken: page.nextToken };
  } catch (error) {
    return { kind: 'error', error: error as NodeError };
  }
};

type Result = Answer | { readonly kind: 'error'; readonly error: NodeError };

/**
 * Calls one after the other, each write with an identity. When no answer comes it is sent again elsewhere: what was sent before is still under way
 * then, and may arrive long after the call has ended.
 */
export class PlainAsker implements Asker {
  readonly #all: Surroundings;
  readonly #process: Process;
  readonly #rng: Rng;
  /** Asks any node, which passes the call on, instead of looking for the leader. */
  readonly #asksAnybody: boolean;
  #clientId = '';
  #sequence = 0;
  /** Who has answered last, by shard. */
  readonly #leaders = new Map<string, string>();

  constructor(all: Surroundings, process: Process, rng: Rng, asksAnybody: boolean) {
    this.#all = all;
    this.#process = process;
    this.#rng = rng;
    this.#asksAnybody = asksAnybody;
  }

  /** Asks until there is a verdict, or no time. */
  async ask(wish: Wish, { ms: patienceMs, asksOnce }: Patience): Promise<Answer> {
    const { clock, wires } = this.#all;
    const startedMs = clock.monotonic();
    const shard = shardOf(wish.key);
    const known = this.#rng.chance(ANY_NODE_SHARE) ? undefined : this.#leaders.get(shard);
    let node = known ?? this.#anyNode();
    const operations = operationsOf(wish);
    const write = operations && { operations, identity: this.#nextIdentity() };
    /** Something that was sent may still be done, or has been. */
    let isOpen = false;
    for (let attempt = 0; clock.monotonic() - startedMs < patienceMs; attempt++) {
      const ageMs = attempt === 0 ? 0 : Math.max(1, Math.round(clock.monotonic() - startedMs));
      const request = write && { ...write, identity: { ...write.identity, ageMs } };
      const result = await this.attempt(node, wish, request, asksOnce ? patienceMs : ATTEMPT_MS);
      if (result === undefined) {
        isOpen = true;
        // Another connection, and perhaps another node.
        wires.renew(this.#process.name, node);
        if (this.#rng.chance(0.5)) node = this.#anyNode();
        continue;
      }
      const isAnswer = result.kind !== 'error' || REFUSALS.has(result.error.code);
      if (isAnswer) this.#leaders.set(shard, node);
      if (result.kind !== 'error') return result;
      const { code, leader, message } = result.error;
      if (isAnswer) return { kind: 'refused' };
      if (code === 'OUTCOME_UNKNOWN') return { kind: 'unknown' };
      if (OPEN.has(code)) isOpen = true;
      else if (!EXPECTED.has(code)) {
        throw new Error(`${this.#process.name} was told ${code}: ${message}`, { cause: result.error });
      }
      node = leader?.id ?? this.#anyNode();
      if (asksOnce && code !== 'NOT_LEADER') break;
      await new Promise<void>((resolve) => clock.setTimer(this.#rng.next() * RETRY_MS, resolve));
    }
    return { kind: write !== undefined && isOpen ? 'unknown' : 'failed' };
  }

  close(): void {}

  /** The next call for `key` goes to this node first, most of the time. */
  prefer(key: string, nodeId: string): void {
    this.#leaders.set(shardOf(key), nodeId);
  }

  /** In a slow-follower scenario the load must keep its rate, so it avoids the node that is down. */
  #anyNode(): string {
    const { nodeIds, nodeOf, profile } = this.#all;
    const up = profile.scenario === undefined ? [] : nodeIds.filter((id) => nodeOf(id)!.isUp);
    return this.#rng.pick(up.length > 0 ? up : nodeIds);
  }

  #nextIdentity(): WriteIdentity {
    if (this.#clientId === '' || this.#rng.chance(NEW_CLIENT_SHARE)) {
      this.#clientId = Buffer.from(this.#rng.bytes(16)).toString('hex');
      this.#sequence = 0;
    }
    return { clientId: this.#clientId, sequence: ++this.#sequence, floor: this.#sequence, ageMs: 0 };
  }

  /** Many clients write a key each, once; nobody waits for long. */
  async crowd(keys: readonly string[]): Promise<void> {
    // The first one finds the leader.
    await this.ask({ kind: 'put', key: keys[0]!, value: '' }, PATIENT);
    const node = this.#leaders.get(shardOf(keys[0]!)) ?? this.#all.nodeIds[0]!;
    await Promise.all(
      keys.map((key) => {
        const wish = { kind: 'put', key, value: '' } as const;
        const clientId = Buffer.from(this.#rng.bytes(16)).toString('hex');
        const identity = { clientId, sequence: 1, floor: 1, ageMs: 0 };
        return this.attempt(node, wish, { operations: [putOf(wish)], identity });
      }),
    );
  }

  /** Resolves with the answer; undefined: none came in time. */
  attempt(
    nodeId: string,
    wish: Wish,
    write: { readonly operations: readonly WriteOperation[]; readonly identity: WriteIdentity } | undefined,
    waitsMs = ATTEMPT_MS,
  ): Promise<Result | undefined> {
    const { clock, wires, nodeOf } = this.#all;
    const { name } = this.#process;
    return new Promise((resolve) => {
      const timer = clock.setTimer(waitsMs, () => resolve(undefined));
      const tell = (answer: Result) =>
        wires.send(nodeId, name, 'rpc', () => {
          timer.cancel();
          resolve(answer);
        });
      const sink: ResultSink = {
        value: (_tag, value, term, index) =>
          tell({ kind: 'value', value: decoder.decode(value), version: { term, index } }),
        absent: () => tell({ kind: 'absent' }),
        written: (_tag, term, index, existed) => tell({ kind: 'written', version: { term, index }, existed }),
        failed: (_tag, error) => tell({ kind: 'error', error }),
      };
      wires.send(name, nodeId, 'rpc', () =>
        nodeOf(nodeId)?.run(() => {
          const node = this.#asksAnybody ? nodeOf(nodeId)?.anybody : nodeOf(nodeId)?.service;
          if (node === undefined) return;
          // Nodes know no clock but their own: a timeout goes with the question, and begins when that arrives.
          const deadlineMs = clock.monotonic() + waitsMs - SOONER_MS;
          if (wish.kind === 'get') node.get(encoder.encode(wish.key), wish.consistency, deadlineMs, sink, 0);
          else if (wish.kind === 'scan') void scan(node, wish, deadlineMs).then(tell);
          else node.write({ ...write!, deadlineMs, sink, cancelled: false });
        }, name),
      );
    });
  }
}
