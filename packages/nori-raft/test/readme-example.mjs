import { MemoryStorage, MemoryTransport, RaftCore } from 'nori-raft';

const voters = [1, 2, 3];
const transport = new MemoryTransport();
const replicas = voters.map((id) => {
  const storage = new MemoryStorage({ voters });
  const core = new RaftCore({ id, storage, random: Math.random });
  transport.listen(id, (message) => core.step(message, Date.now()));
  return { core, storage, value: 0 };
});

/** Processes a core's Readys. */
function work(replica) {
  const { core, storage } = replica;
  while (core.hasReady()) {
    const ready = core.ready();
    for (const message of ready.messages) transport.send(message);
    storage.store(ready); // on a disk: one write, one sync
    for (const message of ready.afterAppend) transport.send(message);
    core.appendDone(ready.token);
    for (const entry of ready.committed) {
      if (entry.type === 'conf-change') core.applyConfChange(entry);
      else if (entry.data.length > 0) replica.value += entry.data[0];
      core.applyDone(entry.index);
    }
  }
}

function settle() {
  do replicas.forEach(work);
  while (transport.deliver() > 0);
}

// Ticks normally come from a timer, such as every 100 ms. An election starts after 10 to 20 without a leader.
while (!replicas.some(({ core }) => core.role === 'leader')) {
  for (const { core } of replicas) core.tick(Date.now());
  settle();
}
const { core } = replicas.find((replica) => replica.core.role === 'leader');
core.propose(Uint8Array.of(40)); // the others throw RAFT_NOT_LEADER, with the leader's id
core.propose(Uint8Array.of(2));
settle();
console.log(replicas.map(({ value }) => value)); // [ 42, 42, 42 ]
