// One member of a nori-raft cluster, with its callers. It speaks the protocol of members.mjs.
import { randomBytes } from 'node:crypto';
import { createInterface } from 'node:readline';
import { MultiRaft } from 'nori-raft';
import { TcpTransport } from 'nori-raft/tcp-transport';
import { systemClock as clock, WalStorage } from 'nori-raft/wal-storage';
import { watchEventLoop } from '../event-loop.mjs';

/** @typedef {{ propose(command: Uint8Array): Promise<unknown>, status(): { leader?: string } }} Replica */

/** As a file stream yields them. */
const CHUNK_BYTES = 64 * 1024;

const { kind, id, dir, peers, commandBytes, build } = JSON.parse(process.argv[2]);
const { RaftNode } = await import(build);
const command = new Uint8Array(randomBytes(commandBytes));
let count = 0;
let streamBytes = 0;
let restoredBytes = 0;

/** @type {import('nori-raft/node').Machine} */
const counter = { apply: () => ++count, snapshot: () => count, restore: (state) => (count = state) };

/** @type {import('nori-raft/node').Machine} Its state is only the size of its snapshots, which a number sets. */
const streaming = {
  apply(size) {
    if (typeof size === 'number') streamBytes = size;
  },
  async *snapshot(resume) {
    let left = streamBytes;
    resume();
    for (; left > 0; left -= CHUNK_BYTES) yield randomBytes(Math.min(left, CHUNK_BYTES));
  },
  async restore(chunks) {
    for await (const chunk of chunks) restoredBytes += chunk.length;
  },
};

let records = new Map();

/** @type {import('nori-raft/node').Machine} A command adds that many small records. */
const recordMap = {
  apply(added) {
    for (let i = records.size, end = i + added; i < end; i++) {
      records.set(`user:${i}`, { name: `name ${i}`, age: i % 90, tags: ['a'] });
    }
  },
  snapshot: () => records,
  restore: (state) => (records = state),
};

/** @type {() => Promise<Replica>} The least that commits durably: it stores no state, and never compacts its log. */
const openMultiRaft = async () => {
  const common = { nodeId: id, clock, random: Math.random };
  const storage = await WalStorage.open({ ...common, dir, clusterId: 'bench' });
  const { incarnation } = storage;
  const transport = new TcpTransport({ ...common, clusterId: 'bench', incarnation, listen: peers[id] });
  transport.setPeers(new Map(Object.entries(peers)));
  const raft = await MultiRaft.open({ ...common, storage, transport });
  const ids = Object.keys(peers);
  const replicas = new Map(ids.map((each, at) => [at + 1, each]));
  const config = { voters: [...replicas.keys()], votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false };
  const unused = () => {
    throw new Error('the log is never compacted');
  };
  const stateMachine = {
    mark: { term: 1, index: 1, config },
    apply: (entries) => entries.map(counter.apply),
    applied(mark) {
      this.mark = mark;
    },
    durableIndex: () => 1,
    snapshot: unused,
    stage: unused,
  };
  const replicaId = ids.indexOf(id) + 1;
  const group = await raft.createGroup({ groupId: 1, replicaId, stateMachine, peers: replicas, bootstrap: true });
  return { propose: (data) => group.propose(data), status: () => ({ leader: replicas.get(group.leader) }) };
};

const machine = { streaming, records: recordMap }[kind] ?? counter;
const replica = await (kind === 'multi-raft' ? openMultiRaft() : RaftNode.open({ id, dir, peers, machine }));

/** @type {(request: { callers: number, durationMs?: number, commands?: number }) => Promise<object>} */
const load = async ({ callers, durationMs = Number.POSITIVE_INFINITY, commands = Number.POSITIVE_INFINITY }) => {
  const latencies = [];
  const startMs = performance.now();
  let left = commands;
  const caller = async () => {
    for (let calledMs = performance.now(); calledMs - startMs < durationMs && left-- > 0;) {
      await replica.propose(command);
      const nowMs = performance.now();
      latencies.push(nowMs - calledMs);
      calledMs = nowMs;
    }
  };
  await Promise.all(Array.from({ length: callers }, caller));
  const perSecond = (1000 * latencies.length) / (performance.now() - startMs);
  const sorted = new Float64Array(latencies).sort();
  return { perSecond, p50Ms: sorted[sorted.length >> 1], p99Ms: sorted[Math.floor(sorted.length * 0.99)] };
};

/** @type {() => Promise<object>} */
const timeSnapshot = async () => {
  await replica.propose(1);
  const stop = watchEventLoop();
  const startMs = performance.now();
  await replica.snapshot();
  return { stallMs: stop().max, snapshotMs: performance.now() - startMs };
};

/** @type {(request: { commands: number, hasSignal: boolean }) => Promise<object>} */
const burst = async ({ commands, hasSignal }) => {
  const options = hasSignal ? { signal: new AbortController().signal } : {};
  const before = process.cpuUsage();
  await Promise.all(Array.from({ length: commands }, () => replica.propose(command, options)));
  const { user, system } = process.cpuUsage(before);
  return { cpuMs: (user + system) / 1000 };
};

const HANDLERS = {
  load,
  burst,
  timeSnapshot,
  propose: (request) => replica.propose(request.command),
  status: () => replica.status(),
  add: (member) => replica.addMember(member.id, member.address),
  restoredBytes: () => replica.read(() => restoredBytes),
};

for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line);
  console.log(JSON.stringify((await HANDLERS[request.type](request)) ?? null));
}
process.exit();
