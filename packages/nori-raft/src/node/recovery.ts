import { decodeConfChange, encodeConfChange } from '../core/conf-change-codec.js';
import { RaftError } from '../errors.js';
import type { GroupLog } from '../multi/ports.js';
import { isBytes } from '../realms.js';
import type { ConfChangeStep, Entry, EntryId } from '../types.js';
import { asRaftError } from '../wal-storage/storage-error.js';
import { PeerNetwork } from './cluster/peer-network.js';
import { changeMembers, type MemberTable } from './members.js';
import { decodeEntry, encodeMessage, NO_PROGRESS } from './messages.js';
import { type NodeSettings, type RecoverOptions, randomId, refuse } from './options.js';
import { ReplicatedState } from './replicated-state.js';
import { GROUP_ID, type Identity, NodeDirectory } from './storage/node-directory.js';
import type { SnapshotMeta } from './storage/snapshot-store.js';

const READ_BYTES = 1024 * 1024;
/** Half election timeouts for which the other members are asked. */
const SURVEY_ROUNDS = 4;

/**
 * Makes a stopped member the only one of a new cluster with its data.
 *
 * 1. Asks the other members, and refuses if they can continue by themselves or have more.
 * 2. Stores a new cluster ID, so that the former members' frames are ignored, and a fence in case of a crash.
 * 3. Appends entries that remove all others, and commits the whole log. Its uncommitted end may have been acknowledged.
 * 4. Lifts the fence. The table lists the former members as removed, so they stop when they reach this node.
 */
export async function recover(settings: NodeSettings, options: Pick<RecoverOptions, 'force' | 'lost'>): Promise<void> {
  const { lost = [] } = options;
  const force = options.force === true;
  if (!Array.isArray(lost)) refuse('lost must be an array of IDs');
  const noData = `${settings.dir} has no data to recover. Check the path, or use another member`;
  if ((await settings.fs.stat(settings.dir)) === undefined) throw refused(noData);
  const directory = await NodeDirectory.open(settings);
  try {
    const { identity, snapshots } = directory;
    if (!identity || !snapshots.latest || directory.log.storedGroups.length === 0) throw refused(noData);
    if (!force && (identity.fence?.code === 'RAFT_REPLICA_REMOVED' || identity.fence?.code === 'RAFT_ENTRIES_LOST')) {
      throw refused(
        `The cluster has continued without ${settings.dir}. To return to its data anyway, pass force: true`,
      );
    }
    await snapshots.verify(snapshots.latest);
    const { meta } = snapshots.latest;
    const log = directory.log.log(GROUP_ID);
    // Otherwise the node stopped between installing the snapshot and resetting its log.
    const continues = meta.mark.index <= log.lastIndex() && log.term(meta.mark.index) === meta.mark.term;
    const last = continues ? { term: log.term(log.lastIndex())!, index: log.lastIndex() } : meta.mark;
    const logged = membersAt(last.index, log, meta);
    const table = withOnlySelf(settings, identity, await survey(settings, identity, logged, last, lost));

    const fence = { code: 'RAFT_CORRUPT_STATE', message: 'RaftNode.recover was interrupted. Run it again.' } as const;
    await directory.updateIdentity({ clusterId: randomId(settings).toString(16), table, fence });
    const term = Math.max(log.hardState.term, last.term) + 1;
    const entries = recoveryEntries(table).map((entry, i) => ({ ...entry, term, index: last.index + 1 + i }));
    const hardState = { term, vote: 0, commit: last.index + entries.length };
    await directory.log.write([{ groupId: GROUP_ID, hardState, entries, snapshot: continues ? undefined : last }]);
    await directory.updateIdentity({ fence: null });
  } catch (error) {
    throw asRaftError(error);
  } finally {
    await directory.log.close();
  }
}

interface LoggedMembers {
  readonly table: MemberTable;
  readonly voters: ReadonlySet<number>;
}

function membersAt(index: number, log: GroupLog, snapshot: SnapshotMeta): LoggedMembers {
  const state = new ReplicatedState(snapshot.state);
  const voters = new Set(snapshot.mark.config.voters);
  for (let next = snapshot.mark.index + 1; next <= index;) {
    for (const { type, data } of log.entries(next, index + 1, READ_BYTES)!) {
      next++;
      if (type === 'conf-change') {
        for (const step of decodeConfChange(data).steps) voters[step.type === 'add-voter' ? 'add' : 'delete'](step.id);
      } else if (data.length > 0) {
        for (const item of state.admit(decodeEntry(data)) ?? []) if (!isBytes(item)) state.changeMembers(item);
      }
    }
  }
  return { table: state.table, voters };
}

/** @returns the newest table that this node or a reachable member has */
async function survey(
  settings: NodeSettings,
  identity: Identity,
  { table: logged, voters }: LoggedMembers,
  last: EntryId,
  lost: readonly string[],
): Promise<MemberTable> {
  let removedBy: string | undefined;
  const ignore = (): void => {};
  const network = new PeerNetwork(settings, identity.incarnation, {
    progress: () => NO_PROGRESS,
    onRemoved: (by) => (removedBy = by),
    onReport: ignore,
    onBatch: ignore,
    warn: ignore,
  });
  network.clusterId = identity.clusterId;
  // Peers adopt the announced table, so that must not be `logged`, which may be uncommitted.
  network.learn(identity.table);
  for (const member of logged.members) network.candidates.add(member);
  try {
    await network.start({ onFrame: ignore, onUnreachable: ignore });
    for (let round = 0; round < SURVEY_ROUNDS; round++) {
      await new Promise<void>((resolve) => settings.clock.setTimer(settings.electionTimeoutMs / 2, resolve));
      network.announce();
    }
    if (removedBy !== undefined) throw refused(`The cluster continues at ${removedBy}, without this node`);
    const table = logged.version > network.table.version ? logged : network.table;
    const others = network.reports.filter(({ clusterId }) => clusterId === identity.clusterId);
    const refusingPeer = network.refusingPeers.find((id) => !lost.includes(id));
    if (refusingPeer !== undefined) {
      throw refused(
        `${network.describe(refusingPeer)} runs, but cannot be asked. Use the options of open, including tls. If ` +
          `only a proxy responds there, pass lost: ['${refusingPeer}']`,
      );
    }
    const responding = [identity, ...others].map(({ incarnation }) => incarnation);
    const up = table.members.filter(
      (member) => voters.has(member.replicaId) && responding.includes(member.incarnation),
    );
    const isMajority = others.length > 0 && 2 * up.length > voters.size;
    const continues = isMajority || others.some(({ progress }) => progress.hasLeader);
    const ahead = others.find(({ progress }) => (progress.lastTerm - last.term || progress.lastIndex - last.index) > 0);
    if (identity.fence !== null && (continues || ahead !== undefined)) {
      throw refused(
        `This node cannot rejoin ${others.map(({ id }) => id).join(', ')}, which may have other commands. To keep ` +
          "theirs, replace this node. To keep this node's instead, stop them, and run RaftNode.recover again",
      );
    }
    if (continues) {
      throw refused(
        `The cluster has a majority with ${others.map(({ id }) => id).join(', ')}. Open this node as usual, and ` +
          'replace the lost members. That loses no command',
      );
    }
    if (ahead !== undefined) throw refused(`${ahead.id} has newer commands than this node. Recover there`);
    return table;
  } finally {
    await network.close();
  }
}

function withOnlySelf({ id, address }: NodeSettings, identity: Identity, known: MemberTable): MemberTable {
  const { incarnation, replicaId } = identity;
  let table = known;
  for (const member of known.members) table = changeMembers(table, { type: 'remove', replicaId: member.replicaId });
  const removed = table.removed.filter((member) => member.incarnation !== incarnation);
  return { ...table, removed, members: [{ id, address, incarnation, replicaId, isLeaving: false }] };
}

function recoveryEntries(table: MemberTable): Pick<Entry, 'type' | 'data'>[] {
  const { replicaId } = table.members[0]!;
  const steps: ConfChangeStep[] = [{ type: 'add-voter', id: replicaId }];
  for (let id = 1; id < table.nextReplicaId; id++) if (id !== replicaId) steps.push({ type: 'remove', id });
  return [
    ...steps.map(
      (step) => ({ type: 'conf-change', data: encodeConfChange({ transition: 'auto', steps: [step] }) }) as const,
    ),
    { type: 'normal', data: encodeMessage({ kind: 'recovery', table }) },
  ];
}

function refused(why: string): RaftError {
  return new RaftError('RAFT_CONF_CHANGE_INVALID', `${why}. RaftNode.recover changed nothing.`);
}
