// Removals of the parts of rule 18 that cross-group-mutants.ts does not cover. See directed-mutants.ts.
import { type DirectedMutant, directed, patch, testsOf } from './mutant.js';

const failover = testsOf('wiring/txn-failover.integration');
const oneStore = testsOf('core/txn/cross-group.integration');
const wide = testsOf('wiring/wide-txns.integration');
const shared = testsOf('core/txn/shared-resolve-calls');
const counters = testsOf('wiring/busy-counters.integration');
const formats = testsOf('domain/txn/formats');
const restore = testsOf('backup/restore/prepared-txns');

export const TWO_PHASE_COMMIT_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'prepare-ignores-an-outcome',
    counters('gets the original result'),
    'A retry with another home is applied again.',
    patch('core/txn/participant', "if (typeof finding === 'object') return 'decided';", ''),
  ),
  directed(
    'prepare-ignores-the-floor',
    counters('is refused below the floor'),
    'A delayed copy with another home is applied after its outcome was dropped.',
    patch('core/txn/participant', " || finding === 'below_floor'", ''),
  ),
  directed(
    'prepare-ignores-an-eviction',
    counters('may have evicted the result'),
    'A retry with another home is applied although the first may have evicted its outcome.',
    patch('core/txn/participant', "finding === 'unknown' || ", ''),
  ),
  directed(
    'prepare-ignores-a-running-attempt',
    counters('while that attempt still runs'),
    'Two attempts of one request commit in different homes.',
    patch('core/txn/participant', 'requests.has(group, identity) ?', 'false ?'),
  ),
  directed(
    'rejection-beside-another-home',
    counters('the commit itself has broken'),
    'The retry of a committed callback is rejected without a prepare, so its function runs again.',
    patch('core/txn/coordinator', 'otherHomes.length === 0 ? inView.failure : undefined', 'inView.failure'),
  ),
  directed(
    'decision-waits-below-its-locks',
    counters('gives way to one that waits'),
    'Attempts with different homes deadlock.',
    patch('core/txn/coordinator', 'for (const { attempt } of inquiries) this.#yield(attempt);', ''),
  ),
  directed(
    'decision-proposed-after-yielding',
    counters('gives way to one that waits'),
    'A decision that has given up waiting commits after its attempt was aborted.',
    patch('core/txn/coordinator', '!hasFailed && !hasYielded,', '!hasFailed,'),
  ),
  directed(
    'counter-home-beside-an-old-node',
    counters('below level 16'),
    'A counter is a home while a participant may ignore the idempotency key.',
    patch('core/forwarding/request-forwarder', ' && featureLevel() >= COUNTER_HOMES_LEVEL', ''),
  ),
  directed(
    'unreadable-prepare-throws',
    testsOf('core/store/unreadable')('an unreadable key fails'),
    'A prepare that meets an unreadable key stops a sole replica.',
    patch('core/state-machine/entry-steps', 'if (outcome instanceof NodeError) return outcome;', ''),
  ),
  directed(
    'inquiry-without-a-barrier',
    failover('reports an acknowledged commit'),
    'A new leader responds with abort before it has applied an acknowledged decision.',
    patch('core/txn/coordinator', 'await store.reads.barrier(home);', ''),
  ),
  directed(
    'deposed-coordinator-aborts',
    failover('a deposed coordinator'),
    'A deposed coordinator aborts a decision that the next leader commits.',
    patch('core/txn/coordinator', 'asked.clear();', '{}'),
  ),
  directed(
    'commit-of-a-deposed-home',
    failover('its coordinator is cut off'),
    'A commit without writes succeeds without a read barrier of its home.',
    patch('core/txn/coordinator', 'await reads.barrier(id.home);', ';'),
  ),
  directed(
    'read-outlasts-its-term',
    failover('lost and regained the home'),
    'A commit without writes succeeds after a later leader has released its locks.',
    patch('core/txn/coordinator', 'if (!this.#isInTerm(id)) throw leaderChanged(id.home);\n    return', 'return'),
  ),
  directed(
    'failed-decision-proposed-again',
    oneStore('has failed while it waited'),
    'A decision that has failed and met a lock commits after its attempt was aborted.',
    patch('core/txn/coordinator', 'hasFailed = true;', ''),
  ),
  directed(
    'concluded-before-decided',
    oneStore('stays running until'),
    'An attempt ends with the error of its decision, which is still in the log.',
    patch('core/txn/coordinator', 'this.#untilDecided(id).then', 'Promise.resolve().then'),
  ),
  directed(
    'failed-barrier-ends-the-attempt',
    failover('can log no further entry'),
    'An attempt ends although the entry behind its decision has failed too.',
    patch('core/txn/coordinator', 'if (error === undefined) return;', 'return;'),
  ),
  directed(
    'stopping-coordinator-aborts',
    failover('shuts down'),
    'A coordinator that shuts down aborts a decision that is still in the log.',
    patch('core/txn/coordinator', 'else if (store.isStopped) return;', ''),
  ),
  directed(
    'running-attempt-aborted',
    failover('a slow attempt'),
    'The home responds with abort for a running attempt.',
    patch('core/txn/coordinator', "? 'running' : 'abort'", "? 'abort' : 'abort'"),
  ),
  directed(
    'inquiry-ignores-the-record',
    failover('reports an acknowledged commit'),
    'The home responds with abort although it has the commit record.',
    patch('core/txn/coordinator', "if (table.hasCommitted(attempt, group, index)) return 'commit';", ''),
  ),
  directed(
    'inquiry-outlasts-its-term',
    failover('deposed during its read barrier'),
    'A home that was deposed during its read barrier aborts the attempts of a later term.',
    patch('core/txn/coordinator', ' || store.log.leaderTerm(home) !== term', ''),
  ),
  directed(
    'waits-in-any-order',
    oneStore('keys of higher groups'),
    'An attempt waits for the locks of all its participants at once, which can deadlock.',
    patch(
      'core/txn/coordinator',
      'this.#prepare(attempt, part, { mayWait: false })',
      'this.#prepare(attempt, part, { mayWait: true })',
    ),
  ),
  directed(
    'waits-below-its-locks',
    oneStore('release all groups above it'),
    'An attempt keeps the locks of higher groups while it waits, which can deadlock.',
    patch('core/txn/coordinator', 'this.#releaseAbove(attempt, votes, waitAt), ', ''),
  ),
  directed(
    'release-of-any-prepare',
    oneStore('a copy of its release'),
    'A delayed release aborts a later part of its attempt, which then commits without it.',
    patch('core/txn/resolver', '{ attempt, index, commits: false }', '{ attempt, index: 0, commits: false }'),
  ),
  directed(
    'parallel-rounds-unbounded',
    wide('always finds its next key locked'),
    'The prepares of an attempt grow with the square of its groups.',
    patch('core/txn/coordinator', 'round >= PARALLEL_ROUNDS_MAX', 'false'),
  ),
  directed(
    'restarts-at-every-lock',
    wide('always finds its next key locked'),
    'An attempt gives up all its locks when a higher group is busy, so it can starve.',
    patch('core/txn/coordinator', 'waitAt >= firstAt;', 'round === 0;'),
  ),
  directed(
    'prepares-not-aborted',
    oneStore('keys of higher groups'),
    'A rejected or duplicate attempt leaves its locks to the inquiries.',
    patch('core/txn/coordinator', 'this.#deps.resolver.abort(group, id);', '{}'),
  ),
  directed(
    'locks-not-inquired',
    oneStore('its home has no decision'),
    'A participant never asks about its locks.',
    patch('core/txn/cross-group-txns', 'this.#participant.inquire(group);', ''),
  ),
  directed(
    'records-not-taken-up',
    oneStore('a restart finishes'),
    'No leader repeats the resolves of a commit record, or forgets it.',
    patch('core/txn/cross-group-txns', 'this.#resolver.run(group);', ''),
  ),
  directed(
    'lock-expires',
    failover('outlast lost calls'),
    'A participant aborts a part whose home does not respond.',
    patch(
      'core/txn/participant',
      '} catch {',
      '} catch { this.resolve(group, inquiries.map((each) => ({ ...each, commits: false }))).catch(() => {});',
    ),
  ),
  directed(
    'resolve-without-the-log',
    failover('confirms a resolve only after'),
    'A leader confirms the resolve of a prepare that it has not applied yet.',
    patch('core/txn/participant', 'if (part === undefined) propose();', 'if (part === undefined) resolve();'),
  ),
  directed(
    'forgotten-after-a-failed-resolve',
    failover('outlast lost calls'),
    'A commit record is forgotten although its resolve has failed.',
    patch('core/txn/resolver', 'this.#states.delete(record);', "this.#states.set(record, 'resolved');"),
  ),
  directed(
    'rejected-part-not-locked',
    oneStore('write, check or read it'),
    'A rejected part locks no key.',
    patch(
      'core/state-machine/entry-steps',
      'this.#prepared.push(part);',
      'if (outcome.verdict.ok) this.#prepared.push(part);',
    ),
  ),
  directed(
    'only-writes-locked',
    oneStore('later lockers until that write'),
    'A part does not lock the keys that it checks or reads.',
    patch('core/state-machine/entry-steps', 'keys: keysOf(txn)', 'keys: keysOf({ ...txn, checks: [], reads: [] })'),
  ),
  directed(
    'home-ignores-the-votes',
    oneStore('a retry gets the original result'),
    'The home writes its keys although a participant has rejected its part.',
    patch('core/state-machine/entry-steps', 'own: whole }', 'own }'),
  ),
  directed(
    'aborted-part-applied',
    oneStore('its home has no decision'),
    'An abort applies the writes of its part.',
    patch('core/state-machine/entry-steps', 'if (!commits) continue;', ''),
  ),
  directed(
    'resolve-of-another-prepare',
    formats('the prepare that it names'),
    'A commit applies to any prepare of its attempt.',
    patch('core/state-machine/entry-steps', 'index === part.index ||', 'true ||'),
  ),
  directed(
    'parts-unbounded',
    oneStore('beyond its bound'),
    'A group accepts any amount of prepared parts.',
    patch('core/state-machine/entry-steps', 'this.#partBytes + bytes > this.#bytesMax', 'false'),
  ),
  directed(
    'records-unbounded',
    formats('beyond its bound'),
    'A group accepts any amount of commit records.',
    patch('core/state-machine/entry-steps', 'this.#recordBytes + recordBytes(record) > this.#bytesMax', 'false'),
  ),
  directed(
    'unlocked-key-without-event',
    formats('the golden entries'),
    'A key that has expired under a lock gets no event at its resolve.',
    patch('core/state-machine/entry-steps', 'if (!written.has(key)) yield key;', '{}'),
  ),
  directed(
    'written-key-expires',
    oneStore('outlives its expiry'),
    'A resolve reports the expiry of a key that it writes.',
    patch('core/state-machine/entry-steps', 'if (commits && writes.length === keys.length) continue;', ''),
    patch('core/state-machine/entry-steps', 'if (!written.has(key)) yield', 'yield'),
  ),
  directed(
    'record-names-any-prepare',
    formats('the golden entries'),
    'A commit record counts for a duplicate of its prepare.',
    patch('domain/txn/txn-table', ' && prepare.index === index', ''),
  ),
  directed(
    'decision-not-deduplicated',
    oneStore('a retry gets the original result'),
    'The decision of a concurrent retry is applied again.',
    patch(
      'core/state-machine/group-state-machine',
      "identity === undefined ? 'new'",
      "identity === undefined || step ? 'new'",
    ),
  ),
  directed(
    'txn-write-ignores-locks',
    oneStore('write, check or read it'),
    'A transaction writes a locked key.',
    patch('core/state-machine/group-state-machine', 'txn.writes.some(hasLockedKey) || ', ''),
  ),
  directed(
    'txn-check-ignores-locks',
    oneStore('write, check or read it'),
    'A transaction with writes checks a locked key.',
    patch('core/state-machine/group-state-machine', 'txn.checks.some(hasLockedKey) || ', ''),
  ),
  directed(
    'logged-read-ignores-locks',
    oneStore('write, check or read it'),
    'A transaction with writes reads a locked key.',
    patch('core/state-machine/group-state-machine', ' || txn.reads.some((key) => table.isLocked(key))', ''),
  ),
  directed(
    'horizon-passes-a-prepare',
    oneStore('ended before its resolve'),
    'A sweep raises the horizon beyond the time of a prepared part.',
    patch('core/state-machine/group-state-machine', 'this.txns.oldest?.timeMs ?? this.timeMs', 'this.timeMs'),
  ),
  directed(
    'parts-lost-in-a-restart',
    oneStore('a restart finishes'),
    'A replica loads its applied state without parts and records.',
    patch(
      'core/state-machine/group-state-machine',
      'machine.txns = TxnTable.decode(from, format === FORMAT_WITH_SHARED_LOCKS, logsCopies);',
      '{}',
    ),
  ),
  directed(
    'parts-not-compared',
    formats('the consistency check'),
    'The consistency check ignores parts and records.',
    patch(
      'core/state-machine/group-state-machine',
      'this.#encodeHorizon(to);\n    if (!this.txns.isEmpty) this.txns.encode(to, this.logsCopies);',
      'this.#encodeHorizon(to);',
    ),
  ),
  directed(
    'snapshot-locks-not-inquired',
    oneStore('came with a snapshot'),
    'A replica never asks about the locks that it got from a snapshot.',
    patch('core/store/replica-snapshots', 'machine?.txns.isEmpty === false', 'false'),
  ),
  directed(
    'prepare-shares-its-keys',
    oneStore('together with its prepare'),
    'A prepare shares an entry with a write of one of its keys.',
    patch('core/proposals/entry-packer', '...exclusive, ', ''),
  ),
  directed(
    'resolve-needs-an-allowance',
    oneStore('paced writes fill the queue'),
    'Pacing holds back a resolve.',
    patch(
      'core/proposals/entry-packer',
      'isFull && !isInternal(request)',
      'isFull && (request.step || !isInternal(request))',
    ),
  ),
  directed(
    'resolve-behind-paced-writes',
    oneStore('paced writes fill the queue'),
    'A resolve waits behind the paced writes of its group.',
    patch('core/proposals/group-queues', 'if (isInternal(request))', 'if (isInternal(request) && !request.step)'),
  ),
  directed(
    'resolve-refused-by-pacing',
    oneStore('paced writes fill the queue'),
    'A resolve is refused while paced writes wait.',
    patch(
      'core/proposals/load-shedder',
      'if (isInternal(request) || leftMs <= 0)',
      'if (request.step && pacedMsPerByte > 0) refused.set(request, this.#refusals.paced(group, 0)); ' +
        'else if (isInternal(request) || leftMs <= 0)',
    ),
  ),
  directed(
    'resolve-refused-by-a-full-queue',
    oneStore('paced writes fill the queue'),
    'A resolve is refused while the queue is full of large writes.',
    patch(
      'core/proposals/proposal-queue',
      'isInternal(request) ? queues',
      'isInternal(request) && !request.step ? queues',
    ),
  ),
  directed(
    'resolve-not-deferred',
    oneStore('unlocked after 5 ms'),
    'A resolve never waits to share an entry.',
    patch('core/txn/deferred-resolves', 'this.#waits.areAwaited(group, part.keys)', 'true'),
  ),
  directed(
    'prepare-overtakes-a-waiter',
    oneStore('other keys of a waiting request'),
    'A prepare overtakes a request that waits for one of its keys.',
    patch('core/contention/group-waiters', 'isEarlier(waiter) &&', 'false &&'),
  ),
  directed(
    'prepare-overtakes-a-page',
    oneStore('serves its waiters in order'),
    'A prepare overtakes a waiting page of one hash tag.',
    patch('core/contention/group-waiters', 'isEarlier(range) &&', 'false &&'),
  ),
  directed(
    'bounded-get-ignores-locks',
    oneStore('delays every read'),
    'A stale get with a bound returns a locked key.',
    patch('core/service/kv-service', ' && !store.reads.isLocked(group, key)', ''),
  ),
  directed(
    'bounded-scan-ignores-locks',
    oneStore('delays every read'),
    'A stale scan with a bound does not wait for locks.',
    patch('core/scan/scan-read', 'isStale && read.maxStalenessMs === 0', 'isStale'),
  ),
  directed(
    'tag-page-ignores-later-locks',
    oneStore('serves its waiters in order'),
    'A page of one hash tag does not wait until its whole range is unlocked.',
    patch('core/scan/scan-read', 'store.tableOf(only)?.hasLocks === true', 'false'),
  ),
  directed(
    'scan-waits-for-later-locks',
    oneStore('began before its prepare'),
    'A scan also waits for locks that were taken after its read barrier.',
    patch('core/scan/scan-locks', 'this.#early ??=', 'this.#early ='),
  ),
  directed(
    'reverse-page-ignores-locks',
    oneStore('delays a reverse page'),
    'A reverse page looks for locks on the wrong side of its last key.',
    patch('core/scan/scan-locks', 'key >= last', 'key <= last'),
  ),
  directed(
    'watch-starts-before-a-resolve',
    oneStore('delays a reverse page'),
    "A watch's read barrier does not wait for the parts of acknowledged transactions.",
    patch('core/changes/replica-changes', 'awaited.length > 0', 'false'),
  ),
  directed(
    'restore-commits-undecided',
    restore('whole transactions and no locks'),
    'A restore commits a part whose home has no record.',
    patch('backup/restore/prepared-txns', ' && this.#commits(machine.group, part)', ''),
  ),
  directed(
    'shared-call-confirms-all',
    shared('confirms only the groups'),
    'A call with the resolves of several groups confirms those that are not applied.',
    patch('core/txn/shared-resolve-calls', 'all.map(() => false)', 'all.map(() => true)'),
  ),
];
