// Relations between the IDs of clusters that restores have derived from each other (norikv-protocol, cluster-id.ts).
import { isSuccessorClusterId } from 'norikv-protocol';

/** The IDs of one lineage have the same digits from this offset on, and differ only before it. */
export const LINEAGE_AT = 16;

/** Whether both clusters descend from the same one through restores with `--replace`. */
export const isSameLineage = (a: string, b: string): boolean =>
  a.length > LINEAGE_AT && a.slice(LINEAGE_AT) === b.slice(LINEAGE_AT);

/** The cluster that none of the others succeeds. Of those in one generation, it is the first. */
export const newestCluster = (first: string, ...others: readonly string[]): string =>
  others.reduce((newest, id) => (isSuccessorClusterId(id, newest) ? id : newest), first);
