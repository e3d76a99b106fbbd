// A Raft group of `RaftCore` instances in one process, with in-memory logs and message passing.
import { MemoryStorage, RaftCore } from 'nori-raft';

/** A generous bound on the number of election attempts. */
const TICKS_MAX = 1000;

/** A replica and its driver. Sent messages stay in `outbox` until the group delivers them. */
class Member {
  outbox = [];
  appliedEntries = 0;

  constructor(id, voters, random) {
    this.storage = new MemoryStorage({ voters });
    this.core = new RaftCore({ id, storage: this.storage, random });
  }

  /** Processes `Ready` batches until none is left. */
  settle() {
    const { core, storage } = this;
    while (core.hasReady()) {
      const ready = core.ready();
      for (const message of ready.messages) this.outbox.push(message);
      storage.store(ready);
      core.appendDone(ready.token);
      for (const message of ready.afterAppend) this.outbox.push(message);
      const { committed } = ready;
      if (committed.length === 0) continue;
      this.appliedEntries += committed.length;
      core.applyDone(committed[committed.length - 1].index);
    }
  }

  /** Drains the outbox. */
  takeOutbox() {
    const taken = this.outbox;
    this.outbox = [];
    return taken;
  }

  /** Compacts the log, keeping the last `kept` applied entries. */
  compact(kept) {
    const index = this.core.appliedIndex;
    this.storage.createSnapshot(index, this.core.config);
    if (index - kept >= this.storage.firstIndex()) this.storage.compact(index - kept);
  }
}

/** Replicas 1 to `size`, all of them voters. */
export class Group {
  constructor(size, random = Math.random) {
    const voters = Array.from({ length: size }, (_, i) => i + 1);
    this.members = voters.map((id) => new Member(id, voters, random));
  }

  /** Makes replica 1 the leader. */
  elect() {
    const [first] = this.members;
    for (let tick = 0; first.core.role !== 'leader'; tick++) {
      if (tick === TICKS_MAX) throw new Error('No leader was elected.');
      first.core.campaign(0);
      this.settle();
    }
  }

  get leader() {
    return this.members[0];
  }

  /** Delivers the messages of the previous round, then lets each replica process its `Ready` batches. */
  turn() {
    const { members } = this;
    const sent = members.map((member) => member.takeOutbox());
    for (const messages of sent) for (const message of messages) members[message.to - 1].core.step(message, 0);
    for (const member of members) member.settle();
  }

  get isQuiet() {
    return this.members.every(({ core, outbox }) => outbox.length === 0 && !core.hasReady());
  }

  /** Runs rounds until all replicas are idle. */
  settle() {
    do this.turn();
    while (!this.isQuiet);
  }
}
