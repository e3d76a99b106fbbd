// Directed schedules for snapshots and callbacks. Each arranges one order of events that random faults rarely reach.
// They assert only that their calls succeed, and leave the results to the checker of histories.

import type { Rng } from 'nori-testkit';
import { NodeError } from '../../../../src/domain/node-error.js';
import { PEER_METHOD } from '../../../../src/ports/peer-calls.js';
import type { Caller } from '../../clients/caller.js';
import type { TextTxn } from '../../clients/txn-requests.js';
import { dataGroups, groupOf, historyKeyIn, keyIn, plannedNodes } from '../../cluster/replicas.js';
import type { SimulatedNode } from '../../cluster/simulated-node.js';
import type { Simulation } from '../../runner/simulation.js';
import { atLeast, type Feature } from '../feature.js';
import type { History } from '../transactions/txn-histories.js';
import { ViewReader } from './view-reader.js';
import type { Run } from './views.js';

/** Longer than a few round trips, and shorter than a freeze. */
const DELAY_MS = 120;
const BEYOND_FREEZE_MS = 350;
const MIRROR_SCANS = 16;

const unlessNodeError = (error: unknown) => error instanceof NodeError || Promise.reject(error);

/** A history of three keys in ascending groups. With spread leaders, each has another leader. */
class Stage {
  readonly sim: Simulation;
  readonly rng: Rng;
  readonly history: History;
  readonly #caller: Caller;
  readonly #histories;

  /** @param isTagged whether each key has a hash tag, so that a scan of it reads one group */
  constructor(sim: Simulation, rng: Rng, caller: Caller, isTagged: boolean) {
    this.sim = sim;
    this.rng = rng;
    this.#caller = caller;
    this.#histories = sim.transactions!.histories;
    const untaggedKeyIn = (group: number, prefix: string): string => {
      for (let i = 0; ; i++) if (groupOf(sim, `${prefix}${group}.${i}.`) === group) return `${prefix}${group}.${i}.`;
    };
    this.history = this.#histories.fresh((prefix) =>
      [0, 1, 2].map((at) => {
        const group = dataGroups(sim)[at % sim.groups]!;
        const own = at < sim.groups ? prefix : `${prefix}${at}`;
        return isTagged ? historyKeyIn(sim, group, own) : untaggedKeyIn(group, own);
      }),
    );
  }

  leaderOf(key: string): SimulatedNode {
    return this.sim.nodes.find(({ parts }) => parts?.opened.store.leads(groupOf(this.sim, key))) ?? this.sim.nodes[0]!;
  }

  value = (key: string, ttlMs = 0) => this.#histories.put(key, ttlMs);
  put = (key: string, ttlMs = 0) => this.#send(this.value(key, ttlMs));
  delete = (key: string) => this.#send({ kind: 'delete', key });
  get = (key: string) => this.sendTo(this.leaderOf(key), { kind: 'get', key, consistency: 'lease' });
  txn = (txn: TextTxn) => this.#send({ kind: 'txn', key: '', txn });
  after = (ms: number, action: () => unknown) => this.sim.pause(ms).then(action);

  #send(request) {
    return this.#histories.send(this.#caller, this.history, request);
  }

  /** A caller without an SDK, which sends its next call for the key to this node. */
  #callerAt(node: SimulatedNode, key: string): Caller {
    const caller = this.sim.newCaller('forwarded');
    caller.prefer(key, node.nodeId);
    return caller;
  }

  sendTo(node: SimulatedNode, request): Promise<unknown> {
    return this.#histories.send(this.#callerAt(node, request.key), this.history, request);
  }

  /**
   * Writes `a` while a scan on the leader of `b` waits for the read index of `c`. That follower can then show the write
   * before its leader has applied it. Returns the writes, which may still be in flight.
   */
  async putDuringScan([a, b, c]: readonly string[]): Promise<Promise<unknown>[]> {
    const slow = this.leaderOf(c);
    const { callDelayMs } = slow;
    slow.callDelayMs = (method) => (method === PEER_METHOD.readIndexes ? 35 : 0);
    // A follower learns of a commit with the next append.
    const writes = [this.after(8, () => this.put(a)), this.after(20, () => this.advanceTime(a))];
    await this.#histories.scan(this.#callerAt(this.leaderOf(b), a), this.rng, {
      ...this.history,
      prefix: a,
      keys: [a],
    });
    slow.callDelayMs = callDelayMs;
    return writes;
  }

  /** Advances the time of the key's group with a write of another key. */
  advanceTime(key: string): Promise<unknown> {
    return this.#caller.send({ kind: 'put', key: keyIn(this.sim, groupOf(this.sim, key), 'time'), value: '' });
  }

  async snapshot(read?): Promise<void> {
    if (!(await this.sim.transactions!.views!.snapshot(this.#caller, this.history, read)))
      throw new Error('A snapshot fails in a healthy cluster');
  }

  /** A snapshot of one key, which must have a hash tag. */
  async snapshotOf(prefix: string): Promise<void> {
    const history = { ...this.history, prefix, keys: [prefix] };
    if (!(await this.sim.transactions!.views!.snapshot(this.#caller, history, undefined, prefix)))
      throw new Error('A snapshot of a prefix fails in a healthy cluster');
  }

  async transact(callback: (run: Run) => Promise<void>): Promise<void> {
    // A schedule makes its interfering writes through the same client.
    const { client } = this.#caller;
    // The released SDK lets a callback use its client without that.
    const outside = (run) => (client.outside ? client.outside(() => callback(run)) : callback(run));
    if (!(await this.sim.transactions!.views!.transact(this.#caller, this.history, outside)))
      throw new Error('A callback transaction fails in a healthy cluster');
  }

  /** Opens a view on one particular node, and reads a key in it. That may fail. */
  async readOn(node: SimulatedNode, openView: string, key: string): Promise<void> {
    const send = (fields) => {
      const txn = { checks: [], reads: [], writes: [], ...fields };
      return node.forwarder!.txn({ txn, deadlineMs: this.sim.clock.monotonic() + 1000, cancelled: false });
    };
    const get = async () => {
      const { reads, view } = await send({ openView, reads: [Buffer.from(key)] });
      send({ view, closeView: true }).catch(() => {});
      return reads[0];
    };
    const reader = new ViewReader({ get }, this.history, this.#histories.now);
    const callAt = this.#histories.now();
    await reader.get(key).catch(unlessNodeError);
    this.sim.transactions!.views!.addSnapshot(this.#caller, this.history, reader, callAt);
  }

  /** Reads all keys in a first page at one instant, on one particular node. That may fail. */
  async scanOn(node: SimulatedNode, countOnly: boolean): Promise<void> {
    const page = ({ prefix }) =>
      node.forwarder!.scan({
        ...{ prefix: Buffer.from(prefix), consistency: 'linearizable', maxStalenessMs: 0, limit: 0, reverse: false },
        ...{ token: new Uint8Array(0), deadlineMs: this.sim.clock.monotonic() + 1000, openSnapshot: true, countOnly },
      });
    const view = {
      count: async (range) => (await page(range)).count,
      async *scan(range) {
        yield* (await page(range)).entries;
      },
    };
    const reader = new ViewReader(view, this.history, this.#histories.now);
    const callAt = this.#histories.now();
    await (countOnly ? reader.count() : reader.scan()).catch(unlessNodeError);
    this.sim.transactions!.views!.addSnapshot(this.#caller, this.history, reader, callAt);
  }

  /** Sends every kind of default read to one node. */
  readEverythingOn(node: SimulatedNode): Promise<unknown> {
    const { keys, prefix } = this.history;
    return Promise.all([
      ...keys.flatMap((key) => [
        this.sendTo(node, { kind: 'get', key, consistency: 'linearizable' }),
        this.sendTo(node, { kind: 'txn', key, txn: { reads: [key] } }),
        this.#histories.scan(this.#callerAt(node, key), this.rng, { ...this.history, prefix: key, keys: [key] }),
        this.readOn(node, 'snapshot', key),
        this.readOn(node, 'transaction', key),
      ]),
      this.sendTo(node, { kind: 'txn', key: prefix, txn: { reads: keys } }),
      this.scanOn(node, false),
      this.scanOn(node, true),
    ]);
  }

  /** Returns the successor. */
  async transferLeader(key: string): Promise<SimulatedNode> {
    const replicas = plannedNodes(this.sim, groupOf(this.sim, key));
    const successor = this.rng.pick(replicas.filter((node) => node !== this.leaderOf(key)));
    const replicaOn = (node: SimulatedNode) => node.parts!.opened.log.control(groupOf(this.sim, key))!.group;
    replicaOn(this.leaderOf(key)).transferLeader(replicaOn(successor).replicaId);
    await this.sim.pause(30);
    return successor;
  }

  /** The key's group loses its appends. Its leader keeps its lease, but commits nothing. */
  async loseAppends(key: string, ms: number): Promise<void> {
    const group = groupOf(this.sim, key);
    const drivers = this.sim.nodes.flatMap(({ parts }) => parts!.opened.log.control(group)?.group ?? []);
    const { receive } = drivers[0];
    for (const driver of drivers)
      driver.receive = (from, message, ...rest) =>
        message.type === 'append' ? undefined : receive.call(driver, from, message, ...rest);
    await this.sim.pause(ms);
    for (const driver of drivers) delete driver.receive;
  }

  /** The key's leader applies that group's entries late, as after a slow read. */
  async delayApplies(key: string, ms: number): Promise<void> {
    const { applier } = this.leaderOf(key).parts!.opened.store;
    const applyAll = applier.applyAll.bind(applier);
    const over = this.sim.pause(ms);
    applier.applyAll = (group, entries) =>
      group === groupOf(this.sim, key) ? over.then(() => applyAll(group, entries)) : applyAll(group, entries);
    await over;
    delete applier.applyAll;
  }

  /** The key's leader pauses its proposals, from the moment at which a group has applied such a step. */
  async pauseAfter(step: 'prepare' | 'decide', key: string, ms: number, meanwhile: () => Promise<unknown>) {
    await Promise.race([this.sim.transactions!.nextStep(step), this.sim.pause(1000)]);
    await Promise.all([this.after(ms, this.leaderOf(key).parts!.opened.store.writes.pause()), meanwhile()]);
  }
}

/** One leader receives each step of a cut late, while a caller alternates between its key and another leader's. */
const latePin =
  (delayMs: number) =>
  async (stage: Stage, [a, b, c]: readonly string[]) => {
    const late = stage.leaderOf(b);
    late.callDelayMs = (method) => (method === PEER_METHOD.snapshots ? delayMs : 0);
    const calls = [stage.snapshot()];
    for (const untilMs = stage.sim.clock.monotonic() + 2 * delayMs; stage.sim.clock.monotonic() < untilMs;) {
      await stage.sim.pause(10);
      calls.push(...(await stage.putDuringScan([a, b, c])));
      await stage.put(b);
    }
    late.callDelayMs = undefined;
    await Promise.all(calls);
  };

/** A callback reads `a`, and then `b` after both have changed. */
const betweenReads =
  (change: (stage: Stage, b: string) => Promise<unknown>, ttlMs = 0) =>
  async (stage: Stage, keys: readonly string[]) => {
    const [a, b] = stage.rng.shuffle(keys);
    await stage.put(b, ttlMs);
    await stage.transact(async ({ number, reader }) => {
      await reader.get(a);
      if (number === 0) await stage.put(a).then(() => change(stage, b));
      await (stage.rng.chance(0.5) ? reader.get(b) : reader.scan({ prefix: b }));
    });
  };

const SCHEDULES: Readonly<Record<string, (stage: Stage, keys: readonly string[]) => Promise<unknown>>> = {
  'a leader pins late': latePin(DELAY_MS),
  'a leader pins after the other freezes have ended': latePin(BEYOND_FREEZE_MS),
  'a write is in the log during a cut, and commits after a later one': (stage, [a, b]) =>
    Promise.all([
      stage.loseAppends(a, DELAY_MS),
      stage.put(a),
      stage.after(10, () => stage.snapshot()),
      stage.after(50, () => stage.put(b).then(() => stage.get(a))),
    ]),
  'a follower shows a write that its leader has not applied': (stage, keys) =>
    Promise.all([
      stage.delayApplies(keys[0], DELAY_MS),
      stage.putDuringScan(keys).then((writes) => Promise.all([stage.snapshot(), ...writes])),
    ]),
  'a cut meets an undecided part': (stage, [a, , c]) =>
    Promise.all([
      stage.pauseAfter('prepare', c, DELAY_MS, () => stage.snapshot()),
      stage.txn({ writes: [stage.value(a), stage.value(c)] }),
    ]),
  'a cut meets a decided delete': async (stage, [a, , c]) => {
    await stage.put(a);
    await Promise.all([
      stage.pauseAfter('decide', a, DELAY_MS, () => stage.snapshot()),
      stage.txn({ writes: [{ kind: 'delete', key: a }, stage.value(c)] }),
    ]);
  },
  'a prefix is pinned after an acknowledged transaction that it has not resolved': (stage, [a, , c]) =>
    Promise.all([
      stage.pauseAfter('decide', a, DELAY_MS, async () => {}),
      stage.txn({ writes: [stage.value(a), stage.value(c)] }).then(() => stage.snapshotOf(a)),
    ]),
  'a prefix is pinned while its checked key is due': async (stage, [a, , c]) => {
    await stage.put(a, 40);
    await Promise.all([
      stage.loseAppends(c, 2 * DELAY_MS),
      stage.txn({ checks: [{ key: a, is: 'present' }], writes: [stage.value(c)] }),
      stage.after(50, () => Promise.all([stage.snapshotOf(a).then(() => stage.snapshot()), stage.snapshot()])),
    ]);
  },
  'a mirror is built before a decided put is resolved': (stage, keys) =>
    Promise.all([
      stage.pauseAfter('decide', keys[0], 3 * DELAY_MS, () =>
        stage.snapshot((reader) => reader.scanOften(MIRROR_SCANS)),
      ),
      stage.txn({ writes: keys.map((key) => stage.value(key)) }),
    ]),
  'a checked key becomes due before the decision': async (stage, [a, , c]) => {
    await stage.put(a, 40);
    const read = async () => {
      await stage.after(50, () => stage.advanceTime(a));
      await Promise.all([stage.snapshot(), stage.transact(({ reader }) => reader.get(c).then(() => reader.get(a)))]);
    };
    await Promise.all([
      stage.loseAppends(c, 2 * DELAY_MS),
      stage.txn({ checks: [{ key: a, is: 'present' }], writes: [stage.value(c)] }),
      read(),
    ]);
  },
  'a range changes between its validation and the decision': (stage, [a, , c]) =>
    Promise.all([
      stage.pauseAfter('prepare', c, DELAY_MS, () => stage.after(20, () => stage.put(a)).then(() => stage.snapshot())),
      stage.transact(async ({ reader, write }) => {
        await reader.count({ prefix: a });
        write(stage.value(c));
      }),
    ]),
  'keys expire before and inside a snapshot, and are flushed': async (stage, [a, b]) => {
    await Promise.all([stage.put(a, 20), stage.put(b, 300)]);
    await stage.sim.pause(40);
    await stage.snapshot(async (reader) => {
      await stage.after(300, () => stage.advanceTime(b));
      await stage.leaderOf(b).flushTables();
      await Promise.all([reader.scan(), reader.get(a, b), reader.count()]);
    });
  },
  'keys change before a mirror is built': async (stage, [a, b, c]) => {
    await Promise.all([stage.put(a), stage.put(b), stage.put(c, DELAY_MS)]);
    await stage.snapshot(async (reader) => {
      await Promise.all([stage.put(a), stage.delete(b), stage.after(DELAY_MS, () => stage.get(c))]);
      await reader.scanOften(MIRROR_SCANS);
    });
  },
  'a key is overwritten between two reads': betweenReads((stage, b) => stage.put(b)),
  'a key expires between two reads': betweenReads((stage) => stage.sim.pause(DELAY_MS), DELAY_MS),
  'a key is deleted and flushed between two reads': betweenReads((stage, b) =>
    stage.delete(b).then(() => stage.leaderOf(b).flushTables()),
  ),
  'a key exists only while another one is read': (stage, [a, b, c]) =>
    stage.transact(async ({ number, reader, write }) => {
      await reader.count({ prefix: a });
      if (number === 0) await stage.txn({ writes: [stage.value(a), stage.value(b)] });
      await reader
        .get(b)
        .finally(() => number === 0 && stage.txn({ writes: [a, b].map((key) => ({ kind: 'delete', key })) }));
      write(stage.value(c));
    }),
  'a transaction is decided between two reads, and resolved after them': (stage, [a, , c]) =>
    stage.transact(async ({ number, reader }) => {
      await reader.get(a);
      if (number > 0) return reader.get(c);
      await Promise.all([
        stage.pauseAfter('decide', a, DELAY_MS, () => stage.after(20, () => reader.get(c))),
        stage.txn({ writes: [stage.value(a), stage.value(c)] }),
      ]);
    }),
  'the second of three reads is outdated by the third': async (stage, keys) => {
    const [a, b, c] = stage.rng.shuffle(keys);
    await stage.transact(async ({ number, reader }) => {
      await reader.get(a);
      await reader.get(b);
      if (number === 0) await stage.put(b).then(() => stage.put(c));
      await reader.get(c);
    });
  },
  'callbacks insert into an empty range': (stage, keys) =>
    Promise.all(
      keys.map((key) =>
        stage.transact(async ({ reader, write }) => {
          await reader.scan();
          write(stage.value(key));
        }),
      ),
    ),
  'callbacks read a common key while it is written': (stage, [a, b, c]) =>
    Promise.all([
      ...[b, c, b, c].map((key) =>
        stage.transact(async ({ reader, write }) => {
          await reader.get(a);
          write(stage.value(key));
        }),
      ),
      stage.after(stage.rng.int(20), () => stage.put(a).then(() => Promise.all([stage.get(c), stage.snapshot()]))),
    ]),
  'callbacks that begin on different leaders update one key': (stage, [a, b, c]) =>
    Promise.all(
      [a, b, c, a, b, c, b, c].map((first, at) =>
        stage.after(at < 6 ? 0 : DELAY_MS, () =>
          stage.transact(async ({ reader, write }) => {
            await reader.get(first);
            await reader.get(a);
            await stage.sim.pause(20);
            write(stage.value(a));
          }),
        ),
      ),
    ),
  // These come last, because they move leaders.
  'views are opened on a leader that has not heard of its successor': async (stage, [a]) => {
    const node = stage.leaderOf(a);
    await stage.sim.pause(20);
    for (const { nodeId } of stage.sim.nodes) stage.sim.wires.hold(nodeId, node.nodeId, BEYOND_FREEZE_MS);
    await stage.sendTo(await stage.transferLeader(a), stage.value(a));
    await Promise.all([stage.readOn(node, 'snapshot', a), stage.readOn(node, 'transaction', a)]);
  },
  'a leader changes between two reads': betweenReads((stage, b) => stage.put(b).then(() => stage.transferLeader(b))),
};

/** Runs every schedule once. No other fault may run meanwhile. */
const viewsScheduled = async (sim: Simulation, rng: Rng): Promise<void> => {
  const caller = sim.callers.find(({ kind }) => kind === 'sdk');
  if (caller === undefined) return;
  await sim.parkCallers();
  for (const [name, schedule] of Object.entries(SCHEDULES)) {
    const stage = new Stage(sim, rng, caller, name.startsWith('a prefix'));
    // This waits out the coordinator's cooldown after a slow cut, and wakes the groups.
    await stage.snapshot();
    await stage.after(200, () => Promise.all(stage.history.keys.map((key) => stage.delete(key))));
    sim.log(`${stage.history.prefix} ${name}`);
    await schedule(stage, stage.history.keys);
    await stage.transact(({ reader }) => reader.get(...stage.history.keys));
    sim.transactions!.histories.check(stage.history);
    sim.count('schedule completed');
  }
  sim.resumeCallers();
};

/** Calls between nodes arrive late and out of order, while Raft's messages are on time. */
export const callsDelayed = async (sim: Simulation, rng: Rng): Promise<void> => {
  const delayMsMax = rng.pick([20, DELAY_MS, BEYOND_FREEZE_MS]);
  sim.log(`some calls between nodes take up to ${delayMsMax} ms`);
  for (const node of sim.nodes) node.callDelayMs = () => (rng.chance(0.2) ? rng.int(delayMsMax) : 0);
  await sim.pause(rng.range(500, 2000));
  for (const node of sim.nodes) node.callDelayMs = undefined;
};

/** A leader resumes with the clocks of before its pause, so its lease seems valid although it has been replaced. */
const clocksStopped = async (sim: Simulation, rng: Rng): Promise<void> => {
  const stage = new Stage(sim, rng, sim.callers.find(({ kind }) => kind === 'sdk')!, rng.chance(0.5));
  const { keys } = stage.history;
  await stage.txn({ writes: keys.slice(1).map((key) => stage.value(key)) });
  await Promise.all(keys.map((key) => stage.get(key)));
  const node = stage.leaderOf(rng.pick(keys));
  const pauseMs = rng.range(1500, 3000);
  sim.log(`${node.nodeId} is paused with its clocks, and receives reads when it resumes`);
  const correctClocks = node.stopClocks();
  await sim.pause(pauseMs);
  const write = stage.txn({ writes: keys.map((key) => stage.value(key)) });
  sim.background(write);
  await Promise.race([write, sim.pause(3000)]);
  for (const { nodeId } of sim.nodes) sim.wires.hold(nodeId, node.nodeId, rng.pick([5, BEYOND_FREEZE_MS]));
  node.resume();
  sim.background(stage.readEverythingOn(node));
  if (keys.some((key) => node.parts!.opened.log.leases()(groupOf(sim, key)))) sim.count('lease outlived a pause');
  await sim.pause(BEYOND_FREEZE_MS);
  correctClocks();
};

export const viewSchedules: Feature = {
  kind: 'fault',
  weight: 0.3,
  needs: ['views'],
  hosts: atLeast(3),
  groups: atLeast(3),
  isolatedFaults: { viewsScheduled },
  events: { common: ['schedule completed'] },
};

/** No caller asks for `lease`, because the fault breaks its assumption. */
export const stoppedClocks: Feature = {
  kind: 'fault',
  weight: 0.3,
  needs: ['views'],
  hosts: atLeast(3),
  excludes: { leases: 'A stopped clock keeps a lease beyond its term, which is what that oracle forbids' },
  isolatedFaults: { clocksStopped },
  events: { common: ['lease outlived a pause'] },
};
