/*
 * A model of leader leases (docs/rules.md, rule 1) for the Spin model checker. lease.release.test.ts runs it.
 *
 * A leader with a lease serves reads without asking anyone. If another replica won an election meanwhile, those reads
 * would miss the new leader's writes. A simulation meets only some orders of frames, restarts and transfers; Spin
 * visits all of them, in a small cluster.
 *
 * Replica 0 leads term 1. The property is that it never holds a lease once another replica has won a later term.
 *
 * The model is more hostile than a real cluster:
 *
 *  - A frame that was sent can arrive at any time, in any order, and any number of times.
 *  - Timeouts, hints, ranks and pre-votes only restrict who asks for votes. Here a replica asks whenever its VoteGuard
 *    allows it.
 *  - The followers' clocks run twice as fast as the leader's, which is a maximum clock drift of 0.5.
 *
 * It leaves out quiescence. Replica 0 steps down only by abdicating, the one way that releases promises. A replica of an
 * older release only promises for longer. Each timer holds the ticks that remain.
 */

/* ---- Parameters, which -D sets ---- */

#ifndef REPLICAS
#define REPLICAS 3
#endif
#ifndef ROUNDS_MAX
#define ROUNDS_MAX 2 /* heartbeat rounds; at most 3 */
#endif
#ifndef TERM_MAX
#define TERM_MAX 3
#endif
#ifndef TRANSFERS_MAX
#define TRANSFERS_MAX 1 /* leadership transfers; at most 2 */
#endif
#ifndef RESTARTS_MAX
#define RESTARTS_MAX 1
#endif
#ifndef LEASE_MAX
#define LEASE_MAX 2 /* ticks; the shortest lease has 1 */
#endif
/* With -DJOINT and four replicas, the voters change from {0, 1, 2} through a joint configuration to {0, 2, 3}. */

/* -DFAULT=NAME removes one rule or assumption, after which Spin must find a violation. */
#define LEASE_FROM_ACKNOWLEDGEMENT 1
#define LEASE_END_FALLS 2
#define PROMISE_IGNORES_DRIFT 3
#define LAST_PROMISE_WINS 4
#define OWN_VOTE_IS_FREE 5
#define RESTART_FORGETS_PROMISES 6
#define LEASE_DURING_TRANSFER 7
#define ABORTED_TRANSFER_CONSENTS 8
#define LEASE_FROM_ROUND_BEFORE_ABORT 9
#define NO_CHECK_IN_CURRENT_TERM 10
#define HINT_ENDS_PROMISE 11
#define LEADER_CLOCKS_STOP 12
#define APPEND_ASKS_FOR_NO_PROMISE 13
#define ABDICATION_KEEPS_LEASE 14
#define LEASE_RENEWED_AFTER_ABDICATION 15
#ifndef FAULT
#define FAULT 0
#endif

/* -DREACH=NAME asserts that a state never occurs. Spin must find it, or the property would hold for lack of cases. */
#define REPLACED_LEADER 1
#define LEASE_AFTER_ABORT 2
#define LEASE_AFTER_CHANGE 3
#define REPLACED_AFTER_ABDICATION 4
#ifndef REACH
#define REACH 0
#endif

/* ---- State ---- */

#define LEADER 0
#define NOBODY 7
#define NO_TRANSFER 0
/* How many ticks of a follower's clock pass in one tick of the leader's. */
#define DRIFT 2
/* The log holds only configurations, so an index names one. */
#define OLD_CONFIG 0
#define JOINT_CONFIG 1
#define NEW_CONFIG 2

/* Elections, by replica. */
byte term[REPLICAS] = 1;
byte votedFor[REPLICAS] = NOBODY;
byte votes[REPLICAS]; /* the set of a candidate's voters; empty for a follower */
byte campaignTransfer[REPLICAS]; /* the transfer that its vote requests name */
byte timeoutNows[REPLICAS]; /* the set of transfers whose target it is */

/* VoteGuard (src/core/vote-guard.ts), by replica. */
byte promise[REPLICAS];
byte restartWait[REPLICAS];
bit hasHeard[REPLICAS];
byte heardAborts[REPLICAS];

/* Logs, by replica. */
byte lastIndex[REPLICAS];
byte commitIndex[REPLICAS];

/* The leader (src/core/heartbeat-rounds.ts, src/multi/lease/lease-end.ts). */
byte latestLeaseEnd;
byte lease;
byte rounds; /* sent so far, numbered from 1 */
byte acknowledgedRound[REPLICAS];
byte confirmedRound;
byte roundEnd[ROUNDS_MAX + 1]; /* when the lease of each round ends */
bit isTransferring;
bit hasAbdicated;
byte aborts; /* aborted transfers; the next transfer has the number aborts + 1 */
byte roundsAtAbort;
byte appliedIndex;

/* Frames on the network: the heartbeat of each round, and the latest append. */
byte heartbeatPromise[ROUNDS_MAX + 1];
byte heartbeatAborts[ROUNDS_MAX + 1];
bit hasSentAppend;
byte appendPromise, appendAborts, appendLastIndex, appendCommitIndex;

bit isReplaced; /* another replica has won an election */
byte restarts;
byte i; /* for loops, which reset it so that it adds no states */

/* ---- Helpers ---- */

#define self _pid
#define MAX(a, b) ((a) > (b) -> (a) : (b))
#define COUNT_DOWN(timer, ticks) timer = ((timer) > (ticks) -> (timer) - (ticks) : 0)
/* The choices below name up to five replicas and three rounds. These keep the unused ones within the arrays. */
#define OF(array, replica) array[(replica) % REPLICAS]
#define OF_ROUND(array, round) array[(round) % (ROUNDS_MAX + 1)]

/* A set is a bit mask. */
#define ONLY(member) (1 << (member))
#define HAS(set, member) (((set) >> (member)) & 1)
#define SIZE(set) (HAS(set, 0) + HAS(set, 1) + HAS(set, 2) + HAS(set, 3) + HAS(set, 4))

#ifdef JOINT
#define OLD_VOTERS (ONLY(0) | ONLY(1) | ONLY(2))
#define NEW_VOTERS (ONLY(0) | ONLY(2) | ONLY(3))
#define IS_QUORUM(set, config) \
  (((config) == NEW_CONFIG || SIZE((set) & OLD_VOTERS) >= 2) && \
   ((config) == OLD_CONFIG || SIZE((set) & NEW_VOTERS) >= 2))
#define IS_VOTER(replica, config) \
  ((config) == JOINT_CONFIG || HAS(((config) == OLD_CONFIG -> OLD_VOTERS : NEW_VOTERS), replica))
#else
#define IS_QUORUM(set, config) (SIZE(set) > REPLICAS / 2)
#define IS_VOTER(replica, config) true
#endif

/* ---- The leader ---- */

#define HAS_LEASE \
  (lease > 0 && \
   (!isTransferring || FAULT == LEASE_DURING_TRANSFER) && \
   (confirmedRound > roundsAtAbort || FAULT == LEASE_FROM_ROUND_BEFORE_ABORT))

/* Each frame asks for a promise up to the latest lease end, lengthened by the drift. */
#define ASKED_PROMISE (FAULT == PROMISE_IGNORES_DRIFT -> latestLeaseEnd : DRIFT * latestLeaseEnd)

inline sendRound(length) {
  rounds++;
  latestLeaseEnd = (FAULT == LEASE_END_FALLS -> length : MAX(latestLeaseEnd, length));
  roundEnd[rounds] = latestLeaseEnd;
  heartbeatPromise[rounds] = ASKED_PROMISE;
  heartbeatAborts[rounds] = aborts
}

#define ACKNOWLEDGES(replica, round) ((replica < REPLICAS && OF(acknowledgedRound, replica) >= round) << replica)
#define ACKNOWLEDGERS(round) \
  (ONLY(LEADER) | ACKNOWLEDGES(1, round) | ACKNOWLEDGES(2, round) | ACKNOWLEDGES(3, round) | ACKNOWLEDGES(4, round))

/* The acknowledgements of `round` arrive, and grant the lease that ends with that of `endRound`. */
inline confirm(round, endRound) {
  d_step {
    (!hasAbdicated || FAULT == LEASE_RENEWED_AFTER_ABDICATION) &&
    round <= rounds && round > confirmedRound && IS_QUORUM(ACKNOWLEDGERS(round), appliedIndex) ->
    confirmedRound = round;
    lease = (FAULT == LEASE_FROM_ACKNOWLEDGEMENT -> LEASE_MAX : OF_ROUND(roundEnd, endRound))
  }
}

/* src/core/leader.ts: it steps down, also during a transfer, and then sends timeout-now. Its last rounds are still on
   the network. Clearing what it no longer reads saves states. */
inline abdicate(successor) {
  hasAbdicated = true;
  isTransferring = false;
  latestLeaseEnd = 0;
  if
  :: FAULT == ABDICATION_KEEPS_LEASE
  :: FAULT == LEASE_RENEWED_AFTER_ABDICATION -> lease = 0
  :: else ->
     lease = 0;
     confirmedRound = 0;
     roundsAtAbort = 0;
     for (i : 1 .. ROUNDS_MAX) { roundEnd[i] = 0 };
     i = 0
  fi;
  timeoutNows[successor] = timeoutNows[successor] | ONLY(aborts + 1)
}

#define HAS_LOG(replica) ((lastIndex[replica] == lastIndex[LEADER]) << replica)

inline tickLeader() {
  COUNT_DOWN(latestLeaseEnd, 1);
  COUNT_DOWN(lease, 1);
  for (i : 1 .. ROUNDS_MAX) { COUNT_DOWN(roundEnd[i], 1) };
  i = 0
}

inline tickFollowers() {
  for (i : 0 .. REPLICAS - 1) { COUNT_DOWN(promise[i], DRIFT); COUNT_DOWN(restartWait[i], DRIFT) };
  i = 0
}

/* ---- The other replicas ---- */

#define FOLLOWS_LEADER (self != LEADER && term[self] == 1)

/* VoteGuard.isConsented: the vote belongs to a transfer that is not known to be aborted. */
#define IS_CONSENTED(voteTerm, transfer) \
  ((transfer) != NO_TRANSFER && \
   (!hasHeard[self] || (voteTerm) != 2 || (transfer) > heardAborts[self] || FAULT == ABORTED_TRANSFER_CONSENTS))

/* VoteGuard.forbids */
#define FORBIDS(voteTerm, transfer) \
  (restartWait[self] > 0 || (promise[self] > 0 && !IS_CONSENTED(voteTerm, transfer)))

/* VoteGuard.heard. After the election promises no longer matter, and would only add states. */
inline hear(asked, abortsOfFrame) {
  if
  :: !isReplaced ->
     promise[self] = (FAULT == LAST_PROMISE_WINS -> asked : MAX(promise[self], asked));
     heardAborts[self] = (hasHeard[self] -> MAX(heardAborts[self], abortsOfFrame) : abortsOfFrame);
     hasHeard[self] = (TRANSFERS_MAX > 0)
  :: else
  fi
}

inline receiveHeartbeat(round) {
  d_step {
    FOLLOWS_LEADER && round <= rounds ->
    hear(OF_ROUND(heartbeatPromise, round), OF_ROUND(heartbeatAborts, round));
    acknowledgedRound[self] = MAX(acknowledgedRound[self], round)
  }
}

inline becomeFollower(newTerm) {
  if
  :: newTerm > term[self] -> term[self] = newTerm; votedFor[self] = NOBODY
  :: else
  fi;
  votes[self] = 0;
  campaignTransfer[self] = NO_TRANSFER
}

/* A candidate votes for itself, so its promise binds it too. */
#define MAY_CAMPAIGN(transfer) \
  (!isReplaced && self != LEADER && term[self] < TERM_MAX && IS_VOTER(self, commitIndex[self]) && \
   (!FORBIDS(term[self] + 1, transfer) || FAULT == OWN_VOTE_IS_FREE))

/* Larger clusters have one candidate. They are checked with one further term, where a rival could only take votes. */
#if REPLICAS == 3
#define MAY_BE_CANDIDATE true
#elif REPLICAS == 4
#define MAY_BE_CANDIDATE (votes[1] + votes[2] + votes[3] == 0)
#else
#define MAY_BE_CANDIDATE (self == 1)
#endif

inline campaign(transfer) {
  term[self]++;
  votedFor[self] = self;
  votes[self] = ONLY(self);
  campaignTransfer[self] = transfer
}

inline receiveTimeoutNow(transfer) {
  d_step {
    FOLLOWS_LEADER && HAS(timeoutNows[self], transfer) && IS_CONSENTED(2, transfer) && MAY_CAMPAIGN(transfer) ->
    campaign(transfer)
  }
}

#define ASKS_SELF(candidate) \
  (candidate < REPLICAS && candidate != self && OF(votes, candidate) != 0 && !HAS(OF(votes, candidate), self))
#define GUARD_ALLOWS(candidate) (!FORBIDS(OF(term, candidate), OF(campaignTransfer, candidate)))

/* src/core/step.ts guards a request of a later term, and src/core/voting.ts one of the current term. */
#define MAY_GRANT(candidate) \
  (!isReplaced && self != LEADER && ASKS_SELF(candidate) && OF(lastIndex, candidate) >= lastIndex[self] && \
   ((OF(term, candidate) > term[self] && GUARD_ALLOWS(candidate)) || \
    (OF(term, candidate) == term[self] && votedFor[self] == NOBODY && \
     (GUARD_ALLOWS(candidate) || FAULT == NO_CHECK_IN_CURRENT_TERM))))

/* Once the election is decided, only the leader's lease matters. Clearing the rest saves states. */
inline clearElection() {
  for (i : 0 .. REPLICAS - 1) {
    term[i] = (term[i] > 1 -> 2 : 1);
    votedFor[i] = NOBODY;
    votes[i] = 0;
    campaignTransfer[i] = NO_TRANSFER;
    timeoutNows[i] = 0;
    promise[i] = 0;
    restartWait[i] = 0;
    hasHeard[i] = false;
    heardAborts[i] = 0
  };
  i = 0;
  restarts = 0
}

inline grantVote(candidate) {
  d_step {
    MAY_GRANT(candidate) ->
    becomeFollower(OF(term, candidate));
    votedFor[self] = candidate;
    OF(votes, candidate) = OF(votes, candidate) | ONLY(self);
    if
    :: IS_QUORUM(OF(votes, candidate), OF(commitIndex, candidate)) -> isReplaced = true; clearElection()
    :: else
    fi
  }
}

/* Promises are not stored, so a restarted replica waits for the longest one that it can have made. */
inline restart() {
  restarts++;
  becomeFollower(term[self]);
  promise[self] = 0;
  hasHeard[self] = false;
  heardAborts[self] = 0;
  restartWait[self] = (FAULT == RESTART_FORGETS_PROMISES -> 0 : DRIFT * LEASE_MAX)
}

/* ---- Processes. Each repeats any of its steps that is enabled; the label `end` allows it to run out of them. ---- */

/* The process with the ID of the leader has no enabled step. It makes the IDs of the others their replica IDs. */
active [REPLICAS] proctype follower() {
end:
  do
  :: receiveHeartbeat(1)
  :: receiveHeartbeat(2)
  :: receiveHeartbeat(3)
  :: d_step {
       FOLLOWS_LEADER && hasSentAppend ->
       hear((FAULT == APPEND_ASKS_FOR_NO_PROMISE -> 0 : appendPromise), appendAborts);
       lastIndex[self] = MAX(lastIndex[self], appendLastIndex);
       commitIndex[self] = MAX(commitIndex[self], appendCommitIndex)
     }
  :: d_step { MAY_CAMPAIGN(NO_TRANSFER) && MAY_BE_CANDIDATE -> campaign(NO_TRANSFER) }
  :: receiveTimeoutNow(1)
  :: receiveTimeoutNow(2)
  :: grantVote(1)
  :: grantVote(2)
  :: grantVote(3)
  :: grantVote(4)
  /* Any response can reveal a later term. */
  :: d_step {
       REPLICAS == 3 && !isReplaced && self != LEADER && term[self] < MAX(term[1], term[2]) ->
       becomeFollower(term[self] + 1)
     }
  :: d_step { !isReplaced && self != LEADER && restarts < RESTARTS_MAX -> restart() }
  :: d_step { FAULT == HINT_ENDS_PROMISE && promise[self] > 0 -> promise[self] = 0 }
  /* The leader starts a transfer to this replica. The followers are alike at first, so replica 1 gets the first. */
  :: d_step {
       (self == 1 || (self != LEADER && aborts > 0)) && !isTransferring && !hasAbdicated && aborts < TRANSFERS_MAX ->
       isTransferring = true;
       timeoutNows[self] = timeoutNows[self] | ONLY(aborts + 1)
     }
  /* The leader abdicates to this replica, whatever its log. */
  :: d_step { self == 1 && TRANSFERS_MAX > 0 && !hasAbdicated && !isReplaced && aborts < 2 -> abdicate(self) }
#ifdef JOINT
  :: d_step {
       self != LEADER && commitIndex[self] < lastIndex[self] && commitIndex[self] < commitIndex[LEADER] ->
       commitIndex[self]++
     }
#endif
  od
}

active proctype leader() {
end:
  do
  :: d_step { !hasAbdicated && rounds < ROUNDS_MAX -> sendRound(1) }
  :: d_step { !hasAbdicated && rounds < ROUNDS_MAX -> sendRound(LEASE_MAX) }
  :: confirm(1, 1)
  :: confirm(2, 2)
  :: confirm(3, 3)
#if REPLICAS == 3
  /* HeartbeatRounds may have dropped the end of a round, and then uses that of an earlier one. */
  :: confirm(2, 1)
#endif
  /* It aborts the transfer. */
  :: d_step { isTransferring -> isTransferring = false; aborts++; roundsAtAbort = rounds }
#ifdef JOINT
  /* It sends an append, and proposes, commits and applies the next configuration. */
  :: d_step {
       hasSentAppend = true;
       appendPromise = ASKED_PROMISE;
       appendAborts = aborts;
       appendLastIndex = lastIndex[LEADER];
       appendCommitIndex = commitIndex[LEADER]
     }
  :: d_step { !isTransferring && lastIndex[LEADER] == appliedIndex && appliedIndex < NEW_CONFIG -> lastIndex[LEADER]++ }
  :: d_step {
       commitIndex[LEADER] < lastIndex[LEADER] &&
       IS_QUORUM(ONLY(LEADER) | HAS_LOG(1) | HAS_LOG(2) | HAS_LOG(3), appliedIndex) ->
       commitIndex[LEADER]++
     }
  :: d_step { appliedIndex < commitIndex[LEADER] -> appliedIndex++ }
#endif
  /* Time passes. */
  :: d_step { tickLeader(); tickFollowers() }
  /* The leader's wall clock steps forward, or the followers are suspended. */
  :: d_step { REPLICAS == 3 -> tickLeader() }
  /* The leader's machine is paused together with both of its clocks. Leases assume that this never happens. */
  :: d_step { FAULT == LEADER_CLOCKS_STOP -> tickFollowers() }

  /* The property. */
  :: d_step { isReplaced && HAS_LEASE -> assert(false) }

  :: d_step { REACH == REPLACED_LEADER && isReplaced -> assert(false) }
  :: d_step { REACH == REPLACED_AFTER_ABDICATION && isReplaced && hasAbdicated -> assert(false) }
  :: d_step { REACH == LEASE_AFTER_ABORT && HAS_LEASE && aborts > 0 -> assert(false) }
  :: d_step { REACH == LEASE_AFTER_CHANGE && HAS_LEASE && appliedIndex == NEW_CONFIG -> assert(false) }
  od
}
