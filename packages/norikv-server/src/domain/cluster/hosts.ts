// A host is one machine's node. Each of its workers is a member of the cluster, and all of them can fail at once.
//
// Worker 0, the *main worker*, has the node's ID. Worker 3 of `n1` is the member `n1~3`. A node ID cannot contain `~`,
// so the meta state needs no record of hosts.

declare const brand: unique symbol;

/**
 * One worker, which holds replicas and receives peer calls. Fields named `nodeId` have this type, except in reports
 * for users. The brand is optional: a decoded string is accepted, but a {@link HostId} is not.
 */
export type MemberId = string & { readonly [brand]?: 'MemberId' };

/** One machine, which the manual calls a node. Neither a plain string nor a {@link MemberId} is accepted. */
export type HostId = string & { readonly [brand]: 'HostId' };

/** A number of machines, from {@link countHosts}. The length of a list of members is not accepted. */
export type HostCount = number & { readonly [brand]: 'HostCount' };

/** Brands a node's name as a user or a report gives it. Rejects a {@link MemberId}. */
export const asHostId = (name: string & { readonly [brand]?: never }): HostId => name as string as HostId;

const SEPARATOR = '~';

/**
 * No further worker joins a cluster of this size. A main worker does, with a health warning. Every member has four
 * connections to every other.
 */
export const MEMBERS_MAX = 72;

export const hostOf = (memberId: MemberId): HostId => {
  const at = memberId.indexOf(SEPARATOR);
  return (at < 0 ? memberId : memberId.slice(0, at)) as HostId;
};

export const workerNumberOf = (memberId: MemberId): number => Number(memberId.split(SEPARATOR)[1] ?? 0);

export const isMainWorker = (memberId: MemberId): boolean => !memberId.includes(SEPARATOR);

export const countHosts = (memberIds: Iterable<MemberId>): HostCount =>
  new Set(Array.from(memberIds, hostOf)).size as HostCount;

/** Whether each of a group's replicas can have a host of its own. */
export const canHold = (hosts: HostCount, replicas: number): boolean => hosts >= replicas;

/** Those of `memberIds` that are on the host of `memberId`, which may be among them. */
export const onHostOf = (memberId: MemberId, memberIds: Iterable<MemberId>): MemberId[] =>
  [...memberIds].filter((id) => hostOf(id) === hostOf(memberId));

/** Those of `memberIds` that share their host with another of them. */
export const sharingHosts = (memberIds: readonly MemberId[]): MemberId[] =>
  memberIds.filter((id) => onHostOf(id, memberIds).length > 1);

export const mainWorkerOf = (host: HostId): MemberId => host as string;

export const memberIdOf = (host: HostId, worker: number): MemberId =>
  worker === 0 ? mainWorkerOf(host) : `${host}${SEPARATOR}${worker}`;

/** The hosts of these members, each once, in the order of their first member. */
export const distinctHosts = (memberIds: Iterable<MemberId>): HostId[] => [...new Set(Array.from(memberIds, hostOf))];

/** Names each host all of whose `members` are among `memberIds`, and the other workers one by one. */
export const wholeHosts = (memberIds: readonly MemberId[], members: readonly MemberId[]): string[] => [
  ...new Set(
    memberIds.map((id) => (onHostOf(id, members).every((each) => memberIds.includes(each)) ? hostOf(id) : id)),
  ),
];
