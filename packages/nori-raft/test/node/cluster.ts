// RaftNodes in virtual time, with their real log and transport over simulated disks and sockets.
import assert from 'node:assert/strict';
import { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { MemoryFileSystem } from 'nori-io/memory';
import { Rng, VirtualClock, VirtualNet, Wires } from 'nori-testkit';
import { CommandRejected, RaftNode } from '../../src/node.js';

export const DIR = '/data';

/** A machine whose state is the list of its commands. It rejects 'reject', and returns the new length. */
export function listMachine(host, overrides = {}) {
  host.list = [];
  return {
    apply(command) {
      if (command === 'reject') throw new CommandRejected('not allowed');
      return host.list.push(command);
    },
    snapshot: () => host.list,
    restore: (list) => void (host.list = list),
    ...overrides,
  };
}

/** The option `machine` for a list machine with the functions that `overrides(host)` returns. */
export const using = (overrides) => ({ machine: (host) => ({ ...listMachine(host), ...overrides(host) }) });

/** A list machine with its own disk. */
export const withOwnDisk = (apply = (list, command) => list.push(command)) =>
  using((host) => {
    const { disk } = host;
    host.list = disk.list ??= [];
    return {
      appliedIndex: () => disk.index,
      apply(command, index) {
        disk.index = index;
        return apply(disk.list, command, host);
      },
      snapshot: () => Readable.from([JSON.stringify(disk.list)]),
      async restore(chunks, index) {
        host.list = disk.list = JSON.parse(await text(chunks));
        disk.index = index;
      },
    };
  });

export class Host {
  fs = new MemoryFileSystem();
  /** What a machine keeps on its own disk. */
  disk = {};
  warnings = [];
  /** The class, which may be that of a release. */
  build = RaftNode;

  constructor(cluster, id, name) {
    Object.assign(this, { cluster, id, name });
  }

  get address() {
    return `${this.name}:7000`;
  }

  get isRunning() {
    return this.node !== undefined && !this.process.hasEnded && this.failure === undefined;
  }

  /** Starts a process, and returns the options for a node in it. */
  spawn(options = {}) {
    const { clock, net, rng } = this.cluster;
    const process = {
      name: this.name,
      hasEnded: false,
      run: (fn) => void (process.hasEnded || (process.paused ? process.paused.push(fn) : fn())),
    };
    const setTimer = (ms, fn) => {
      let isCancelled = false;
      const timer = clock.setTimer(ms, () => process.run(() => isCancelled || fn()));
      return {
        cancel() {
          isCancelled = true;
          timer.cancel();
        },
      };
    };
    const sleep = (ms) => new Promise((resolve) => setTimer(ms, resolve));
    Object.assign(this, { process, sleep, node: undefined, failure: undefined });
    this.fs.onOperation = (operation) => {
      this.onOperation?.(operation);
      return sleep(rng.next());
    };
    const { machine = listMachine, peers = this.cluster.peers, ...rest } = { ...this.cluster.options, ...options };
    return {
      id: this.id,
      dir: DIR,
      peers: { ...peers, [this.id]: this.address },
      machine: machine(this),
      fs: this.fs,
      net: net.of(process),
      random: () => rng.next(),
      clock: {
        now: () => clock.now(),
        monotonic: () => clock.monotonic(),
        setTimer,
        nextTurn: (fn) => setTimer(0, fn),
      },
      ...rest,
    };
  }

  async open(options) {
    const resolved = this.spawn(options);
    const { process } = this;
    const node = await this.build.open(resolved);
    if (process.hasEnded) return this;
    this.node = node.on('warning', (message) => this.warnings.push(message));
    node.failed.then((error) => this.node === node && (this.failure = error));
    return this;
  }

  start(options) {
    return this.cluster.run(this.open(options));
  }

  recover(options) {
    return this.cluster.run(RaftNode.recover(this.spawn(options)));
  }

  /** By default to the snapshot of the first restart, or else to the initial one. */
  async rewind(options) {
    const names = (await this.fs.readdir(DIR)).sort((a, b) => a.localeCompare(b, 'en', { numeric: true }));
    const to =
      names.find((name) => /^raft-kept-\d+-v\d+$/.test(name)) ?? names.find((name) => /-v\d+-initial/.test(name));
    return this.cluster.run(RaftNode.rewind(this.spawn({ to, ...options })));
  }

  /** Closes the node, and ends its process. */
  async close(options) {
    await this.cluster.run(this.node.close(options));
    return this.kill();
  }

  /** Restarts it gracefully, and waits until it serves reads. */
  async deploy(options) {
    await (await this.close()).start(options);
    await this.cluster.run(this.node.read());
    return this;
  }

  kill({ losesPower = false } = {}) {
    const { net, wires, rng } = this.cluster;
    if (this.process?.hasEnded !== false) return this;
    this.process.hasEnded = true;
    net.end(this.process, losesPower);
    wires.end(this.name);
    this.fs = losesPower ? this.fs.crash(rng) : this.fs.kill();
    return this;
  }

  wipe() {
    return Object.assign(this.kill(), { fs: new MemoryFileSystem(), disk: {} });
  }

  pause(ms) {
    const { process } = this;
    if (process.paused) return;
    process.paused = [];
    this.cluster.clock.setTimer(ms, () => {
      const due = process.paused;
      process.paused = undefined;
      for (const fn of due) process.run(fn);
    });
  }

  propose(command, options) {
    return this.cluster.run(this.node.propose(command, options));
  }

  read(options) {
    return this.cluster.run(this.node.read(() => [...this.list], options));
  }

  add(host, options) {
    return this.cluster.run(this.node.addMember(host.id, host.address, options));
  }

  remove(id, options) {
    return this.cluster.run(this.node.removeMember(id, options));
  }

  get members() {
    return this.node.status().members.map(({ id, role }) => (role === 'voter' ? id : `${id} ${role}`));
  }

  async snapshotPath() {
    return `${DIR}/${(await this.fs.readdir(DIR)).find((name) => /snapshot-\d+$/.test(name))}`;
  }
}

export class Cluster {
  clock = new VirtualClock();
  hosts = [];

  constructor(size, options = {}, seed = 1) {
    this.options = { snapshotEveryBytes: 4096, ...options };
    this.rng = new Rng(seed);
    this.wires = new Wires(this.clock, this.rng.fork());
    this.net = new VirtualNet(this.wires, 1);
    for (let n = 1; n <= size; n++) this.host(`n${n}`);
    this.peers = Object.fromEntries(this.hosts.map(({ id, address }) => [id, address]));
  }

  /** A formed cluster and its hosts, of which the first leads. */
  static async start(size, options) {
    const cluster = new Cluster(size, options);
    for (const host of cluster.hosts) await host.start();
    for (const { node } of cluster.hosts) await cluster.run(node.read());
    // Until then, the leader reserves its log for those that have received a snapshot.
    await cluster.advance(2000);
    assert.match(cluster.hosts[0].warnings.pop(), /^Formed a new cluster, as \/data had none/);
    return [cluster, ...cluster.hosts];
  }

  host(id, name = id) {
    this.hosts.push(new Host(this, id, name));
    return this.hosts.at(-1);
  }

  /** Advances time until the promise settles. */
  async run(promise) {
    let isSettled = false;
    promise.then(
      () => (isSettled = true),
      () => (isSettled = true),
    );
    await this.until(() => isSettled);
    return promise;
  }

  async until(isDone) {
    for (let ms = 0; !isDone(); ms += ms < 100 ? 2 : 20) {
      if (ms > 120_000) throw new Error(`Not in two minutes: ${isDone}`);
      await this.advance(ms < 100 ? 2 : 20);
    }
  }

  advance(ms) {
    return this.clock.advanceAsync(ms);
  }

  isolate(host) {
    for (const { name } of this.hosts) {
      this.net.block(host.name, name, 'dropped');
      this.net.block(name, host.name, 'dropped');
    }
  }

  /** Proposes enough for several snapshots, and waits for the log's compaction. */
  async fill(host, count = 40) {
    for (let i = 0; i < count; i++) await host.propose(`${i}`.padEnd(1000));
    await this.advance(1000);
    for (let i = 0; i < 10; i++) await host.propose(`${i}`.padEnd(1000));
    await this.advance(1000);
  }
}

export const errorOf = (promise) =>
  promise.then(
    (value) => Promise.reject(new Error(`Resolved with ${value}`)),
    (error) => `${error.code}: ${error.message}`,
  );

export function flipByte(fs, path, position) {
  const { onOperation } = fs;
  fs.onOperation = undefined;
  const file = fs.openSync(path, 'write');
  const byte = new Uint8Array(1);
  const at = position < 0 ? file.sizeSync() + position : position;
  file.readSync(byte, at);
  file.writeSync(Uint8Array.of(byte[0] ^ 1), at);
  file.closeSync();
  fs.onOperation = onOperation;
}
