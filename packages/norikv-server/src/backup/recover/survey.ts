// Finds out which members respond, and checks that against the operator's list of lost ones.
import { shown } from '../../config/text.js';
import { distinctHosts, hostOf, onHostOf, wholeHosts } from '../../domain/cluster/hosts.js';
import { NodeError } from '../../domain/node-error.js';
import { asClause } from '../../domain/punctuation.js';
import type { BackupSource, ClusterLayout, NodeSurvey } from '../../ports/backup.js';
import { BackupError } from '../backup-error.js';
import { hasOtherGroups } from '../take/replicas.js';

export interface ClusterSurvey {
  readonly layout: ClusterLayout;
  /** The members that responded, by ID. */
  readonly survivors: ReadonlyMap<string, NodeSurvey>;
  /** Why each other member did not. */
  readonly failures: ReadonlyMap<string, NodeError>;
}

export const refuse = (message: string): BackupError => new BackupError('RECOVERY_REFUSED', message);

/** Asks every member. Without a meta quorum the contacted node may not know them all, so placements count too. */
export const surveyCluster = async (source: BackupSource): Promise<ClusterSurvey> => {
  const layout = await source.layout();
  const survivors = new Map<string, NodeSurvey>();
  const failures = new Map<string, NodeError>();
  const ask = async (nodeId: string): Promise<void> => {
    try {
      survivors.set(nodeId, await source.node(nodeId).survey());
    } catch (error) {
      if (!(error instanceof NodeError) || error.code !== 'UNAVAILABLE') throw error;
      failures.set(nodeId, error);
    }
  };
  for (let unasked = layout.members; unasked.length > 0;) {
    await Promise.all(unasked.map(ask));
    const placed = new Set(
      [...newestOf(survivors).values()].flatMap(({ placement }) => [...placement.values()].flat()),
    );
    unasked = [...placed].filter((nodeId) => !survivors.has(nodeId) && !failures.has(nodeId));
  }
  return { layout, survivors: byId(survivors), failures: byId(failures) };
};

/** The survivors with the newest meta state. */
export const newestOf = (survivors: ReadonlyMap<string, NodeSurvey>): ReadonlyMap<string, NodeSurvey> => {
  const newest = Math.max(...Array.from(survivors.values(), ({ epoch }) => epoch));
  return new Map([...survivors].filter(([, { epoch }]) => epoch === newest));
};

export const fencedOf = ({ survivors }: ClusterSurvey): string[] =>
  [...survivors].flatMap(([nodeId, { isFenced }]) => (isFenced ? nodeId : []));

const byId = <T>(map: ReadonlyMap<string, T>): Map<string, T> => new Map([...map].sort(([a], [b]) => (a < b ? -1 : 1)));

/** The members that the operator's names stand for. A node is lost with all its workers. */
export const lostMembers = ({ survivors, failures }: ClusterSurvey, names: readonly string[]): string[] => {
  const members = [...survivors.keys(), ...failures.keys()];
  const workersOf = (name: string): string[] => members.filter((id) => id !== name && hostOf(id) === name);
  return [...new Set(names.flatMap((name) => [name, ...workersOf(name)]))];
};

/** @throws BackupError `RECOVERY_REFUSED` if the survivors are on both sides of a split */
export const checkOneLayout = ({ layout, survivors }: ClusterSurvey): void => {
  const groupCount = Math.max(layout.groupCount, ...Array.from(survivors.values(), ({ placement }) => placement.size));
  const behind = [...survivors].flatMap(([nodeId, survey]) => (hasOtherGroups(survey, groupCount) ? nodeId : []));
  if (behind.length === 0 && groupCount === layout.groupCount) return;
  throw refuse(
    `The cluster has been split, but ${behind.join(', ') || layout.nodeId} still has the former Raft group. ` +
      'Try again in a few seconds. If that lasts, stop it and name it in --lost.',
  );
};

/** @throws BackupError `RECOVERY_REFUSED` unless exactly the members in `lost` are down */
export const checkLost = ({ layout, survivors, failures }: ClusterSurvey, lost: readonly string[]): void => {
  const members = [...survivors.keys(), ...failures.keys()].sort();
  const unknown = lost.filter((nodeId) => !members.includes(nodeId));
  if (unknown.length > 0) {
    throw refuse(
      `The cluster has no member ${unknown.map(shown).join(', ')}. Its members are ${distinctHosts(members).join(', ')}.`,
    );
  }
  for (const nodeId of lost) {
    const down = onHostOf(nodeId, failures.keys());
    const advice =
      survivors.has(nodeId) && down.length > 0
        ? `If only some of its workers are lost, name those: --lost '${down.join(',')}'.`
        : 'Remove it from --lost, or stop it permanently.';
    if (survivors.has(nodeId)) throw refuse(`Node ${nodeId} is named as lost, but responds. ${advice}`);
    const [witness] = [...survivors].find(([, { connected }]) => connected.includes(nodeId)) ?? [];
    if (witness !== undefined) {
      throw refuse(
        `Node ${nodeId} is named as lost, but ${witness} is connected to it. ${advice} ` +
          'If it has only just failed, try again in a few seconds.',
      );
    }
  }
  const silent = [...failures].filter(([nodeId]) => !lost.includes(nodeId));
  if (silent.some(([nodeId]) => !layout.members.includes(nodeId))) {
    const [informed] = newestOf(survivors).keys();
    throw refuse(`Node ${layout.nodeId} does not know all members. Give only node ${informed} in --endpoints.`);
  }
  // A node does not relay calls to one on the other side of a split.
  const running = silent.find(([nodeId]) => survivors.get(layout.nodeId)?.connected.includes(nodeId));
  if (running !== undefined) {
    const [nodeId, { message }] = running;
    throw refuse(
      `Node ${nodeId} is running, but does not respond (${asClause(message)}). ` +
        'Try again in a few seconds, with all survivors in --endpoints.',
    );
  }
  if (silent.length > 0) {
    const reasons = silent.map(([nodeId, { message }]) => `${nodeId}: ${asClause(message)}`);
    throw refuse(
      `Every member must respond or be named as lost (${reasons.join('; ')}). ` +
        `Start each one that still has its data, or use --lost ${wholeHosts([...failures.keys()], members).join(',')}.`,
    );
  }
};
