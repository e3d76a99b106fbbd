// Which entries of a group's log are kept though the state machine holds them: what was committed since a replica went away. That it has gone is
// noticed some seconds later, so the newest entries are always kept.
//
//   dropped | kept ............................ |
//           #from         #next                 last index
//             5 to 10 s ago   at most 5 s ago          both stand still while somebody is away
//
// Every replica does this, since it may lead next. A leader also knows what each follower lacks: see log-retention.ts.
import type { RaftCore } from '../../core/raft-core.js';
import type { PeerMap } from '../peer-maps.js';
import type { AbsentNodes } from './absent-nodes.js';

/** A node that is cut off is missed by leaders after two seconds; one that stops is missed at once. */
const PERIOD_MS = 5_000;

export class RetentionWindow {
  #from: number;
  #next: number;
  #movedMs: number;

  /** @param firstIndex of the log as it was found: somebody may have been away before */
  constructor(firstIndex: number, nowMs: number) {
    this.#from = firstIndex;
    this.#next = firstIndex;
    this.#movedMs = nowMs;
  }

  /**
   * Index from which on the log may be wanted by replicas that are away; undefined: there are no others. To be called every second or so.
   * @param peers where they are
   */
  wantedFrom(core: RaftCore, peers: PeerMap, absentNodes: AbsentNodes, nowMs: number): number | undefined {
    const { id, config, commitIndex } = core;
    let hasOthers = false;
    let isAnyAbsent = false;
    for (const ids of [config.voters, config.votersOutgoing, config.learners]) {
      for (const other of ids) {
        if (other === id) continue;
        hasOthers = true;
        const node = peers.get(other);
        isAnyAbsent ||= node !== undefined && absentNodes.isAwaited(node, nowMs);
      }
    }
    const from = this.#keptFrom(nowMs, commitIndex, isAnyAbsent);
    return hasOthers ? from : undefined;
  }

  /** Index of the first entry that is kept. */
  #keptFrom(nowMs: number, commitIndex: number, isAnyAbsent: boolean): number {
    if (!isAnyAbsent && nowMs - this.#movedMs >= PERIOD_MS) {
      this.#from = this.#next;
      this.#next = commitIndex + 1;
      this.#movedMs = nowMs;
    }
    return this.#from;
  }
}
