// One seed of RaftNodes under faults. Callers at all nodes increment and read counters, while an operator adds, removes,
// moves and replaces members, and deploys new code. The history must be linearizable, and the cluster must heal.
import assert from 'node:assert/strict';
import { checkLinearizability, FAILED, registerMap, UNKNOWN } from 'nori-testkit';
import { CommandRejected } from '../../src/node.js';
import { Cluster } from './cluster.js';

const FAULTS_MS = 40_000;
const CALLERS = 4;

export class Simulation {
  /** The command at each index, as the first node applied it, and the index of each command. */
  commands = new Map();
  indexes = new Map();
  history = [];
  counts = {
    completed: 0,
    unknown: 0,
    notApplied: 0,
    installs: 0,
    powerCuts: 0,
    added: 0,
    removed: 0,
    wiped: 0,
    moved: 0,
    deployed: 0,
    newCommands: 0,
    converted: 0,
    transfers: 0,
  };
  time = 0;
  isFaulty = true;
  /** Of the latest code. Each version has a new command, and a new format of snapshots. */
  version = 0;

  constructor(seed) {
    const machine = (host) => this.#machine(host);
    // Without a kept log, a member that returns needs a snapshot.
    const options = { machine, snapshotEveryBytes: 1024, keptLogBytes: seed % 2 === 0 ? 0 : undefined };
    this.cluster = new Cluster(seed % 5 === 0 ? 5 : 3, options, seed);
    this.rng = this.cluster.rng.fork();
    this.isAsync = seed % 2 === 0;
    this.streamsValues = seed % 4 === 0;
    this.hasOwnDisk = seed % 3 === 0;
    this.members = new Set(this.cluster.hosts);
  }

  #machine(host) {
    const { process, sleep } = host;
    const { streamsValues } = this;
    const store = this.hasOwnDisk ? host.disk : {};
    store.state ??= { index: 0, values: {} };
    const write = (state) => process.hasEnded || (store.state = state);
    host.state = () => store.state;
    const version = (host.version ??= this.version);
    const apply = ({ id, key, isRejected, needs = 0 }, index) => {
      assert(needs <= version, 'a command is proposed only once all members know it');
      assert.equal(this.commands.get(index) ?? id, id, 'one command per index');
      assert.equal(this.indexes.get(id) ?? index, index, 'one index per command');
      this.commands.set(index, id);
      this.indexes.set(id, index);
      if (isRejected) throw new CommandRejected('rejected');
      const { values } = store.state;
      write({ index, values: { ...values, [key]: (values[key] ?? 0) + 1 } });
      return store.state.values[key];
    };
    const snapshot = () => ({ [`format ${version}`]: store.state });
    const restore = (saved, _, savedVersion) => {
      const state = saved[`format ${savedVersion}`];
      if (savedVersion < version) this.counts.converted++;
      if (host.node !== undefined && store.state.index > 0) this.counts.installs++;
      write(state);
    };
    const streaming = {
      apply: (...args) => sleep(this.rng.next() * 3).then(() => apply(...args)),
      async *snapshot() {
        await sleep(20);
        yield streamsValues ? snapshot() : JSON.stringify(snapshot());
      },
      restore: async (chunks, index, savedVersion) => {
        write({ index, values: {} });
        const items = [];
        for await (const chunk of chunks) items.push(chunk);
        await sleep(200);
        restore(streamsValues ? items[0] : JSON.parse(items.join('')), index, savedVersion);
      },
    };
    return {
      ...(this.isAsync ? streaming : { apply, snapshot, restore }),
      applyVersion: version,
      snapshotVersion: version,
      ...(this.hasOwnDisk && { appliedIndex: () => store.state.index }),
    };
  }

  #sleep(ms) {
    return new Promise((resolve) => this.cluster.clock.setTimer(ms, resolve));
  }

  #anyRunning() {
    const running = [...this.members].filter((host) => host.isRunning && !host.process.paused);
    return running.length === 0 ? undefined : this.rng.pick(running);
  }

  /** Starts a host, as a supervisor would. */
  #revive(host) {
    if (host.process?.hasEnded === false) return;
    const peers = Object.fromEntries([...this.members].map(({ id, address }) => [id, address]));
    host.open({ peers: { ...peers, ...this.cluster.peers } }).catch((error) => (host.failure = error));
  }

  async #call(host, process) {
    const { rng, counts } = this;
    const key = `k${rng.int(3)}`;
    const isRead = rng.chance(0.3);
    const input = isRead ? { f: 'get', key } : { f: 'increment', key, by: 1 };
    const operation = { process, input, output: UNKNOWN, callAt: ++this.time, node: host.node };
    const command = { id: operation.callAt, key, isRejected: rng.chance(0.05), padding: ' '.repeat(rng.int(300)) };
    command.needs = host.node.status().clusterVersion;
    if (command.needs > 0) counts.newCommands++;
    const options = { timeoutMs: rng.pick([20, 1000, 15_000]) };
    if (rng.chance(0.1)) {
      const controller = new AbortController();
      options.signal = controller.signal;
      this.#sleep(rng.int(8)).then(() => controller.abort());
    }
    if (isRead || !command.isRejected) this.history.push(operation);
    const { node, state, process: caller } = host;
    try {
      operation.output = await (isRead
        ? node.read(() => state().values[key], options)
        : node.propose(command, options));
      counts.completed++;
    } catch (error) {
      if (error.code !== 'RAFT_OUTCOME_UNKNOWN') operation.output = FAILED;
      counts[operation.output === FAILED ? 'notApplied' : 'unknown']++;
    }
    // A process that is killed during a file operation still runs its microtasks, but nobody sees their results.
    if (caller.hasEnded) operation.output = UNKNOWN;
    operation.returnAt = ++this.time;
  }

  async #caller(process) {
    while (this.isFaulty) {
      const host = this.#anyRunning();
      for (let i = this.rng.int(4); i >= 0 && host?.isRunning && !host.process.paused; i--) {
        this.#call(host, process);
        await this.#sleep(this.rng.int(3));
      }
      await this.#sleep(this.rng.int(800));
    }
  }

  async #nemesis() {
    const { rng, cluster } = this;
    const { net, wires } = cluster;
    const stop = (host, losesPower) => {
      this.counts.powerCuts += Number(losesPower);
      host.kill({ losesPower });
      // The machine's own disk need not be durable.
      if (losesPower && rng.chance(0.3)) host.disk = {};
      this.#sleep(rng.int(4000)).then(() => this.#revive(host));
    };
    while (this.isFaulty) {
      const [any, other] = rng.shuffle(cluster.hosts);
      const host = (rng.chance(0.5) && cluster.hosts.find((each) => each.isRunning && each.node.isLeader)) || any;
      rng.pick([
        () => stop(host, false),
        () => stop(host, true),
        () => rng.chance(0.3) && cluster.hosts.map((each) => stop(each, true)),
        () => {
          host.onOperation = ({ path }) => {
            if (path.includes('raft-log') || !this.isFaulty || rng.chance(0.8)) return;
            host.onOperation = undefined;
            stop(host, true);
          };
        },
        () => host.pause(rng.int(4000)),
        () => cluster.isolate(host),
        () => net.block(host.name, other.name, rng.pick(['refused', 'dropped'])),
        () => net.block(other.name, host.name, 'dropped'),
        () => net.lose(other.name, host.name, 'bulk'),
        () => wires.hold(other.name, host.name, rng.int(6000)),
        () => wires.stall(other.name, host.name, rng.int(12_000)),
        () => net.reset(host.name, other.name),
      ])();
      await this.#sleep(rng.int(4000));
      if (rng.chance(0.7)) net.unblock();
    }
  }

  /** Repeats a change at any member until it succeeds. */
  async #insist(change) {
    for (;;) {
      const host = this.#anyRunning();
      const attempt =
        host &&
        change(host.node, { timeoutMs: 3000 }).then(
          () => true,
          (error) => void (this.lastError = error),
        );
      if (await Promise.race([attempt, this.#sleep(3500)])) return;
      await this.#sleep(200);
    }
  }

  async #add(host) {
    this.#revive(host);
    await this.#insist((node, options) => node.addMember(host.id, host.address, options));
    this.members.add(host);
    this.counts.added++;
  }

  async #remove(host) {
    await this.#insist((node, options) => node.removeMember(host.id, options));
    this.members.delete(host);
    this.counts.removed++;
  }

  /** Restarts each member with the next version. The nemesis may kill it meanwhile. */
  async #deploy() {
    this.version++;
    for (const host of this.rng.shuffle([...this.members])) {
      const { node, process } = host;
      let isClosed = !host.isRunning || process.paused !== undefined || this.rng.chance(0.3);
      if (!isClosed) node.close({ timeoutMs: 3000 }).then(() => (isClosed = true));
      while (!isClosed && !process.hasEnded) await this.#sleep(20);
      host.kill().version = this.version;
      this.#revive(host);
      this.counts.deployed++;
      await this.#sleep(this.rng.int(2000));
    }
  }

  async #operator() {
    const { rng, cluster, members, counts } = this;
    while (this.isFaulty) {
      await this.#sleep(rng.int(6000));
      // Losing a disk is survivable only once all members have the state and know the configuration.
      const isSettled = (host) => host.isRunning && host.members.join() === [...members].map(({ id }) => id).join();
      if (![...members].every(isSettled)) continue;
      const host = rng.pick([...members]);
      if (rng.chance(0.5)) {
        host.node.transferLeadership().then(
          () => counts.transfers++,
          () => {},
        );
      }
      const choice = rng.int(6);
      if (choice > 3) await this.#deploy();
      else if (choice === 0 && members.size < 5) await this.#add(cluster.host(`n${cluster.hosts.length + 1}`));
      else if (choice === 1 && members.size > 2) await this.#remove(host);
      else if (choice === 2 && members.size > 2) {
        counts.wiped++;
        this.#revive(host.wipe());
        await this.#remove(host);
        await this.#add(host);
      } else if (choice === 3) {
        host.kill().name = `${host.id}-${++counts.moved}`;
        this.#revive(host);
        const knows = (each) => each.isRunning && each.node.status().members.some((m) => m.address === host.address);
        while (![...members].every(knows)) await this.#sleep(200);
      }
    }
  }

  async run() {
    const { cluster } = this;
    for (const host of cluster.hosts) this.#revive(host);
    const callers = Array.from({ length: CALLERS }, (_, process) => this.#caller(process));
    const tasks = Promise.all([this.#nemesis(), this.#operator(), ...callers]);
    await cluster.advance(FAULTS_MS);
    this.isFaulty = false;
    cluster.net.unblock();
    try {
      await cluster.run(tasks);
      await cluster.until(() => [...this.members].every((host) => host.isRunning && !host.process.paused));
      await this.#checkHealed();
    } catch (error) {
      const views = cluster.hosts.map((host) => host.failure?.message ?? JSON.stringify(host.node?.status()));
      throw new Error([error.message, this.lastError, ...views].join('\n'), { cause: error });
    }
    this.#checkHistory();
    return this.counts;
  }

  async #checkHealed() {
    const { cluster, members } = this;
    const options = { timeoutMs: 60_000 };
    for (const { node } of members) {
      await cluster.run(node.read(options));
      await cluster.run(node.propose({ id: ++this.time, key: 'last' }, options));
    }
    for (const host of members) {
      const { index, values } = await cluster.run(host.node.read(host.state, options));
      const expected = { last: members.size };
      for (const { callAt, input } of this.history) {
        if (this.indexes.get(callAt) <= index) expected[input.key] = (expected[input.key] ?? 0) + 1;
      }
      assert.deepEqual(values, expected, `the state of ${host.id}`);
    }
    for (const { failure, warnings } of cluster.hosts) {
      assert.equal(failure?.code ?? 'RAFT_REPLICA_REMOVED', 'RAFT_REPLICA_REMOVED');
      assert.doesNotMatch(warnings.join('\n'), /differ|shrunk|test restore|with other data|snapshot failed/);
    }
  }

  #checkHistory() {
    const lastIndexes = new Map();
    for (const { callAt, output, node } of this.history) {
      const index = this.indexes.get(callAt);
      if (index === undefined) continue;
      assert.notEqual(output, FAILED, 'a command that was reported as not applied was applied');
      assert(index > (lastIndexes.get(node) ?? 0), 'the commands of a node are applied in order');
      lastIndexes.set(node, index);
    }
    // The machines tell what became of each unknown command. Otherwise the search would be exponential in their number.
    const sums = {};
    const applied = this.history.filter(({ callAt }) => this.indexes.has(callAt));
    for (const operation of applied.sort((a, b) => this.indexes.get(a.callAt) - this.indexes.get(b.callAt))) {
      const sum = (sums[operation.input.key] = (sums[operation.input.key] ?? 0) + 1);
      if (operation.output === UNKNOWN) Object.assign(operation, { output: sum, returnAt: this.time });
    }
    const known = this.history.filter(({ output }) => output !== UNKNOWN);
    assert.equal(checkLinearizability(registerMap, known).result, 'linearizable');
  }
}
