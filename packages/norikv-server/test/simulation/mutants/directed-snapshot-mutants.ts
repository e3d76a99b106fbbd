// The parts of the rule on snapshots, each with the test that fails without it.
import { type DirectedMutant, directed, patch, testsOf } from './mutant.js';

const snapshots = testsOf('wiring/snapshots.integration');
const waits = testsOf('wiring/snapshot-waits.integration');
const prefixes = testsOf('wiring/snapshot-prefixes.integration');
const instant = testsOf('wiring/instant-reads.integration');
const sharded = testsOf('wiring/sharded-reads.integration');

export const DIRECTED_SNAPSHOT_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'snapshot-freezes-nothing',
    snapshots('freezes commits until'),
    'A leader commits during a freeze.',
    patch('core/snapshots/commit-freezes', 'history.holdCommits(groups,', 'history.holdCommits([],'),
  ),
  directed(
    'snapshot-ignores-commits',
    snapshots('freezes commits until'),
    'A cut is confirmed after a commit.',
    patch('core/snapshots/commit-freezes', 'history.commitIndex(group) === index && ', ''),
  ),
  directed(
    'snapshot-without-cooldowns',
    waits('ignores its cooldowns'),
    'A freeze follows another at once.',
    patch('core/snapshots/commit-freezes', ' || !this.#budget.allowsFreeze(startMs)', ''),
  ),
  directed(
    'snapshot-of-a-deposed-leader',
    snapshots('may have been replaced'),
    'A leader confirms a cut without a lease or barrier.',
    patch('core/snapshots/commit-freezes', 'participant.withoutNewerLeader(unchanged, consistency)', 'unchanged'),
  ),
  directed(
    'snapshot-before-apply',
    snapshots('only the followers have applied'),
    'A pin lacks a committed entry.',
    patch('core/snapshots/commit-freezes', '?.index === history.commitIndex(group)', ' !== undefined'),
  ),
  directed(
    'snapshot-ignores-validations',
    snapshots('between a range validation'),
    'A cut is confirmed after a range validation.',
    patch('core/snapshots/commit-freezes', ' && store.validations.entries === validations', ''),
  ),
  directed(
    'snapshot-pins-in-validation',
    snapshots('after its gate had reopened'),
    'A late freeze pins between a range validation and its decision.',
    patch('core/snapshots/commit-freezes', 'throw stillValidating();\n    return { ...', ';\n    return { ...'),
  ),
  directed(
    'snapshot-with-an-expired-part',
    snapshots('while it was still prepared'),
    'A prepared write is shown after its expiry.',
    patch('core/snapshots/commit-freezes', ' && ![...parts].some(writesDueKey)', ''),
  ),
  directed(
    'snapshot-mirrors-compacted-keys',
    snapshots('may have compacted'),
    'A mirror pins replicas that may have dropped keys of the cut.',
    patch('core/snapshots/mirrors', 'store.snapshots.droppedToMs(group) <= timeMs &&', ''),
  ),
  directed(
    'snapshot-without-overlay',
    snapshots('a prepared part is visible'),
    'Committed parts are left out.',
    patch('core/snapshots/commit-freezes', 'state.overlay = overlay;', ''),
  ),
  directed(
    'snapshot-with-undecided-parts',
    snapshots('a prepared part is visible'),
    'Undecided parts are shown.',
    patch('core/snapshots/snapshot-cuts', 'recorded.has(name)', 'true'),
  ),
  directed(
    'snapshot-expires-locked-keys',
    snapshots('a prepared part is visible'),
    'A key expires under an undecided part.',
    patch('core/snapshots/pinned-state', 'sinceMs ?? ', ''),
  ),
  directed(
    'snapshot-at-an-old-time',
    snapshots('expired in an idle group'),
    'A key that expired before the call is shown.',
    patch('core/snapshots/commit-freezes', 'store.storage.mayExpire(group, appliedMs, nowMs)', 'false'),
  ),
  directed(
    'snapshot-loses-expired-keys',
    snapshots('values stay readable'),
    'Compaction drops keys that expire after the cut.',
    patch('core/snapshots/pinned-state', 'Math.min(timeMs, store.settledMachine(group)!.horizonMs)', 'Infinity'),
  ),
  directed(
    'snapshot-mirrors-later-writes',
    snapshots('a long scan moves'),
    'A mirror shows writes after the cut.',
    patch('core/snapshots/mirrors', 'state.overlay = overlay;', ''),
  ),
  directed(
    'snapshot-closed-by-another-user',
    snapshots('closes only its own'),
    "A user closes another's snapshot.",
    patch(
      'core/snapshots/held-cuts',
      'held.handles.get(handle.id)?.user !== handle.user',
      '!held.handles.has(handle.id)',
    ),
  ),
  directed(
    'snapshot-cools-down-when-idle',
    waits('an idle cluster opens'),
    'A freeze that delays nothing earns a cooldown.',
    patch(
      'core/snapshots/commit-freezes',
      'let delayedSinceMs = Number.POSITIVE_INFINITY;',
      'let delayedSinceMs = startMs;',
    ),
  ),
  directed(
    'snapshot-ignores-cooldowns',
    waits('under puts'),
    'The coordinator does not wait for the cooldowns of the leaders.',
    patch('core/snapshots/snapshot-cuts', 'this.#coolDownUntil(cooldownEndMs);', ''),
  ),
  directed(
    'snapshot-delays-validations-for-free',
    waits('a cooldown is proportional'),
    'The wait of a range validation earns no cooldown.',
    patch('core/snapshots/commit-freezes', 'attempt.gatedSinceMs ?? delayedSinceMs', 'delayedSinceMs'),
  ),
  directed(
    'snapshot-cools-down-after-a-failure',
    waits('one expired freeze'),
    'A failed attempt earns the full cooldown.',
    patch('core/snapshots/freeze-budget', 'owedMs - CREDIT_MS', 'owedMs'),
  ),
  directed(
    'snapshot-waits-for-a-replaced-leader',
    waits('its silent leader is replaced'),
    'An attempt outlasts an election.',
    patch('core/snapshots/snapshot-cuts', 'leaders.unlessReplaced(groups, id, call)', 'call'),
  ),
  directed(
    'snapshot-outlasts-its-freeze',
    waits('a freeze expires under writes'),
    'An attempt goes on after its freeze has expired.',
    patch('core/snapshots/snapshot-cuts', 'freezes.onExpired(cut, reject)', 'false'),
  ),
  directed(
    'snapshot-retries-with-a-silent-leader',
    waits('a freeze expires under writes'),
    'Each attempt delays the others again for a silent leader.',
    patch('core/snapshots/snapshot-cuts', 'this.#hasFailed = true;', ''),
  ),
  directed(
    'prefix-pinned-under-a-lock',
    prefixes('waits for a prepared write'),
    'A pin lacks an acknowledged transaction.',
    patch('core/snapshots/prefix-pins', 'key.startsWith(text)', 'false'),
  ),
  directed(
    'prefix-waits-for-any-lock',
    prefixes('waits for a prepared write'),
    'A lock outside the prefix delays a pin.',
    patch('core/snapshots/prefix-pins', 'key.startsWith(text)', 'true'),
  ),
  directed(
    'prefix-of-a-deposed-leader',
    prefixes('may have been replaced'),
    'A leader pins without a lease or barrier.',
    patch('core/snapshots/prefix-pins', 'await store.reads.barrier(group);', ';'),
  ),
  directed(
    'prefix-at-an-old-time',
    prefixes('expired in an idle group'),
    'A pin shows a key that expired before the call.',
    patch('core/snapshots/prefix-pins', 'await commitDueExpiries(deps, group, uncommittedMs);', ''),
  ),
  directed(
    'prefix-pinned-twice',
    prefixes('after a restart'),
    "A duplicate's pin serves the reads of the first.",
    patch('core/snapshots/prefix-pins', 'const cut = newId();', 'const cut = handle.id;'),
  ),
  directed(
    'prefix-serves-other-keys',
    prefixes('outside the prefix is refused'),
    'A pinner gets keys that may have been locked.',
    patch('core/snapshots/held-cuts', 'checkKeysIn(this.#cuts.get(claim.cut)?.state.prefix, keys);', ''),
  ),
  directed(
    'prefix-serves-other-ranges',
    prefixes('outside the prefix is refused'),
    'A pinner scans keys that may have been locked.',
    patch('core/snapshots/held-cuts', 'checkRangeIn(pinned?.prefix, page.range);', ''),
  ),
  directed(
    'prefix-without-a-limit',
    prefixes('within the limit'),
    'Snapshots of a hash tag are not counted.',
    patch('core/snapshots/prefix-pins', 'cuts.makeRoom(handle.user, 0)', 'undefined'),
  ),
  directed(
    'page-without-validation',
    instant('a write without an earlier one'),
    'A page of several groups is returned although its range has changed.',
    patch('core/transact/unchanged-pages', 'return hasChanged ? undefined : page;', 'return page;'),
  ),
  directed(
    'page-ignores-expiries',
    instant('an expiry without an earlier write'),
    'A page of several groups is returned although a key has expired.',
    patch('core/transact/change-detector', "return 'expired';", 'return undefined;'),
  ),
  directed(
    'page-misses-deletes',
    sharded('their own cursor'),
    'The cursor of a page hides the deletes since its baseline.',
    patch('core/scan/local-scan-reader', ', witness?.seq', ''),
  ),
  directed(
    'scan-joins-running-barriers',
    sharded('share their barriers'),
    'A scan uses read barriers that began before it arrived.',
    patch('core/store/shared-barriers', '    this.#next = undefined;\n', ''),
    patch('core/store/shared-barriers', '      onSettled();', '      this.#next = undefined; onSettled();'),
  ),
  directed(
    'partial-cut-reads-a-key-in-doubt',
    sharded('whose home has none of its keys'),
    'A pinner reads a key whose transaction has its home outside the cut.',
    patch('core/snapshots/commit-freezes', 'new Set(inDoubt)', 'new Set()'),
  ),
  directed(
    'partial-cut-without-homes',
    sharded('a range validation in a home'),
    'A partial cut takes a part for undecided without its home.',
    patch('core/snapshots/commit-freezes', 'new Set(inDoubt)', 'new Set()'),
    patch('core/snapshots/snapshot-cuts', 'attempt.mayWiden && ', 'false && '),
  ),
  directed(
    'view-confirmed-before-its-instant',
    sharded('the first read of a view'),
    'A barrier from before the instant of a view serves its reads.',
    patch('core/transact/txn-views', 'this.#baselines.forgetConfirmations();', ''),
  ),
  directed(
    'page-with-remote-parts',
    instant('another node has served'),
    'A page is validated on replicas that it has not read.',
    patch('core/scan/scan', 'page.witness && own.length', 'false && own.length'),
    patch('core/scan/scan', 'page.witness && local.length', 'false && local.length'),
  ),
  directed(
    'page-before-apply',
    instant('while its barrier runs'),
    'A leader reads before it has applied what is committed.',
    patch('core/scan/instant-page', ' && applied.index === history.commitIndex(group)', ''),
  ),
  directed(
    'page-of-an-old-term',
    instant('under another leader'),
    'A page that was read before a barrier outlives its term.',
    patch('core/scan/instant-page', 'store.log.leaderTerm(group) !== term', 'false'),
  ),
  directed(
    'page-without-barrier',
    instant('has been cut off'),
    'A page of one group is not confirmed.',
    patch('core/scan/instant-page', '[store.reads.barrier(group), read()]', '[undefined, read()]'),
  ),
  directed(
    'txn-ignores-checked-keys',
    instant('the keys of its checks too'),
    'A read-only transaction validates only its reads.',
    patch('core/transact/txn-views', 'hasChecks ? [...', 'false ? [...'),
  ),
  directed(
    'txn-without-validation',
    instant('under constant transfers'),
    'A read-only transaction over several groups is not validated.',
    patch('core/transact/txn-views', 'cause === undefined && ranges.length > 0', 'false'),
  ),
  directed(
    'page-passes-later-locks',
    instant('a validated transaction that precedes'),
    'A page of one group waits only for the locks at its start.',
    patch('core/scan/instant-page', 'SKIP_BUDGET), isInstant: true', 'SKIP_BUDGET), isInstant: false'),
  ),
  directed(
    'cut-trusts-one-lease',
    instant('only if all its callers do'),
    'One caller chooses the lease for all callers of a cut.',
    patch('core/snapshots/commit-freezes', 'handles.every(', 'handles.some('),
  ),
];
