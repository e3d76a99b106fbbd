// A host is one machine's node. Each of its workers is a member of the cluster, and all of them can fail at once.
//
// Worker 0, the *main worker*, has the node's ID. Worker 3 of `n1` is the member `n1~3`. A node ID cannot contain `~`,
// so the meta state needs no record of hosts.

const SEPARATOR = '~';

/** No further worker joins a cluster of this size. Every member has four connections to every other. */
export const MEMBERS_MAX = 72;

export const hostOf = (memberId: string): string => {
  const at = memberId.indexOf(SEPARATOR);
  return at < 0 ? memberId : memberId.slice(0, at);
};

export const workerNumberOf = (memberId: string): number => Number(memberId.split(SEPARATOR)[1] ?? 0);

export const isMainWorker = (memberId: string): boolean => !memberId.includes(SEPARATOR);

export const countHosts = (memberIds: Iterable<string>): number => new Set(Array.from(memberIds, hostOf)).size;

/** Those of `memberIds` that are on the host of `memberId`, which may be among them. */
export const onHostOf = (memberId: string, memberIds: Iterable<string>): string[] =>
  [...memberIds].filter((id) => hostOf(id) === hostOf(memberId));

/** Those of `memberIds` that share their host with another of them. */
export const sharingHosts = (memberIds: readonly string[]): string[] =>
  memberIds.filter((id) => onHostOf(id, memberIds).length > 1);

export const memberIdOf = (host: string, worker: number): string =>
  worker === 0 ? host : `${host}${SEPARATOR}${worker}`;

/** The hosts of these members, each once, in the order of their first member. */
export const distinctHosts = (memberIds: Iterable<string>): string[] => [...new Set(Array.from(memberIds, hostOf))];

/** Names each host all of whose `members` are among `memberIds`, and the other workers one by one. */
export const wholeHosts = (memberIds: readonly string[], members: readonly string[]): string[] => [
  ...new Set(
    memberIds.map((id) => (onHostOf(id, members).every((each) => memberIds.includes(each)) ? hostOf(id) : id)),
  ),
];
