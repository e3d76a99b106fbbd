// Encodes and decodes restore plans (docs/formats/restore-plan.md).
import { LIMITS, successorClusterId } from 'norikv-protocol';
import { sha256 } from '../../adapters/process/sha256.js';
import { NODE_ID, ZONE_PATTERN } from '../../config/settings.js';
import { decodeText } from '../../config/text.js';
import { SHARD_COUNT } from '../../domain/cluster/groups.js';
import { countHosts, MEMBERS_MAX } from '../../domain/cluster/hosts.js';
import { asClusterId, asCount, asFields, asList, asText, type Fields, optional } from '../repository/sealed-json.js';
import { replicationFactorOf, workersOf } from './initial-cluster.js';
import { planRefusal, type RestorePlan } from './plan.js';

/** Format 2 adds `predecessors`, and 3 `users`. A reader that ignored either would restore another cluster. */
const FORMAT = 3;
const COPY_ADVICE = 'Copy the output of norikv restore --members to this node unchanged';

const fieldsOf = ({ groups, ...rest }: RestorePlan): Fields => ({
  restorePlan: rest.users !== undefined ? FORMAT : rest.predecessors !== undefined ? 2 : 1,
  ...rest,
  groups: groups.map((workers) => workers.join(' ')),
});

const withSortedKeys = (_key: string, value: unknown): unknown =>
  typeof value === 'object' && value !== null && !Array.isArray(value)
    ? Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)))
    : value;

/** Covers the values and not the text, which editors and tools reformat. */
const checksumOf = (fields: Fields): string => sha256(new TextEncoder().encode(JSON.stringify(fields, withSortedKeys)));

/** The ID of the new cluster, as hex. Nodes that have restored different plans therefore never form one cluster. */
export const clusterIdOf = (plan: RestorePlan): string => {
  const id = checksumOf(fieldsOf(plan)).slice(0, 2 * LIMITS.clusterIdBytes);
  return plan.replaces ? successorClusterId(plan.predecessors?.newestClusterId ?? plan.backup.clusterId, id) : id;
};

/** The document of a plan file. */
export const encodePlan = (plan: RestorePlan): Fields => ({ ...fieldsOf(plan), sha256: checksumOf(fieldsOf(plan)) });

/** @param name of the file, for messages. @throws BackupError `RESTORE_REFUSED` */
export const decodePlan = (bytes: Uint8Array, name: string): RestorePlan => {
  const text = decodeText(bytes)?.trim();
  if (text === undefined) throw planRefusal(`${name} is not UTF-8 text`, 'Save it as UTF-8');
  if (text === '') throw planRefusal(`${name} is empty, as after a failed norikv restore --members`, COPY_ADVICE);
  const { sha256: checksum, ...fields } = parse(text, name);
  const { restorePlan: format } = fields;
  if (typeof format !== 'number') throw planRefusal(`${name} is not a restore plan`, COPY_ADVICE);
  if (format > FORMAT) {
    const why = `${name} has plan format ${format}, and this version reads up to ${FORMAT}`;
    throw planRefusal(why, 'Write the plan and restore all nodes with the same version');
  }
  try {
    if (checksum === checksumOf(fields)) return decodeFields(fields);
  } catch (error) {
    if (!(error instanceof RangeError)) throw error;
    throw planRefusal(`${name} is malformed (${error.message})`, COPY_ADVICE);
  }
  throw planRefusal(
    `${name} does not match its checksum, so it was edited or damaged`,
    `${COPY_ADVICE}. To change the plan, write a new one for all nodes`,
  );
};

const parse = (text: string, name: string): Fields => {
  try {
    return asFields(JSON.parse(text));
  } catch {
    const cause = text.includes('"restorePlan"')
      ? 'is not valid JSON: it is cut off, edited, or has other text around the plan'
      : 'is not a restore plan';
    throw planRefusal(`${name} ${cause}`, COPY_ADVICE);
  }
};

const decodeBackup = ({ id, clusterId, digest }: Fields): RestorePlan['backup'] => ({
  id: asText(id, /^b\d+$/),
  clusterId: asClusterId(clusterId),
  digest: asText(digest, /^[0-9a-f]{64}$/),
});

const decodeFields = (fields: Fields): RestorePlan => {
  const users = optional(fields.users, asFields);
  const predecessors = optional(fields.predecessors, asFields);
  const members = asList(fields.members)
    .map(asFields)
    .map(({ id, zone, workers }) => ({
      id: asText(id, NODE_ID),
      zone: asText(zone, ZONE_PATTERN),
      workers: asCount(workers, 1, MEMBERS_MAX),
    }));
  if (members.some(({ id }, at) => at > 0 && id <= members[at - 1]!.id)) throw new RangeError('unordered members');
  const groups = asList(fields.groups).map((workers) => asText(workers, /./).split(' '));
  asCount(groups.length, 1, SHARD_COUNT);
  const known = new Set(members.flatMap(workersOf));
  const replicas = replicationFactorOf(members, groups[0]!.length);
  if (
    groups.some((ids) => ids.length !== replicas || countHosts(ids) !== replicas || !ids.every((id) => known.has(id)))
  )
    throw new RangeError(`a group does not have ${replicas} replicas on different members`);
  return {
    release: asText(fields.release, /^[\w.+-]+$/),
    createdAtMs: asCount(fields.createdAtMs),
    nonce: asText(fields.nonce, /^[0-9a-f]{32}$/),
    backup: decodeBackup(asFields(fields.backup)),
    ...(users && { users: { ...decodeBackup(users), revision: asCount(users.revision) } }),
    replaces: fields.replaces === true,
    ...(predecessors && {
      predecessors: {
        replacedClusterId: asClusterId(predecessors.replacedClusterId),
        newestClusterId: asClusterId(predecessors.newestClusterId),
      },
    }),
    term: asCount(fields.term, 1),
    featureLevel: asCount(fields.featureLevel),
    members,
    groups,
    ...(fields.hasDefaultGroup === true && { hasDefaultGroup: true }),
    ...(fields.isCopy === true && { isCopy: true }),
  };
};
