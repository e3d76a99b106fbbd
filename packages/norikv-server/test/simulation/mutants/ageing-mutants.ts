// Each removes one trigger of the maintenance that a quiet node needs.
import { lsm, mutant, patch, type WorldMutant } from './mutant.js';

const ageing = (id: string, what: string, ...patches) => mutant(id, 'ageing,oneNode', what, ...patches);
const FLUSH_TRIGGER = 'core/store/flush-trigger';
const SAMPLER = 'compaction/garbage-sampler';
const COMPACTOR = 'compaction/compactor';

export const AGEING_MUTANTS: readonly WorldMutant[] = [
  ageing(
    'no-flush-by-entries',
    'Any number of small writes stays unflushed.',
    patch(FLUSH_TRIGGER, 'unflushedEntries >=', '0 >='),
  ),
  ageing(
    'no-flush-by-age',
    'A few writes stay unflushed for any time.',
    patch(FLUSH_TRIGGER, '>= UNFLUSHED_AGE_MS_MAX', '>= Infinity'),
  ),
  ageing(
    'no-flush-for-hidden-bytes',
    'Deletes and overwrites stay in the memtable, however many bytes of tables they hide.',
    lsm(SAMPLER, 'const hidesMuch = ', 'const hidesMuch = false && '),
  ),
  ageing(
    'no-flush-of-garbage',
    'A memtable of deleted values keeps its part of the log.',
    lsm(SAMPLER, 'return liveBytes <=', 'return false && liveBytes <='),
  ),
  ageing(
    'no-compaction-for-hidden-bytes',
    'Compaction rates deletes and overwrites only by their number.',
    lsm(COMPACTOR, 'take(pickHidden(', 'void (() => pickHidden('),
  ),
  ageing(
    'small-tables-stay',
    'Small tables of ascending keys are never merged.',
    lsm(COMPACTOR, 'pickSmall({', 'void ({'),
  ),
  ageing(
    'idle-sessions-stay',
    'The deduplication table keeps the session of every client.',
    patch('domain/dedup/dedup-table', 'this.#evictIdle(timeMs, Number.NEGATIVE_INFINITY);', ''),
  ),
  ageing(
    'effect-records-stay',
    'Effect records outlive their log entries.',
    patch('core/changes/history-retention', 'this.#trim();', ''),
  ),
  ageing(
    'expiry-index-grows',
    'The expiry index keeps the entries of keys that have expired.',
    patch('core/expiry/expiries', 'await index.trim(group, horizonMs);', ''),
  ),
];
