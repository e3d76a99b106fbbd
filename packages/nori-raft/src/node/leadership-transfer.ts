// `transferLeadership`: asks the leader, from any member, until another one leads.
import { RaftError } from '../errors.js';
import type { CallOptions } from '../multi/requests/waiter.js';
import { type Member, memberById } from './members.js';
import { encodeMessage } from './messages.js';
import type { NodeDriver } from './node-driver.js';

/** Commands wait for up to one election timeout during a transfer that fails, so attempts leave them time. */
const RETRY_TIMEOUTS = 3;

/** @returns the ID of the new leader */
export async function transferLeadership(
  node: NodeDriver,
  id: string | undefined,
  options: CallOptions,
): Promise<string> {
  const { network, settings, waits } = node;
  const deadline = waits.deadline(options);
  const former = await node.reader.read(() => node.leader, deadline);
  const group = node.group!;
  const candidates = (): Member[] =>
    network.table.members.filter(
      (member) =>
        group.config.voters.includes(member.replicaId) &&
        !member.isLeaving &&
        (id === undefined ? member.id !== former : member.id === id),
    );
  if (candidates().length === 0) {
    const why =
      id === undefined
        ? 'There is no other voter'
        : `${id} is not a ${memberById(network.table, id) ? 'voter' : 'member'}`;
    throw new RaftError('RAFT_CONF_CHANGE_INVALID', `${why}, so the leadership was not transferred.`);
  }
  let askedMs = Number.NEGATIVE_INFINITY;
  let attempts = 0;
  const find = (): string | undefined => {
    const { leader } = node;
    if (candidates().some((member) => member.id === leader)) return leader;
    const nowMs = settings.clock.monotonic();
    const up = candidates().filter((member) => network.isUp(member));
    if (leader === undefined || up.length === 0 || nowMs - askedMs < RETRY_TIMEOUTS * settings.electionTimeoutMs) {
      return undefined;
    }
    askedMs = nowMs;
    const request = { kind: 'transfer', term: group.term, replicaId: up[attempts++ % up.length]!.replicaId } as const;
    if (leader === settings.id) node.onTransferRequest(request);
    else network.send(leader, 'control', encodeMessage(request));
    return undefined;
  };
  const onTimeout = (): string => `${id ?? 'Another voter'} has not become the leader. It must be up and current.`;
  return waits.until(deadline, find, onTimeout);
}
