// Short leases under the worst conditions: false hints of a crash, a promise that changes with every frame, and clocks
// at the limit of their drift. No replica may hold a lease once a later term has a leader, and so before it commits.

import { type DriverClock, MultiRaft, type MultiRaftOptions, type PeerReceiver, type PeerTransport } from 'nori-raft';
import type { Rng } from 'nori-testkit';
import type { GroupDriver } from '../../../../../nori-raft/src/multi/group-driver.js';
import { FRAME_KIND } from '../../../../../nori-raft/src/multi/wire/frame-format.js';
import { slowestRate } from '../../../../../nori-raft/test/sim/node-clock.js';
import type { NodeClock } from '../../cluster/node-clock.js';
import type { Simulation } from '../../runner/simulation.js';
import { because, type Feature } from '../feature.js';

/** nori-raft's default, which the server keeps. */
const CLOCK_DRIFT = 0.1;
/** Of the election timeout. */
const MARGINS = [0.001, 0.01, 0.05, 0.1, 0.1, 0.4, 1];

interface RaftProcess {
  readonly clock: NodeClock;
  receiver?: PeerReceiver;
  multi?: MultiRaft;
}

/** Only Raft's clock drifts, so that the oracles of expiry and locks keep their tolerances. */
const drifting = (clock: DriverClock, rate: number): DriverClock => ({
  now: () => clock.now() + (rate - 1) * clock.monotonic(),
  monotonic: () => rate * clock.monotonic(),
  setTimer: (delayMs, fn, options) => clock.setTimer(delayMs / rate, fn, options),
  nextTurn: (fn) => clock.nextTurn(fn),
});

class Leases {
  readonly #sim: Simulation;
  readonly #rng: Rng;
  readonly #falseHintRate: number;
  readonly #processes = new Map<string, RaftProcess>();
  /** By group: the highest term that has had a leader. */
  readonly #ledTerms = new Map<number, number>();

  constructor(sim: Simulation, rng: Rng) {
    this.#sim = sim;
    this.#rng = rng;
    this.#falseHintRate = rng.pick([0.02, 0.3, 1]);
  }

  /** False for a node of a later run, and for one that an oracle has restored. */
  isFor({ nodeId }: MultiRaftOptions): boolean {
    return !this.#sim.isOver && this.#sim.shared.nodeOf(nodeId) !== undefined;
  }

  async open(options: MultiRaftOptions): Promise<MultiRaft> {
    const process: RaftProcess = { clock: options.clock as NodeClock };
    this.#processes.set(options.nodeId, process);
    const multi = await openMultiRaft({
      ...options,
      clock: drifting(options.clock, slowestRate(CLOCK_DRIFT) ** this.#rng.pick([1, -1])),
      transport: this.#watched(options.transport, process),
      onEvent: (event) => {
        if (event.type === 'raft.role_changed' && event.role === 'leader') {
          this.#ledTerms.set(event.groupId, Math.max(event.term, this.#ledTerms.get(event.groupId) ?? 0));
          this.#check();
        }
        options.onEvent?.(event);
      },
    });
    const get = (): number => multi.options.electionTimeoutMs * this.#rng.pick(MARGINS);
    Object.defineProperty(multi.options, 'leaseMarginMs', { get });
    process.multi = multi;
    return multi;
  }

  #watched(transport: PeerTransport, process: RaftProcess): PeerTransport {
    return {
      nodeId: transport.nodeId,
      start: (receiver) => {
        process.receiver = receiver;
        return transport.start({
          ...receiver,
          onFrame: (from, lane, frame) => {
            receiver.onFrame(from, lane, frame);
            if (frame[1] === FRAME_KIND.confirmationResponse) this.#sim.count('read confirmation');
            // A late acknowledgement may renew a lease.
            this.#check();
            if (this.#sim.isOver || !this.#rng.chance(this.#falseHintRate)) return;
            this.#sim.count('false hint');
            receiver.onSuspect!(from, true);
          },
        });
      },
      send: (to, lane, frame, isResponse) => transport.send(to, lane, frame, isResponse),
      queuedBytes: (to, lane) => transport.queuedBytes(to, lane),
      reachable: () => transport.reachable!(),
      close: () => transport.close(),
    };
  }

  /** Makes all other nodes suspect one, or tells their replicas to give it up before their promises have ended. */
  suspect(nodeId: string, isPremature: boolean): void {
    for (const [id, { clock, receiver, multi }] of this.#processes) {
      if (id === nodeId) continue;
      clock.run(() => {
        receiver?.onSuspect?.(nodeId, true);
        if (isPremature) for (const group of multi?.groups ?? []) (group as GroupDriver).suspect(nodeId);
      });
    }
  }

  /** A paused process counts too: it could serve a read as soon as it resumes. */
  #check(): void {
    for (const [nodeId, { clock, multi }] of this.#processes) {
      if (clock.hasEnded) continue;
      for (const group of multi?.groups ?? []) {
        const ledTerm = this.#ledTerms.get(group.groupId) ?? 0;
        if (group.role !== 'leader' || group.term >= ledTerm) continue;
        this.#sim.count('deposed leader checked');
        if (group.stalenessMs > 0) continue;
        const problem = `has a lease for group ${group.groupId} in term ${group.term}, after term ${ledTerm} has begun`;
        this.#sim.fail(new Error(`${nodeId} ${problem}`));
      }
    }
  }
}

const openMultiRaft = MultiRaft.open;
/** Those of the run that is in progress, if it has this feature. */
let latest: Leases | undefined;
MultiRaft.open = (options) => (latest?.isFor(options) ? latest.open(options) : openMultiRaft(options));

/** A firewall shows the other nodes a crash, while the node runs and serves its callers. */
const crashFeigned = async (sim: Simulation, rng: Rng): Promise<void> => {
  const { nodeId } = rng.pick(sim.nodes);
  const forMs = rng.range(100, 1500);
  sim.log(`${nodeId} seems to have crashed for ${forMs} ms`);
  const others = sim.nodes.filter((other) => other.nodeId !== nodeId);
  // Its last rounds reach only some followers, of which one may restart and forget its promise.
  const [last, ...rest] = rng.shuffle(others);
  for (const other of rest) sim.wires.hold(nodeId, other.nodeId, forMs + 400);
  await sim.pause(rng.pick([0, 0, 400]) * rng.next());
  sim.wires.hold(nodeId, last!.nodeId, forMs);
  for (const other of others) sim.wires.hold(other.nodeId, nodeId, forMs);
  await sim.pause(5);
  latest!.suspect(nodeId, rng.chance(0.5));
  if (rng.chance(0.3) && last!.isUp) {
    last!.kill(false);
    await sim.restart(last!);
  }
  await sim.pause(forMs);
};

export const leases: Feature = {
  kind: 'fault',
  hosts: [3, 7],
  groups: [1, 24],
  excludes: because('It compares the terms of one cluster, and a restored one has its own', 'restored', 'replaced'),
  faults: [{ crashFeigned }],
  attach(sim, rng) {
    latest = new Leases(sim, rng);
  },
  events: { common: ['false hint'], rare: ['read confirmation', 'deposed leader checked'] },
};
