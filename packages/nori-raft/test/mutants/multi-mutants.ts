// Bugs injected into MultiRaft, its log and nori-wal, which the multi-group simulation must catch.
import type { Patch } from './build.js';
import { type Mutant, mutant } from './mutant.js';

const patch = (file: string, find: string, replace: string): Patch => ({ file: `src/${file}.ts`, find, replace });
const multi = (file: string, find: string, replace: string): Patch => patch(`multi/${file}`, find, replace);
const storage = (file: string, find: string, replace: string): Patch => patch(`wal-storage/${file}`, find, replace);
const wal = (file: string, find: string, replace: string): Patch => ({
  file: `../nori-wal/src/${file}.ts`,
  find,
  replace,
});

const WRITE_THROUGH_FAILED = `await file.writeThrough(pieces, segment.endOffset, bytes);
    } catch (error) {`;
/** When a write-through fails for a reason other than a full disk, runs `then` and treats the data as durable. */
const writeThroughFailed = (then: string): Patch =>
  wal(
    'segment-store',
    WRITE_THROUGH_FAILED,
    `${WRITE_THROUGH_FAILED}
      if (!isNoSpace(error)) {
        ${then}
        segment.endOffset += bytes;
        this.synced = this.end;
        return;
      }`,
  );

const DISK_MUTANTS: readonly Mutant[] = [
  mutant(
    'wal-sync-retried',
    [18],
    'A failed sync is retried, and the retry is trusted (rule 12).',
    wal(
      'segment-store',
      'await file.datasync();\n    } catch (error) {\n      this.#syncFailure = { error };\n      throw error;',
      'await file.datasync();\n    } catch {\n      await file.datasync();',
    ),
    writeThroughFailed('await file.datasync();'),
  ),
  mutant(
    'wal-sync-failure-ignored',
    [18],
    'A failed sync is treated as a success.',
    wal('segment-store', 'this.#syncFailure = { error };\n      throw error;', 'void error;'),
    writeThroughFailed(''),
  ),
  mutant(
    'wal-write-failure-ignored',
    [18],
    'A failed write is treated as a success.',
    wal(
      'segment-store',
      'await this.#makeSpace(segment, file, error);\n      return this.write(pieces, bytes);',
      'if (!isNoSpace(error)) {\n        segment.endOffset += bytes;\n        return;\n      }\n' +
        '      await this.#makeSpace(segment, file, error);\n      return this.write(pieces, bytes);',
    ),
    writeThroughFailed(''),
  ),
  mutant(
    'storage-failure-ignored',
    [18],
    'The driver treats a failed log write as a success.',
    multi(
      'log/log-queue',
      'if (this.#end === undefined) this.#host.failed(error);',
      'if (this.#end === undefined) {\n      for (const { done } of batch) done();\n      return;\n    }',
    ),
  ),
  mutant(
    'storage-failure-waited-out',
    [18],
    'The driver retries a failed log write forever, as on a full disk.',
    multi(
      'log/log-queue',
      "error instanceof RaftError && error.code === 'RAFT_NO_SPACE';",
      'error instanceof RaftError;',
    ),
  ),
  mutant(
    'node-lives-on-without-its-log',
    [18],
    'A log failure while a group is created or removed does not stop the node.',
    multi(
      'multi-raft',
      "if (error instanceof RaftError && error.code === 'RAFT_STORAGE_FAILED') this.#fail(error);",
      '',
    ),
  ),
  mutant(
    'wal-checksums-not-looked-at',
    [19],
    'Log records are read without verifying checksums.',
    wal('record-scanner', "return this.#bad('its checksum does not match');", ''),
  ),
  mutant(
    'wal-tail-not-synced',
    [19, 20],
    'Recovered data counts as durable, although the previous process did not sync it.',
    wal('recovery', 'await makeDurable(fs, last, last.endOffset === HEADER_BYTES ? 0 : syncedOffset);', ''),
  ),
  mutant(
    'wal-tail-not-written-anew',
    [18, 19],
    'Recovery only syncs the tail again, which does nothing after a failed sync.',
    wal('recovery', 'await rewrite(file, from, segment.endOffset);', 'void from;'),
  ),
  mutant(
    'wal-segment-name-not-synced',
    [19, 20],
    'A new segment is written before its name is durable.',
    wal('segment-store', 'name = path;\n      await this.#fs.syncDir(this.#dir);', 'name = path;'),
  ),
  mutant(
    'wal-header-not-synced',
    [19],
    'A recycled file becomes a segment before its new header is durable.',
    wal(
      'segment-store',
      'await file.datasync();\n      if (created',
      'if (!recycled) await file.datasync();\n      if (created',
    ),
  ),
  mutant(
    'wal-damage-taken-for-a-torn-tail',
    [19],
    'Corrupt synced data in the last segment is dropped like a torn tail.',
    wal(
      'segment-verifier',
      'if (isProven()) throw corruptRecord',
      'if (isProven() && rest.synced < 0) throw corruptRecord',
    ),
  ),
  mutant(
    'wal-older-segment-ends-where-it-is-damaged',
    [19],
    'A damaged record in the middle of the log is dropped with the rest of its segment.',
    wal(
      'segment-verifier',
      'if (!(await this.#walk(endOffset, { cutThere }))) throw corruptRecord(path, this.#badOffset, this.#problem);',
      'await this.#walk(endOffset, { cutThere });',
    ),
  ),
  mutant(
    'log-let-go-before-the-checkpoint',
    [19],
    'Old segments are deleted before their checkpoint is durable.',
    storage(
      'checkpoints',
      'return queue.push(recordParts(head, lists, bodyBytes)',
      'if (this.#spans.length > 0) this.#truncate(needed);\n    return queue.push(recordParts(head, lists, bodyBytes)',
    ),
  ),
  mutant(
    'log-let-go-under-cold-groups',
    [19],
    'A checkpoint deletes segments that hold entries of rarely written groups.',
    storage('checkpoints', 'const needed = this.#oldestNeeded() ?? span;', 'const needed = span;'),
  ),
  mutant(
    'no-space-not-taken-back',
    [20, 'general'],
    'A write that found no space stays in memory, as if it were stored.',
    storage('append-queue', 'for (let j = steps.length - 1; j >= 0; j--) steps[j]!.undo();', 'void steps;'),
  ),
];

const DURABILITY_MUTANTS: readonly Mutant[] = [
  mutant(
    'released-entries-lost',
    ['general'],
    'Entries evicted from memory cannot be read back.',
    storage('entries-on-disk', 'if (data.length > 0) readLog(position, data);', 'void readLog;'),
    storage('entries-on-disk', 'if (buffer.length > 0) readLog(start, buffer);', 'void readLog;'),
    storage('entries-on-disk', 'if (crc32c(data) !== this.#number(index, CRC)) {', 'if (data.length < 0) {'),
  ),
  mutant(
    'carried-entries-not-followed',
    ['general'],
    'Carried entries are read from their old position.',
    storage('group-memory', 'if (index < stored.next) stored.move(index, at);', 'if (index < stored.next) void at;'),
  ),
  mutant(
    'entries-written-before-their-term',
    [16],
    'Merged writes lose the term and vote of the earlier one.',
    multi('log/log-queue', 'later.hardState ?? earlier.hardState', 'later.hardState'),
  ),
  mutant(
    'merge-keeps-replaced-entries',
    [17],
    'Entries that are replaced before they are written are written all the same.',
    multi('log/log-queue', 'kept < earlier.length ? earlier.slice(0, kept) : earlier', 'earlier'),
  ),
  mutant(
    'later-ready-overtakes',
    [17, 20],
    'A Ready without a write of its own does not wait for earlier writes.',
    multi(
      'log/group-writes',
      'if (this.#unstored.length > 0) this.#unstored = withLast(this.#unstored, { ready, written: false ' +
        '});\n    else this.done(ready);',
      'this.done(ready);',
    ),
  ),
  mutant(
    'one-write-stands-for-all',
    [17, 20],
    'One durable write also completes the Readys of the next.',
    multi(
      'log/group-writes',
      'while (this.#unstored.length > 0 && !this.#unstored[0]!.written) this.done(this.#take()!.ready!);',
      'for (let next = this.#take(); next !== undefined; next = this.#take()) {\n' +
        '      if (next.ready === undefined) this.#storedAlone(next.term, next.index);\n' +
        '      else this.done(next.ready);\n    }',
    ),
  ),
  mutant(
    'driver-acknowledges-before-the-write',
    [16, 20],
    'Votes and acknowledgements are sent before the write.',
    multi(
      'log/group-writes',
      'store(ready: Ready, cycle: ReadyCycle): void {',
      'store(ready: Ready, cycle: ReadyCycle): void {\n' +
        '    for (const message of ready.afterAppend) this.#group.send(message);',
    ),
  ),
  mutant(
    'driver-does-not-wait-for-the-disk',
    [20],
    'A write counts as durable when it has been handed to the log.',
    multi(
      'log/log-queue',
      'await this.#host.storage.write(mergeWrites(batch.map(writesOfLiveGroups)));',
      'void this.#host.storage.write(mergeWrites(batch.map(writesOfLiveGroups))).catch(() => undefined);',
    ),
  ),
  mutant(
    'log-durable-when-written',
    [20],
    'The log does not ask for a sync.',
    storage(
      'append-queue',
      'const options = { durability: this.#durability };',
      "const options = { durability: 'os' as 'sync' };",
    ),
  ),
  mutant(
    'wal-sync-not-awaited',
    [20],
    'A write is acknowledged while its sync is in flight.',
    wal(
      'log-writer',
      'else if (!store.isSynced) await this.#sync(group);',
      'else void this.#sync(group).catch(() => undefined);',
    ),
    wal('log-writer', 'if (this.#canWriteThrough(group)) await this.#writeThrough(group);\n        else ', ''),
  ),
];

const STATE_MUTANTS: readonly Mutant[] = [
  mutant(
    'mark-before-the-data',
    [21],
    'The state machine receives a mark before it has applied the entries.',
    multi(
      'ready/applier',
      'this.isApplying = true;\n    const results',
      'const { term, index } = slice[slice.length - 1]!;\n' +
        '    this.#machine.applied({ term, index, config: this.#core.config });\n' +
        '    this.isApplying = true;\n    const results',
    ),
  ),
  mutant(
    'snapshot-between-marks',
    [21, 22],
    'A snapshot is taken during an apply, so its data is ahead of its mark.',
    multi('snapshot/group-snapshots', 'if (applier.isApplying) {', 'if (this.#group.failure !== undefined) {'),
  ),
  mutant(
    'restart-at-the-commit-index',
    [21],
    'After a restart everything that is committed counts as applied, whatever the state machine holds.',
    multi('group-driver', 'appliedIndex: mark.index,', 'appliedIndex: Math.max(mark.index, log.hardState.commit),'),
  ),
  mutant(
    'log-dropped-before-the-state-is-durable',
    [21, 22],
    'The log is dropped up to what is applied, not up to what the state machine has made durable.',
    multi('group-driver', 'Math.min(this.machine.durableIndex(), this.#core.appliedIndex)', 'this.#core.appliedIndex'),
  ),
  mutant(
    'outcomes-not-in-marks',
    [21, 25],
    'The deduplication table is not stored with marks, so retries apply again after a restart.',
    multi(
      'dedup/exactly-once',
      'return encodeOutcomes({ index, state: this.#table.settled });',
      'return encodeOutcomes({ index, state: EMPTY_OUTCOME_STATE });',
    ),
  ),
  mutant(
    'forgotten-clients-trusted',
    [25],
    'A first attempt that arrives after its retry is applied again once its client is evicted.',
    multi('dedup/outcome-table', 'if (sequence <= this.#evictedSequenceOf(client))', 'if (false)'),
  ),
  mutant(
    'outcomes-not-installed',
    [22, 25],
    'Installing a snapshot keeps the old deduplication table.',
    multi(
      'dedup/exactly-once',
      'this.#table = new OutcomeTable(this.#limits, state);\n          this.#markIndex',
      'this.#markIndex',
    ),
  ),
  mutant(
    'install-amid-application',
    [22],
    'A snapshot is installed while the state machine still applies.',
    multi('snapshot/group-snapshots', 'applier.drop();\n      await applier.settled();', 'applier.drop();'),
  ),
  mutant(
    'log-restarted-before-the-install',
    [22],
    'The log is reset before the snapshot is installed, so a crash in between leaves a gap (rule 3).',
    multi(
      'snapshot/group-snapshots',
      'await staged.snapshot.install();',
      'await writes.restart(ready, snapshot);\n      await staged.snapshot.install();',
    ),
  ),
  mutant(
    'mark-ahead-of-the-log-ignored',
    [22],
    'After a crash between the install of a snapshot and the restart of the log, the log is not restarted (rule 3).',
    multi('multi-raft', 'if (mark.index > log.lastIndex() ||', 'if (mark.index < 0 && mark.index > log.lastIndex() ||'),
    multi('multi-raft', 'mark.index >= log.firstIndex() - 1 && log.term', 'mark.index < 0 && log.term'),
  ),
  mutant(
    'needless-snapshot-refused',
    [22],
    "A replica that already has a snapshot's state refuses it, and is offered it forever.",
    multi(
      'snapshot/snapshot-receiver',
      "this.#acknowledge(node, chunk, 'complete', 0);",
      "this.#acknowledge(node, chunk, 'refused', 0);",
    ),
  ),
  mutant(
    'transfers-end-each-other',
    [22],
    'The end of a replaced snapshot transfer is reported as the end of its replacement.',
    multi('snapshot/snapshot-sender', 'this.#replace(group, to);', ''),
  ),
  mutant(
    'snapshot-chunks-not-in-order',
    [22],
    'Snapshot chunks are assembled in arrival order, ignoring gaps.',
    multi('snapshot/snapshot-receiver', 'const known = stream.received - chunk.offset;', 'const known = 0;'),
  ),
];

const CALL_MUTANTS: readonly Mutant[] = [
  mutant(
    'driver-lease-by-monotonic-time-alone',
    [8],
    "The driver's lease clock stops while the machine is suspended (rule 1).",
    multi(
      'lease/lease-clock',
      'const aheadMs = this.#clock.now() - this.#wallStartMs - monotonicMs;',
      'const aheadMs = 0;',
    ),
  ),
  mutant(
    'driver-lease-read-before-applied',
    [6, 8],
    'A lease read is served before all committed entries are applied.',
    multi(
      'lease/freshness',
      '!this.#quiescence.hasAppliedAll || !this.#clock.holds(expiresAtMs)',
      '!this.#clock.holds(expiresAtMs)',
    ),
  ),
  mutant(
    'driver-read-before-applied',
    [6, 7],
    'A read is served when its round is confirmed, before its index is applied.',
    multi(
      'requests/read-queue',
      'if (reader.index > index) this.#waiting = withLast(this.#waiting, reader);\n      else ',
      '',
    ),
  ),
  mutant(
    'read-confirmed-without-asking',
    [7, 24],
    'A leader confirms its reads itself (rule 31).',
    multi(
      'requests/confirmations',
      'this.#ask(batch, nowMs);\n    this.#setTimer(',
      'for (const each of reads) this.#confirm(batch, each);\n    this.#setTimer(',
    ),
  ),
  mutant(
    'proposal-answered-by-another-entry',
    [24, 25],
    'A proposal resolves with whichever entry is applied at its index.',
    multi('requests/proposal-queue', 'next.index === index && next.term === term', 'next.index === index'),
  ),
];

const NODE_MUTANTS: readonly Mutant[] = [
  mutant(
    'node-without-its-disk-accepted',
    [23],
    'A node that has lost its disk is still accepted as a peer.',
    patch(
      'tcp/transport-context',
      'return this.options.acceptIncarnation(peer, incarnation, this.#incarnations.get(peer));',
      'return this.options.acceptIncarnation(peer, incarnation, undefined) || incarnation !== peer;',
    ),
  ),
  mutant(
    'removed-replica-comes-back',
    [23],
    'A replica that was removed can be created again under its old id (rule 4).',
    storage(
      'wal-storage',
      'if (tombstone !== undefined && replicaId <= tombstone) {',
      'if (tombstone !== undefined && replicaId < tombstone) {',
    ),
    multi(
      'multi-raft',
      '(stored.removed && stored.replicaId < replicaId)',
      '(stored.removed && stored.replicaId <= replicaId)',
    ),
  ),
  mutant(
    'tombstone-not-in-checkpoints',
    [23],
    'Checkpoints omit tombstones.',
    storage(
      'checkpoints',
      'for (const [groupId, replicaId] of tombstones) all.push({ groupId, replicaId, group: undefined });',
      'void tombstones;',
    ),
  ),
  mutant(
    'tombstone-not-awaited',
    [23],
    'A replica counts as removed before its tombstone is durable.',
    multi(
      'multi-raft',
      'await this.#writeTombstone(groupId);',
      'void this.#writeTombstone(groupId).catch(() => undefined);',
    ),
    storage(
      'wal-storage',
      'this.#groups.delete(groupId);\n    this.#tombstones.set(groupId, group.replicaId);\n    await this.#push',
      'this.#groups.delete(groupId);\n    this.#tombstones.set(groupId, group.replicaId);\n' +
        '    if (this.#groups.size >= 0) return;\n    await this.#push',
    ),
  ),
  mutant(
    'removed-group-still-written',
    [23, 'general'],
    'Queued writes of a removed group are passed to the log.',
    multi(
      'log/log-queue',
      'if (groups.every((group) => group?.failure === undefined)) return writes;',
      'if (groups.length >= 0) return writes;',
    ),
  ),
  mutant(
    'stored-groups-as-of-the-start',
    [23, 'general'],
    'A recovered group cannot be recreated after its removal.',
    multi('multi-raft', 'this.#stored.set(groupId, { groupId, replicaId, removed: true });', ''),
  ),
  mutant(
    'compaction-overtakes-a-write',
    ['general'],
    'A write that waited while its group was compacted lowers the commit index, and is rejected.',
    storage(
      'group-memory',
      'if (hardState === undefined || hardState.commit >= this.#startIndex) return hardState;',
      'if (hardState === undefined || this.#startIndex >= 0) return hardState;',
    ),
  ),
  mutant(
    'stalled-disk-leads',
    [26],
    'A node with a stalled disk keeps sending heartbeats and votes (rule 12).',
    multi('log/disk-state', 'this.#stalled === undefined && this.#noSpace', 'this.#noSpace'),
  ),
  mutant(
    'stalled-disk-not-noticed',
    [26],
    'The log does not report a stalled write.',
    storage('append-queue', 'return this.#batch[0]?.startedMs;', 'return undefined;'),
  ),
  mutant(
    'stalled-disk-replicates',
    [26],
    'A leader with a stalled disk sends no heartbeats, but its appends keep it in office (rule 12).',
    multi(
      'group-driver',
      "const LIVENESS_MESSAGES: ReadonlySet<string> = new Set([\n  'append',",
      'const LIVENESS_MESSAGES: ReadonlySet<string> = new Set([',
    ),
    multi('log/disk-state', 'return this.#noSpace ?? this.#stalled;', 'return this.#noSpace;'),
    // Without confirmed heartbeats, it would abdicate.
    multi('leadership/abdications', 'if (tick % ROUND_CHECK_TICKS === 0) this.#checkRounds(tick);', ''),
  ),
  mutant(
    'full-disk-leads',
    [26, 'general'],
    'A node with a full disk keeps leading.',
    multi('log/disk-state', ' && this.#noSpace === undefined;\n  }', ';\n  }'),
  ),
];

/** Bugs of quiescence. */
const REST_MUTANTS: readonly Mutant[] = [
  mutant(
    'rest-round-as-of-the-last',
    [8],
    "A round acknowledged while quiesced counts from the latest round's start instead of its own.",
    multi(
      'quiescence/quiescence-table',
      'this.#leaseEndsMs.slice(-rounds),',
      'this.#leaseEndsMs.slice(-rounds).map(() => this.#leaseEndsMs[this.#leaseEndsMs.length - 1]!),',
    ),
  ),
  mutant(
    'rest-answers-to-any-round',
    [8],
    'A quiesced leader counts a response to an earlier round for the latest one.',
    multi(
      'quiescence/quiescence-table',
      'if (m.context > this.#followers[at + ACKED_ROUND]!) this.#followers[at + ACKED_ROUND] = m.context;',
      'this.#followers[at + ACKED_ROUND] = this.#rows[row + ROUND]!;',
    ),
  ),
  mutant(
    'rest-heard-nothing',
    [8, 10],
    'A woken follower does not learn of the heartbeats acknowledged for it.',
    multi('quiescence/quiescible-core', 'if (heard !== undefined) {', 'if (heard !== undefined && heard.tick < 0) {'),
  ),
  mutant(
    'rest-commit-not-compared',
    ['general'],
    'A follower stays quiesced when the commit index advances.',
    multi('quiescence/quiescence-table', ' || m.commit !== rows[row + COMMIT]) return false;', ') return false;'),
  ),
  mutant(
    'rest-before-all-hold-all',
    ['general'],
    'A leader quiesces although a follower lacks entries, which are then not resent.',
    patch(
      'core/quiescence',
      "pr.state !== 'replicate' || pr.match !== last || pr.isPaused",
      "pr.state !== 'replicate'",
    ),
  ),
  mutant(
    'rest-heard-with-a-stalled-disk',
    [26],
    'Quiesced replicas send heartbeats and responses although their disk is stalled.',
    multi('quiescence/quiescence-table', 'if (canSend) this.#sendRound(', 'this.#sendRound('),
    multi('quiescence/quiescence-table', 'if (canSend) this.#respond(node, m);', 'this.#respond(node, m);'),
  ),
];

/** Bugs of staleness tracking. */
const STALENESS_MUTANTS: readonly Mutant[] = [
  mutant(
    'staleness-without-a-lease',
    ['general'],
    'A heartbeat counts as current although its sender has no lease.',
    multi(
      'quiescence/quiescence-table',
      'const isCurrent = leaseNowMs + WALL_STEP_MS < this.leaseExpiresAtMs(slot);',
      'const isCurrent = true;',
    ),
    multi('lease/freshness', ' || !this.#clock.holds(core.leaseExpiresAtMs)) return false;', ') return false;'),
  ),
  mutant(
    'staleness-of-a-part',
    ['general'],
    'A heartbeat counts as current although its commit index is capped at what the follower holds.',
    multi('lease/freshness', 'if (commit !== core.commitIndex || ', 'if ('),
  ),
  mutant(
    'staleness-before-it-is-applied',
    ['general'],
    'Committed entries count towards freshness before they are applied.',
    multi('lease/freshness', ' || this.#quiescence.peek.appliedIndex < this.#dueIndex) return;', ') return;'),
  ),
  mutant(
    'staleness-as-of-the-receipt',
    ['general'],
    "A heartbeat's age is measured from its arrival, ignoring its time in flight.",
    multi(
      'lease/echo-clock',
      'return ms <= this.#clock.leaseNowMs() ? ms : undefined;',
      'return this.#clock.leaseNowMs();',
    ),
  ),
];

/** Bugs of halting a replica and replacing its state. */
const REPAIR_MUTANTS: readonly Mutant[] = [
  mutant(
    'replace-drops-later-entries',
    [20, 22],
    'Replacing the state resets a log that has the entry, although later entries were acknowledged.',
    patch(
      'core/raft-core',
      'if (r.log.matches(snapshot.index, snapshot.term)) {',
      'if (snapshot.index <= r.log.committed) {',
    ),
  ),
  mutant(
    'replace-keeps-the-configuration',
    [2, 22],
    'Replacing the state skips configuration changes without adopting their result.',
    patch('core/raft-core', 'adoptConfig(this.#r, snapshot);', ''),
  ),
  mutant(
    'halt-ends-with-a-pause',
    [21],
    'A halted replica resumes applying on a state that is ahead of its mark.',
    multi('ready/apply-control', 'this.#pauses--;', 'this.#pauses--;\n      this.#isHalted = false;'),
  ),
];

const PROMISE_MUTANTS: readonly Mutant[] = [
  mutant(
    'hint-ends-the-promise',
    [8, 28],
    'A closed connection counts as proof that the leader has crashed (rule 1).',
    multi('leadership/suspected-leaders', 'Math.max(peer.promisedUntilMs, nowMs + promiseMs)', 'nowMs'),
    patch('core/vote-guard', 'return !consented && nowMs <', 'return !consented && !this.isSuspected && nowMs <'),
    patch(
      'core/vote-guard',
      'this.promise(nowMs, promiseMs);',
      'this.promise(nowMs, promiseMs); this.isSuspected = false;',
    ),
    patch('core/raft-core', 'if (r.isRanked && r.role', 'r.guard.isSuspected = true; if (r.isRanked && r.role'),
  ),
  mutant(
    'lease-outlasts-the-promise',
    [8, 28],
    'The promises are short, but the lease keeps its full length (rule 1).',
    patch('core/vote-guard', 'this.#leaseEndMs = lease?.leaseEndMs;', ''),
  ),
  mutant(
    'lease-end-falls',
    [8, 28],
    "A round's lease may end before that of an earlier round, for which its acknowledgement counts too (rule 1).",
    multi('lease/lease-end', 'Math.max(this.#endMs, startMs + this.#leaseMs)', 'startMs + this.#leaseMs'),
  ),
  mutant(
    'promise-ignores-drift',
    [8, 28],
    'A promise is only as long as the lease, whatever the rates of the two clocks (rule 1).',
    multi('lease/lease-end', '/ this.#maxMs) * PROMISE_PARTS', '/ (this.#maxMs / 0.9)) * PROMISE_PARTS'),
  ),
  mutant(
    'quiesced-follower-promises-nothing',
    [8, 27, 28],
    'A quiesced follower does not record the promise that a frame asks for.',
    multi('quiescence/quiescence-table', 'PROMISED_UNTIL]!, nowMs + promiseMs)', 'PROMISED_UNTIL]!, nowMs)'),
  ),
  mutant(
    'older-frame-asks-for-little',
    [8, 28],
    'The timestamp of an older release is read as if it stated a promise (rule 1).',
    multi('lease/echo-clock', 'stamp < STAMP_MIN ? 1 : ', ''),
  ),
  mutant(
    'restart-forgets-promises',
    [8, 28],
    'A restarted replica votes at once, as if short promises had all ended (rule 1).',
    patch('core/vote-guard', 'if (nowMs < this.#closedUntilMs) return true;', ''),
  ),
];

export const MULTI_MUTANTS: readonly Mutant[] = [
  ...REST_MUTANTS,
  ...STALENESS_MUTANTS,
  ...DISK_MUTANTS,
  ...DURABILITY_MUTANTS,
  ...STATE_MUTANTS,
  ...CALL_MUTANTS,
  ...NODE_MUTANTS,
  ...REPAIR_MUTANTS,
  ...PROMISE_MUTANTS,
];
