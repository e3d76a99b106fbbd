// Bugs in short leases, in the hints of a crash, and in the ranked election.
import { MULTI_MUTANTS } from '../../../../nori-raft/test/mutants/multi-mutants.js';
import { mutant, patch, raft, type WorldMutant } from './mutant.js';

/** A mutant of nori-raft's own simulation, which whole nodes must reveal too. */
const shared = (id: string): WorldMutant => {
  const { what, patches } = MULTI_MUTANTS.find((each) => each.id === id)!;
  return mutant(id, 'leases', what, ...patches);
};

export const LEASE_MUTANTS = [
  ...['hint-ends-the-promise', 'lease-outlasts-the-promise', 'quiesced-follower-promises-nothing'].map(shared),
  mutant(
    'lease-after-stopped-clocks',
    'stoppedClocks',
    'Default reads trust the lease of a leader whose clocks were stopped.',
    patch('core/store/read-path', "consistency === 'lease' || this.#log.isSoleVoter(group)", 'true'),
  ),
  mutant(
    'hint-not-passed-on',
    'failoverTimes',
    'The server keeps the hints of its transport from Raft.',
    patch('adapters/peer/peer-transport', 'receiver.onSuspect?.(peer, isSuspected)', 'undefined'),
  ),
  mutant(
    'reset-deposes-a-leader',
    'failoverTimes',
    'A hint stands although the host of a paused leader accepts connections.',
    raft('tcp/outgoing-link', 'this.#context.onAccepted?.(this.peer);', ''),
  ),
  mutant(
    'random-first-election',
    'failoverTimes',
    'Each replica waits a random time for a silent leader.',
    raft('core/replica', 'return this.isRanked && this.leader !== 0 ?', 'return false ?'),
  ),
  mutant(
    'short-stall-deposes',
    'failoverTimes',
    'The election timeout shrinks with the promise.',
    raft('core/replica', '? this.options.electionTicks : this.rand', '? 4 : this.rand'),
  ),
  mutant(
    'lease-ends-between-heartbeats',
    'failoverTimes',
    'An idle node has the short leases of a busy one, so none of its heartbeats is current.',
    raft('multi/lease/heartbeat-pace', '(isFast ? tickMs : heartbeatMs)', 'tickMs'),
  ),
  mutant(
    'idle-heartbeats-stay-fast',
    'failoverTimes',
    'An idle node sends a heartbeat on every tick.',
    raft('multi/lease/heartbeat-pace', 'this.#busyTicks > 0 && ', ''),
  ),
];
