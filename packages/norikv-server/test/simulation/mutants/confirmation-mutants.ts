// Each mutant removes one condition of a read confirmation (docs/rules.md, 31).
import { type DirectedMutant, directed, patch, raft, testsOf } from './mutant.js';

const confirmations = testsOf('../../nori-raft/test/multi/requests/confirmations');
const inConfirmations = (find: string, replace: string) => raft('multi/requests/confirmations', find, replace);
const inLeadership = (find: string, replace: string) => raft('multi/requests/leadership', find, replace);
const inDriver = (find: string, replace: string) => raft('multi/group-driver', find, replace);

export const CONFIRMATION_MUTANTS: readonly DirectedMutant[] = [
  directed(
    'confirmed-in-any-term',
    confirmations('by replicas in a later term'),
    'A voter confirms a leader of an earlier term.',
    inConfirmations(' && group.term === term', ''),
  ),
  directed(
    'refusal-confirms',
    confirmations('by replicas in a later term'),
    'A leader counts a refusal as a confirmation.',
    inConfirmations('if (!isConfirmed || ', 'if ('),
  ),
  directed(
    'confirmed-by-an-earlier-batch',
    confirmations('by a request that was sent before it arrived'),
    "A response counts for the latest batch, whose reads arrived after its request's.",
    inConfirmations('this.#batches.get(id);', 'this.#batches.get(this.#lastId!);'),
  ),
  directed(
    'read-joins-a-sent-batch',
    confirmations('by a request that was sent before it arrived'),
    'A confirmation also completes the reads of later batches.',
    raft(
      'multi/requests/read-queue',
      'for (const { token, index } of states) {',
      'for (const { index } of states) for (const token of [...this.#inflight.keys()]) {',
    ),
  ),
  directed(
    'confirmed-for-an-earlier-process',
    confirmations('by a response to an earlier process'),
    'Each process counts its batches from 1.',
    inConfirmations('Math.floor(random() * FIRST_IDS)', '0'),
  ),
  directed(
    'confirmed-before-own-entry',
    confirmations('has not committed an entry of its term'),
    'A new leader takes its commit index for the read index before it has committed an entry.',
    inLeadership('if (core.termAt(core.commitIndex) !== term) return undefined;', ''),
  ),
  directed(
    'confirmed-before-applied',
    confirmations('before its index is applied'),
    'A read completes when it is confirmed, before its index is applied.',
    inDriver('reads?.applied(this.#core.appliedIndex);', 'reads?.applied(index);'),
  ),
  directed(
    'confirmed-by-a-minority',
    confirmations('by a minority'),
    'One follower confirms a leader of five voters.',
    inLeadership('needed: config.voters.length >> 1', 'needed: 1'),
  ),
  directed(
    'confirmed-by-a-duplicate',
    confirmations('by a minority'),
    'A duplicated response counts twice.',
    inConfirmations(' || request.hasResponse) return;', ') return;'),
  ),
  directed(
    'confirmed-by-a-learner',
    confirmations('by a learner'),
    'A learner counts for the quorum.',
    inLeadership('of config.voters)', 'of [...config.voters, ...config.learners])'),
  ),
  directed(
    'confirmed-by-an-earlier-configuration',
    confirmations('by a learner'),
    'A leader keeps asking the voters of the configuration with which its term began.',
    inDriver(' || this.#leadership.config !== config', ''),
  ),
  directed(
    'confirmed-by-half-of-a-joint-configuration',
    confirmations('by one half of a joint configuration'),
    'The incoming voters of a joint configuration confirm a read alone.',
    inLeadership('if (config.votersOutgoing.length > 0) return undefined;', ''),
  ),
  directed(
    'confirmed-by-another-replica',
    confirmations('by another replica'),
    "The successor of a removed replica responds in that one's name.",
    inConfirmations('group.replicaId === to && ', ''),
  ),
  directed(
    'confirmed-by-a-failed-replica',
    confirmations('by a failed replica'),
    'A replica confirms reads after it has failed, for example because its log is an older copy.',
    inConfirmations(' || group.failure !== undefined', ''),
  ),
  directed(
    'confirmed-by-a-dead-disk',
    confirmations('by a follower whose disk is full'),
    'A follower that cannot write confirms reads.',
    inConfirmations('= this.#deps.disk.isAlive;', '= true;'),
  ),
  directed(
    'confirmed-at-a-dead-disk',
    confirmations('at a leader whose disk is full'),
    'A leader that cannot write asks for confirmations.',
    inDriver("'leader' || !this.#host.disk.isAlive", "'leader'"),
  ),
  directed(
    'confirmed-after-stepping-down',
    confirmations('has stopped leading meanwhile'),
    'A confirmation completes reads at a replica that no longer leads.',
    inConfirmations('if (group.leadership === leadership)', 'if (true)'),
  ),
  directed(
    'confirmed-by-a-lost-log',
    confirmations('by a node that has lost its log'),
    'A leader counts a response that its identity guard would refuse.',
    inConfirmations(' || !this.#deps.admits(node, groupId, to)', ''),
  ),
  directed(
    'confirmed-for-a-lost-log',
    confirmations('for a node that has lost its log'),
    'A voter confirms a replica that its identity guard refuses.',
    inConfirmations(' && this.#deps.admits(node, groupId, from)', ''),
  ),
  directed(
    'response-of-another-log',
    testsOf('../../nori-raft/test/tcp/responses')('from another log'),
    "A response on an outgoing connection is attributed to the log of the peer's incoming one.",
    raft('tcp-transport', 'if (this.#incomingFrom(peer, lane)?.incarnation === incarnation) ', ''),
  ),
  directed(
    'confirmed-during-the-quarantine',
    testsOf('adapters/peer/start-quarantine')('confirms no read'),
    'A restarted node, whose log may be an older copy, confirms reads during its quarantine.',
    patch('adapters/peer/start-quarantine', '=> !this.#isActive &&', '=> (isResponse || !this.#isActive) &&'),
  ),
  directed(
    'confirmation-sent-without-a-revision',
    confirmations('whose transport has stated a revision'),
    'A leader sends confirmation requests to a node that rejects them.',
    raft('multi/multi-raft', 'setRevision(peer, revision)', 'setRevision(peer, revision === 0 ? 1 : revision)'),
  ),
];
