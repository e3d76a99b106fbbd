// Parses --members, and compares a node's settings with its entry in a plan.
import type { PlannedNode } from '../../backup/restore/initial-cluster.js';
import { planRefusal } from '../../backup/restore/plan.js';
import type { LoadedConfig, SettingSource } from '../../config/load.js';
import { NODE_ID } from '../../config/settings.js';
import { shown, trimmed } from '../../config/text.js';
import { MEMBERS_MAX } from '../../domain/cluster/hosts.js';
import { usageFailure } from '../failure.js';

const SYNTAX = 'Write each node as ID, ID=ZONE, ID:WORKERS or ID=ZONE:WORKERS, and separate them with commas';
/** The identity file has room for this many. */
const NODES_MAX = 1024;

export const sourceOf = ({ resolved }: LoadedConfig, key: string): SettingSource =>
  resolved.find(({ setting }) => setting.key === key)!.source;

/**
 * @param defaultWorkers for a node that names none. Undefined if that depends on the node's machine.
 * @throws CommandFailure `USAGE`
 */
export const parseMembers = (text: string, defaultWorkers: number | undefined): PlannedNode[] => {
  const invalid = (why: string): Error => usageFailure(`--members: ${why}.`);
  const entries = trimmed(text).split(/[,\n]/).map(trimmed);
  const members = entries
    .filter((entry) => entry !== '')
    .map((entry) => {
      const [, id = '', zone, count] = /^([^=:]*)(?:=([^=:]*))?(?::\s*(\d+))?$/.exec(entry) ?? [];
      if (![id, zone ?? id].every((name) => NODE_ID.test(trimmed(name)))) {
        throw invalid(`${shown(entry)} is not valid. ${SYNTAX}. Names consist of letters, digits, ".", "_" and "-"`);
      }
      const workers = count === undefined ? defaultWorkers : Number(count);
      if (workers === undefined) throw invalid(`workers is auto, so give the number for each node, as in ${id}:4`);
      if (workers < 1 || workers > MEMBERS_MAX) {
        throw invalid(`${shown(entry)} must end in 1 to ${MEMBERS_MAX} workers. List node IDs, and not addresses`);
      }
      return { id: trimmed(id), zone: trimmed(zone ?? ''), workers };
    });
  if (members.length === 0 || members.length > NODES_MAX) throw invalid(`list 1 to ${NODES_MAX} nodes. ${SYNTAX}`);
  const repeated = members.find(({ id }, at) => members.findIndex((other) => other.id === id) < at);
  if (repeated !== undefined) throw invalid(`${repeated.id} is listed twice`);
  const workers = members.reduce((sum, member) => sum + member.workers, 0);
  if (workers > MEMBERS_MAX && workers > members.length) {
    throw invalid(`the nodes have ${workers} workers together, and a cluster has at most ${MEMBERS_MAX}`);
  }
  return members;
};

/**
 * A node that starts with another zone or number of workers than planned moves replicas.
 * @returns warnings
 * @throws BackupError `RESTORE_REFUSED` if its settings contradict the plan
 */
export const compareSettings = (loaded: LoadedConfig, { id, zone, workers }: PlannedNode): string[] => {
  const { config } = loaded;
  const contradiction = (key: string, planned: string | number, own: unknown): Error =>
    planRefusal(
      `The plan has ${key} ${planned} for node ${id}, but ${sourceOf(loaded, key).name} sets ${own}`,
      'Check --node-id. If it is right, correct the setting, or write a new plan for all nodes',
    );
  const warnings: string[] = [];
  if (config.zone && config.zone !== zone) {
    if (zone !== '') throw contradiction('zone', zone, config.zone);
    warnings.push(`Node ${id} has zone ${config.zone}, which the plan lacks. Replicas may move after the start.`);
  }
  if (config.workers !== workers && sourceOf(loaded, 'workers').kind !== 'default') {
    if (!config.hasAutoWorkers) throw contradiction('workers', workers, config.workers);
    warnings.push(
      `Node ${id} may run ${config.workers} workers, and the plan has ${workers}. Replicas would then move.`,
    );
  }
  return warnings;
};
