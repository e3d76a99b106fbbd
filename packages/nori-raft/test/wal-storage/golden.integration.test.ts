// The directories n1, n2 and n3 of the README's replicated map, as releases wrote them. NORI_UPDATE_GOLDEN=map-NAME
// writes a missing set, and `scripts/golden.sh` does that with an earlier commit. Existing sets are never changed.
import { cpSync, existsSync, mkdtempSync, readdirSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { MultiRaft } from 'nori-raft';
import { TcpTransport } from 'nori-raft/tcp-transport';
import { systemClock as clock, WalStorage } from 'nori-raft/wal-storage';
import { eventually, freePorts } from 'nori-testkit';
import { expect, onTestFinished, test } from 'vitest';

const FOLDER = fileURLToPath(new URL('./golden', import.meta.url));
const NUMBERS = [1, 2, 3];
const WAIT = { timeoutMs: 30_000 };

/** The writes before and after a restart, which overlap in ten keys. The golden sets have exactly these. */
const ROUNDS = [0, 1].map((round) =>
  Array.from({ length: 20 }, (_, i) => [`/key-${10 * round + i}`, `value ${i} of round ${round}`]),
);

/** The map's state machine, which keeps every write. The log is never compacted, so no replica needs a snapshot. */
class WriteList {
  writes = [];
  mark = {
    term: 1,
    index: 1,
    config: { voters: NUMBERS, votersOutgoing: [], learners: [], learnersNext: [], autoLeave: false },
  };

  apply(entries) {
    return entries.map(({ data }) => this.writes.push(JSON.parse(new TextDecoder().decode(data))));
  }
  applied(mark) {
    this.mark = mark;
  }
  durableIndex() {
    return 1;
  }
  snapshot() {
    throw new Error('Unexpected snapshot');
  }
  stage() {
    throw new Error('Unexpected snapshot');
  }
}

/** Starts the group, commits `writes`, and stops it. Returns all writes that each replica has applied. */
async function run(dir: string, writes: readonly string[][], storageOptions = {}): Promise<string[][][]> {
  const addresses = new Map((await freePorts(NUMBERS.length)).map((port, i) => [`n${i + 1}`, `127.0.0.1:${port}`]));
  const peers = new Map(NUMBERS.map((n) => [n, `n${n}`]));
  const [nodes, groups, machines] = [[], [], []];
  try {
    for (const [replicaId, nodeId] of peers) {
      const [clusterId, random] = ['map', Math.random];
      const storage = await WalStorage.open({ dir: join(dir, nodeId), nodeId, clusterId, random, ...storageOptions });
      const { incarnation } = storage;
      const listen = addresses.get(nodeId);
      const transport = new TcpTransport({ nodeId, clusterId, incarnation, listen, clock, random });
      transport.setPeers(addresses);
      const raft = await MultiRaft.open({ nodeId, clock, random, storage, transport });
      nodes.push(raft);
      const stateMachine = new WriteList();
      machines.push(stateMachine);
      groups.push(await raft.createGroup({ groupId: 1, replicaId, stateMachine, peers, bootstrap: true }));
    }
    const readAll = () => eventually(() => Promise.all(groups.map((group) => group.read())), WAIT);
    await readAll();
    // Only the leader accepts a proposal.
    for (const write of writes)
      await Promise.any(groups.map((group) => group.propose(Buffer.from(JSON.stringify(write)))));
    await readAll();
    return machines.map((machine) => machine.writes);
  } finally {
    await Promise.all(nodes.map((raft) => raft.close()));
  }
}

const temporaryDir = (): string => mkdtempSync(join(tmpdir(), 'nori-raft-golden-'));

const set = process.env.NORI_UPDATE_GOLDEN;
if (set?.startsWith('map-') === true && !existsSync(join(FOLDER, set))) {
  const dir = temporaryDir();
  for (const writes of ROUNDS) await run(dir, writes, { segmentBytesMax: 4096 });
  cpSync(dir, join(FOLDER, set), { recursive: true, filter: (path) => !basename(path).startsWith('LOCK') });
  rmSync(dir, { recursive: true });
}

const names = readdirSync(FOLDER).filter((name) => name.startsWith('map-'));

test.each(names)(
  '%s starts with every write on each replica, and accepts another',
  { timeout: 90_000 },
  async (name) => {
    const dir = temporaryDir();
    onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
    cpSync(join(FOLDER, name), dir, { recursive: true });
    const write = ['/now', 'written now'];
    expect(await run(dir, [write])).toEqual(NUMBERS.map(() => [...ROUNDS.flat(), write]));
  },
);
