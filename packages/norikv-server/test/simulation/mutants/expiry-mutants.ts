// Known bugs of expiry events. See mutants.ts.
import { mutant, patch, type WorldMutant } from './mutant.js';

export const EXPIRY_MUTANTS: readonly WorldMutant[] = [
  mutant(
    'expiry-lost-by-a-put',
    'watches,smallTables',
    'A put overwrites a key that was written after the due keys were loaded, without the event of its expiry (rule 16).',
    patch('core/expiry/expiries', 'dueKeys.onIndexed(key, expiresAtMs);', ''),
  ),
  mutant(
    'expiry-lost-in-a-tie',
    'watches,smallTables',
    'A full sweep raises the horizon to the expiry of the next key, instead of just below it (rule 16).',
    patch('core/expiry/sweeper', 'next.expiresAtMs - 1', 'next.expiresAtMs'),
  ),
  mutant(
    'expiry-lost-in-the-history',
    'watches,smallTables',
    'The stored effect record lacks the expiries, so a watch that resumes misses them.',
    patch(
      'core/changes/replica-changes',
      'encodeEffectRecord(record)',
      'encodeEffectRecord({ ...record, expired: undefined })',
    ),
  ),
  mutant(
    'expiry-repeated',
    'watches,smallTables',
    'A key stays pending after its event, so the next entry that names it repeats the event (rule 16).',
    patch('core/state-machine/entry-expiries', 'if (expiresAtMs > this.horizonMs)', 'if (false)'),
  ),
  mutant(
    'expiry-reordered',
    'watches,smallTables',
    'The expiry of a key follows the put that has replaced it in the same entry (rule 16).',
    patch(
      'domain/watch/changes-of',
      'return changes;',
      "return changes.sort((a, b) => (a.kind === 'expire') - (b.kind === 'expire'));",
    ),
  ),
  mutant(
    'renewed-key-expires',
    'watches,smallTables',
    'A replica trusts a sweep, although the key was renewed while that was in flight (rule 16).',
    patch('core/state-machine/entry-expiries', 'of sweep.keys) visit(key);', 'of sweep.keys) visit(key, true);'),
    patch(
      'core/state-machine/entry-expiries',
      '#lookUpUnlocked = (key: Uint8Array)',
      '#lookUpUnlocked = (key, isSwept)',
    ),
    patch(
      'core/state-machine/entry-expiries',
      'isLocked(key)) this.#lookUp(key)',
      'isLocked(key)) this.#lookUp(key, isSwept)',
    ),
    patch('core/state-machine/entry-expiries', '#lookUp = (key: Uint8Array)', '#lookUp = (key, isSwept)'),
    patch(
      'core/state-machine/entry-expiries',
      'expiresAtMs > this.#timeMs',
      '(!isSwept && expiresAtMs > this.#timeMs)',
    ),
  ),
  mutant(
    'compaction-ignores-the-horizon',
    'watches,smallTables',
    "Compaction drops the keys that have expired by the group's time, although they await their event (rule 16).",
    patch('core/store/durability-tracker', 'timeMs: machine.horizonMs', 'timeMs: machine.timeMs'),
  ),
  mutant(
    'horizon-passes-the-applied-time',
    'watches,smallTables',
    'A sweep raises the horizon past a key whose put was still in flight (rule 16).',
    patch('core/expiry/sweeper', 'Math.min(resolvedToMs, ', 'Math.min(nowMs, '),
  ),
  mutant(
    'index-not-rebuilt',
    'expiries,crashes: powerLost',
    'A replica keeps its former expiry index when it installs a snapshot (rule 16).',
    patch('adapters/raft-snapshot/group-snapshots', 'this.#expiryIndex.forget(group)', 'false'),
  ),
  mutant(
    'synced-while-sweeps-are-late',
    'watches: sweepsLate',
    'A watch is synced, although its leader reports late sweeps (rule 16).',
    patch('core/watch/leader-progress', 'result.areExpiriesLate === true', 'false'),
  ),
  mutant(
    'damaged-index-counts-as-complete',
    'expiries,corruption',
    'A replica deletes a corrupt table of its expiry index, and does not rebuild the index.',
    patch('adapters/storage/lsm-expiry-index', 'damaged.some(overlaps)', 'false'),
  ),
];
