// Bugs in transactions over several Raft groups. See mutants.ts.
import { mutant, patch, type WorldMutant } from './mutant.js';

const PROPOSE = 'const write: DecideProposal = {';

export const CROSS_GROUP_MUTANTS: readonly WorldMutant[] = [
  mutant(
    'decided-in-any-term',
    'crossGroup: spread decisionsDelayed',
    'A decision counts in a later term, in which its participants have already been told to abort (rule 18).',
    patch('core/state-machine/group-state-machine', 'step.attempt.term !== entry.term', 'false'),
  ),
  mutant(
    'aborted-after-proposing',
    'crossGroup: spread stepsDelayed restMs=100',
    'The coordinator aborts when its proposed decision takes too long (rule 18).',
    patch('core/txn/coordinator', PROPOSE, `clock.setTimer(200, () => this.#abort(attempt)); ${PROPOSE}`),
  ),
  mutant(
    'forgotten-early',
    'crossGroup: spread stepInterrupted',
    'A commit record is forgotten before its participants have resolved (rule 18).',
    patch('core/txn/resolver', "this.#states.set(record, 'resolving');", "this.#states.set(record, 'resolved');"),
  ),
  mutant(
    'failure-not-logged',
    'crossGroup: spread stepsDelayed restMs=100',
    'The home stores no outcome for a rejected decision, so a copy of the request can still commit (rule 18).',
    patch(
      'core/state-machine/group-state-machine',
      'fresh[i] = decision.own;',
      'fresh[i] = decision.whole.verdict.ok ? decision.own : undefined;',
    ),
  ),
  mutant(
    'get-ignores-locks',
    'crossGroup: spread stepsDelayed restMs=100',
    'A get returns a locked key (rule 18).',
    patch('core/store/read-path', 'return this.#tableOf(group)?.isLocked(key) === true;', 'return false;'),
  ),
  mutant(
    'write-ignores-locks',
    'crossGroup: spread stepsDelayed restMs=100',
    'A put or delete is applied to a locked key (rule 18).',
    patch(
      'core/state-machine/group-state-machine',
      'for (const { key } of operations) if (table.isLocked(key)) return true;',
      '',
    ),
  ),
  mutant(
    'txn-read-ignores-locks',
    'crossGroup: spread stepsDelayed restMs=100',
    'A transaction without writes reads locked keys of its home (rule 18).',
    patch('core/store/txn-read-path', 'this.#deps.tableOf(group)?.hasLocks !== true', 'true'),
  ),
  mutant(
    'scan-ignores-locks',
    'crossGroup: spread stepsDelayed restMs=100',
    'A scan does not wait for prepared transactions (rule 18).',
    patch('core/scan/scan-locks', 'if (this.#locked === undefined) return;', 'return;'),
  ),
  mutant(
    'locked-key-expires',
    'crossGroup,expiries: spread stepsDelayed',
    'A locked key gets its expiry event, although its transaction may renew it (rule 18).',
    patch(
      'core/state-machine/entry-expiries',
      'if (!this.#txns.isLocked(key)) this.#lookUp(key);',
      'this.#lookUp(key);',
    ),
  ),
  mutant(
    'write-ignores-shared-locks',
    'crossGroup: spread stepsDelayed restMs=100',
    'A request writes a key that prepared parts have checked or read (rule 18).',
    patch('core/state-machine/group-state-machine', 'if (table.isShared(key)) return true;', '{}'),
  ),
  mutant(
    'shared-lock-ignores-the-expiry',
    'crossGroup,expiries: spread stepsDelayed',
    'A key expires under shared locks, although their lockers may still commit (rule 18).',
    patch('core/state-machine/group-state-machine', 'if (hasLocks) this.txns.advanceTo(timeMs);', ''),
  ),
  mutant(
    'restore-drops-prepared',
    'crossGroup,backups: stepsDelayed',
    'A restore aborts a prepared part whose home has committed (rule 18).',
    patch(
      'backup/restore/prepared-txns',
      '.hasCommitted(attempt, group, index)) return true;',
      '.isEmpty === 0) return true;',
    ),
  ),
];
