// Decides how a cluster's feature level rises (features.ts), and explains why a node cannot run beside a member.
import { capabilitiesOf } from './capabilities.js';
import { BASE_LEVEL, BASE_RELEASE } from './features.js';
import { hostOf, type MemberId } from './hosts.js';
import type { MetaCommand } from './meta-command.js';
import type { MetaNode } from './meta-records.js';
import type { MetaState } from './meta-state.js';

/** What gossip shows of a member's host. `current` is a release that never runs below the base level. */
export type RunningRelease = 'current' | 'earlier' | 'none';

export type LevelStep =
  | { readonly type: 'wait' }
  /** This node must exit. */
  | { readonly type: 'refuse'; readonly why: string }
  | {
      readonly type: 'raise';
      readonly commands: readonly MetaCommand[];
      /** The members that are down, and that the commands bar from returning with their release or hold. */
      readonly barred: readonly MemberId[];
    };

/** The cause of a refusal, for a member with an older release or with a hold. */
export const describeLowMember = (id: string, low: { readonly version: string } | { readonly hold: number }): string =>
  `Node ${hostOf(id)} ${'hold' in low ? `has hold-feature-level ${low.hold}` : `runs NoriKV ${low.version}`}.`;

/** The rest of a refusal. */
export const UPGRADE_WAYS: string =
  `This release runs only beside ${BASE_RELEASE} or later, and only without a hold below ${BASE_LEVEL}. ` +
  `Either first bring all nodes to ${BASE_RELEASE} without a hold, one at a time, ` +
  'or stop all nodes and upgrade them together.';

/** The message with which a node exits. */
export const refusalBeside = (cause: string): string =>
  `${cause} ${UPGRADE_WAYS} The data is unchanged, so the previous release can start here again.`;

/**
 * A member that is registered below the base level would block the level for ever if it were lost. So once no running
 * member has an earlier release, the others register the base level on its behalf. That also serves an initial member
 * that has never registered. All releases apply these commands alike, which keeps the way back to the base release.
 */
export const nextLevelStep = (state: MetaState, releaseOf: (id: MemberId) => RunningRelease): LevelStep => {
  const level = Math.max(BASE_LEVEL, state.supportedLevel);
  if (state.level >= level) return { type: 'wait' };
  const members = [...state.nodes.values()];
  const low = members.filter(({ capabilities }) => capabilities.level < BASE_LEVEL);
  const notUpgraded = low.filter(({ id }) => releaseOf(id) !== 'current');
  const barred = notUpgraded.filter(({ capabilities }) => capabilities.isKnown);
  if (barred.length > 0 && members.some(({ id }) => releaseOf(id) === 'earlier')) {
    const { id, capabilities } = barred[0]!;
    const isHeld = capabilities.buildLevel >= BASE_LEVEL;
    return {
      type: 'refuse',
      why: refusalBeside(describeLowMember(id, isHeld ? { hold: capabilities.level } : capabilities)),
    };
  }
  // A running member of an earlier release must register by itself, because it may have a hold.
  if (notUpgraded.some(({ id }) => releaseOf(id) === 'earlier')) return { type: 'wait' };
  const commands = [...low.map(registerAtBase), { type: 'raise-level', level } as const];
  return { type: 'raise', commands, barred: barred.map(({ id }) => id) };
};

/** A delayed copy changes nothing after the member's next start, whose incarnation it cannot follow. */
const registerAtBase = ({ number: _, ...node }: MetaNode): MetaCommand => {
  const { version, keyUse } = node.capabilities;
  return {
    type: 'register',
    node: { ...node, capabilities: capabilitiesOf(version, { buildLevel: BASE_LEVEL, keyUse }) },
  };
};
