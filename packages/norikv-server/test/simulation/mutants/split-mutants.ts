// Mutants of the rule of a split (docs/rules.md, 23), with the tests that must find them.
import { type DirectedMutant, directed, patch, raft, testsOf } from './mutant.js';
import { SPLIT_WATCH_MUTANTS } from './split-watch-mutants.js';

const rules = testsOf('wiring/split-rules.release');
const copies = testsOf('adapters/storage/lsm-split-copy.integration');
const files = testsOf('adapters/storage/split-files.integration');
const records = testsOf('domain/cluster/split-state');

const COPY = 'adapters/storage/lsm-split-copy';
const FILES = 'adapters/storage/split-files';
const GROUPS = 'core/split/new-groups';
const MACHINE = 'core/state-machine/group-state-machine';
const COORDINATOR = 'core/split/split-coordinator';
const PARTICIPANT = 'core/split/split-participant';
const COPIER = 'core/split/replica-copier';

const FOLLOW = 'if (this.#hasCopied(key)) this.#stage({ key, stored });';
const followsUnless = (condition: string) =>
  patch(COPY, FOLLOW, `if (this.isComplete && ${condition}) return; ${FOLLOW}`);
const BEFORE = 'this.#source.get(ONLY_GROUP, key, true)';
const DECIDED = 'txns.hasCommitted(attempt, group, index)';
const OPEN_LOG = 'const log = await WalStorage.open(';

const EQUALITY: readonly DirectedMutant[] = [
  directed(
    'split-omits-deletes',
    rules('have the deletes, touches and expiries'),
    'The copy keeps a key that is deleted later.',
    followsUnless(`!stored && !${BEFORE}?.expiresAtMs`),
  ),
  directed(
    'split-omits-touches',
    rules('have the deletes, touches and expiries'),
    'The copy ignores a write that keeps the version.',
    followsUnless(`stored && stored.index === ${BEFORE}?.index`),
  ),
  directed(
    'split-omits-expiries',
    rules('have the deletes, touches and expiries'),
    'The copy keeps a key whose expiry has had its event.',
    followsUnless(`!stored && ${BEFORE}?.expiresAtMs`),
  ),
  directed(
    'split-continues-after-a-snapshot',
    rules('have the keys of a snapshot'),
    'A copy goes on although its replica has installed a snapshot.',
    patch(
      COPIER,
      'get copy(): ReplicaCopy | undefined {',
      `get copy(): ReplicaCopy | undefined {
        if (this.#copy) this.#copy.machine = this.#deps.store.settledMachine(ONLY_GROUP) ?? this.#copy.machine;`,
    ),
  ),
  directed(
    'split-forgets-writes-beside-a-cursor',
    copies('the stored copy equals the first tree'),
    'A write within the range that is being read is lost.',
    patch(COPY, 'if (this.#hasCopied(write.key)) this.#stage(write);', ';'),
  ),
  directed(
    'split-copies-writes-beyond-a-range',
    copies('the stored copy equals the first tree'),
    'A write beyond the finished ranges is copied, and its later delete is not.',
    patch(COPY, 'if (this.#hasCopied(write.key)) this.#stage(write);', 'this.#stage(write);'),
  ),
  directed(
    'split-stores-an-incomplete-copy',
    copies('a copy that has missed a write'),
    'A copy is stored although a write to it has failed.',
    patch(COPY, 'if (this.#failure !== undefined) throw this.#failure;', ''),
  ),
  directed(
    'split-forgets-results',
    rules('return the results of earlier writes'),
    'The new groups start with empty deduplication tables.',
    patch(MACHINE, 'encodeInheritance({ sinceMs: this.timeMs, isSecondHalf: false }, to);', ''),
  ),
  directed(
    'split-resets-the-time',
    rules('keep the time and the expiry horizon'),
    'The new groups start at the time 0.',
    patch(MACHINE, 'successor.timeMs = this.timeMs;', ''),
  ),
  directed(
    'split-resets-the-horizon',
    rules('keep the time and the expiry horizon'),
    'The new groups start with the expiry horizon 0.',
    patch(MACHINE, 'successor.#horizonMs = this.#horizonMs;', ''),
  ),
  directed(
    'split-keeps-the-term',
    rules('write in higher terms'),
    "The new groups start in the term after the seal's.",
    patch(GROUPS, 'term: termAfter(sealed)', 'term: sealed.term + 1'),
  ),
  directed(
    'split-resets-the-index',
    rules('write in higher terms'),
    'The logs of the new groups start over.',
    patch(GROUPS, 'index: sealed.index + 1', 'index: 2'),
  ),
  directed(
    'split-drops-decided-parts',
    rules('commit a part that is decided'),
    'An acknowledged transaction is lost if its part is not resolved at the seal.',
    patch(GROUPS, DECIDED, 'false'),
  ),
  directed(
    'split-commits-undecided-parts',
    rules('drop a part that is not decided'),
    'Every prepared part commits.',
    patch(GROUPS, DECIDED, 'true'),
  ),
  directed(
    'split-replica-takes-itself-for-alone',
    rules('halt a replica whose first entries'),
    'A new replica skips a write that needs unreadable data, as the only one of a group would.',
    patch('adapters/raft/raft-machine-adapter', 'if (this.#lacksConfig) this.applied(this.mark);', ''),
  ),
];

const AGREEMENT: readonly DirectedMutant[] = [
  directed(
    'split-seals-without-a-barrier',
    rules('has first applied all that was acknowledged'),
    'A replica that is behind seals where it is.',
    patch(PARTICIPANT, 'const paused = log.readBarrier(ONLY_GROUP)', 'const paused = Promise.resolve()'),
  ),
  directed(
    'split-commits-different-positions',
    rules('needs one position'),
    'The coordinator does not compare the reports.',
    patch(COORDINATOR, '!reports.every(isSame)', 'false'),
  ),
  directed(
    'split-commits-with-a-majority',
    rules('waits until every replica has stored'),
    'The coordinator does not wait for the report of one replica.',
    patch(
      COORDINATOR,
      'replicas.map((replica) => call(',
      "replicas.filter(({ nodeId }) => nodeId !== 'n3').map((replica) => call(",
    ),
  ),
  directed(
    'split-commits-beside-a-learner',
    rules('a member that the placement lacks'),
    'A member of the Raft configuration is not sealed.',
    patch(COORDINATOR, 'config.learners.length + config.votersOutgoing.length > 0', 'false'),
  ),
  directed(
    'split-reports-before-the-copy',
    rules('waits until every replica has stored'),
    'A replica reports before its copy is durable.',
    patch(PARTICIPANT, 'await tree.store(', 'void tree.store('),
  ),
  directed(
    'split-reports-before-the-seal',
    rules('waits until every replica has stored'),
    'A replica reports before its seal is durable.',
    patch(PARTICIPANT, 'await files.saveSeal(attempt);', 'void files.saveSeal(attempt);'),
  ),
  directed(
    'split-seals-before-the-meta-file',
    rules('has the attempt in its meta file'),
    'A replica records its seal while an older release would still open its directory.',
    patch(PARTICIPANT, 'await meta.whenSaved(attempt, signal);', ''),
  ),
  directed(
    'split-seals-for-any-attempt',
    rules('the late call of an attempt'),
    'A late call seals a replica.',
    patch(PARTICIPANT, ' || split.attempt !== attempt', ''),
  ),
  directed(
    'split-sealed-keeps-lease-reads',
    rules('serves no cut, and no read'),
    'A sealed leader serves reads by its lease.',
    raft('multi/group-driver', ' && !this.applyControl.isSuspended;', ';'),
  ),
  directed(
    'split-sealed-keeps-bounded-reads',
    rules('serves no cut, and no read'),
    'A sealed replica counts as current.',
    raft('multi/group-driver', 'if (this.applyControl.isSuspended) return Number.POSITIVE_INFINITY;', ''),
  ),
  directed(
    'split-unseals-at-the-timeout',
    rules('stays sealed after its timeout'),
    'A replica resumes before the meta group has ended the attempt.',
    patch(
      PARTICIPANT,
      'await this.#abort(attempt, reason, { isFinal: false });',
      '(await this.#seal.paused)?.resume(); await this.#abort(attempt, reason, { isFinal: false });',
    ),
  ),
  directed(
    'split-waits-for-the-coordinator',
    rules('ends the attempt itself'),
    'Only a coordinator ends an attempt.',
    patch(PARTICIPANT, 'await this.#abort(attempt, reason, { isFinal: false });', ''),
  ),
  directed(
    'split-starts-unsealed',
    rules('stays sealed after a power loss'),
    'A replica that has reported opens as usual.',
    patch('wiring/node-store', 'isSealed: dataDir.identity?.sealedAttempt !== undefined', 'isSealed: false'),
  ),
  directed(
    'split-commits-any-attempt',
    records('a late or repeated command'),
    'The late commit of an aborted attempt counts.',
    patch('domain/cluster/split-state', ' || split.attempt !== command.attempt', ''),
  ),
  directed(
    'split-begins-after-its-cancel',
    records('a late or repeated command'),
    'A late copy of the first command begins a split that was cancelled.',
    patch('domain/cluster/split-state', 'if (split.attempt !== attempt)', 'if (false)'),
  ),
  directed(
    'split-outlasts-a-replacement',
    rules('a node that is replaced after its copy'),
    'An attempt goes on although a replica has been replaced.',
    patch('domain/cluster/meta-state', '!hasSameReplicas(before!, this.#groups[0]!)', 'false'),
  ),
];

const LAYOUTS: readonly DirectedMutant[] = [
  directed(
    'split-reuses-replica-ids',
    records('IDs that the old group has never had'),
    'A message of the old group fits a replica of the first new one.',
    patch('domain/cluster/meta-state', 'const replicaIdOffset = old.nextReplicaId - 1;', 'const replicaIdOffset = 0;'),
  ),
  directed(
    'split-calls-unmarked',
    rules('gets no part of a scan'),
    'A node with the new groups serves the calls of one with the old group.',
    patch('adapters/peer/peer-transport', 'if (this.#onTheWire(method) !== request.method)', 'if (false)'),
  ),
  directed(
    'split-groups-in-the-old-layout',
    rules('keeps its replica and starts no new one'),
    'A node that has not exchanged its files starts empty replicas of the new groups.',
    patch('core/cluster/meta-placement', 'if (this.#isLayoutOutdated()) return undefined;', ''),
  ),
  directed(
    'split-exchanges-before-the-save',
    rules('keeps its replica and starts no new one'),
    'A node removes its replica before its meta file has the commit.',
    patch('wiring/split', 'await cluster.meta.whenSaved(attempt, signal, () => opened.rebuild.releaseReserve());', ''),
  ),
  directed(
    'split-joined-node-keeps-its-layout',
    rules('joins between the seal and the commit'),
    'Only a node with a sealed replica changes its layout.',
    patch(
      'wiring/split',
      'if (cluster.isLayoutOutdated) resolve();',
      'if (cluster.isLayoutOutdated && node.dataDir.identity.sealedAttempt) resolve();',
    ),
  ),
  directed(
    'split-needs-every-member',
    rules('that was down throughout'),
    'A split waits for a member that has no replica.',
    patch(COORDINATOR, 'isReady: !hasReplica', 'isReady: false'),
  ),
  directed(
    'split-identity-first',
    files('repeated crashes and power losses'),
    'The identity file gets the new layout before the tables do.',
    patch(FILES, OPEN_LOG, `await dataDir.saveSplit(groupCount); ${OPEN_LOG}`),
  ),
  directed(
    'split-copy-before-the-log',
    files('repeated crashes and power losses'),
    'The copy takes the place of the tables before the log has the new replicas.',
    patch(FILES, 'const missing = groups', 'await moveFiles(fs, paths.copy, dirs.tables); const missing = groups'),
  ),
  directed(
    'split-moves-without-a-sync',
    files('repeated crashes and power losses'),
    'The move of the files is not durable before the next step.',
    patch(FILES, 'await fs.syncDir(from);', ''),
  ),
  directed(
    'split-removes-the-new-tables',
    files('an old identity file'),
    'A repeated exchange removes the tables again.',
    patch(FILES, 'if (!hasNewReplica) {', 'await moveFiles(fs, dirs.tables, paths.former); if (!hasNewReplica) {'),
  ),
  directed(
    'split-starts-without-its-copy',
    files('a node without its copy'),
    'A node whose copy is missing starts empty replicas.',
    patch(FILES, 'if (wasSealed && (sealedAttempt', 'if (false && (sealedAttempt'),
  ),
  directed(
    'split-copy-in-plaintext',
    rules('is encrypted like the first tree'),
    'The second tree uses the base file system.',
    patch(
      'adapters/storage/lsm-storage',
      'meter: noopMeter,',
      'meter: noopMeter, fs: this.#options.fs.encryption?.base ?? this.#options.fs,',
    ),
  ),
  directed(
    'split-fills-the-disk',
    rules('is deleted, and the split stops'),
    'A copy stays although its disk is nearly full.',
    patch(COPIER, 'if (reason === undefined || this.#deps.isSealed()) return;', 'return;'),
  ),
  directed(
    'split-exchange-needs-space',
    files('a full disk does not keep the node'),
    'A node with a full disk cannot start after the commit.',
    patch(FILES, 'if (!isNoSpace(error)) throw error;', 'throw error;'),
  ),
  directed(
    'first-start-waits',
    testsOf('../../nori-raft/test/multi/lease/first-start')('vote at once, but not after a restart'),
    'The replicas of the new groups wait for promises that they have never made.',
    raft('core/replica', ' && lease?.isFirstStart !== true', ''),
  ),
  directed(
    'every-start-is-the-first',
    testsOf('../../nori-raft/test/multi/lease/first-start')('vote at once, but not after a restart'),
    'A replica that restarts votes at once.',
    raft('multi/multi-raft', 'log.hardState.term <= 1 && log.hardState.vote === 0', 'true'),
  ),
];

export const SPLIT_MUTANTS: readonly DirectedMutant[] = [...EQUALITY, ...AGREEMENT, ...LAYOUTS, ...SPLIT_WATCH_MUTANTS];
