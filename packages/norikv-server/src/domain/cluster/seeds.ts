// Interprets what the entries of `--join` resolve to. A name may stand for one node or for several, and for each of
// them in both address families.

import type { MemberId } from './hosts.js';

/** An entry of `--join`. */
export interface ResolvedSeed {
  readonly seed: string;
  /** As IP:port. Empty if the name does not resolve. */
  readonly addresses: readonly string[];
}

/** The settings that say how many nodes `--join` stands for. */
export interface SeedSettings {
  readonly join: readonly string[];
  readonly expect: number;
  readonly initialMembers?: readonly MemberId[];
}

/** Whether there are more initial members than entries, so that a name must stand for several nodes. */
export const hasSharedName = ({ join, expect, initialMembers = [] }: SeedSettings): boolean =>
  join.length > 0 && (initialMembers.length || expect) > join.length;

const isIpv6 = (address: string): boolean => address.startsWith('[');

/**
 * The addresses at which no node responds, and the names that do not resolve.
 *
 * - If `--expect` counts the entries, each entry is one machine, and a response from any of its addresses is enough. A
 *   single entry is exempt, because 1 is also the default of `--expect`.
 * - Otherwise every address must respond. A node gossips at one address, so of a dual-stack name only the family of
 *   this node counts.
 * @param own this node's gossip address
 * @param responding the gossip addresses of the other live nodes
 */
export const silentSeeds = (
  resolved: readonly ResolvedSeed[],
  own: string,
  responding: ReadonlySet<string>,
  { join, expect, initialMembers = [] }: SeedSettings,
): string[] => {
  const isOneNodePerEntry = initialMembers.length === 0 && expect === join.length && expect > 1;
  const responds = (address: string): boolean => address === own || responding.has(address);
  const silent = resolved.flatMap(({ seed, addresses }) => {
    if (addresses.length === 0) return [seed];
    if (isOneNodePerEntry && addresses.some(responds)) return [];
    const ofOwnFamily = addresses.filter((address) => isIpv6(address) === isIpv6(own));
    return (ofOwnFamily.length > 0 ? ofOwnFamily : addresses).filter((address) => !responds(address));
  });
  return [...new Set(silent)].sort();
};
