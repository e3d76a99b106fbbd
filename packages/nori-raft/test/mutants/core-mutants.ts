// Bugs injected into the core, in the order of the items in README.md.
import type { Patch } from './build.js';
import { type Mutant, mutant } from './mutant.js';

const patch = (file: string, find: string, replace: string): Patch => ({ file: `src/${file}.ts`, find, replace });

/**
 * Not a bug: a leader that backtracks more coarsely than ours, as other implementations may. It resends entries that
 * the follower has, while the follower's log continues with entries that no other replica has.
 */
export const COARSE_PROBES = patch(
  'core/progress',
  'this.next = Math.max(Math.min(rejected, matchHint + 1), this.match + 1);',
  'this.next = Math.max(Math.min(rejected, (matchHint >> 1) + 1), this.match + 1);',
);

/** Configuration changes and voter membership: items 1 to 5. */
const CONFIGURATION_MUTANTS: readonly Mutant[] = [
  mutant(
    'conf-change-before-own-entry',
    [1],
    'A new leader accepts a configuration change at once, whatever its log still holds.',
    patch(
      'core/replica',
      'this.pendingConfIndex = this.log.lastIndex + (this.behaviour.confChangeWaitsForOwnEntry ? 1 : 0);',
      '',
    ),
  ),
  mutant(
    'conf-changes-overlap',
    [1, 2],
    'A second configuration change is accepted while the first is not even committed.',
    patch('core/proposals', '} else if (r.pendingConfIndex > r.log.applied) {', '} else if (r.pendingConfIndex < 0) {'),
  ),
  mutant(
    'conf-change-after-commit',
    [2],
    'The next configuration change is accepted when the last is committed, before it is applied.',
    patch(
      'core/proposals',
      '} else if (r.pendingConfIndex > r.log.applied) {',
      '} else if (r.pendingConfIndex > r.log.committed) {',
    ),
  ),
  mutant(
    'campaign-with-unapplied-conf-change',
    [2],
    'A replica campaigns with a configuration that it knows to be outdated.',
    patch('core/election', 'if (r.log.hasUnappliedConfChange()) return;', ''),
  ),
  mutant(
    'conf-change-applied-by-leader-only',
    [2],
    'Followers learn of a new configuration from snapshots and restarts only.',
    patch(
      'core/reconfigure',
      'if (index <= r.configIndex) return r.config;',
      "if (index <= r.configIndex || r.role !== 'leader') return r.config;",
    ),
  ),
  mutant(
    'joint-state-lost-by-restart',
    [3],
    'A restart in a joint configuration forgets the outgoing half.',
    patch(
      'core/membership',
      'return { config: { voters, votersOutgoing, learners, learnersNext, autoLeave }, progress };',
      'return { config: { ...config, votersOutgoing: [], learnersNext: [], autoLeave: false }, progress };',
    ),
  ),
  mutant(
    'auto-leave-lost-by-restart',
    [3],
    'A restart in a joint configuration loses the auto-leave flag.',
    patch(
      'core/membership',
      'return { config: { voters, votersOutgoing, learners, learnersNext, autoLeave }, progress };',
      'return { config: { ...config, autoLeave: false }, progress };',
    ),
  ),
  mutant(
    'auto-leave-by-first-leader-only',
    [3],
    'A leader that finds itself in a joint configuration does not leave it.',
    patch(
      'core/reconfigure',
      '!r.config.autoLeave || r.log.applied < r.pendingConfIndex) return;',
      '!r.config.autoLeave || r.log.term(r.log.applied) !== r.term || r.log.entriesFrom(r.log.applied, ' +
        "1)?.[0]?.type !== 'conf-change') return;",
    ),
  ),
  mutant(
    'auto-leave-not-after-transfer',
    [3],
    'Leaving a joint configuration is not retried after a blocking transfer is aborted.',
    patch('core/reconfigure', 'if (r.behaviour.leavesJointAfterAbort) autoLeave(r);', ''),
  ),
  mutant(
    'auto-leave-twice',
    [3],
    'The leader proposes to leave a joint configuration again with every entry that is applied.',
    patch('core/reconfigure', 'r.pendingConfIndex = r.log.lastIndex + 1;\n  r.appendPayloads', 'r.appendPayloads'),
  ),
  mutant(
    'learner-refuses-snapshot',
    [4],
    'A snapshot that names the receiver as learner is ignored.',
    patch(
      'core/follower',
      'if (!r.behaviour.acceptsSnapshotWithoutSelf && !isMember(config, r.id)) return false;',
      'if (config.learners.includes(r.id)) return false;',
    ),
  ),
  mutant(
    'snapshot-that-changes-the-role-refused',
    [4],
    'A learner ignores a snapshot by which it has become a voter.',
    patch(
      'core/follower',
      'if (!r.behaviour.acceptsSnapshotWithoutSelf && !isMember(config, r.id)) return false;',
      'if (r.progressOf(r.id)?.learner === true && config.voters.includes(r.id)) return false;',
    ),
  ),
  mutant(
    'snapshot-from-before-it-was-added-refused',
    [4],
    'A new replica ignores a snapshot from before it was added, so that it never gets the entries that add it.',
    patch(
      'core/follower',
      'if (!r.behaviour.acceptsSnapshotWithoutSelf && !isMember(config, r.id)) return false;',
      'if (!isMember(config, r.id)) return false;',
    ),
  ),
  mutant(
    'snapshot-without-configuration',
    [4],
    'A snapshot restores the log but not the configuration.',
    patch('core/raft-core', 'if (r.behaviour.restoresConfigAfterInstall) restoreConfig(r, snapshot);', ''),
  ),
  mutant(
    'learner-does-not-vote',
    [5],
    'A replica that does not know of its promotion refuses to vote.',
    patch(
      'core/voting',
      'if (canVote && !wouldBreakPromise(r, m) && r.log.isUpToDate(m.index, m.logTerm)) {',
      'if (canVote && r.progressOf(r.id)?.learner !== true && !wouldBreakPromise(r, m) && ' +
        'r.log.isUpToDate(m.index, m.logTerm)) {',
    ),
  ),
];

/** Reads and leases: items 6 to 9. */
const READ_MUTANTS: readonly Mutant[] = [
  mutant(
    'read-index-before-own-entry',
    [6],
    'A new leader serves reads before it knows the commit index.',
    patch(
      'core/leader',
      '(r.newReads.length > 0 || r.newRemoteReads.length > 0) && r.hasCommittedInTerm;',
      '(r.newReads.length > 0 || r.newRemoteReads.length > 0);',
    ),
  ),
  mutant(
    'lease-read-before-own-entry',
    [6, 8],
    'A new leader has a lease before it knows the commit index.',
    patch('core/raft-core', ' || !r.hasCommittedInTerm) return 0;', ') return 0;'),
  ),
  mutant(
    'read-index-without-quorum',
    [6, 7],
    'A leader serves reads without confirming its leadership.',
    patch('core/leader', 'if (r.behaviour.tickBasedReads) {', 'if (r.rounds.last >= 0) {'),
  ),
  mutant(
    'read-joins-a-round-under-way',
    [7],
    'A read counts acknowledgements of a heartbeat that was sent before the read began.',
    patch('core/leader', 'round: r.rounds.last + 1, index', 'round: Math.max(1, r.rounds.last), index'),
  ),
  mutant(
    'read-answers-not-told-apart',
    [7],
    'A follower matches any read index response to its oldest read.',
    patch(
      'core/follower',
      'const tokens = r.forwardedReads.get(m.context);',
      'const [context = 0] = r.forwardedReads.keys();\n  const tokens = r.forwardedReads.get(context);',
    ),
    patch('core/follower', 'r.forwardedReads.delete(m.context);', 'r.forwardedReads.delete(context);'),
  ),
  mutant(
    'round-of-an-earlier-term',
    [7],
    'A delayed heartbeat response of an earlier term confirms the same round number in this one.',
    patch(
      'core/step',
      '} else if (m.term < term && m.term !== 0) {',
      "} else if (m.term < term && m.term !== 0 && m.type !== 'heartbeat-response') {",
    ),
  ),
  mutant(
    'lease-ignores-clock-drift',
    [8],
    'The lease is not shortened for clock drift.',
    patch('core/vote-guard', 'lease.electionTimeoutMinMs * (1 - lease.maxClockDrift);', 'lease.electionTimeoutMinMs;'),
  ),
  mutant(
    'lease-from-the-answer',
    [8],
    'The lease runs from the acknowledgements, not from the start of their round.',
    patch('core/raft-core', 'return r.rounds.confirmedEndMs;', 'return r.nowMs + leaseMs;'),
  ),
  mutant(
    'lease-from-the-last-round',
    [8],
    'The lease runs from the last heartbeat round, acknowledged or not.',
    patch(
      'core/heartbeat-rounds',
      'this.confirmedEndMs = ends[known - 1]!;',
      'this.confirmedEndMs = ends[ends.length - 1]!;',
    ),
  ),
  mutant(
    'votes-despite-a-lease',
    [8],
    'A replica votes although it acknowledged a leader just now.',
    patch('core/vote-guard', 'return !consented && nowMs < this.#promisedUntilMs;', 'return false;'),
    patch(
      'core/voting',
      'return r.options.checkQuorum && r.leader !== 0 && r.electionElapsed',
      'return r.leader < 0 && r.electionElapsed',
    ),
  ),
  mutant(
    'votes-by-ticks-alone',
    [8],
    'The lease promise is tracked in ticks only, and is lost on a role change.',
    patch('core/vote-guard', 'return !consented && nowMs < this.#promisedUntilMs;', 'return false;'),
  ),
  mutant(
    'heartbeat-answered-before-durable',
    [8, 16],
    'A heartbeat is acknowledged before the term is stored, so a restart forgets the leader.',
    patch(
      'core/follower',
      'if (r.durableTerm === r.term || !r.behaviour.syncsTermBeforeHeartbeatAck) r.sendHeartbeat(response);',
      'if (r.term >= 0) r.sendHeartbeat(response);',
    ),
  ),
  mutant(
    'votes-after-a-restart',
    [8],
    'A restarted replica votes at once, although it may have acknowledged a leader just before.',
    patch('core/vote-guard', 'if (nowMs < this.#closedUntilMs) return true;', ''),
  ),
  mutant(
    'lease-during-transfer',
    [9],
    'The lease continues during a leadership transfer (rule 1).',
    patch(
      'core/raft-core',
      ' || r.transferee !== 0 || !r.hasCommittedInTerm) return 0;',
      ' || !r.hasCommittedInTerm) return 0;',
    ),
  ),
  mutant(
    'lease-back-after-transfer-given-up',
    [9],
    'The lease returns as soon as a transfer is aborted, while timeout-now is still in flight.',
    patch('core/reconfigure', 'r.transfersGivenUp++;\n  r.roundsWithoutLease = r.rounds.last;', ''),
  ),
];

/** Elections that never finish, or are unnecessary: items 10 and 11. */
const ELECTION_MUTANTS: readonly Mutant[] = [
  mutant(
    'refused-vote-tells-no-commit',
    [2, 10],
    'A rejected vote omits the commit index, which the candidate may need before any election can succeed.',
    patch(
      'core/voting',
      'if (r.behaviour.sendsCommitWithRejectedVote) {\n    response.index',
      'if (r.term < 0) {\n    response.index',
    ),
  ),
  mutant(
    'pre-vote-of-an-old-term-unanswered',
    [10],
    'A pre-candidate of an old term does not learn the new one.',
    patch('core/step', "} else if (m.type === 'pre-vote') {", '} else if (m.term < 0) {'),
  ),
  mutant(
    'stale-leader-not-told',
    [10],
    'A replica silently ignores a leader with a lower term.',
    patch(
      'core/step',
      "if ((m.type === 'append' || m.type === 'heartbeat') && (r.options.checkQuorum || r.options.preVote)) {",
      'if (m.term < 0) {',
    ),
  ),
  mutant(
    'no-pre-vote',
    [11],
    'A replica starts a new term without a pre-vote.',
    patch('core/election', 'if (r.options.preVote && transfer === 0)', 'if (r.term < 0)'),
    patch(
      'core/voting',
      'return r.options.checkQuorum && r.leader !== 0 && r.electionElapsed',
      'return r.leader < 0 && r.electionElapsed',
    ),
  ),
  mutant(
    'pre-votes-despite-a-leader',
    [11],
    'A replica grants pre-votes although its leader is alive.',
    patch('core/step', "if (mustIgnoreVote(r, m)) return 'leader-alive';", ''),
    patch(
      'core/voting',
      'if (canVote && !wouldBreakPromise(r, m) && ',
      'if (canVote && (true || !wouldBreakPromise(r, m)) && ',
    ),
  ),
  mutant(
    'leader-without-quorum-stays',
    [11],
    'A leader without a quorum does not step down.',
    patch('core/leader', "if (result !== 'won') r.becomeFollower(r.term, 0);", ''),
  ),
];

/** Diverging logs: items 12 and 13. */
const LOG_MUTANTS: readonly Mutant[] = [
  mutant(
    'append-commits-what-it-does-not-hold',
    [12],
    'A follower commits all that the leader has committed, up to the end of its own log.',
    patch(
      'core/replica-log',
      'this.commitTo(Math.min(commit, index + entries.length));',
      'this.commitTo(Math.min(commit, this.#last));',
    ),
    COARSE_PROBES,
  ),
  mutant(
    'heartbeat-commits-what-is-not-known-to-match',
    [12],
    "Heartbeats carry the leader's commit index, whatever the follower holds.",
    patch('core/leader', 'm.commit = Math.min(pr.match, r.log.committed);', 'm.commit = r.log.committed;'),
    patch(
      'core/check-message',
      'if (m.term < r.term || m.commit <= r.log.lastIndex) return undefined;',
      'return undefined;',
    ),
    patch('core/follower', 'r.log.commitTo(m.commit);', 'r.log.commitTo(Math.min(m.commit, r.log.lastIndex));'),
  ),
  mutant(
    'acknowledges-all-of-its-log',
    [12, 13],
    "A follower acknowledges its whole log, not only up to the append's last entry.",
    patch('core/follower', 'response.index = m.index + m.entries.length;', 'response.index = log.lastIndex;'),
    COARSE_PROBES,
  ),
  mutant(
    'append-truncates',
    [13],
    'A delayed append truncates later entries.',
    patch(
      'core/replica-log',
      'if (this.matches(entry.index, entry.term)) continue;',
      'if (this.matches(entry.index, entry.term) && entry.index <= this.committed) continue;',
    ),
  ),
  mutant(
    'append-skips-the-log-check',
    [13],
    'A follower appends entries without checking the preceding one.',
    patch(
      'core/replica-log',
      'if (!this.matches(index, logTerm)) return false;',
      'if (index > this.#last) return false;',
    ),
  ),
  mutant(
    'conflict-not-replaced',
    [13],
    'A follower keeps its own entry where the leader has another one of the same index.',
    patch(
      'core/replica-log',
      'if (this.matches(entry.index, entry.term)) continue;',
      'if (entry.index <= this.#last) continue;',
    ),
  ),
];

/** Quorums, votes and the election restriction: items 14 to 16. */
const QUORUM_MUTANTS: readonly Mutant[] = [
  mutant(
    'half-is-a-majority',
    [14],
    'Two of four are enough to commit.',
    patch('core/quorum', 'return scratch[count >> 1]!;', 'return scratch[(count - 1) >> 1]!;'),
  ),
  mutant(
    'half-elects',
    [14],
    'Two of four are enough to elect.',
    patch('core/quorum', 'const quorum = (voters.length >> 1) + 1;', 'const quorum = (voters.length + 1) >> 1;'),
  ),
  mutant(
    'joint-commit-by-new-half',
    [14, 3],
    'In a joint configuration the new half alone commits.',
    patch(
      'core/quorum',
      'if (votersOutgoing.length === 0) return incoming;',
      'if (votersOutgoing.length >= 0) return incoming;',
    ),
  ),
  mutant(
    'joint-vote-by-new-half',
    [14, 3],
    'In a joint configuration the new half alone elects.',
    patch('core/quorum', 'if (incoming === outgoing) return incoming;', 'if (outgoing !== undefined) return incoming;'),
  ),
  mutant(
    'joint-vote-by-old-half',
    [14, 3],
    'In a joint configuration the old half alone elects.',
    patch(
      'core/quorum',
      'if (incoming === outgoing) return incoming;',
      'if (votersOutgoing.length > 0) return outgoing;',
    ),
  ),
  mutant(
    'longer-log-wins',
    [15],
    'A longer log wins an election, whatever the term of its last entry.',
    patch(
      'core/replica-log',
      'return lastTerm > ours || (lastTerm === ours && lastIndex >= this.#last);',
      'return lastIndex > this.#last || (lastIndex === this.#last && lastTerm >= ours);',
    ),
  ),
  mutant(
    'term-and-index-both',
    [15, 10],
    "A candidate is refused unless both term and index of its last entry are at least the voter's.",
    patch(
      'core/replica-log',
      'return lastTerm > ours || (lastTerm === ours && lastIndex >= this.#last);',
      'return ours <= lastTerm && lastIndex >= this.#last;',
    ),
  ),
  mutant(
    'log-not-compared',
    [15],
    "A vote is given whatever the candidate's log.",
    patch(
      'core/replica-log',
      'return lastTerm > ours || (lastTerm === ours && lastIndex >= this.#last);',
      'return lastTerm >= 0 && lastIndex >= 0 && ours >= 0;',
    ),
  ),
  mutant(
    'vote-before-durable',
    [16],
    'A vote is sent before it is stored.',
    patch(
      'core/voting',
      'r.sendAfterAppend(blankMessage(responseType, r.id, m.from, m.term));',
      'r.send(blankMessage(responseType, r.id, m.from, m.term));',
    ),
  ),
  mutant(
    'own-vote-before-durable',
    [16],
    'A candidate counts its own vote before it is stored, together with the votes of others.',
    patch(
      'core/election',
      "import type { Replica } from './replica.js';",
      "import { jointVote } from './quorum.js';\nimport type { Replica } from './replica.js';",
    ),
    patch(
      'core/election',
      "r.sendAfterAppend(blankMessage(type === 'vote' ? 'vote-response' : 'pre-vote-response', id, id, term));",
      'r.votes?.set(id, true);\n      if (jointVote(voters, votersOutgoing, (voter) => ' +
        'r.votes?.get(voter)) === "won") r.sendAfterAppend(blankMessage(type === "vote" ? "vote-response" : ' +
        '"pre-vote-response", id, id, term));',
    ),
  ),
  mutant(
    'leads-before-own-vote-is-durable',
    [16],
    'A candidate leads when others have elected it, before its own vote and term are stored.',
    patch(
      'core/candidate',
      "if (r.role === 'candidate' && !votes.has(r.id) && r.behaviour.waitsForOwnVote) return;",
      '',
    ),
  ),
  mutant(
    'vote-need-not-be-synced',
    [16],
    'A Ready with a new term or vote, but no entries, does not set mustSync.',
    patch(
      'core/raft-core',
      'const isVoteNew = r.term !== this.#emittedTerm || r.vote !== this.#emittedVote;',
      'const isVoteNew = r.term < this.#emittedTerm;',
    ),
  ),
];

/** Durability and snapshots: items 17 to 22. */
const DURABILITY_MUTANTS: readonly Mutant[] = [
  mutant(
    'append-done-of-replaced-entries',
    [17],
    'A completed write of overwritten entries marks their replacements as durable.',
    patch('core/raft-core', 'if (token.index !== 0 && token.term === r.term)', 'if (token.index !== 0)'),
    patch('core/replica-log', 'if (this.#entries[count - 1]!.term !== term) return;', 'if (term < 0) return;'),
  ),
  mutant(
    'append-acknowledged-before-durable',
    [20],
    'A follower acknowledges entries before they are stored.',
    patch(
      'core/follower',
      'response.logTerm = hint.term;\n  }\n  r.sendAfterAppend(response);',
      'response.logTerm = hint.term;\n  }\n  r.send(response);',
    ),
  ),
  mutant(
    'leader-counts-itself-before-durable',
    [20],
    'A leader counts its own entries before they are stored, single or not.',
    patch(
      'core/replica',
      'this.sendAfterAppend(ack);',
      'this.progressOf(this.id)?.maybeUpdate(ack.index);\n    this.maybeCommit();',
    ),
  ),
  mutant(
    'snapshot-acknowledged-before-durable',
    [20, 22],
    'A follower acknowledges a snapshot before it is installed.',
    patch(
      'core/follower',
      'response.index = restore(r, m.snapshot!) ? r.log.lastIndex : r.log.committed;\n  r.sendAfterAppend(response);',
      'response.index = restore(r, m.snapshot!) ? r.log.lastIndex : r.log.committed;\n  r.send(response);',
    ),
  ),
  mutant(
    'applies-what-is-not-durable',
    [20],
    'Committed entries are emitted before they are locally durable (rule 2).',
    patch(
      'core/raft-core',
      'this.#appliesUnstable = this.#r.behaviour.appliesUnstable;',
      'this.#appliesUnstable = true;',
    ),
  ),
  mutant(
    'old-snapshot-restored',
    [22],
    'A delayed snapshot resets the log to below the commit index.',
    patch('core/follower', 'if (snapshot.index <= r.log.committed) return false;', ''),
  ),
  mutant(
    'snapshot-drops-the-log-behind-it',
    [22],
    'A snapshot that matches the log discards the entries after it.',
    patch('core/follower', 'if (r.log.matches(snapshot.index, snapshot.term)) {', 'if (r.log.lastIndex < 0) {'),
  ),
  mutant(
    'snapshot-configuration-before-install',
    [22, 2],
    "A snapshot's configuration takes effect before it is installed, while older entries are being applied.",
    patch(
      'core/follower',
      'if (!r.behaviour.restoresConfigAfterInstall) restoreConfig(r, snapshot);',
      'restoreConfig(r, snapshot);',
    ),
  ),
  mutant(
    'second-snapshot-forgotten',
    [22],
    'Installing the first of two snapshots marks both as installed.',
    patch(
      'core/replica-log',
      'if (this.#snapshot?.index !== index) return;',
      'if (this.#snapshot === undefined || index <= 0) return;',
    ),
  ),
];

/** Messages of other terms, idle groups, and the rules of the Raft paper: items 24 and 27, and `general`. */
const TERM_MUTANTS: readonly Mutant[] = [
  mutant(
    'leader-keeps-its-role-in-a-new-term',
    [24],
    'A leader that sees a higher term adopts it and keeps leading.',
    patch(
      'core/step',
      '} else {\n      r.becomeFollower(m.term, 0);\n    }',
      "} else if (r.role === 'leader') {\n      r.term = m.term;\n      r.vote = 0;\n    } else {\n" +
        '      r.becomeFollower(m.term, 0);\n    }',
    ),
  ),
  mutant(
    'stale-append-accepted',
    [24],
    'Entries of a leader of an earlier term are appended.',
    patch(
      'core/step',
      '} else if (m.term < term && m.term !== 0) {',
      "} else if (m.term < term && m.term !== 0 && !(m.type === 'append' && r.role === 'follower')) {",
    ),
  ),
  mutant(
    'stale-acknowledgement-counts',
    [24, 13],
    'Acknowledgements of an earlier term count in this one.',
    patch(
      'core/step',
      '} else if (m.term < term && m.term !== 0) {',
      "} else if (m.term < term && m.term !== 0 && m.type !== 'append-response') {",
    ),
  ),
  mutant(
    'stale-vote-counts',
    ['general'],
    'Votes of an earlier term count in this one.',
    patch(
      'core/step',
      '} else if (m.term < term && m.term !== 0) {',
      "} else if (m.term < term && m.term !== 0 && m.type !== 'vote-response') {",
    ),
  ),
  mutant(
    'heartbeat-does-not-wake',
    [27],
    'Lost appends are resent only when something new is proposed.',
    patch('core/leader', "if ((isBehind && isStuck) || pr.state === 'probe') sendAppend(r, pr, 'even-if-empty');", ''),
  ),
  mutant(
    'paused-for-good',
    [27],
    'A follower whose window is full stays paused if its acknowledgements were lost.',
    patch('core/leader', 'pr.paused = false;\n', ''),
  ),
  mutant(
    'commits-entries-of-earlier-terms',
    ['general'],
    'A leader commits an entry of an earlier term once a quorum holds it (figure 8 of the paper).',
    patch(
      'core/replica-log',
      'if (index <= this.committed || !this.matches(index, term)) return false;',
      'if (index <= this.committed || term < 0) return false;',
    ),
  ),
  mutant(
    'votes-twice',
    ['general'],
    'A replica votes for every candidate in a term.',
    patch('core/voting', '(r.vote === 0 && r.leader === 0) ||', '(r.vote >= 0 && r.leader === 0) ||'),
  ),
  mutant(
    'vote-forgotten-on-stepping-down',
    ['general'],
    'A candidate that steps down forgets that it voted for itself.',
    patch(
      'core/replica',
      'if (this.term !== term) {\n      this.term = term;\n      this.vote = 0;\n    }',
      'this.term = term;\n    this.vote = 0;',
    ),
  ),
  mutant(
    'learner-campaigns',
    ['general', 5],
    'A learner campaigns.',
    patch(
      'core/replica',
      'return own !== undefined && !own.learner && this.log.pendingSnapshot === undefined;',
      'return own !== undefined && this.log.pendingSnapshot === undefined;',
    ),
  ),
  mutant(
    'campaigns-during-install',
    [22, 2],
    'A replica campaigns while a snapshot is being installed, by the configuration from before.',
    patch(
      'core/replica',
      'return own !== undefined && !own.learner && this.log.pendingSnapshot === undefined;',
      'return own !== undefined && !own.learner;',
    ),
    patch(
      'core/replica-log',
      'if (this.applied + 1 < this.firstIndex) return true;',
      'if (this.applied + 1 < this.firstIndex) return false;',
    ),
  ),
  mutant(
    'transfer-before-caught-up',
    [9, 'general'],
    'Leadership is transferred to a replica that lacks entries, without comparing logs.',
    patch(
      'core/leader',
      'if (pr.match === r.log.lastIndex) sendTimeoutNow(r, to);\n  else',
      'sendTimeoutNow(r, to);\n  if (pr.match < r.log.lastIndex)',
    ),
    patch(
      'core/voting',
      'if (canVote && !wouldBreakPromise(r, m) && r.log.isUpToDate(m.index, m.logTerm)) {',
      'if (canVote && !wouldBreakPromise(r, m) && (m.transfer > 0 || r.log.isUpToDate(m.index, m.logTerm))) {',
    ),
  ),
  mutant(
    'probe-ignores-hint-and-repeats',
    ['general'],
    'A leader probes the same index again after a rejection.',
    patch(
      'core/progress',
      'this.next = Math.max(Math.min(rejected, matchHint + 1), this.match + 1);',
      'this.next = rejected + 1;',
    ),
  ),
];

export const CORE_MUTANTS: readonly Mutant[] = [
  ...CONFIGURATION_MUTANTS,
  ...READ_MUTANTS,
  ...ELECTION_MUTANTS,
  ...LOG_MUTANTS,
  ...QUORUM_MUTANTS,
  ...DURABILITY_MUTANTS,
  ...TERM_MUTANTS,
];
