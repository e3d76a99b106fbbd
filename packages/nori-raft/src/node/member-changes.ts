// `addMember` and `removeMember`: check the request, change the member table, and wait for `MemberReconciler`.
import { RaftError } from '../errors.js';
import type { CallOptions } from '../multi/requests/waiter.js';
import { hasQuorumWithout } from './cluster/member-reconciler.js';
import type { PeerReport } from './cluster/peer-network.js';
import { messageOf } from './machine.js';
import { type Member, memberById, memberByReplica } from './members.js';
import type { NodeDriver } from './node-driver.js';
import type { Deadline } from './waits.js';

/** The default time for a new member to catch up. */
const CATCH_UP_MS = 10 * 60_000;

export async function addMember(node: NodeDriver, id: string, address: string, options: CallOptions): Promise<void> {
  const { network, proposer, runner, waits } = node;
  const deadline = waits.deadline(options);
  const catchUpDeadline = waits.deadline(options, CATCH_UP_MS);
  const find = (): Member | undefined => memberById(runner.state.table, id);
  if ((await node.reader.read(find, deadline)) === undefined) {
    const { incarnation, clusterId } = await contact(node, id, address, deadline);
    if (clusterId !== '' && clusterId !== network.clusterId) {
      throw invalid(
        `${id} belongs to another cluster, as does a node that started with only itself in peers. If you do not need ` +
          'its data, delete its directory, and start it with a member of this cluster among its peers.',
      );
    }
    await proposer.propose({ type: 'add', id, address, incarnation }, waits.remaining(deadline));
  }
  let upMs = node.settings.clock.monotonic();
  const isVoter = (): boolean => {
    const member = find();
    if (member === undefined || member.isLeaving) {
      throw invalid(`${id} was removed. Wait for removeMember, and start it with an empty directory.`);
    }
    const report = network.reportOf(id);
    const hasOtherDirectory = report !== undefined && report.incarnation !== member.incarnation;
    if (hasOtherDirectory || (member.address !== address && report?.address !== address)) {
      throw invalid(
        `${id} is a member already, ${hasOtherDirectory ? 'with another directory' : `at ${member.address}`}. To ` +
          'replace it, call removeMember first. To move it with its directory, restart it with its new address in peers.',
      );
    }
    const nowMs = node.settings.clock.monotonic();
    if (network.isUp(member)) upMs = nowMs;
    if (nowMs - upMs > (options.timeoutMs ?? node.settings.timeoutMs))
      throw new Error(`${network.describe(id)} is down`);
    return network.isUp(member) && node.group!.config.voters.includes(member.replicaId);
  };
  const next = `${id} is a member, and votes once it has caught up. Call addMember again to wait, or removeMember.`;
  await complete(node, catchUpDeadline, isVoter, next);
}

/** Resolves once a node that is not a member has responded. */
async function contact(node: NodeDriver, id: string, address: string, deadline: Deadline): Promise<PeerReport> {
  const { network, waits } = node;
  const candidate = { id, address };
  network.candidates.add(candidate);
  try {
    network.announce();
    const onTimeout = (): string =>
      `Cannot reach ${network.describe(id)}, so it was not added. Check its ID and address, and start it first.`;
    const report = await waits.until(deadline, () => network.connectedTo(id), onTimeout);
    if (report.address === address) return report;
    throw invalid(
      `${id} has the address ${report.address} in its own peers, not ${address}. Use the same in both places.`,
    );
  } finally {
    network.candidates.delete(candidate);
  }
}

export async function removeMember(node: NodeDriver, id: string, options: CallOptions): Promise<void> {
  const { network, proposer, runner, waits } = node;
  const deadline = waits.deadline(options);
  const table = await node.reader.read(() => runner.state.table, deadline);
  const member = memberById(table, id);
  if (member === undefined) {
    if (table.removed.some((former) => former.id === id)) return;
    throw invalid(`${id} is not a member. The members are ${table.members.map((each) => each.id).join(', ')}.`);
  }
  const { replicaId } = member;
  const isLast = (): RaftError => invalid(`${id} is the last member, and cannot be removed.`);
  if (table.members.length === 1) throw isLast();
  const onTimeout = (): string =>
    `${id} was not removed, because no majority of the other voters is up and current. Remove the faulty ones first.`;
  const { appliedIndex } = node.group!;
  await waits.until(deadline, () => hasQuorumWithout(node.group!, network, member, appliedIndex), onTimeout);
  try {
    if (!member.isLeaving) await proposer.propose({ type: 'leave', replicaId }, waits.remaining(deadline));
    if (memberByReplica(runner.state.table, replicaId)?.isLeaving === false) throw isLast();
    const isGone = (): boolean => memberByReplica(network.table, replicaId) === undefined;
    await complete(node, deadline, isGone, `The removal of ${id} continues. Call removeMember again to wait for it.`);
  } catch (error) {
    // A node that removes itself learns of its success by being stopped.
    if (id !== node.settings.id || node.stopped?.code !== 'RAFT_REPLICA_REMOVED') throw error;
  }
}

/** Waits for the rest of a change that is in the table, and so can no longer fail as "not applied". */
async function complete(node: NodeDriver, deadline: Deadline, isDone: () => boolean, next: string): Promise<void> {
  try {
    await node.waits.until(deadline, isDone, () => `The call timed out.${node.explain()}`);
  } catch (error) {
    if (error instanceof RaftError && error.code === 'RAFT_CONF_CHANGE_INVALID') throw error;
    throw new RaftError('RAFT_OUTCOME_UNKNOWN', `${messageOf(error)}. ${next}`, 0, error);
  }
}

const invalid = (message: string): RaftError => new RaftError('RAFT_CONF_CHANGE_INVALID', message);
