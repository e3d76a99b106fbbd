// Each mutant removes one part of a rule of docs/rules.md, and names the test that must then fail. See README.md.

import { CONFIRMATION_MUTANTS } from './confirmation-mutants.js';
import { CONTENTION_MUTANTS } from './contention-mutants.js';
import { DIRECTED_SNAPSHOT_MUTANTS } from './directed-snapshot-mutants.js';
import { EMPTYING_MUTANTS } from './emptying-mutants.js';
import { ENCRYPTION_MUTANTS } from './encryption-mutants.js';
import { HEALTH_MUTANTS } from './health-mutants.js';
import { type DirectedMutant, directed, patch, raft, testsOf } from './mutant.js';
import { ONLY_GROUP_MUTANTS } from './only-group-mutants.js';
import { RANGE_DELETE_MUTANTS } from './range-delete-mutants.js';
import { DIRECTED_SCAN_MUTANTS } from './scan-mutants.js';
import { SHARED_LOCK_MUTANTS } from './shared-lock-mutants.js';
import { SPLIT_MUTANTS } from './split-mutants.js';
import { SUCCESSION_MUTANTS } from './succession-mutants.js';
import { DIRECTED_TOPOLOGY_MUTANTS } from './topology-mutants.js';
import { TWO_PHASE_COMMIT_MUTANTS } from './two-phase-commit-mutants.js';
import { TXN_VIEW_MUTANTS } from './txn-view-mutants.js';
import { UNDO_MUTANTS } from './undo-mutants.js';
import { WHOLE_TRANSACTION_MUTANTS } from './whole-transaction-mutants.js';

const leaseReads = testsOf('wiring/lease-reads.integration');
const raftLeases = testsOf('../../nori-raft/test/core/leases');
const abdication = testsOf('../../nori-raft/test/multi/leadership/abdication');
const timeouts = testsOf('../../nori-raft/test/multi/lease/timeout-mismatch');
const expiries = testsOf('core/expiry/expiry-events.integration');
const locks = testsOf('core/locks/lock-service.integration');
const peerCalls = testsOf('adapters/peer/peer-transport.integration');
const cuts = testsOf('core/backup/cut');

const LEASE_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'shared-lease-before-applied',
    leaseReads('a new leader serves no read'),
    'Scans and transactions use the lease of a leader that has not applied all committed entries.',
    raft('multi/lease/freshness', 'this.#quiescence.hasAppliedAll && latestMs', 'latestMs'),
  ),
  directed(
    'get-joins-a-running-barrier',
    leaseReads('never joins a barrier'),
    'A get shares a read barrier that began before it arrived.',
    patch('core/store/read-path', 'this.#beforeBarrier.delete(group);', ''),
    patch(
      'core/store/read-path',
      'await this.barrier(group, gets.length);',
      'await this.barrier(group).finally(() => this.#beforeBarrier.delete(group));',
    ),
  ),
  directed(
    'quiesced-follower-votes',
    raftLeases('a quiesced follower'),
    'The heartbeats of a quiesced group do not renew the promise not to vote.',
    raft('core/quiescence', 'r.guard.promise(r.nowMs, promiseMs);', ''),
  ),
  directed(
    'staleness-known-from-the-start',
    testsOf('../../nori-raft/test/multi/lease/stale-after-failure')('never heard from a leader'),
    'A replica without any contact counts as current at the start of its clock.',
    raft('multi/lease/freshness', 'this.#dueIndex === 0 || ', ''),
  ),
  directed(
    'abdication-keeps-the-lease',
    abdication('has no lease once it has abdicated'),
    'A leader sends timeout-now without stepping down.',
    raft('core/leader', 'r.becomeFollower(r.term, 0);\n  r.send(m);', 'r.send(m);'),
  ),
  directed(
    'quiesced-abdication-keeps-the-lease',
    abdication('has no lease once it has abdicated'),
    'A quiesced leader abdicates, while the quiescence table still has its lease.',
    raft('multi/group-driver', 'this.quiescence.wakeAndAdvance(this.#host.tick).abdicate(', 'this.#core.abdicate('),
  ),
  directed(
    'lease-despite-a-shorter-timeout',
    timeouts('ends the lease at once'),
    'A leader relies on the promises of a node with a shorter election timeout.',
    raft('core/raft-core', 'if (r.areLeasesSuspended) return 0;', ''),
  ),
  directed(
    'quiesced-lease-despite-a-shorter-timeout',
    timeouts('an idle group has no lease'),
    'The rounds of a quiesced leader grant a lease, although a follower has a shorter election timeout.',
    raft('core/quiescence', 'if (r.areLeasesSuspended) return false;', ''),
  ),
  directed(
    'lease-by-default',
    leaseReads('until its lease ends'),
    'A leader trusts its lease although the caller has not asked for that.',
    patch('core/store/read-path', "consistency === 'lease' || this.#log.isSoleVoter(group)", 'true'),
  ),
  directed(
    'scan-without-a-lease',
    leaseReads('until its lease ends'),
    'A leader serves a scan without its lease.',
    patch('core/scan/own-groups', 'needsNoBarrier(group)', 'store.leads(group)'),
  ),
  directed(
    'watch-without-a-lease',
    leaseReads('until its lease ends'),
    'A leader confirms the position of a watch without its lease.',
    patch('core/changes/replica-changes', 'await groups.reads.barrier(group);', ''),
  ),
  directed(
    'synced-despite-a-part',
    testsOf('wiring/busy-key.integration')('a watch is not synced while a part'),
    'A watch is synced although an acknowledged transaction has not written its key (rule 15).',
    patch('core/watch/change-reader', 'else if (barrier.hasUnresolvedParts)', 'else if (false)'),
  ),
];

const EXPIRY_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'compaction-by-the-applied-time',
    testsOf('core/store/durability-tracker')('by the durable time'),
    'Compaction drops keys that the replay of the log still needs.',
    patch(
      'core/store/durability-tracker',
      'this.#durableTimesMs.slice()',
      'this.#durableTimesMs.map((_, group) => this.#groups[group]?.horizonMs ?? 0)',
    ),
  ),
  directed(
    'horizon-not-restored',
    expiries('a late or repeated sweep'),
    'A restart forgets the horizon, so events are repeated.',
    patch('core/state-machine/group-state-machine', 'machine.#horizonMs = from.varint();', 'from.varint();'),
  ),
  directed(
    'expired-without-agreement',
    expiries('a get reports a key as expired'),
    'A leader expires a key by its own clock alone, so the key reappears under the next leader (rule 8).',
    patch(
      'core/store/read-path',
      "else if (consistency === 'stale_ok') sink.absent(tag);",
      'else if (tag >= 0) sink.absent(tag);',
    ),
  ),
  directed(
    'read-without-an-event',
    expiries('a read'),
    'A transaction reads a key as absent before the event of its expiry.',
    patch('core/state-machine/entry-expiries', 'of txn.reads)', 'of [])'),
  ),
  directed(
    'puts-ignore-due-keys',
    expiries('that overtakes the sweep'),
    'An entry of plain puts overwrites a due key without its event.',
    patch('core/expiry/due-keys', ' || this.#expiriesMs.size > 0) return false', ') return false'),
  ),
  directed(
    'puts-ignore-unloaded-keys',
    expiries('beyond the loaded due keys'),
    'An entry of plain puts trusts the due keys beyond the time that they cover.',
    patch('core/expiry/due-keys', 'if (timeMs > this.#coveredToMs || ', 'if ('),
  ),
  directed(
    'puts-raise-the-horizon',
    expiries('a put leaves the horizon'),
    "The horizon depends on a replica's due keys, so replicas diverge.",
    patch('core/state-machine/group-state-machine', '?? this.horizonMs;', '?? timeMs;'),
  ),
  directed(
    'late-sweep-lowers-the-horizon',
    expiries('a late or repeated sweep'),
    'A late sweep lowers the horizon, so events are repeated.',
    patch('core/state-machine/entry-expiries', 'Math.max(this.horizonMs, ', 'Math.max(0, '),
  ),
  directed(
    'sweep-keys-unbounded',
    expiries('after a burst of writes'),
    'A sweep has any number of keys.',
    patch('core/expiry/sweeper', 'SWEEP_KEYS_MAX = 1000', 'SWEEP_KEYS_MAX = Infinity'),
  ),
  directed(
    'sweeps-overlap',
    expiries('after a burst of writes'),
    'A leader starts a sweep while another is in flight.',
    patch('core/expiry/sweeper', ' || this.#isSweeping || this.#isClosed', ' || this.#isClosed'),
  ),
  directed(
    'sweep-passes-an-incomplete-index',
    expiries('an index that loses entries'),
    'An index is read beyond the time to which it is complete.',
    patch('adapters/storage/lsm-expiry-index', 'startOf(this.completeToMs(group) + 1)', 'startOf(Infinity)'),
  ),
  directed(
    'build-misses-later-writes',
    expiries('does not miss the writes after its start'),
    'An incomplete index takes no entries during its build.',
    patch('adapters/storage/lsm-expiry-index', ' || index.builds > 0', ''),
  ),
  directed(
    'index-damaged-during-its-build',
    expiries('an index that loses entries'),
    'An index counts as complete although it lost entries during its build.',
    patch('adapters/storage/lsm-expiry-index', ' && index.revision === revision', ''),
  ),
  directed(
    'synced-without-a-confirmed-time',
    expiries('no confirmed time'),
    'A leader without a confirmed time reports its sweeps as timely.',
    patch('core/expiry/expiries', 'this.#context.clocks.cluster.isConfirmed()', 'true'),
  ),
];

const LOCK_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'put-counts-as-a-release',
    locks('is no release'),
    'A put of a lock uses up the poll of its first waiter.',
    patch('core/locks/lock-service', "if (kind === 'delete') this", 'this'),
  ),
  directed(
    'claim-trusts-the-queue',
    locks('no second holder'),
    'A claim does not check the key, so an outdated queue creates a second holder.',
    patch(
      'core/locks/lock-key',
      'txn === request.txn ? request :',
      'txn === request.txn ? { ...request, txn: { ...txn, checks: [] } } :',
    ),
  ),
  directed(
    'renewal-unchecked',
    locks('a former holder'),
    "A former holder's poll renews the next holder's key, and gets its token.",
    patch('core/locks/lock-key', "checks: [{ kind: 'version', key, version }]", 'checks: []'),
  ),
  directed(
    'holder-by-any-token',
    locks('a former holder'),
    'The leader takes a former holder for the present one.',
    patch('core/locks/lock-key', 'holder?.token.term === term && holder.token.index === index', 'holder'),
  ),
  directed(
    'renewal-without-identity',
    locks('has renewed the lock'),
    'The result of a renewal is not stored under the sequence of its poll.',
    patch('core/locks/lock-key', '{ txn, identity, deadlineMs', '{ txn, deadlineMs'),
  ),
  directed(
    'release-unchecked',
    locks('a former holder'),
    "A former holder that leaves deletes the next holder's key.",
    patch('core/locks/lock-key', '{ checks, reads: []', '{ checks: [], reads: []'),
  ),
  directed(
    'any-waiter-releases',
    locks('does not release the holder'),
    "A waiter that leaves deletes the holder's key.",
    patch('core/locks/lock-key', 'holder?.id !== id', 'holder === undefined'),
  ),
  directed(
    'disconnect-releases-a-claim',
    locks('a claim in flight'),
    'The leader releases a lock whose waiter lost its connection while the claim was in flight.',
    patch('core/locks/lock-queue', 'waiter.hasLeft ||= isFinal', 'waiter.hasLeft = true'),
  ),
  directed(
    'claim-outlives-its-waiter',
    locks('a claim in flight'),
    'A waiter that leaves while its claim is in flight keeps the lock.',
    patch('core/locks/lock-queue', 'if (waiter.hasLeft) this.key.releaseFor(waiter.id);', ''),
  ),
  directed(
    'poll-ignores-the-key',
    locks('a put has shortened'),
    'A poll does not update what the queue knows of the key.',
    patch('core/locks/lock-queue', 'this.#usedMs = nowMs;\n    this.#state = state;', 'this.#usedMs = nowMs;'),
  ),
  directed(
    'handover-without-grace',
    locks('hands no released lock'),
    'A new leader hands a released lock over before earlier waiters have returned.',
    patch('core/locks/lock-queue', 'undefined || this.key.leadership.graceMs > 0', 'undefined'),
  ),
  directed(
    'forwarder-releases',
    locks('a claim in flight'),
    'A forwarding node reports a lost connection as a final leave.',
    patch('core/forwarding/forwarded-polls', 'mayReturn: true', 'mayReturn: false'),
  ),
];

const CUT_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'cut-uncommitted',
    cuts('its last entry is not committed'),
    'A leader confirms a position that is not committed.',
    patch('core/cut/cut-participant', 'current.filter((end) => this.#isApplied(end))', 'current'),
  ),
  directed(
    'cut-delays-a-shutdown',
    cuts('ends the wait for a commit'),
    'A node that shuts down goes on waiting for the commit of a cut.',
    patch('core/cut/cut-participant', '!this.#isClosed && ', ''),
  ),
  directed(
    'cut-of-groups-not-led',
    cuts('only with the groups that it leads'),
    'A node takes part in a cut with the groups of other leaders.',
    patch('core/cut/cut-participant', 'if (this.#log.mayLead(groupIdAt(at))) ', ''),
  ),
  directed(
    'cut-of-a-replaced-entry',
    cuts('its successor has replaced'),
    'A leader confirms a position at which a later leader has committed another entry.',
    patch('core/cut/cut-participant', 'applied?.term === term && ', ''),
  ),
  directed(
    'cut-without-a-response',
    cuts('never gets its resume'),
    'A cut counts although a leader has not responded to its last step.',
    patch('core/cut/cut-coordinator', "throw new NodeError('UNAVAILABLE', message, { cause });", 'return ends;'),
  ),
  directed(
    'cut-dated-without-a-confirmed-time',
    cuts('from within its pauses'),
    'A cut is dated by a clock that has become unconfirmed during the attempt.',
    patch('core/cut/cut-coordinator', ' && time.isConfirmed()', ''),
  ),
  directed(
    'cut-dated-late',
    cuts('from within its pauses'),
    'A cut is dated after its pauses have ended.',
    patch('core/cut/cut-coordinator', 'return { timeMs, positions: new', 'return { timeMs: time.now(), positions: new'),
  ),
  directed(
    'cut-prefers-a-deposed-leader',
    cuts('the highest term'),
    'The report of a deposed leader replaces that of its successor.',
    patch('core/cut/cut-reports', ' && end.term > knownTerm', ''),
  ),
  directed(
    'cut-with-an-earlier-level',
    cuts('the meta group reached'),
    'A backup has the feature level from before its cut, which may be too low for its entries.',
    patch('core/cut/cut-coordinator', '!(await users.refresh())', 'false'),
  ),
];

const PLACEMENT_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'learner-promoted-while-behind',
    testsOf('core/placement/placement-reconciler')('only once it has caught up'),
    'A learner replaces a voter before it has the data.',
    patch(
      'core/placement/placement-reconciler',
      '!newLearners.every(({ replicaId }) => control.isCaughtUp(replicaId))',
      'false',
    ),
  ),
  directed(
    'later-replica-starts-the-group',
    testsOf('core/cluster/meta-placement')('only an initial one may start'),
    'A replica that was added later starts its group again.',
    patch('core/cluster/meta-placement', 'descriptor.initialReplicas.includes(own.replicaId)', 'true'),
  ),
];

const WATCH_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'last-initial-page-dropped',
    testsOf('core/watch/initial-state')('without its last page'),
    'A watch that wakes while the last page of its initial state arrives goes on without that page.',
    patch('core/watch/initial-state', 'if (this.#isReading) return false;', ''),
  ),
];

const PEER_CALL_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'response-to-earlier-process',
    peerCalls('response to the previous process'),
    'A restarted node takes responses to the calls of its previous process for responses to its own.',
    patch('adapters/peer/peer-transport', 'Math.floor(options.random() * FIRST_CALL_IDS);', '0;'),
  ),
  directed(
    'response-to-later-process',
    peerCalls('does not respond to the next process'),
    'A node sends the response to a call to the next process of its caller.',
    patch('adapters/peer/peer-transport', '= watchCaller(peer, requestLane);', '= () => true;'),
  ),
];

export const DIRECTED_MUTANTS: readonly DirectedMutant[] = [
  ...WATCH_MUTANTS,
  ...PEER_CALL_MUTANTS,
  ...LEASE_MUTANTS,
  ...CONFIRMATION_MUTANTS,
  ...EXPIRY_MUTANTS,
  ...LOCK_MUTANTS,
  ...CUT_MUTANTS,
  ...PLACEMENT_MUTANTS,
  ...DIRECTED_TOPOLOGY_MUTANTS,
  ...ENCRYPTION_MUTANTS,
  ...HEALTH_MUTANTS,
  ...DIRECTED_SCAN_MUTANTS,
  ...DIRECTED_SNAPSHOT_MUTANTS,
  ...RANGE_DELETE_MUTANTS,
  ...TWO_PHASE_COMMIT_MUTANTS,
  ...TXN_VIEW_MUTANTS,
  ...CONTENTION_MUTANTS,
  ...SHARED_LOCK_MUTANTS,
  ...ONLY_GROUP_MUTANTS,
  ...SPLIT_MUTANTS,
  ...SUCCESSION_MUTANTS,
  ...EMPTYING_MUTANTS,
  ...UNDO_MUTANTS,
  ...WHOLE_TRANSACTION_MUTANTS,
];
