// Validates the arguments of `ReplicaAccess`, which come from the network. Each check throws `INVALID_ARGUMENT`.
import { type GroupId, SHARD_COUNT } from '../../domain/cluster/groups.js';
import { NodeError } from '../../domain/node-error.js';
import type { HoldRequest, LogPosition, LogRange, SnapshotRead } from '../../ports/backup.js';

const SESSION_LENGTH_MAX = 128;

export const checkSession = (session: string): void => {
  if (session.length > 0 && session.length <= SESSION_LENGTH_MAX) return;
  throw invalid(`a session ID has 1 to ${SESSION_LENGTH_MAX} characters, not ${session.length}`);
};

/** Accepts distinct data groups, and so at most 1,024. The meta group is not served. */
export const checkGroups = (groups: readonly GroupId[]): void => {
  const seen = new Set<GroupId>();
  for (const group of groups) {
    checkInteger('group', group, 1, SHARD_COUNT);
    if (seen.has(group)) throw invalid(`group ${group} is named twice`);
    seen.add(group);
  }
};

export const checkHoldRequests = (requests: readonly HoldRequest[]): void => {
  checkGroups(requests.map(({ group }) => group));
  for (const { after } of requests) if (after !== undefined) checkPosition(after);
};

export const checkLogRanges = (ranges: readonly LogRange[], bytesMax: number): void => {
  checkGroups(ranges.map(({ group }) => group));
  checkInteger('bytesMax', bytesMax, 1);
  for (const { afterIndex, through } of ranges) {
    checkPosition(through);
    checkInteger('afterIndex', afterIndex, 0, through.index);
  }
};

export const checkSnapshotRead = ({ group, position, offset, bytesMax }: SnapshotRead): void => {
  checkGroups([group]);
  checkPosition(position);
  checkInteger('offset', offset, 0);
  checkInteger('bytesMax', bytesMax, 1);
};

const checkPosition = ({ term, index }: LogPosition): void => {
  checkInteger('term', term, 0);
  checkInteger('index', index, 0);
};

/** By default, one more than the value is still a safe integer. */
const checkInteger = (name: string, value: number, min: number, max = Number.MAX_SAFE_INTEGER - 1): void => {
  if (Number.isInteger(value) && value >= min && value <= max) return;
  throw invalid(`${name} must be an integer from ${min} to ${max}, not ${value}`);
};

const invalid = (why: string): NodeError =>
  new NodeError('INVALID_ARGUMENT', `Invalid backup request: ${why}. Nothing was changed.`);
