// The services behind a `Guard`. Each wrapper implements its interface method by method, so a method that is added to
// an interface does not compile until it has a rule here.

import { type DeleteRangeFields, isWritingTxn } from 'norikv-protocol';
import type { Holder } from '../../domain/holders.js';
import type { KeyRange } from '../../domain/kv/scan-range.js';
import type { TxnResult } from '../../domain/kv/txn.js';
import { isComposite, type TxnMessage, usesView } from '../../domain/kv/txn-message.js';
import type { NodeError } from '../../domain/node-error.js';
import type { UserCommand } from '../../domain/users/user.js';
import { commandProblem } from '../../domain/users/user-validation.js';
import type { ActivitySurvey, Requester } from '../../ports/activity.js';
import type { BackupNode, BackupSource } from '../../ports/backup.js';
import type { ChangeFeed, WatchQuery } from '../../ports/change-feed.js';
import type { CheckEvent, CheckRequest } from '../../ports/check.js';
import type { CompactEvent, CompactRequest } from '../../ports/compaction.js';
import type { ContentionSurvey } from '../../ports/contention.js';
import type {
  ClusterSnapshot,
  Departure,
  KvNode,
  KvOperations,
  NodeStatus,
  ReadConsistency,
  ResultSink,
  ScanPage,
  ScanQuery,
  SplitProgress,
  SplitRequest,
  TxnRequest,
  WriteRequest,
} from '../../ports/kv.js';
import type { ClusterWatch, SplitStatus } from '../../ports/monitoring.js';
import type { TopologyChange, TopologyStatus } from '../../ports/topology.js';
import type { Trace } from '../../ports/trace.js';
import type { UserAdmin } from '../../ports/users.js';
import { failRequest } from '../proposals/respond.js';
import { coveredRange, isEmptyRange } from '../scan/covered-range.js';
import { NO_TOKEN, scanOfDelete } from '../scan/scan-range.js';
import { BACKUP_USERS_UNCONFIRMED, USERS_UNCONFIRMED } from './access-errors.js';
import type { Caller, EventFeed, MetricsPage, Services } from './caller.js';
import type { Guard } from './guard.js';
import { guardWatch } from './guarded-feed.js';

/**
 * Checks the keys of each operation against the current grants, and attributes it to its sender. An allowed get or write
 * allocates nothing.
 */
class GuardedNode implements KvNode {
  readonly #operations: KvOperations;
  readonly #node: KvNode;
  readonly #guard: Guard;

  /** @param operations serves reads and writes: `node` itself, or its forwarder */
  constructor(operations: KvOperations, node: KvNode, guard: Guard) {
    this.#operations = operations;
    this.#node = node;
    this.#guard = guard;
  }

  get requester(): Requester {
    return this.#guard.requester;
  }

  get(
    key: Uint8Array,
    consistency: ReadConsistency,
    deadlineMs: number,
    sink: ResultSink,
    tag: number,
    maxStalenessMs?: number,
    trace?: Trace,
  ): void {
    const guard = this.#guard;
    if (guard.sampler.running !== undefined) this.#sample('reads', key);
    const error = guard.isOff || guard.principal?.grants.canRead(key) ? undefined : guard.deny('read', 'get');
    if (error === undefined) this.#operations.get(key, consistency, deadlineMs, sink, tag, maxStalenessMs, trace);
    else sink.failed(tag, error);
  }

  write(request: WriteRequest): void {
    const { sampler, isOff } = this.#guard;
    if (sampler.running !== undefined) this.#sampleWrite(request);
    // A write without operations has passed no check, and will be refused, so its client is not logged.
    const identity = request.operations.length === 0 ? undefined : request.identity;
    const error = (isOff ? undefined : this.#writeError(request)) ?? this.#scope(identity);
    if (error === undefined) this.#operations.write(request);
    else failRequest(request, error);
  }

  #sample(kind: 'reads' | 'writes', key: Uint8Array): void {
    const { sampler, requester } = this.#guard;
    for (const sample of sampler.running!) sample.add(kind, key, requester);
  }

  #sampleWrite({ operations }: WriteRequest): void {
    for (const { key } of operations) this.#sample('writes', key);
  }

  /** Replaces the client ID with the user's own, or returns why it cannot. */
  #scope(identity: { clientId: string } | undefined): NodeError | undefined {
    if (identity === undefined) return undefined;
    const scoped = this.#guard.scopeClientId(identity.clientId);
    if (scoped === undefined) return USERS_UNCONFIRMED;
    identity.clientId = scoped;
    this.#guard.logClient(scoped);
    return undefined;
  }

  #writeError({ operations }: WriteRequest): NodeError | undefined {
    const grants = this.#guard.principal?.grants;
    for (let i = 0; i < operations.length; i++) {
      const { kind, key } = operations[i]!;
      if (grants?.canWrite(key)) continue;
      return operations.length > 1
        ? this.#guard.denyAt('write', kind, `operation ${i}`)?.atWrite(i)
        : this.#guard.deny('write', kind);
    }
    return undefined;
  }

  txn(request: TxnRequest<TxnMessage>): Promise<TxnResult> {
    const { deleteRange } = request.txn;
    return deleteRange === undefined ? this.#txn(request) : this.#deleteRange(request, deleteRange);
  }

  /** Each step is checked, so a revoked grant stops the delete. */
  async #deleteRange(request: TxnRequest<TxnMessage>, range: DeleteRangeFields): Promise<TxnResult> {
    const query = scanOfDelete(range);
    this.#checkScan(query);
    if (range.step === undefined) this.#logDelete(query);
    return this.#txn(request);
  }

  #txn(request: TxnRequest<TxnMessage>): Promise<TxnResult> {
    const { txn, identity } = request;
    const { sampler, isOff } = this.#guard;
    if (sampler.running !== undefined) for (const sample of sampler.running) sample.addTxn(txn, this.requester);
    const error = (isOff ? undefined : this.#txnError(txn)) ?? (isWritingTxn(txn) ? this.#scope(identity) : undefined);
    if (usesView(txn) || isComposite(txn)) request.user = this.#user;
    return error === undefined ? this.#operations.txn(request) : Promise.reject(error);
  }

  #txnError(txn: TxnMessage): NodeError | undefined {
    const { checks, reads, writes, unchanged, openView, closeView } = txn;
    const grants = this.#guard.principal?.grants;
    const write = writes.findIndex(({ key }) => !grants?.canWrite(key));
    if (write >= 0) return this.#guard.denyAt('write', 'txn', `write ${write}`)?.atWrite(write);
    const check = checks.findIndex(({ key }) => !grants?.canRead(key));
    if (check >= 0) return this.#guard.denyAt('read', 'txn', `check ${check}`);
    const read = reads.findIndex((key) => !grants?.canRead(key));
    if (read >= 0) return this.#guard.denyAt('read', 'txn', `read ${read}`);
    if (grants === undefined) return this.#guard.deny('read', 'txn');
    // A view pins disk space, which a token for monitoring must not cause.
    // Views are not signed, so using one needs a grant too. Closing one only frees space.
    if (grants.isEmpty && (openView !== undefined || (usesView(txn) && !closeView)))
      return this.#guard.deny('view', 'txn');
    if (unchanged === undefined) return undefined;
    for (const range of unchanged) if (!grants.canReadRange(range)) return this.#guard.deny('scan', 'txn');
    return undefined;
  }

  scan(query: ScanQuery): Promise<ScanPage> {
    try {
      this.#checkScan(query);
      if (query.forDelete && query.token.length === 0) this.#logDelete(query);
    } catch (error) {
      return Promise.reject(error);
    }
    const needsUser = query.view !== undefined || query.openSnapshot;
    return this.#operations.scan(needsUser ? { ...query, user: this.#user } : query);
  }

  /** @throws NodeError */
  #checkScan(query: ScanQuery): void {
    const { sampler, isOff, principal } = this.#guard;
    if (sampler.running !== undefined)
      for (const sample of sampler.running) sample.addScan(query.prefix, this.requester);
    if (isOff || principal?.grants.canScan(query)) return;
    const error = this.#denyScan(query.forDelete ? 'delete' : 'scan', coveredRange(query, NO_TOKEN));
    if (error !== undefined) throw error;
  }

  #denyScan(need: 'scan' | 'delete', range: KeyRange): NodeError | undefined {
    if (!isEmptyRange(range)) return this.#guard.deny(need, need);
    return this.#guard.deny(need === 'scan' ? 'view' : need, need);
  }

  /** An invalid or empty range deletes nothing, and one with bounds must not read as a delete of its whole prefix. */
  #logDelete(query: ScanQuery): void {
    if (isEmptyRange(coveredRange(query, NO_TOKEN))) return;
    const hasBounds = query.start !== undefined || query.end !== undefined;
    this.#guard.logPrefixDelete({ prefixBytes: query.prefix.length, ...(hasBounds && { hasBounds }) });
  }

  /** Root has no name here, because a node without access control does not recognize it. */
  get #user(): string | undefined {
    const { principal } = this.#guard;
    return principal?.isRoot ? undefined : principal?.name;
  }

  watch(query: WatchQuery): ChangeFeed {
    return guardWatch(this.#node, this.#guard, query);
  }

  status(): NodeStatus {
    return this.#node.status();
  }

  get refusal(): NodeError | undefined {
    return this.#node.refusal;
  }

  cluster(): ClusterSnapshot {
    return this.#node.cluster();
  }

  timeMs(): number {
    return this.#node.timeMs();
  }

  featureLevel(): number {
    return this.#node.featureLevel();
  }

  onClusterChange(listener: () => void): () => void {
    return this.#node.onClusterChange(listener);
  }

  init(waitMs: number, signal: AbortSignal): Promise<string> {
    return this.#guard.asAdmin({ operation: 'init' }, () => this.#node.init(waitMs, signal));
  }

  flush(): Promise<void> {
    return this.#guard.asAdmin({ operation: 'flush' }, () => this.#node.flush());
  }

  decommission(nodeId: string, isLeaving: boolean): Promise<Departure> {
    // Any other text comes from the caller, and may be a secret or hold control characters.
    const target = this.cluster().nodes.find((member) => member.nodeId === nodeId)?.nodeId;
    const fields = { operation: isLeaving ? 'decommission' : 'cancel decommission', ...(target && { target }) };
    return this.#guard.asConfirmedAdmin(fields, () => this.#node.decommission(nodeId, isLeaving));
  }

  check(request: CheckRequest, signal: AbortSignal): Promise<AsyncIterable<CheckEvent>> {
    const operation = request.repair ? 'check and repair' : 'check';
    return this.#guard.asAdmin({ operation }, () => this.#node.check(request, signal));
  }

  compact(request: CompactRequest): Promise<AsyncIterable<CompactEvent>> {
    // As for a decommission, only the names of members are logged.
    const target = request.nodeIds.filter((name) => this.cluster().nodes.some(({ nodeId }) => nodeId === name)).join();
    const fields = { operation: request.cancel ? 'cancel compact' : 'compact', ...(target && { target }) };
    return this.#guard.asAdmin(fields, () => this.#node.compact(request));
  }

  split(request: SplitRequest): Promise<SplitStatus> {
    const operation = request.cancel ? 'cancel split' : 'split';
    return this.#guard.asConfirmedAdmin({ operation }, () => this.#node.split(request));
  }

  splitProgress(): Promise<SplitProgress> {
    return this.#guard.asUnloggedAdmin('split progress', () => this.#node.splitProgress());
  }

  changeTopology(change: TopologyChange): Promise<number> {
    // As for a decommission, only the names of existing zones are logged.
    const isKnown = (name: string): boolean => this.cluster().nodes.some(({ zone }) => zone === name);
    const fields =
      'leaderZones' in change
        ? { operation: 'set leader zones', target: [...new Set(change.leaderZones)].filter(isKnown).join() }
        : { operation: 'set replicas', target: String(change.replicationFactor) };
    return this.#guard.asConfirmedAdmin(fields, () => this.#node.changeTopology(change));
  }

  topology(): Promise<TopologyStatus> {
    return this.#guard.asUnloggedAdmin('topology', () => this.#node.topology());
  }
}

/** Describes a change for the audit log, without hashes, and without prefixes, which may be whole keys. */
const describe = (command: UserCommand): object => {
  // The text of an invalid change may be a token that was passed by mistake.
  if (commandProblem(command) !== undefined) return {};
  const { change } = command;
  return {
    target: change.name,
    ...('grants' in change && { admin: change.isAdmin, grants: change.grants.length }),
    ...(change.kind === 'add' && { targetTokenIds: change.tokens.map(({ id }) => id) }),
    ...(change.kind === 'add-token' && { targetTokenIds: [change.token.id] }),
    ...(change.kind === 'drop-token' && { targetTokenIds: [change.tokenId] }),
  };
};

const guardUsers = (users: UserAdmin, guard: Guard): UserAdmin => ({
  list: () => guard.asUserAdmin({ operation: 'user list' }, () => users.list()),
  change: (command) => {
    const { change, expectedRevision } = command;
    const fields = { operation: `user ${change.kind}`, ...describe(command), expectedRevision };
    return guard.asUserAdmin(fields, () => users.change(command));
  },
  awaitRevision: (revision) =>
    guard.asUserAdmin({ operation: 'user await', revision }, () => users.awaitRevision(revision)),
});

/** Logs the calls that begin a backup, open a member's data or fence it, but not the reads and cuts that follow. */
const guardBackup = ({ backup, node }: Services, guard: Guard): BackupSource => {
  const unlogged = <T>(call: () => Promise<T>): Promise<T> => guard.asUnloggedAdmin('backup', call);
  const confirmed: Guard['asConfirmedAdmin'] = (fields, call) =>
    guard.asConfirmedAdmin(fields, call).catch((error: unknown) => {
      throw error === USERS_UNCONFIRMED ? BACKUP_USERS_UNCONFIRMED : error;
    });
  // Any other text comes from the caller, and may be a secret or hold control characters.
  const isMember = (id: string): boolean => node.cluster().nodes.some(({ nodeId }) => nodeId === id);
  const guardMember = (nodeId: string, member: BackupNode): BackupNode => {
    const fields = (operation: string) => ({ operation, ...(isMember(nodeId) && { target: nodeId }) });
    return {
      survey: () => unlogged(() => member.survey()),
      // No session precedes these reads, so each is logged.
      readReplica: (read) => guard.asAdmin({ ...fields('salvage'), group: read.group }, () => member.readReplica(read)),
      setFence: (fence) => {
        const logged = fence ? { ...fields('fence'), lost: fence.lost.filter(isMember) } : fields('lift fence');
        return confirmed(logged, () => member.setFence(fence));
      },
      reinstate: (successorId) => {
        const logged = { ...fields('reinstate'), ...(/^[0-9a-f]{32}$/.test(successorId) && { successorId }) };
        return confirmed(logged, () => member.reinstate(successorId));
      },
      reserve: (session, requests) =>
        guard.asAdmin({ ...fields('backup hold'), groups: requests.length }, () => member.reserve(session, requests)),
      readLogs: (session, ranges, bytesMax) => unlogged(() => member.readLogs(session, ranges, bytesMax)),
      readSnapshot: (session, read) => unlogged(() => member.readSnapshot(session, read)),
      closeSnapshots: (session, groups) => unlogged(() => member.closeSnapshots(session, groups)),
      renew: (session) => unlogged(() => member.renew(session)),
      release: (session) => unlogged(() => member.release(session)),
    };
  };
  return {
    layout: () => unlogged(() => backup.layout()),
    startGroups: () => guard.asAdmin({ operation: 'backup start' }, () => backup.startGroups()),
    cut: () => unlogged(() => backup.cut()),
    recordBackup: (timeMs) => unlogged(() => backup.recordBackup(timeMs)),
    node: (nodeId) => guardMember(nodeId, backup.node(nodeId)),
  };
};

/** A caller with a guard. It is made for one request or stream, so it creates only the wrappers that are used. */
export class GuardedCaller implements Caller {
  readonly #services: Services;
  readonly #guard: Guard;

  constructor(services: Services, guard: Guard) {
    this.#services = services;
    this.#guard = guard;
  }

  get holder(): Holder {
    return this.#guard.holder;
  }

  get readable(): readonly Uint8Array[] | undefined {
    const { principal, isEnforced } = this.#guard;
    return isEnforced && !principal?.isAdmin ? principal?.grants.readable : undefined;
  }

  get tokenHash(): string | undefined {
    return this.#guard.tokenHash;
  }

  get node(): KvNode {
    return new GuardedNode(this.#services.node, this.#services.node, this.#guard);
  }

  get forwarder(): KvOperations {
    return new GuardedNode(this.#services.forwarder, this.#services.node, this.#guard);
  }

  get users(): UserAdmin {
    return guardUsers(this.#services.users, this.#guard);
  }

  get backup(): BackupSource {
    return guardBackup(this.#services, this.#guard);
  }

  get contention(): ContentionSurvey {
    return () => this.#guard.asUnloggedAdmin('contention', this.#services.contention);
  }

  get activity(): ActivitySurvey {
    return (durationMs) => this.#guard.asAdmin({ operation: 'sample keys' }, () => this.#services.activity(durationMs));
  }

  // Every user may read the rest. It holds no keys, values or client IDs.

  get watch(): ClusterWatch {
    return this.#services.watch;
  }

  get events(): EventFeed {
    return this.#services.events;
  }

  get metricsPage(): MetricsPage {
    return this.#services.metricsPage;
  }

  ifAdmin<T>(operation: string, call: () => Promise<T>): Promise<T | undefined> {
    return this.#guard.ifAdmin({ operation }, call);
  }

  onRevoked(listener: (error: NodeError) => void): () => void {
    return this.#guard.onRevoked(listener);
  }
}
