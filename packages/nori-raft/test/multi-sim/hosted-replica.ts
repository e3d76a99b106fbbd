// A running replica as the invariants see it. Each call of its core is observed.
import type { ConfState, Entry, LogPin, RaftCore, RaftGroup, Ready } from '../../src/index.js';
import type { GroupDriver } from '../../src/multi/group-driver.js';
import { type LeaseClock, WALL_STEP_MS } from '../../src/multi/lease/lease-clock.js';
import type { GroupLog } from '../../src/multi/ports.js';
import type { Invariants } from '../sim/invariants.js';
import { LogImage } from '../sim/log-image.js';
import { slowestRate } from '../sim/node-clock.js';
import type { ObservedReplica } from '../sim/observed.js';
import type { SimReplica } from './groups.js';
import type { MapMachine } from './map-machine.js';

/** Followers with at most this staleness count as fresh in the statistics. */
const FRESH_MS = 1000;
/** How often the reader of a replica's log continues. */
const FOLLOW_INTERVAL_MS = 700;

export class HostedReplica implements ObservedReplica {
  readonly core: RaftCore;
  readonly log: LogImage;
  readonly map: MapMachine;
  readonly storage: ObservedReplica['storage'];
  /** Calls of `ApplyPause.replace` in progress. */
  replacements = 0;
  readonly #replica: SimReplica;
  readonly #lease: LeaseClock;
  #pin: LogPin | undefined;
  #nextFollowMs = 0;
  /** The configuration, and when it was first seen. */
  #config: { readonly config: ConfState; readonly sinceMs: number } | undefined;

  constructor(
    replica: SimReplica,
    readonly group: RaftGroup,
    map: MapMachine,
    log: GroupLog,
    lease: LeaseClock,
  ) {
    this.#replica = replica;
    this.#lease = lease;
    this.core = (group as GroupDriver).core;
    this.log = LogImage.from(replica.durable.toRecord());
    this.map = map;
    const hosted = this;
    this.storage = {
      get image() {
        const baseIndex = log.firstIndex() - 1;
        // A replaced state is durable before the core learns of it.
        const knownIndex = hosted.replacements > 0 ? Math.max(hosted.appliedIndex, baseIndex) : Infinity;
        return { baseIndex, snapshotIndex: Math.min(map.durableIndex(), knownIndex) };
      },
    };
    this.#watch();
  }

  get appliedIndex(): number {
    return this.core.appliedIndex;
  }

  get hasLease(): boolean {
    return this.#leaseLeftMs > 0;
  }

  /** Also of a quiesced leader. */
  get #leaseLeftMs(): number {
    if (this.core.role !== 'leader') return 0;
    return (this.group as GroupDriver).quiescence.leaseExpiresAtMs - this.#lease.leaseNowMs();
  }

  /** Checks that a quorum's promises outlast this replica's lease, even if their clocks are the fastest from now on. */
  checkLeaseCover(): void {
    const { group, machine, id: own } = this.#replica;
    const { sim } = machine;
    const { config } = this.core;
    if (this.#config?.config !== config) this.#config = { config, sinceMs: sim.nowMs };
    // The lease may rest on a quorum of an earlier configuration.
    if (sim.nowMs - this.#config.sinceMs < 1.5 * sim.config.electionTimeoutMs) return;
    const leftMs = this.#leaseLeftMs - WALL_STEP_MS;
    if (leftMs <= 0 || this.#replica.isLost) return;
    const covers = (id: number): boolean => {
      const voter = group.replicas.get(id)!;
      const promisedMs = group.promises.heardUntilMs(voter) - voter.ownMs;
      return id === own || promisedMs * (1 - sim.config.maxClockDrift) >= leftMs;
    };
    if (config.voters.filter(covers).length * 2 > config.voters.length) return;
    const problem = `has ${Math.round(leftMs)} ms of lease left, which the promises of no quorum cover`;
    sim.fail('lease-uncovered', `Group ${group.id}: replica ${own} ${problem}.`, machine.number);
  }

  /** Checks that a message of this leader asks for a promise that covers its lease. New voters may have no other. */
  checkPromiseAsked(promiseMs: number): void {
    const { group, machine, id } = this.#replica;
    const leftMs = this.#leaseLeftMs - WALL_STEP_MS;
    if (this.core.isSoleVoter || promiseMs * (1 - machine.sim.config.maxClockDrift) >= leftMs) return;
    const problem = `asks for a promise of ${Math.round(promiseMs)} ms, with ${Math.round(leftMs)} ms of lease left`;
    machine.sim.fail('lease-uncovered', `Group ${group.id}: replica ${id} ${problem}.`, machine.number);
  }

  /** Checks that a restarted replica refuses to campaign while a promise of its previous process lasts. */
  checkEarlierPromises(): void {
    const { group, machine, id, ownMs, isLost } = this.#replica;
    if (isLost || group.promises.promisedUntilMs(this.#replica) <= ownMs) return;
    (this.group as GroupDriver).campaign();
    if (this.core.role === 'follower') return;
    machine.sim.fail('broken-promise', `Group ${group.id}: replica ${id} campaigns after a restart.`, machine.number);
  }

  /** Checks the invariants after the replica may have changed. */
  observe(): void {
    const { core } = this;
    // A follower is checked only once its Ready has been emitted. A leader is checked at once, because it decides what
    // is committed.
    if (core.role !== 'leader' && core.hasReady()) return;
    this.#check((invariants) => invariants.observe(this.#replica, this));
  }

  /** Checks that the replica is no staler than it reports. */
  checkStaleness(): void {
    const { group, machine } = this.#replica;
    const { sim } = machine;
    group.noteCommitted(sim.nowMs);
    const { stalenessMs } = this.group;
    // The staleness was measured on a clock that may be slow.
    const asOfMs = sim.nowMs - stalenessMs / slowestRate(sim.config.maxClockDrift);
    if (this.group.applyState !== 'running' && stalenessMs !== Infinity) {
      sim.fail(
        'staler',
        `Group ${group.id}: suspended replica ${this.#replica.id} claims to be fresh.`,
        machine.number,
      );
    }
    if (stalenessMs <= FRESH_MS && this.core.role !== 'leader') sim.stats.freshFollowers++;
    if (this.#replica.isLost || !group.lacks(this.appliedIndex, asOfMs)) return;
    const problem = `is ${stalenessMs} ms behind by its own account, and has applied ${this.appliedIndex} only`;
    sim.fail('staler', `Group ${group.id}: replica ${this.#replica.id} ${problem}.`, machine.number);
  }

  /** Reads all retained entries as a backup would, compares the applied ones, and moves its pin past them. */
  followLog(): void {
    const { group, machine } = this.#replica;
    const { sim } = machine;
    if (sim.nowMs < this.#nextFollowMs) return;
    this.#nextFollowMs = sim.nowMs + FOLLOW_INTERVAL_MS;
    const { history } = this.group;
    const { appliedIndex } = this;
    if (this.#pin?.isActive !== true) this.#pin = history.pin(appliedIndex + 1);
    const compare = (entries: readonly Entry[] = []): void => {
      for (const { term, index, data } of entries) {
        const written = this.log.entries[index - this.log.baseIndex - 1];
        if (index > appliedIndex || written === undefined) continue;
        sim.stats.historyEntries++;
        if (written.term === term && Buffer.compare(written.data, data) === 0) continue;
        sim.fail('history', `Group ${group.id}: replica ${this.#replica.id} misreads entry ${index}.`, machine.number);
      }
      this.#pin!.advance(appliedIndex + 1);
    };
    // A read fails if the disk does.
    history.read(this.storage.image.baseIndex + 1, history.last.index, 2 ** 20).then(compare, () => {});
  }

  /** A process that dies mid-call still finishes the call, but that has no visible effect. */
  #check(look: (invariants: Invariants) => void): void {
    if (this.#replica.driver === this) this.#replica.check(look);
  }

  #watch(): void {
    const { core } = this;
    const replica = this.#replica;
    const { promises } = replica.group;
    for (const name of ['tick', 'appendDone', 'applyDone'] as const) {
      const call = core[name].bind(core) as (...args: unknown[]) => unknown;
      core[name] = ((...args: unknown[]) => {
        const result = call(...args);
        this.observe();
        if (name === 'appendDone') this.#check(() => promises.onAppended(replica, this));
        return result;
      }) as never;
    }
    const step = core.step.bind(core);
    core.step = (message, ...times) => {
      promises.onDelivered(core, message);
      const reason = step(message, ...times);
      const { step: event } = replica.machine.sim;
      this.#check(() => promises.onTaken(replica, this, message, event, replica.ownMs, times[2]));
      this.observe();
      return reason;
    };
    const ready = core.ready.bind(core);
    core.ready = () => {
      const handedOut = ready();
      this.#take(handedOut);
      this.observe();
      return handedOut;
    };
    // Output of the single-replica fast path is checked as if it came in a Ready.
    const proposeAlone = core.proposeAlone.bind(core);
    core.proposeAlone = (data) => {
      const entries = proposeAlone(data);
      if (entries !== undefined) this.#take(readyOf(core.term, entries, NO_ENTRIES));
      this.observe();
      return entries;
    };
    const storedAlone = core.storedAlone.bind(core);
    core.storedAlone = (term, index) => {
      const committed = storedAlone(term, index);
      this.#check(() => promises.onAppended(replica, this));
      this.#take(readyOf(core.term, NO_ENTRIES, committed));
      this.observe();
      return committed;
    };
    const applyConfChange = core.applyConfChange.bind(core);
    core.applyConfChange = (entry) => {
      const config = applyConfChange(entry);
      this.#check(() => replica.group.onConfig(replica, entry.index, config));
      this.observe();
      return config;
    };
  }

  #take(ready: Ready): void {
    this.#check((invariants) => {
      invariants.onReady(this.#replica, this, ready);
      this.#replica.group.promises.onReady(this.#replica, this, ready, this.#replica.ownMs);
      const { hardState, entries, snapshot } = ready;
      this.log.apply({ hardState, entries, snapshot, base: snapshot });
    });
  }
}

const NO_ENTRIES: readonly Entry[] = [];

function readyOf(term: number, entries: readonly Entry[], committed: readonly Entry[]): Ready {
  return {
    softState: undefined,
    hardState: undefined,
    snapshot: undefined,
    entries,
    messages: [],
    afterAppend: [],
    committed,
    readStates: [],
    readsFailed: [],
    mustSync: entries.length > 0,
    token: { term, index: 0, logTerm: 0, snapshotIndex: 0, acks: [] },
  };
}
