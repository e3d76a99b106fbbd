// Known bugs of transactions, watch and locks. See mutants.ts.
import { mutant, patch, type WorldMutant } from './mutant.js';

const RECORD_OUTCOME = 'if (outcome !== undefined && identity !== undefined) this.#dedup.record(identity, outcome);';

export const TRANSACTION_MUTANTS: readonly WorldMutant[] = [
  mutant(
    'rejection-not-stored',
    'transactions,retries',
    'The rejection of a transaction is not stored, so a retry evaluates it again (rule 9).',
    patch(
      'core/state-machine/group-state-machine',
      RECORD_OUTCOME,
      `if (outcome?.verdict?.ok !== false) ${RECORD_OUTCOME}`,
    ),
  ),
  mutant(
    'txn-applied-twice',
    'transactions,retries',
    'The result of a committed transaction is not stored, so a retry applies it again (rule 9).',
    patch(
      'core/state-machine/group-state-machine',
      RECORD_OUTCOME,
      `if (outcome?.verdict?.ok !== true) ${RECORD_OUTCOME}`,
    ),
  ),
  mutant(
    'reissue-not-noted',
    'transactions,groupPerShard: writesOvertaken',
    'Replicas ignore the marker of a reissued write, so a retry is reissued again (rule 9).',
    patch('core/proposals/overtaken-writes', 'dedup.recent?.add(identity.clientId, identity.sequence, reissued);', ''),
  ),
  mutant(
    'checked-key-is-no-conflict',
    'transactions,retries',
    'A transaction shares an entry with a write of a key that it checks (rule 7).',
    patch(
      'core/proposals/entry-packer',
      '[...checks.map(fingerprintOf), ...reads.map(keyFingerprint)]',
      'reads.map(keyFingerprint)',
    ),
  ),
  mutant(
    'txn-read-without-a-lease',
    'transactions: txnsAtDeposedLeader',
    'A leader serves a read-only transaction without a lease or a read barrier.',
    patch(
      'core/store/read-path',
      'new TxnReadPath(deps, this);',
      'new TxnReadPath(deps, { withoutBarrier: () => (group) => log.leaderTerm(group) !== undefined, ' +
        'barrier: (group) => this.barrier(group), commitExpiry: (...args) => this.commitExpiry(...args) });',
    ),
  ),
  mutant(
    'touch-changes-the-version',
    'transactions,retries',
    'A touch gives its key the version of its own entry (rule 7).',
    patch(
      'core/state-machine/txn-evaluation',
      '{ version: versionOf(current), deleted: false,',
      '{ version, deleted: false,',
    ),
  ),
  mutant(
    'effect-record-missing',
    'transactions,watches',
    'An entry with a rejected or repeated write stores no effect record, so the history shows that write (rule 15).',
    patch(
      'core/changes/replica-changes',
      'if (record !== undefined) this.#effects.stage(',
      'if (record !== undefined && record.computed.length > 0) this.#effects.stage(',
    ),
  ),
  mutant(
    'floor-ignored',
    'transactions,watches,corruption',
    'A replica serves the entries of its log whose effect records it has deleted (rule 15).',
    patch(
      'core/changes/replica-changes',
      'after.index >= (this.#effects.floor(group) ?? Number.POSITIVE_INFINITY);',
      'true;',
    ),
  ),
  mutant(
    'progress-too-early',
    'transactions,watches',
    'The position of an idle watch advances over a change before the watch is woken for it (rule 15).',
    patch(
      'core/watch/live-tail',
      '        for (const { changes } of entries) {\n',
      '        this.#recent.append(group, entries, position);\n        for (const { changes } of entries) {\n',
    ),
    patch(
      'core/watch/live-tail',
      'this.#wakeAll();\n        this.#recent.append(group, entries, position);',
      'this.#wakeAll();',
    ),
  ),
  mutant(
    'resume-off-by-one',
    'transactions,watches',
    'A watch resumes at the last entry of its cursor instead of after it (rule 15).',
    patch(
      'core/watch/watch-plan',
      '{ positions: this.#positionsOf(cursor, plan), starts, mayBeTorn };',
      '{ positions: this.#positionsOf(cursor, plan).map(({ term, index }) => ({ term, index: Math.max(2, index - 1) })), starts, mayBeTorn };',
    ),
  ),
  mutant(
    'initial-scan-unfiltered',
    'watches: restMs=100',
    'The initial state has keys that are newer than the starting positions, so they return to older versions (rule 15).',
    patch('core/watch/initial-state', '!isLater(version, this.#startOf(key))', 'true'),
  ),
  mutant(
    'synced-while-behind',
    'watches: consumerStalled',
    'A watch that has caught up once stays synced, however far it falls behind (rule 15).',
    patch('core/watch/watch', 'this.#keepsUp(changes.length > 0)', 'true'),
  ),
  mutant(
    'watch-without-a-relay',
    'watches: linkBroken',
    'A node reads changes only over its own link to the leader.',
    patch('core/watch/peer-routes', 'return this.#links.relayTo(nodeId);', 'return undefined;'),
  ),
  mutant(
    'ready-without-a-leader',
    'watches: linkBroken',
    'A node stays ready without a link to a leader.',
    patch('core/cluster/contact-monitor', 'isCutOff ? [...members].sort() : []', '[]'),
  ),
  mutant(
    'last-waiter-first',
    'locks',
    'A new waiter joins a lock queue at its head.',
    patch('core/locks/lock-queue', 'this.#waiters.splice(at, 0, waiter);', 'this.#waiters.unshift(waiter);'),
  ),
  mutant(
    'dead-waiter-stays',
    'locks',
    'A waiter that no longer polls keeps its place, and blocks the queue.',
    patch('core/locks/lock-queue', 'this.#clock.monotonic() + ABSENCE_MAX_MS', 'Infinity'),
  ),
  mutant(
    'token-given-twice',
    'locks',
    'The leader takes the first waiter for a holder that has missed its response, and gives it the same token (rule 17).',
    patch('core/locks/lock-queue', "this.#byId.get(this.key.holderOf(version) ?? '')", 'this.#first()'),
  ),
];
