// Known bugs, put back into the source text of the simulation's bundle. The simulation must find each one.
import { AGEING_MUTANTS } from './ageing-mutants.js';
import { CROSS_GROUP_MUTANTS } from './cross-group-mutants.js';
import { CUT_MUTANTS } from './cut-mutants.js';
import { SMALL_DISK_MUTANTS } from './emptying-mutants.js';
import { EXPIRY_MUTANTS } from './expiry-mutants.js';
import { IMPAIRMENT_MUTANTS } from './impairment-mutants.js';
import { LEASE_MUTANTS } from './lease-mutants.js';
import { mutant, patch, raft, type WorldMutant } from './mutant.js';
import { SCAN_MUTANTS } from './scan-mutants.js';
import { SELF_REPAIR_MUTANTS } from './self-repair-mutants.js';
import { TOPOLOGY_MUTANTS } from './topology-mutants.js';
import { TRANSACTION_MUTANTS } from './transaction-mutants.js';
import { WORKER_MUTANTS } from './worker-mutants.js';

export const WORLD_MUTANTS: readonly WorldMutant[] = [
  mutant(
    'expired-value-counts',
    'expiryPolls',
    'A condition is evaluated against an expired value (rule 8).',
    patch(
      'core/state-machine/group-state-machine',
      'current = live(storage.get(group, operation.key), timeMs);',
      'current = live(storage.get(group, operation.key), 0);',
    ),
  ),
  mutant(
    'late-copy',
    'retries,groupPerShard',
    'A first attempt that arrives after its retry is applied again once its client has been evicted (rule 9).',
    patch(
      'domain/dedup/dedup-table',
      'return this.#evicted === undefined ? 0 : this.#evicted.greatestOf(clientId);',
      'return clientId.length * 0;',
    ),
  ),
  mutant(
    'below-the-floor',
    'retries,groupPerShard',
    'A duplicate below the floor of its client is applied again (rule 9).',
    patch('domain/dedup/dedup-table', "if (sequence < client.floor) return 'below_floor';", ''),
  ),
  mutant(
    'mark-ahead-of-its-tables',
    'crashes',
    'An applied state collected while an entry is being stored already includes that entry (rule 2).',
    patch(
      'core/state-machine/group-state-machine',
      'storage.commit();',
      'this.term = entry.term; this.index = entry.index; this.timeMs = timeMs; this.dirty = true; storage.commit();',
    ),
  ),
  mutant(
    'snapshot-without-outcomes',
    'membership',
    'A replica restored from a snapshot has an empty deduplication table (rule 9).',
    patch(
      'core/store/replica-snapshots',
      'const machine = GroupStateMachine.fromAppliedState(group, appliedState, stored);\n        replicas.installing',
      'const whole = GroupStateMachine.fromAppliedState(group, appliedState, stored); ' +
        'const machine = new GroupStateMachine(group, replicas.dedupLimits); ' +
        'machine.timeMs = whole.timeMs; ' +
        'machine.moveTo(whole.term, whole.index, whole.config!);\n        replicas.installing',
    ),
  ),
  mutant(
    'log-applied-again',
    'crashes',
    'After a restart a replica replays its whole log onto newer tables (rule 2).',
    patch('core/store/store', 'return this.#replicas.get(group);', 'return this.#replicas.get(-1 - group);'),
  ),
  mutant(
    'marks-without-outcomes',
    'crashes',
    'After a restart a group has lost the outcomes of its flushed writes (rule 9).',
    patch(
      'core/state-machine/group-state-machine',
      'if (hasRuns) machine.#dedup = DedupTable.decode(from, true, limits);',
      'if (hasRuns) return machine;',
    ),
    patch(
      'core/state-machine/group-state-machine',
      'else machine.#dedup = DedupTable.decode(from, format >= FORMAT_WITH_EVICTED);',
      '',
    ),
  ),
  mutant(
    'lease-kept-in-a-pause',
    'failovers: readsAtDeposedLeader',
    'A leader that was paused serves reads under its old lease (rule 1).',
    raft(
      'multi/lease/lease-clock',
      'return expiresAtMs === Number.POSITIVE_INFINITY || this.leaseLatestMs() < expiresAtMs;',
      'return expiresAtMs > 0;',
    ),
  ),
  mutant(
    'read-without-a-barrier',
    'failovers: readsAtDeposedLeader',
    'A linearizable read does not confirm that its node still leads.',
    patch('core/store/read-path', 'await this.#log.readBarrier(group, reads);', ''),
  ),
  mutant(
    'log-cut-too-early',
    'crashes',
    'The log is truncated past entries that are not flushed yet (rule 2).',
    patch(
      'core/store/durability-tracker',
      'const index = this.#durableIndexes[group]!;',
      'const index = this.#groups[group]?.index ?? 0;',
    ),
  ),
  mutant(
    'one-seal-for-all',
    'crashes',
    'When one memtable is durable, newer ones count as durable too (rule 2).',
    patch('core/store/durability-tracker', 'if (number > seal) continue;', ''),
  ),
  mutant(
    'unknown-said-to-have-failed',
    'failovers: quorumLost',
    'A write with an unknown outcome is reported as not applied.',
    patch('adapters/raft/raft-errors', "'COMMIT_TIMEOUT',", "'UNAVAILABLE',"),
  ),
  mutant(
    'one-key-twice-in-an-entry',
    'coldReads,oneGroup: coldKeysContended',
    'Two writes of one key share an entry, and each is decided without the other (rule 7).',
    patch('core/proposals/entry-packer', 'intersects(writes, written) || ', ''),
  ),
  mutant(
    'time-goes-back',
    'expiryPolls: allClocksJump',
    'The time of a group goes back under a new leader whose clock is behind (rule 8).',
    patch(
      'core/state-machine/group-state-machine',
      'const timeMs = Math.max(entryTimeMs, this.timeMs);',
      'const timeMs = entryTimeMs;',
    ),
    patch('core/state-machine/group-clocks', 'if (timeMs <= leastMs) return;', 'if (timeMs >= 0) return;'),
    patch(
      'core/state-machine/group-clocks',
      'return leastMs <= nowMs ? nowMs :',
      'return leastMs < Infinity ? nowMs :',
    ),
  ),
  mutant(
    'stale-prefetch',
    'coldReads: coldKeysContended slowReads',
    'A condition is evaluated against a prefetched version that an earlier entry has replaced (rule 2).',
    patch('core/store/apply-prefetcher', 'this.#versions.delete(keyText(key));', ''),
  ),
  mutant(
    'get-joins-an-earlier-read',
    'coldReads: coldKeysContended',
    'A get shares a disk read of its key that is in flight, and so misses the writes since that read started (rule 1).',
    patch(
      'core/store/read-path',
      'return this.#waiting.hasFreeSlot ? this.#storage.read(group, key) :',
      'const reads = (this.shared ??= new Map()); const name = String(key); ' +
        'const read = reads.get(name) ?? this.#storage.read(group, key); ' +
        'if (read instanceof Promise) { reads.set(name, read); const done = () => reads.delete(name); ' +
        'read.then(done, done); } return this.#waiting.hasFreeSlot ? read :',
    ),
  ),
  mutant(
    'clock-trusted-at-boot',
    'wrongClocks,expiryPolls',
    'A node uses its own clock, whatever the others say (rule 8).',
    patch('core/time/cluster-clock', 'this.#trustsOwnClock = options.maxSkewMs === 0;', 'this.#trustsOwnClock = true;'),
  ),
  mutant(
    'jump-used-before-next-round',
    'wrongClocks,expiryPolls',
    'A clock that has jumped is used until the next comparison with the other nodes (rule 8).',
    patch(
      'core/time/cluster-clock',
      'if (this.#isNear(wallMs, heldMs)) return wallMs;',
      'if (this.#isNear(this.#checkedMs, this.#heldMs)) return wallMs;',
    ),
  ),
  mutant(
    'stamped-without-confirmed-time',
    'wrongClocks: bootedWithoutAgreement',
    'A write with a TTL is stamped before the time is confirmed (rule 8).',
    patch(
      'core/proposals/proposal-queue',
      '!this.#clocks.cluster.isConfirmed() && !this.#proceedWithoutTime()',
      'false',
    ),
  ),
  mutant(
    'skewed-node-leads',
    'wrongClocks',
    'A node with a wrong clock keeps its leaderships.',
    patch('wiring/node-context', "setLeaderEligible(status.state !== 'skewed')", 'setLeaderEligible(true)'),
  ),
  mutant(
    'ready-while-behind',
    'slowFollowers: overloaded',
    'A node that has been ready once stays ready, however far it falls behind.',
    patch('adapters/raft/catch-up-monitor', 'stalenessMs > FAR_BEHIND_MS', 'false'),
  ),
  mutant(
    'ready-too-early',
    'slowFollowers: returning',
    'A node is ready at any finite staleness.',
    patch('adapters/raft/catch-up-monitor', 'stalenessMs < FRESH_MS', 'stalenessMs < Infinity'),
  ),
  mutant(
    'no-pacing',
    'slowFollowers: returning',
    'Leaders do not slow writes for a node that is catching up (rule 13).',
    patch('adapters/raft/write-pacer', 'if (this.#pacedGroups.size === 0) return bytes;', 'return bytes;'),
  ),
  mutant(
    'paced-for-a-dead-node',
    'slowFollowers: returning',
    'Leaders slow writes for a node that acknowledges nothing.',
    patch('adapters/raft/catch-up-rate-controller', 'this.#isFarBehind && acknowledgedBytes > 0', 'this.#isFarBehind'),
  ),
  mutant(
    'probes-carry-entries',
    'slowFollowers: overloaded',
    'Each heartbeat response makes the leader send the same entries again while it probes.',
    raft('core/replicate', "const isEmptyProbe = pr.state === 'probe' &&", 'const isEmptyProbe = false &&'),
    raft('core/replicate', 'payloadBytes(entries) > PROBE_BYTES_MAX', 'false'),
  ),
  mutant(
    'follower-pins-the-log',
    'slowFollowers: overloaded',
    'The log keeps all that a slow follower lacks, beyond its size limits.',
    raft(
      'multi/group-driver',
      'compact(this.groupId, stored, ',
      'compact(this.groupId, Math.max(first - 1, Math.min(stored, this.#core.lowestMatch)), ',
    ),
  ),
  mutant(
    'no-peer-window',
    'slowFollowers: overloaded',
    'The groups of a leader together send more to one peer than its queue holds.',
    raft(
      'multi/flow-control/followers',
      "this.#host.windows.admit(node, this, follower.id, isCatchUp) ? 'send' : 'wait'",
      "'send'",
    ),
  ),
  mutant(
    'log-cut-behind-snapshot',
    'slowFollowers: rebuilt',
    'The log is truncated behind a snapshot that the follower is still installing.',
    raft(
      'multi/log/log-retention',
      '|| follower.next < first)',
      "|| follower.next < first || follower.state === 'probe')",
    ),
  ),
  mutant(
    'log-limit-during-snapshot',
    'largeCopies: moved',
    'The ordinary limit of the log also applies during a snapshot.',
    raft('wal-storage/group-memory', ', this.reservedFrom - 1)', ')'),
  ),
  mutant(
    'no-pacing-for-a-snapshot',
    'largeCopies: movedOnSmallDisk gather',
    'Writes are not slowed when the log outgrows the disk during a snapshot.',
    patch('adapters/raft/write-flow-control', 'if (Number.isFinite(limit))', 'if (false)'),
  ),
  mutant(
    'only-the-sender-paces',
    'largeCopies: movedOnSmallDisk spread',
    "The other leaders keep filling the log of a snapshot's sender.",
    patch('adapters/raft/write-flow-control', 'this.onWriteLimit(limit);', ''),
  ),
  mutant(
    'write-limit-never-ends',
    'largeCopies: movedOnSmallDisk spread',
    'A leader keeps to a write limit that its peer no longer requests.',
    patch('adapters/raft/catch-up-rate-controller', 'nowMs + REQUEST_MS', 'Infinity'),
  ),
  mutant(
    'pacing-counts-only-voters',
    'largeCopies: slowLearner',
    'Writes are not slowed for a learner that falls further behind.',
    raft('multi/flow-control/followers', ' || this.copies.needsPacing(id)', ''),
  ),
  mutant(
    'skewed-node-campaigns',
    'wrongClocks',
    'A node with a wrong clock campaigns although another voter could lead.',
    raft('core/election', 'candidacy === undefined || r.isSoleVoter', 'candidacy === undefined || r.id > 0'),
    raft('core/election', 'candidacy?.declinesTransfers === true', 'candidacy !== undefined && stated < 0'),
  ),
  mutant(
    'user-change-applied-again',
    'users',
    'A late copy of a change of users is applied again, which brings back a dropped token or a removed user (rule 14).',
    patch(
      'domain/users/user-table',
      'if (expectedRevision !== this.revision) return',
      'if (expectedRevision !== this.revision && !this.#recentChanges.includes(changeId)) return',
    ),
  ),
  mutant(
    'users-confirmed-before-saved',
    'users: slowDisk',
    'A node confirms a revision of the users that a crash can still undo (rule 14).',
    patch('core/users/user-replica', '=> meta.savedUsersRevision;', '=> meta.users.revision;'),
  ),
  mutant(
    'users-refreshed-without-a-barrier',
    'users',
    'A refresh of the users succeeds on a node that is behind (rule 14).',
    patch('core/users/user-replica', 'await log.readBarrier(META_GROUP);', ''),
  ),
  mutant(
    'cut-without-a-pause',
    'backups',
    'The leaders keep proposing during a cut, so its positions are from different instants (rule 19).',
    patch('core/cut/cut-participant', 'resume: this.#store.writes.pause()', 'resume: () => {}'),
    patch('core/cut/cut-participant', ' && end.index === index', ''),
  ),
  mutant(
    'cut-after-an-expired-pause',
    'backups: spread linksStutter',
    'A leader confirms a cut although its pause has expired and its log has grown (rule 19).',
    patch('core/cut/cut-participant', ' && end.index === index', ''),
  ),
  mutant(
    'cut-by-a-deposed-leader',
    'backups,oneGroup: cutsAtDeposedLeader',
    'A leader confirms a cut without a lease or a quorum in its term (rule 19).',
    patch('core/cut/cut-participant', 'if (!needsNoBarrier(end.group)) await this.#log.readBarrier(end.group);', ''),
  ),
  mutant(
    'restored-in-an-old-term',
    'backups',
    'A restore keeps the terms of the cut, so versions that were issued after the cut can recur.',
    patch('backup/restore/restore', 'machine.term = term;', 'machine.term = Math.max(machine.term, 1);'),
    patch('backup/restore/restore', 'Math.max(plan.term, Math.floor(clock.now() / 1000))', '1'),
  ),
  mutant(
    'plan-repeats-its-terms',
    'restored',
    'Every run of a restore plan starts in the same term, so a second run repeats versions (rule 4).',
    patch('backup/restore/restore', 'Math.max(plan.term, Math.floor(clock.now() / 1000))', 'plan.term'),
  ),
  mutant(
    'second-copy-votes',
    'restored',
    'A member that was restored twice votes before the peers that know its first log can refuse it (rule 4).',
    patch('wiring/peer-network', '|| state().awaitsFirstStart(nodeId)', ''),
  ),
  mutant(
    'recovered-without-the-tail',
    'recovery',
    'A recovery omits the entries that a survivor has not applied, although a lost leader has acknowledged them.',
    patch(
      'core/backup/replica-reservations',
      '        last,\n',
      'last: applied === undefined ? last : { term: applied.term, index: applied.index },',
    ),
  ),
  ...SCAN_MUTANTS,
  ...SELF_REPAIR_MUTANTS,
  ...SMALL_DISK_MUTANTS,
  ...TRANSACTION_MUTANTS,
  ...EXPIRY_MUTANTS,
  ...IMPAIRMENT_MUTANTS,
  ...LEASE_MUTANTS,
  ...WORKER_MUTANTS,
  ...TOPOLOGY_MUTANTS,
  ...CROSS_GROUP_MUTANTS,
  ...CUT_MUTANTS,
  ...AGEING_MUTANTS,
];
