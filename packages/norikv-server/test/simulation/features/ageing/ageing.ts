// The life of a quiet cluster over months. ageing-bounds.ts has its oracles.

import type { Rng } from 'nori-testkit';
import type { Caller } from '../../clients/caller.js';
import { connectClient, type Request } from '../../clients/requesters.js';
import type { TextWrite } from '../../clients/txn-requests.js';
import { plainWatch } from '../../clients/watch-streams.js';
import { dataGroups, historyKeyIn, keyIn } from '../../cluster/replicas.js';
import { GENERAL_FAULTS } from '../../faults/faults.js';
import { examinedEntries } from '../../limits/ageing-patches.js';
import { drawConstants } from '../../limits/constants.js';
import type { Simulation } from '../../runner/simulation.js';
import type { Feature } from '../feature.js';
import { AgeingBounds } from './ageing-bounds.js';

const HOUR_MS = 3_600_000;
const DAY_MS = 24 * HOUR_MS;
/** Precedes a jump of the clocks, so that work which runs once a second sees the last writes in time. */
const SETTLE_MS = 1100;
/** Space must return within this time, and polls must become cheap within it. */
const RECLAIM_MS = 120_000;
const STRETCHES_WITHOUT_CRASH = 6;
const BUSY_MS = 2500;
const IDLE_MS = 12_000;

/** Small keys that stay. Beside them, the other keys are too few for the triggers that count entries. */
const SETTLED_KEYS = 3000;
/** Together they fill most of a memtable. */
const LARGE_VALUES = 48;
const LARGE_VALUE = '.'.repeat(16 * 1024);
const COUNTER_WRITES = 300;
const JOURNAL_DAYS = 30;
/** Too few for a compaction that goes by the share of tombstones. */
const MESSAGES = 200;
const LEASES = 100;
const SDK_CLIENTS = 5;
const SESSIONS = 40;
const WRITES_PER_TXN = 500;
const LARGE_VALUES_PER_TXN = 4;
/** A poll of an empty queue may examine so many entries. */
const POLL_ENTRIES_MAX = 50;

const FAULTS_OF_ONE: readonly string[] = ['paused', 'requestsStalled', 'responsesHeld', 'clientReset', 'jitter'];
const FAULTS_OF_SEVERAL: readonly string[] = [...FAULTS_OF_ONE, 'partitioned', 'peersReset', 'stopped'];

const puts = (keys: readonly string[], value: string, ttlMs = 0): TextWrite[] =>
  keys.map((key) => ({ kind: 'put', key, value, ttlMs }));
const deletes = (keys: readonly string[]): TextWrite[] => keys.map((key) => ({ kind: 'delete', key }));
const numbered = (count: number, keyOf: (number: string) => string): string[] =>
  Array.from({ length: count }, (_, i) => keyOf(String(i).padStart(4, '0')));

/**
 * Maintenance that follows the bytes written never runs on a quiet node, while entries, files and hidden bytes add up.
 * This class lets them add up, in rounds of about four months. A round has each of the stretches below once, most in
 * random order. Each leaves its own kind of garbage, so that no trigger can stand in for another.
 *
 * Months of heartbeats are too many to simulate. So between two stretches all clocks jump by days, wall and monotonic
 * ones alike, and every timer that has become due fires. The product's intervals and ages keep their real values.
 * Deadlines such as {@link RECLAIM_MS} are measured without jumps.
 */
class Ageing {
  readonly #sim: Simulation;
  readonly #rng: Rng;
  readonly #bounds: AgeingBounds;
  readonly #caller: Caller;
  /** The prefix of the settled keys, with their hash tag. */
  readonly #home: string;
  /** Sorts after all other keys, so that the journal's tables overlap nothing. */
  readonly #journal: string;
  #serial = 0;

  constructor(sim: Simulation, rng: Rng) {
    this.#sim = sim;
    this.#rng = rng;
    this.#bounds = new AgeingBounds(sim);
    this.#caller = sim.newCaller('forwarded');
    this.#home = historyKeyIn(sim, dataGroups(sim)[0]!, 'home');
    this.#journal = historyKeyIn(sim, dataGroups(sim).at(-1)!, '~journal');
  }

  /** @throws Error when a bound is exceeded */
  async live(rounds: number): Promise<void> {
    const sim = this.#sim;
    const opening = {
      // Small tables pile up only while no other table ties them to the rest of the tree.
      'a journal': () => this.#keepJournal(),
      'an import': () => this.#write(puts(this.#homeKeys(SETTLED_KEYS, ''), 'settled')),
    };
    const others = {
      'busy callers': () => this.#runCallers(),
      counters: () => this.#count(),
      'deleted values': () => this.#replaceLargeValues(deletes, true),
      'shrunken values': () => this.#replaceLargeValues((keys) => puts(keys, 'a link'), true),
      'values deleted before a flush': () => this.#replaceLargeValues(deletes, false),
      'an outbox': () => this.#pollOutbox(),
      expiries: () => this.#expire(),
      'short-lived clients': () => this.#connectClients(),
      'no requests': () => this.#idle(),
    };
    await sim.parkCallers();
    await this.#enableExpiryEvents();
    for (let round = 0; round < rounds; round++) {
      const stretches = [...Object.entries(opening), ...this.#rng.shuffle(Object.entries(others))];
      for (const [at, [name, run]] of stretches.entries()) {
        sim.log(`a stretch with ${name}`);
        await run();
        // A restart resets what grows in memory, so a round begins without any.
        if (at >= STRETCHES_WITHOUT_CRASH && this.#rng.chance(0.5)) await this.#crash();
        await sim.pause(SETTLE_MS);
        await this.#passDays(this.#rng.range(2, 14));
        await this.#writeToEachGroup();
        await this.#bounds.checkDisks(RECLAIM_MS);
        await this.#bounds.checkMetadata();
      }
      await this.#bounds.checkContents();
    }
    await this.#crash();
    sim.resumeCallers();
    sim.count('months lived', Math.floor(sim.clock.monotonic() / (30 * DAY_MS)));
  }

  async #passDays(days: number): Promise<void> {
    const sim = this.#sim;
    await sim.pause(SETTLE_MS);
    const checkFlushed = await this.#bounds.expectFlush();
    sim.clock.skip(days * DAY_MS + this.#rng.int(HOUR_MS));
    await sim.pause(500);
    await checkFlushed();
  }

  async #crash(): Promise<void> {
    const sim = this.#sim;
    const nodes = this.#rng.chance(0.3) ? sim.nodes : [this.#rng.pick(sim.nodes)];
    sim.log(`${nodes.map(({ nodeId }) => nodeId)} crash`);
    for (const node of nodes) node.kill(this.#rng.chance(0.5));
    await Promise.all(nodes.map((node) => sim.restart(node)));
    for (const node of nodes) this.#bounds.checkReplay(node);
  }

  /** The first watch that asks for them makes each group keep an expiry index. */
  async #enableExpiryEvents(): Promise<void> {
    const { shared, nodes } = this.#sim;
    const request = { keys: [], prefixes: [''], initial: false, cursor: undefined, progressIntervalMs: 1000 };
    const stream = plainWatch(shared, this.#caller.name, nodes[0]!.nodeId, request);
    while (!(await stream.next()).synced);
    stream.close();
  }

  /** Keys that are spread evenly among the settled ones. */
  #homeKeys(count: number, suffix: string): string[] {
    const step = Math.floor(SETTLED_KEYS / count);
    return numbered(SETTLED_KEYS, (number) => `${this.#home}${number}${suffix}`)
      .filter((_, i) => i % step === 0)
      .slice(0, count);
  }

  /** In few log entries, so that their number causes no flush. */
  async #write(writes: readonly TextWrite[], perTxn = WRITES_PER_TXN): Promise<void> {
    for (let at = 0; at < writes.length; at += perTxn) {
      const txn = { writes: writes.slice(at, at + perTxn) };
      await this.#caller.sendUntilDone({ kind: 'txn', key: writes[at]!.key, txn });
    }
  }

  /** Only a write evicts a group's old deduplication sessions. */
  async #writeToEachGroup(): Promise<void> {
    for (const group of dataGroups(this.#sim)) {
      await this.#caller.sendUntilDone({ kind: 'put', key: keyIn(this.#sim, group, 'heartbeat'), value: '' });
    }
  }

  /** The workloads of the plan's callers, whose histories the usual oracles check. */
  async #runCallers(): Promise<void> {
    const sim = this.#sim;
    const fault = GENERAL_FAULTS[this.#rng.pick(sim.nodes.length > 1 ? FAULTS_OF_SEVERAL : FAULTS_OF_ONE)];
    sim.resumeCallers();
    await sim.pause(BUSY_MS / 2);
    await Promise.all([fault(sim, this.#rng.fork()), sim.pause(BUSY_MS / 2)]);
    sim.wires.release();
    await sim.parkCallers();
  }

  /** Single writes that overwrite each other, and so never fill a memtable. */
  async #count(): Promise<void> {
    for (let i = 1; i <= COUNTER_WRITES; i++) {
      await this.#caller.sendUntilDone({ kind: 'put', key: `{counter ${i % 10}}`, value: `${++this.#serial}` });
      await this.#sim.pause(15);
      if (i % 10 === 0) this.#bounds.checkUnflushed();
    }
  }

  /** One ascending key a day, each of which is flushed to a table of its own. */
  async #keepJournal(): Promise<void> {
    for (let day = 0; day < JOURNAL_DAYS; day++) {
      const key = `${this.#journal}${String(++this.#serial).padStart(8, '0')}`;
      await this.#caller.sendUntilDone({ kind: 'put', key, value: 'an entry' });
      await this.#passDays(1);
    }
  }

  async #replaceLargeValues(replace: (keys: readonly string[]) => TextWrite[], areFlushed: boolean): Promise<void> {
    const keys = this.#homeKeys(LARGE_VALUES, ' photo');
    await this.#write(puts(keys, LARGE_VALUE), LARGE_VALUES_PER_TXN);
    if (areFlushed) {
      // New versions of the small keys share the values' tables, so those do not consist mostly of deleted entries.
      await this.#write(puts(this.#homeKeys(SETTLED_KEYS / 3, ''), `${++this.#serial}`));
      await this.#passDays(1);
    }
    await this.#write(replace(keys));
    await this.#bounds.checkDisks(RECLAIM_MS);
    this.#sim.count('space returned');
  }

  /** A consumer deletes its messages, and goes on polling the head of the empty queue. */
  async #pollOutbox(): Promise<void> {
    const sim = this.#sim;
    const prefix = `${this.#home}${SETTLED_KEYS / 2} outbox `;
    const batch = String(++this.#serial).padStart(8, '0');
    const keys = numbered(MESSAGES, (number) => `${prefix}${batch}.${number}`);
    await this.#write(puts(keys, 'a message'));
    await this.#write(deletes(keys));
    const poll: Request = {
      kind: 'scan',
      key: prefix,
      consistency: 'lease',
      output: 'entries',
      reverse: false,
      limit: 1,
      token: new Uint8Array(0),
    };
    for (const untilMs = sim.clock.monotonic() + RECLAIM_MS; ; await sim.pause(100)) {
      const before = examinedEntries();
      const page = await this.#caller.sendUntilDone(poll);
      const examined = examinedEntries() - before;
      if (page.kind !== 'page' || page.entries.length > 0) throw new Error('A poll returns a deleted message');
      if (examined <= POLL_ENTRIES_MAX) return;
      if (sim.clock.monotonic() > untilMs) throw new Error(`A poll still skips ${examined} entries`);
      sim.count('poll skipped tombstones');
    }
  }

  /** They expire during the next jump, and leave entries of the expiry index and effect records behind. */
  async #expire(): Promise<void> {
    const ttlMs = this.#rng.range(2 * HOUR_MS, 20 * HOUR_MS);
    await this.#write(puts(this.#homeKeys(LARGE_VALUES, ' cached'), LARGE_VALUE, ttlMs), LARGE_VALUES_PER_TXN);
    await this.#write(puts(this.#homeKeys(LEASES, ` lease ${++this.#serial}`), 'held', ttlMs));
  }

  /** Each client writes once and is never seen again. */
  async #connectClients(): Promise<void> {
    const sim = this.#sim;
    for (let i = 0; i < SDK_CLIENTS; i++) {
      const process = { name: `job${++this.#serial}`, run: (fn: () => void) => fn(), hasEnded: false, isClient: true };
      const client = await connectClient(sim.shared, process);
      await client.put(`{job ${i}}`, process.name);
      await client.close();
    }
    for (let i = 0; i < SESSIONS; i++) {
      await sim.newCaller('forwarded').sendUntilDone({ kind: 'put', key: `${this.#home}job`, value: `${i}` });
    }
    sim.count('client came and went', SDK_CLIENTS + SESSIONS);
  }

  async #idle(): Promise<void> {
    // The maintenance that follows the last writes ends first.
    for (let day = 0; day < 3; day++) await this.#passDays(1);
    await this.#sim.pause(IDLE_MS);
    const checkNoWrites = this.#bounds.expectNoWrites();
    for (let day = 0; day < 3; day++) await this.#passDays(1);
    await this.#sim.pause(IDLE_MS);
    checkNoWrites();
  }
}

/** A run has one round for so much of its time with faults. */
const ROUND_MS = 3000;

export const ageing: Feature = {
  kind: 'script',
  weight: 0.1,
  needs: ['transactions', 'expiries', 'watches'],
  hosts: [1, 3],
  groups: [1, 4],
  excludes: { smallTables: 'Its bounds on files and bytes assume its own sizes of tables' },
  configure(profile) {
    // The disk is judged by its values, so they are not compressed.
    Object.assign(profile.settings, { memtableBytes: 1024 * 1024, blockCacheBytes: 256 * 1024, compression: 'none' });
    // After a skip of the clocks, the nodes must not replace each other before their first messages have arrived.
    profile.settings.replaceAfterMs = 30_000;
    // A table has a quarter of a memtable, as with the real sizes.
    Object.assign(profile, { tables: { tableBytes: 256 * 1024 }, historyBytes: [64 * 1024], checksHealth: true });
    Object.assign(profile, { constants: drawConstants(), insertShare: 0, restMs: 200 });
  },
  attach: (sim, rng) => ({ script: () => new Ageing(sim, rng).live(Math.ceil(sim.plan.forMs / ROUND_MS)) }),
  events: {
    common: [
      ...['months lived', 'replay checked', 'space returned', 'poll skipped tombstones'],
      ...['client came and went', 'idle without writes'],
    ],
  },
};
