// Finds, before a node is stopped, a member beside which this release would exit (domain/cluster/level-step.ts).
import type { StatusResponse } from 'norikv-protocol';
import { BASE_LEVEL, BASE_RELEASE, isOlder } from '../domain/cluster/features.js';
import { hostOf } from '../domain/cluster/hosts.js';
import { describeLowMember, UPGRADE_WAYS } from '../domain/cluster/level-step.js';

/**
 * Undefined if there is no such member.
 * @param members with those that are down
 * @param statuses of the nodes that respond
 * @param except a node that is about to be upgraded, which ends its own hold
 */
export const upgradeObstacle = (
  members: readonly { readonly nodeId: string; readonly version: string }[],
  statuses: readonly Pick<StatusResponse, 'nodeId' | 'featureLevel'>[],
  except?: string,
): string | undefined => {
  if (statuses.some(({ featureLevel }) => (featureLevel?.current ?? 0) >= BASE_LEVEL)) return undefined;
  const holds = statuses.flatMap(({ nodeId, featureLevel: { configuredHold = 0, heldAt = 0, heldBy = [] } = {} }) => [
    { nodeId, hold: configuredHold },
    ...heldBy.map((holder) => ({ nodeId: holder, hold: heldAt })),
  ]);
  const low = [
    ...members.filter(({ version }) => version !== '' && isOlder(version, BASE_RELEASE)),
    ...holds.filter(({ hold }) => hold > 0 && hold < BASE_LEVEL),
  ].find(({ nodeId }) => hostOf(nodeId) !== except);
  return low && `${describeLowMember(low.nodeId, low)} ${UPGRADE_WAYS}`;
};
