// The simulation's view of a group: its placement, its invariants, and what its disks must hold.
import type { ConfState, Entry, Mark } from '../../src/index.js';
import { Invariants } from '../sim/invariants.js';
import { LogImage } from '../sim/log-image.js';
import type { ObservedNode } from '../sim/observed.js';
import { Promises } from '../sim/promises.js';
import { SimViolation } from '../sim/violation.js';
import type { HostedReplica } from './hosted-replica.js';
import type { SimMachine } from './machine.js';
import { blankDisk, type MachineDisk } from './map-machine.js';

export class SimGroup {
  readonly replicas = new Map<number, SimReplica>();
  readonly invariants: Invariants;
  readonly promises: Promises;
  /** The latest configuration that any replica has applied. */
  config: ConfState;
  configIndex = 1;
  /** The preferred leader's replica ID; 0 for none. */
  readonly preferredLeader: number;
  /** Replicas that were ever in a configuration. */
  readonly #members: Set<number>;
  #nextReplicaId: number;
  /** When each index was first seen as committed. */
  readonly #committedAtMs: number[] = [];

  constructor(
    readonly id: number,
    founders: readonly SimMachine[],
    preferredLeader: number,
  ) {
    this.invariants = new Invariants(this.replicas);
    this.promises = new Promises(this.replicas, founders[0]!.sim.config.electionTimeoutMs);
    const voters = founders.map((_, i) => i + 1);
    this.config = { voters, votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
    this.preferredLeader = preferredLeader;
    this.#members = new Set(voters);
    this.#nextReplicaId = founders.length + 1;
    founders.forEach((machine, i) => {
      this.replicas.set(i + 1, new SimReplica(i + 1, this, machine, this.config));
    });
  }

  /** Places a replica that joins after the bootstrap. */
  place(machine: SimMachine): SimReplica {
    const replica = new SimReplica(this.#nextReplicaId++, this, machine, undefined);
    this.replicas.set(replica.id, replica);
    for (const { driver } of this.replicas.values()) driver?.group.setPeer(replica.id, machine.name);
    return replica;
  }

  /** The group's replica on a machine, unless it is being removed. */
  on(machine: SimMachine): SimReplica | undefined {
    for (const replica of this.replicas.values()) if (replica.machine === machine && !replica.retired) return replica;
    return undefined;
  }

  /** The leader of the highest known term. */
  leader(): SimReplica | undefined {
    let leader: SimReplica | undefined;
    for (const replica of this.replicas.values()) {
      const core = replica.driver?.core;
      if (core?.role !== 'leader' || replica.isLost) continue;
      if (core.term > (leader?.driver?.core.term ?? 0)) leader = replica;
    }
    return leader;
  }

  get memberIds(): number[] {
    const { voters, votersOutgoing, learners } = this.config;
    return [...new Set([...voters, ...votersOutgoing, ...learners])].sort((a, b) => a - b);
  }

  onConfig(replica: SimReplica, index: number, config: ConfState): void {
    this.invariants.onConfig(replica, index, config);
    if (index <= this.configIndex) return;
    replica.machine.sim.stats.configs++;
    this.config = config;
    this.configIndex = index;
    for (const id of this.memberIds) this.#members.add(id);
  }

  /** Whether a replica at `appliedIndex` lacks an entry that was committed before `ms`. */
  lacks(appliedIndex: number, ms: number): boolean {
    return (this.#committedAtMs[appliedIndex + 1] ?? Infinity) < ms;
  }

  /** Records `nowMs` as the commit time of all newly committed entries. */
  noteCommitted(nowMs: number): void {
    while (this.#committedAtMs.length <= this.invariants.committed) this.#committedAtMs.push(nowMs);
  }

  /** Whether a log holds a configuration change that no replica is known to have applied. */
  get isChanging(): boolean {
    return [...this.replicas.values()].some(({ durable, driver }) =>
      [...durable.entries, ...(driver?.log.entries ?? [])].some(
        ({ type, index }) => type === 'conf-change' && index > this.configIndex,
      ),
    );
  }

  /** Whether a replica was ever in a configuration. */
  isMember(id: number): boolean {
    return this.#members.has(id);
  }

  /** Removed replicas whose removal a quorum has durably stored as committed. */
  get removable(): SimReplica[] {
    const { voters, votersOutgoing } = this.config;
    const isSettled = [voters, votersOutgoing].every((half) => {
      const settled = half.filter((id) => this.replicas.get(id)!.knownDurably >= this.configIndex);
      return half.length === 0 || settled.length * 2 > half.length;
    });
    if (!isSettled) return [];
    const ids = this.memberIds;
    return [...this.replicas.values()].filter(({ id, retired }) => {
      return !retired && this.#members.has(id) && !ids.includes(id);
    });
  }
}

export class SimReplica implements ObservedNode {
  durable = new LogImage();
  /** Set while a process hosts the replica. */
  driver: HostedReplica | undefined;
  /** The replica is no longer a member, and must be removed from its machine. */
  retired = false;
  /** The replica's machine has lost its disk, so the replica must never return. */
  isLost = false;
  /** The index of the group's configuration when the disk was lost. */
  lostAt = 0;

  constructor(
    readonly id: number,
    readonly group: SimGroup,
    readonly machine: SimMachine,
    /** The bootstrap configuration, if this is an initial member. */
    readonly founding: ConfState | undefined,
  ) {}

  get epoch(): number {
    return this.machine.epoch;
  }

  /** Its machine has lost its disk. Its acknowledgements still count, because it never returns. */
  lose(): void {
    this.isLost = true;
    this.lostAt = this.group.configIndex;
    this.driver = undefined;
  }

  /** The commit index that survives a restart, in the log or in the state machine. */
  get knownDurably(): number {
    return Math.max(this.durable.hardState.commit, this.disk.mark.index);
  }

  /** The durable state of the replica's state machine. */
  get disk(): MachineDisk {
    const { disks } = this.machine;
    const key = `${this.group.id} ${this.id}`;
    let disk = disks.get(key);
    if (disk === undefined) disks.set(key, (disk = blankDisk(this.founding)));
    return disk;
  }

  /** Its machine's monotonic clock. */
  get ownMs(): number {
    const { clock, sim } = this.machine;
    return clock.monotonicMs(sim.nowMs);
  }

  /** Runs a check unless this replica no longer counts, and reports a violation to the loop. */
  check(look: (invariants: Invariants) => void): void {
    const { group } = this;
    if (this.isLost) return;
    const { sim } = this.machine;
    try {
      look(group.invariants);
    } catch (error) {
      const { kind, message } = error as SimViolation;
      const isViolation = error instanceof SimViolation;
      sim.report(isViolation ? new SimViolation(kind, `Group ${group.id}: ${message}`, this.machine.number) : error);
    }
  }

  onApplied(entry: Entry): void {
    const { driver } = this;
    if (driver !== undefined) this.check((invariants) => invariants.onApplied(this, driver, entry));
  }

  /** Records the state machine's applied index and contents. */
  onState({ term, index, config }: Mark): void {
    const { driver } = this;
    if (driver === undefined || index <= 1) return;
    const snapshot = { term, index, config, data: new Uint8Array(0) };
    this.check((invariants) => invariants.onInstalled(this, driver, snapshot));
  }
}
