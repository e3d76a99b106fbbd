// Removals of the parts of rule 21. See directed-mutants.ts.
import { type DirectedMutant, directed, lsm, patch, testsOf } from './mutant.js';

const views = testsOf('wiring/txn-views.integration');

const partial = testsOf('wiring/partial-views.integration');
const contention = testsOf('wiring/transact-contention.integration');
const queues = testsOf('core/transact/contention-queues');

const PARTIAL = 'core/transact/partial-views';
const QUEUES = 'core/transact/contention-queues';
const CONTENTION = 'core/transact/contention-control';
const VIEWS = 'core/transact/txn-views';
const BASELINES = 'core/transact/baselines';
const DETECTOR = 'core/transact/change-detector';
const COORDINATOR = 'core/txn/coordinator';
const SCAN = 'await this.#deps.forwarder.scan(query)';

const PARTIAL_VIEW_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'no-recheck',
    partial('read to be unchanged'),
    'A view gets a further baseline without a recheck.',
    patch(PARTIAL, ' || !(await this.#recheckAll(view, readSet, deadlineMs))', ''),
  ),
  directed(
    'recheck-of-the-opening-member-alone',
    partial('read to be unchanged'),
    "The other members' read sets are not rechecked.",
    patch(PARTIAL, ', ...(readers?.values() ?? [])', ''),
  ),
  directed(
    'unregistered-read-set',
    partial('the reads of any node'),
    'A member that needs no further baseline reads without telling the opening member.',
    patch(PARTIAL, '!readSet.isRegistered || ', ''),
  ),
  directed(
    'recheck-ignores-locks',
    partial('decided, but not resolved'),
    'A recheck ignores prepared writes.',
    patch(PARTIAL, 'ranges, PLACEHOLDER_ATTEMPT', 'ranges, undefined'),
  ),
  directed(
    'scan-recorded-afterwards',
    partial('a scan in flight'),
    'A scan enters the read set only with its page.',
    patch(PARTIAL, 'this.#record(readSet, ranges, consistency);\n    const narrow', 'const narrow'),
  ),
  directed(
    'extensions-overlap',
    partial('concurrent reads'),
    'Two extensions of a view run at once, and miss each other.',
    patch(PARTIAL, 'readSet.extension?.then(extend, extend) ?? ', ''),
  ),
  directed(
    'any-read-set-is-rechecked',
    partial('has lost its read set'),
    'A new read set stands in for a lost one.',
    patch(PARTIAL, ' || keyText(readSet.id) !== keyText(id)', ''),
  ),
  directed(
    'read-set-cut-short',
    partial('a read set that is too long'),
    'A full read set passes the recheck of its first reads.',
    patch(PARTIAL, 'readSet.ranges = undefined;\n      return;', 'return;'),
  ),
  directed(
    'late-cached-baseline',
    partial('a cached baseline serves only'),
    'A view gets a cached baseline that was taken after it was opened.',
    patch(PARTIAL, 'readSet.cached.get(', 'this.#cached.get('),
  ),
  directed(
    'baseline-at-the-commit',
    partial('a range that was not read'),
    'A commit validates a range against a baseline that it has just taken.',
    patch(PARTIAL, 'reader === undefined || !(', '!('),
  ),
  directed(
    'partial-view-for-older-nodes',
    partial('without a view ID'),
    'A member can read in a partial view without recording that.',
    patch('adapters/peer/view-calls', '[{ member: baselines[0]!.member }]', '[...baselines]'),
  ),
  directed(
    'all-leaders-asked',
    partial('a far node'),
    'Every view waits for all leaders.',
    patch(VIEWS, 'baselinesFor(groups)', 'baselinesFor()'),
  ),
];

const CONTENTION_QUEUE_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'first-runs-queue',
    contention('a client without conflicts'),
    'A client that has had no conflict waits in a queue.',
    patch(CONTENTION, 'run !== 1 || contended !== undefined', 'true'),
  ),
  directed(
    'first-runs-wait-for-slow-runs',
    queues('a first run waits only'),
    'A first run waits for slow runs.',
    patch(QUEUES, 'run === 1 && queue.durationMs > QUICK_RUN_MS', 'false'),
  ),
  directed(
    'rerun-queued-by-its-first-read',
    contention('whatever they read first'),
    'A rerun joins the queue of its first read.',
    patch(
      CONTENTION,
      'conflictKey = run > 1 ? (contended?.subarray(0, LIMITS.keyBytesMax) ?? NO_VALUE)',
      'conflictKey = run > 1 ? firstKeys[0]',
    ),
  ),
  directed(
    'losses-narrow-the-window',
    queues('only if another transaction has committed'),
    'A loss to a plain write narrows the window.',
    patch(QUEUES, 'queue.committedMs < beganMs', 'false'),
  ),
  directed(
    'limiting-without-commits',
    queues('once no transaction commits'),
    'A queue holds callers back although its runs yield no commit.',
    patch(QUEUES, 'nowMs - committedMs < IDLE_MS', 'true'),
  ),
  directed(
    'slow-runs-add-up',
    queues('do not add up'),
    'A caller waits for all slow runs before it.',
    patch(QUEUES, 'queue.durationMs >= SLOW_RUN_MS', 'false'),
  ),
  directed(
    'unrelated-runs-wait',
    queues('a queue with unrelated transactions'),
    "An older client's transaction waits for slow runs on other keys.",
    patch(QUEUES, 'nowMs - queue.unrelatedMs < IDLE_MS', 'false'),
  ),
  directed(
    'no-priority',
    queues('has conflicted twice'),
    'A transaction that has conflicted twice goes to the end of the queue.',
    patch(QUEUES, 'if (run > 2) queue.priorityWaiters.add(waiter);', ''),
  ),
  directed(
    'no-giving-way',
    contention('does not starve the others'),
    'A commit without a permit overtakes an admitted run.',
    patch(CONTENTION, 'keys.length === 0', 'true'),
  ),
  directed(
    'queue-per-opening-member',
    contention('wherever their own keys are'),
    'Each member that opens views has its own queue for a key.',
    patch(
      CONTENTION,
      'const { leaders, router } = this.#deps;',
      'const { leaders, router } = this.#deps; return fallback;',
    ),
  ),
  directed(
    'queues-not-announced',
    contention('wherever their own keys are'),
    'A member does not learn that a key of another leader is contended.',
    patch(CONTENTION, 'this.#announcements.receive(queues)', 'undefined'),
  ),
  directed(
    'ranges-have-no-name',
    contention('queue at the'),
    'A commit in a range counts for its queue only if it has joined that.',
    patch(CONTENTION, 'keys.concat(writtenRangesOf(txn))', 'keys'),
  ),
];

export const TXN_VIEW_MUTANTS: readonly DirectedMutant[] = [
  ...PARTIAL_VIEW_MUTANTS,
  ...CONTENTION_QUEUE_MUTANTS,
  directed(
    'no-read-check',
    views('no mixed state'),
    'A get is validated only at the commit.',
    patch(VIEWS, 'return cause ?? verdict;', 'return verdict;'),
    patch(VIEWS, 'cause === undefined && ranges.length > 0', 'false'),
  ),
  directed(
    'check-first',
    views('overtakes a read'),
    'A page is validated before it is read.',
    patch(VIEWS, SCAN, '{ nextToken: NO_VALUE }'),
    patch(VIEWS, '    }\n    return page;', `}\nreturn ${SCAN};`),
  ),
  directed(
    'own-page-unchecked',
    views('overtakes a read'),
    "A page of the member's own groups is not validated.",
    patch(VIEWS, 'await this.#detector.hasChanged(covered, own, query.deadlineMs)', 'false'),
  ),
  directed(
    'suspended-cursor',
    views('its block is not cached'),
    'A validation ends at its first cache miss.',
    patch(DETECTOR, '(cursor.valid || cursor.isSuspended) && walk', 'cursor.valid && walk'),
  ),
  directed(
    'uncached-key',
    views('its block is not cached'),
    'A key whose block is not cached counts as unchanged.',
    patch(DETECTOR, "write === 'not_cached') return write;", "write === 'not_cached') return undefined;"),
  ),
  directed(
    'by-version',
    views('with an older version'),
    'A write is dated by its version, and not by when it was applied.',
    patch(
      BASELINES,
      '= ++this.#serial;',
      '= ++this.#serial; (this.indexes ??= [])[serial] = groups.map((each) => store.position(each)?.index);',
    ),
    patch(
      DETECTOR,
      'seq > baseline.seq',
      'store.storage.get(group, key())?.index > baselines.indexes[baseline.serial][group - 1]',
    ),
  ),
  directed(
    'deletes-unseen',
    views('came and went'),
    'The validation of a range skips deleted keys.',
    lsm('read/merged/merged-cursor', 'seq > context.showDeletedAfter', 'false'),
  ),
  directed(
    'no-pin',
    views('came and went'),
    'Compaction drops the deletes after a baseline.',
    patch(BASELINES, 'store.storage.changes.retain(), ', ''),
  ),
  directed(
    'no-expiry-pin',
    views('an expiry is a change'),
    'Compaction drops the keys that expire after a baseline.',
    patch(BASELINES, 'store.snapshots.pinExpiry(group)', '() => {}'),
  ),
  directed(
    'no-expiry',
    views('an expiry is a change'),
    'An expiry is no change.',
    patch(DETECTOR, "return 'expired';", ''),
  ),
  directed(
    'applied-time',
    views('a lock postpones'),
    'A baseline has the applied time, although a lock postpones an earlier expiry.',
    patch(BASELINES, '?.resolvedToMs', '?.timeMs'),
  ),
  directed(
    'no-term',
    views('before a restart'),
    'A leader accepts the sequence number of another process.',
    patch(BASELINES, 'id === anchor', 'true'),
  ),
  directed(
    'baseline-outlasts-its-state',
    views('a replaced state'),
    'A baseline is used after a snapshot has replaced the state.',
    patch(BASELINES, 'isReplaced || ', ''),
  ),
  directed(
    'backdated-beyond-the-baseline',
    views('with an older version'),
    'A resolve is no change for a baseline from before its commit.',
    patch(BASELINES, 'if (serial === this.#serial) continue;', ''),
    patch(BASELINES, ' && serial > write.serial', ''),
  ),
  directed(
    'backdated-for-good',
    views('the pending resolve'),
    'The writes that follow a resolve are backdated with it.',
    patch(BASELINES, ' && seq <= write.seq', ''),
  ),
  directed(
    'backdated-after-a-replaced-state',
    views('a Raft snapshot has skipped'),
    'A part that a snapshot has removed counts as resolved by the next step of any transaction.',
    patch(BASELINES, 'this.#committed.delete(group);', ''),
  ),
  directed(
    'part-read-by-an-older-view',
    views('reads an unresolved part'),
    'A get returns the write of a part that has committed after its view was opened.',
    patch('core/transact/current-values', 'baseline.serial', 'Infinity'),
  ),
  directed(
    'part-read-without-a-lease',
    views('does not read its unresolved part'),
    'A deposed leader returns the write of a committed part.',
    patch('core/transact/txn-views', 'await confirming;', 'confirming.catch(() => {});'),
  ),
  directed(
    'confirmed-by-an-earlier-barrier',
    partial('confirms no run that was opened after'),
    'A barrier confirms the baselines that were issued while it ran.',
    patch(BASELINES, 'Math.max(serial, this.#confirmedUpTo', 'Math.max(this.#serial, this.#confirmedUpTo'),
  ),
  directed(
    'confirmed-before-a-further-baseline',
    partial('one barrier per group'),
    'After a recheck, reads still rely on a barrier that began before the new baseline.',
    patch(
      PARTIAL,
      'readSet.instant = this.#deps.baselines.nextSerial();\n    const { baselines,',
      'const { baselines,',
    ),
  ),
  directed(
    'rejected-by-a-deposed-leader',
    views('does not reject a contended commit'),
    'A check fails against the state of a deposed leader.',
    patch(VIEWS, 'await this.#confirmedFailureOf(request.txn)', 'this.#current.failureOf(checks)'),
  ),
  directed(
    'no-lease',
    views('does not validate'),
    'A deposed leader validates.',
    patch(DETECTOR, '!isCurrent(group) || ', ''),
  ),
  directed(
    'validate-early',
    views('exactly one commits'),
    'Ranges are validated before the keys are locked.',
    patch(COORDINATOR, 'await attempt.validate!(id)', 'attempt.early'),
    patch(
      COORDINATOR,
      'votes = await (busyAt',
      'attempt.early = await attempt.validate?.(attempt.id); votes = await (busyAt',
    ),
  ),
  directed(
    'home-unlocked',
    views('the locks of its home'),
    "The home's part is not prepared before the validation.",
    patch(COORDINATOR, '({ parts } = lockingAll(split, home));', '{}'),
  ),
  directed(
    'ignore-locks',
    views('exactly one commits'),
    'The validation of a commit ignores prepared writes.',
    patch(DETECTOR, 'this.#preparedWritesIn(ranges, attempt)', '[]'),
  ),
  directed(
    'returned-keys',
    views('depends on its gaps'),
    'A page is validated by the keys that it returns.',
    patch(VIEWS, '[covered]', 'page.entries.map(({ key }) => ({ start: key, end: successor(key) }))'),
  ),
  directed(
    'unlogged',
    views('a conflict is final'),
    'A conflict is not logged, so a duplicate of the request can commit.',
    patch(
      COORDINATOR,
      'attempt.layout.writes.length === 0',
      'attempt.layout.writes.length === 0 || votes.at(-1).index === 0',
    ),
  ),
];
