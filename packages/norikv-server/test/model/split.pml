/*
 * A model of rule 23 (docs/rules.md): the split of one Raft group.
 *
 * The replicas copy the group while it serves. They must all stop at one position, agree through the meta group on
 * whether the copies replace it, and exchange their files, although each may crash at any step.
 *
 * Raft itself is assumed: the old group's log is a counter of committed entries, and the meta group is one variable
 * that each node learns, and saves, late. Any node may coordinate, and any call may be late, lost or repeated.
 *
 * -DFAULT=NAME removes one part of the rule, and must violate an assertion. So must -DREACH=NAME, which asserts that
 * a state never occurs.
 */
#ifndef REPLICAS
#define REPLICAS 2
#endif
#ifndef CRASHES_MAX
#define CRASHES_MAX 2
#endif
#ifndef ATTEMPTS_MAX
#define ATTEMPTS_MAX 2
#endif
#define ENTRIES_MAX 1

#define SEAL_WITHOUT_BARRIER 1
#define POSITIONS_DIFFER 2
#define ONE_REPORT_MISSING 3
#define REPORT_BEFORE_MARKER 4
#define REPORT_BEFORE_COPY 5
#define UNSEAL_AT_TIMEOUT 6
#define START_UNSEALED 7
#define COMMIT_ANY_ATTEMPT 8
#define SEALED_SERVES_READS 9
#define EXCHANGE_BEFORE_SAVE 10
#define IDENTITY_FIRST 11
#define REMOVAL_REPEATED 12
#ifndef FAULT
#define FAULT 0
#endif

#define SPLIT_AFTER_ABORT 1
#define SPLIT_AFTER_CRASH_IN_EXCHANGE 2
#ifndef REACH
#define REACH 0
#endif

/* The meta state is the number of the current attempt, or DONE. An abort starts the next attempt. */
#define DONE 9
/* No position: a copy that is not durable, or a missing report. */
#define NONE 9

mtype = { old, removed, fresh };

byte meta = 1;
byte committed;
/* The highest entry of the old group that any client may have seen. */
byte observed;
bit newGroupsWrote;
byte crashes;
bit crashedInExchange;

typedef Node {
  /* In memory. */
  byte known = 1;
  byte applied;
  byte seal;
  bit maySend;
  bit isStarting;
  /* On disk. */
  byte saved = 1;
  byte marker;
  byte copy = NONE;
  mtype tables = old;
  bit logIsNew;
  bit identityIsNew;
  /* In the network: the position that it has reported in each attempt. */
  byte report[ATTEMPTS_MAX + 1] = NONE
};
Node n[REPLICAS];

#define me n[_pid]
#define servesOld (!me.isStarting && !me.identityIsNew && me.tables == old)
#define exchanges (me.isStarting && me.known == DONE && !me.identityIsNew)
#define isCurrentAttempt (me.known <= ATTEMPTS_MAX)
#define agrees(i, a) (n[i].report[a] == n[0].report[a] || (FAULT == POSITIONS_DIFFER && n[i].report[a] != NONE))
#define allReported(a) \
  (n[0].report[a] != NONE && agrees(REPLICAS - 2, a) && (agrees(REPLICAS - 1, a) || FAULT == ONE_REPORT_MISSING))

inline commit(a) {
  if
  :: a <= ATTEMPTS_MAX && allReported(a) && (meta == a || FAULT == COMMIT_ANY_ATTEMPT) ->
    assert(REACH != SPLIT_AFTER_ABORT || a == 1);
    meta = DONE
  :: else
  fi
}

active [REPLICAS] proctype node() {
end:
  do
  /* The old group. A sealed replica still stores entries, so one unsealed leader can commit. */
  :: d_step { servesOld && me.seal == 0 && committed < ENTRIES_MAX -> committed++ }
  :: d_step {
    servesOld && me.seal == 0 && me.applied < committed ->
    me.applied++;
    if :: me.applied > observed -> observed = me.applied :: else fi
  }
  :: d_step { servesOld && (me.seal == 0 || FAULT == SEALED_SERVES_READS) -> assert(!newGroupsWrote) }

  /* The meta group reaches this node. */
  :: d_step { !me.isStarting && me.known != meta -> me.known = (meta == DONE -> DONE : me.known + 1) }
  :: d_step { me.saved != me.known && !me.isStarting -> me.saved = me.known }

  /* Seal: pass a read barrier, and stop applying. Then store the copy and the marker, and report. */
  :: d_step {
    servesOld && me.seal == 0 && isCurrentAttempt && (me.applied == committed || FAULT == SEAL_WITHOUT_BARRIER) ->
    me.seal = me.known;
    me.maySend = 1;
    me.copy = NONE
  }
  :: d_step { me.maySend && me.copy == NONE -> me.copy = me.applied }
  :: d_step { me.maySend && me.marker != me.seal -> me.marker = me.seal }
  :: d_step {
    me.maySend && (me.marker == me.seal || FAULT == REPORT_BEFORE_MARKER) &&
      (me.copy != NONE || FAULT == REPORT_BEFORE_COPY) ->
    me.report[me.seal] = me.applied
  }

  /* The outcome. A proposal may arrive at any later time. */
  :: d_step { meta != DONE -> commit(1) }
  :: d_step { meta != DONE -> commit(2) }
  :: d_step { meta <= ATTEMPTS_MAX -> meta++ }
  :: d_step {
    me.seal != 0 && me.known != DONE && (me.known > me.seal || FAULT == UNSEAL_AT_TIMEOUT) ->
    me.seal = 0;
    me.maySend = 0
  }

  /* A node restarts after the commit, or crashes. A replay may begin before any entry. */
  :: d_step {
    servesOld && (me.saved == DONE || (FAULT == EXCHANGE_BEFORE_SAVE && me.known == DONE)) ->
    me.isStarting = 1;
    me.maySend = 0
  }
  :: d_step {
    crashes < CRASHES_MAX ->
    crashes++;
    if :: REACH != 0 && me.tables == removed -> crashedInExchange = 1 :: else fi;
    me.isStarting = 1;
    me.known = me.saved;
    me.applied = 0;
    me.maySend = 0;
    me.seal = 0
  }

  /* The start. With the commit in its meta file, a node exchanges its files in four durable steps. */
  :: d_step { exchanges && (me.tables == old || (FAULT == REMOVAL_REPEATED && me.tables == fresh)) -> me.tables = removed }
  :: d_step { exchanges && me.tables == removed && !me.logIsNew -> me.logIsNew = 1 }
  :: d_step {
    exchanges && me.tables == removed && me.logIsNew ->
    /* The copy has all that was seen of the old group, and so all copies are equal. */
    assert(me.copy == observed);
    me.tables = fresh;
    me.copy = NONE
  }
  :: d_step { exchanges && (me.tables == fresh || FAULT == IDENTITY_FIRST) -> me.identityIsNew = 1 }
  :: d_step {
    me.isStarting && (me.known != DONE || me.identityIsNew) ->
    assert(me.tables == (me.known == DONE -> fresh : old));
    me.isStarting = 0;
    if
    :: me.known == DONE ->
      assert(REACH != SPLIT_AFTER_CRASH_IN_EXCHANGE || !crashedInExchange);
      newGroupsWrote = 1
    :: me.known != DONE && me.marker == 0 -> me.copy = NONE
    :: else -> me.seal = (FAULT == START_UNSEALED -> 0 : me.marker)
    fi
  }
  od
}
