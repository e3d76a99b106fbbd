// Removals of the parts of rule 18 that keep a busy key from harming other requests. See directed-mutants.ts.
import { type DirectedMutant, directed, patch, testsOf } from './mutant.js';

const queue = testsOf('core/contention/locked-key-queue');
const cluster = testsOf('wiring/busy-key.integration');

export const CONTENTION_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'write-waits-for-the-queue',
    queue('goes before the queued prepares'),
    'A write waits for the prepares that are queued for its key.',
    patch(
      'core/contention/group-waiters',
      'for (const waiter of plain) if',
      "for (const waiter of plain) if (waiter.mode === 'read' || backlog.size < 2) if",
    ),
    patch('core/contention/group-waiters', 'isEarlier(waiter) &&', 'false &&'),
  ),
  directed(
    'writes-starve-a-prepare',
    queue('does not yield to'),
    'A prepare yields to reads and writes that arrive after it became eligible.',
    patch('core/contention/group-waiters', 'if (!this.#order.has(next)) ', ''),
  ),
  directed(
    'lockers-starve-the-backlog',
    queue('pass the backlog'),
    'Prepares that hold locks keep all others from a key.',
    patch('core/contention/group-waiters', '!prepares.has(oldest)', 'prepares.size === 0'),
  ),
  directed(
    'locker-joins-the-backlog',
    cluster('passes the queue of another'),
    'A prepare that holds locks waits behind all that hold none.',
    patch('core/txn/coordinator', 'mayWait && asked.size > 0', 'false'),
  ),
  directed(
    'queues-with-locks',
    cluster('do not lock their other keys'),
    'An attempt locks its lower groups before it queues for a busy key.',
    patch('core/txn/coordinator', "attempt.busyAt = votes.indexOf('busy')", 'attempt.busyAt = 0'),
  ),
  directed(
    'prepares-crowd-out-writes',
    queue('crowd out no other'),
    'Waiting prepares use up the room for reads and writes.',
    patch('core/contention/locked-key-queue', '? this.#prepareUsage', '? this.#plainUsage'),
  ),
  directed(
    'running-lock-in-doubt',
    cluster('contention is a warning'),
    'The lock of a running transaction counts as stuck.',
    patch('core/txn/participant', 'if (isRunning) ', 'if (false) '),
  ),
  directed(
    'runs-for-ever-unreported',
    cluster('longer than any wait'),
    'A lock is never reported while its home responds with wait.',
    patch('core/txn/participant', '< RUNNING_MS_MAX', '< Infinity'),
  ),
  directed(
    'stuck-lock-stays-synced',
    cluster('only where it is watched'),
    'A watch with expiries stays synced although a failure keeps one of its keys locked.',
    patch('core/changes/replica-changes', 'if (table?.hasLocks)', 'if (false)'),
  ),
  directed(
    'retry-delay-dropped',
    cluster('with its retry delay'),
    'A refusal loses its retry delay between nodes.',
    patch('adapters/peer/peer-transport', 'error.retryAfterMs !== undefined', 'false'),
  ),
  directed(
    'blocked-scan-keeps-its-slot',
    cluster('do not delay other scans'),
    'A scan keeps its slot while it waits for a lock.',
    patch('core/scan/scan-admission', 'this.#blocked >= BLOCKED_MAX', 'true'),
  ),
];
