// The parts of the rule on emptied replicas, each with the test that fails without it.
import { type DirectedMutant, directed, lsm, mutant, patch, raft, testsOf, type WorldMutant } from './mutant.js';

const emptying = testsOf('core/integrity/emptying.integration');
const emptier = (find: string, replace: string) => patch('core/integrity/replica-emptier', find, replace);

const fullDisk = testsOf('../../nori-lsm/test/db/full-disk-deletion');
const disk = testsOf('../../nori-raft/test/multi/log/disk');
const applyControl = testsOf('../../nori-raft/test/multi/ready/apply-control');

const NO_RESERVATION = patch('core/store/reserved-room', 'if (allowance === undefined) return true;', 'return true;');
const FLUSH_FIRST = patch('adapters/raft-snapshot/group-snapshots', '{ flush: false }', '{ flush: true }');
const NO_SURVEY = patch('core/integrity/full-disk-survey', 'this.plan = await this.#survey();', '');

export const SMALL_DISK_MUTANTS: readonly WorldMutant[] = [
  mutant(
    'log-takes-the-room',
    'emptiedReplicas: writesDuringRepair',
    "An emptied replica's log takes the room of its snapshot (rule 25).",
    NO_RESERVATION,
  ),
  mutant(
    'emptying-needs-a-flush',
    'emptiedReplicas: writesDuringRepair',
    'A full replica must flush before it is emptied (rule 25).',
    FLUSH_FIRST,
  ),
  mutant(
    'full-follower-waits',
    'emptiedReplicas: writesDuringRepair',
    'An intact follower stays on its full disk (rule 25).',
    NO_SURVEY,
  ),
];

export const EMPTYING_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'entries-queue-on-a-full-disk',
    disk('queues no further entries'),
    'Entries wait in memory for the space that a snapshot needs (rule 25).',
    raft('multi/flow-control/backlog', 'this.#log.isWaitingForSpace || ', ''),
  ),
  directed(
    'emptied-together',
    emptying('two replicas of five'),
    'Two replicas delete their keys at once (rule 25).',
    emptier('this.#claimed = group;', ''),
  ),
  directed(
    'emptied-beside-an-unverified-copy',
    emptying('a bad block that no read'),
    'A replica relies on copies that nothing has read (rule 25).',
    patch('core/integrity/repair-source', 'this.#verifier.hasVerified(verification)', 'true'),
  ),
  directed(
    'emptied-beside-an-old-copy',
    emptying('cut off from the leader'),
    'A replica relies on a copy that is behind (rule 25).',
    patch('core/integrity/repair-source', 'if (!isCurrent)', 'if (false)'),
  ),
  directed(
    'emptied-without-a-mark',
    emptying('after a power failure'),
    'A restart takes the deleted keys for absent (rule 25).',
    patch('adapters/raft-snapshot/group-snapshots', 'emptiedMark(appliedState)', 'appliedState'),
  ),
  directed(
    'emptied-replica-leads',
    emptying('never leads'),
    'An emptied replica campaigns as a last resort (rule 25).',
    raft('core/election', 'if (candidacy?.refusesElections) return true;', ''),
  ),
  directed(
    'room-not-reserved',
    emptying('only the entries that fit'),
    'An emptied replica stores every entry (rule 25).',
    NO_RESERVATION,
  ),
  directed(
    'full-replica-flushes-first',
    emptying('cures its full disk'),
    'Emptying needs the room that it would free (rule 25).',
    FLUSH_FIRST,
  ),
  directed(
    'full-follower-not-surveyed',
    emptying('cures its full disk'),
    'An intact follower never learns that the others are smaller (rule 25).',
    NO_SURVEY,
  ),
  directed(
    'emptied-keeps-its-log',
    emptying('whose log has taken the room'),
    'An emptied replica never gives up entries (rule 25).',
    emptier(
      'this.#expendableTo.set(store.position(group)!, commitIndex);',
      'this.#expendableTo.set(store.position(group)!, 0);',
    ),
  ),
  directed(
    'emptied-drops-needed-entries',
    emptying('entries that another replica lacks'),
    'An emptied replica gives up entries without asking the others (rule 25).',
    emptier(
      'const machine = store.position(group);\n    if (machine === undefined ||',
      'const machine = store.position(group);\n    this.#expendableTo.set(machine, Infinity);\n    if (machine === undefined ||',
    ),
  ),
  directed(
    'size-with-overwritten-values',
    emptying('overwritten values do not count'),
    'A repair is refused for the garbage of its source.',
    patch('core/integrity/repair-source', "offer.position, 'live')", 'offer.position)'),
  ),
  directed(
    'overwrites-fill-the-log',
    emptying('fill no memtable'),
    'Nothing flushes before the log fills a small disk.',
    patch('core/store/flush-trigger', 'else if (bytes === 0)', 'else if (true)'),
  ),
  directed(
    'older-mark-after-the-deletion',
    fullDisk('no crash or later flush'),
    'A flush that waited for space overwrites the mark of the deletion (rule 25).',
    lsm('flush/flusher', '!ids.includes(id)', 'true'),
  ),
  directed(
    'deletion-forgotten-before-the-flush',
    fullDisk('no crash or later flush'),
    'A range tombstone is removed while memtables have its keys (rule 25).',
    lsm('context/background', 'seq <= versions.flushedSeq', 'true'),
  ),
  directed(
    'skip-forgets-configurations',
    applyControl('skips its committed entries'),
    'A replica that gives up entries keeps its old configuration (rule 25).',
    raft('core/reconfigure', 'if (changes.length === 0) return r.config;', 'return r.config;'),
  ),
  directed(
    'copy-not-reported',
    applyControl('the same term'),
    'A leader does not learn that its follower has fetched a state (rule 25).',
    raft('multi/group-driver', '=== message.term) this.acknowledgeLogStart(message);', '=== message.term);'),
  ),
  directed(
    'copy-not-reported-to-a-later-leader',
    applyControl('a later term'),
    'A later leader offers snapshots for ever to a follower that has fetched a state (rule 25).',
    raft('multi/snapshot/snapshot-receiver', 'group.acknowledgeLogStart(head);', ';'),
  ),
];
