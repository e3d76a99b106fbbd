// Records a replication factor or leader zones, and polls the result. The cluster goes on if the command ends.
import { setTimeout as sleep } from 'node:timers/promises';
import { type GetTopologyResponse, SplitPhase } from 'norikv-protocol';
import { describeTolerance } from '../../core/health/reports/group-summary.js';
import { asSentence } from '../../domain/punctuation.js';
import { callAdmin, callAnyEndpoint } from '../admin.js';
import { ProgressLine } from '../backup/progress.js';
import { isCredentialFailure } from '../connection.js';
import { CommandFailure } from '../failure.js';
import { surviveBrokenPipe, writeError, writeResult } from '../output.js';
import type { SessionOptions } from '../session.js';
import { StopSignal } from '../stop-signal.js';

const POLL_INTERVAL_MS = 250;
/** How long all endpoints may fail, as while a node restarts. */
const SILENCE_MS = 60_000;

type Admin = Parameters<Parameters<typeof callAdmin>[2]>[0];

const statusAt = (session: SessionOptions, endpoint: string): Promise<GetTopologyResponse> =>
  callAdmin(session, endpoint, (admin) => admin.getTopology({}, { timeoutMs: session.timeoutMs }));

const readStatus = (session: SessionOptions): Promise<GetTopologyResponse> =>
  callAnyEndpoint(session, (endpoint) => statusAt(session, endpoint));

/** @returns the revision that has the change */
const record = (session: SessionOptions, set: (admin: Admin) => Promise<{ revision: bigint }>): Promise<bigint> => {
  /** A node's refusal says more than the failure to reach a later endpoint. */
  let refusal: unknown;
  const send = async (endpoint: string): Promise<bigint> => {
    // Only a node that responds can refuse.
    await statusAt(session, endpoint);
    return (await callAdmin(session, endpoint, set).catch((error) => Promise.reject((refusal = error)))).revision;
  };
  return callAnyEndpoint(session, send).catch((error: unknown) => Promise.reject(refusal ?? error));
};

/** Polls until `isDone` accepts a status that is at least as new as the revision. @param goesOn for messages */
const follow = async (
  session: SessionOptions,
  revision: bigint,
  goesOn: string,
  isDone: (status: GetTopologyResponse) => boolean,
): Promise<GetTopologyResponse> => {
  const stop = new AbortController();
  const stopped = new StopSignal().received.then((signal) => {
    stop.abort();
    throw new CommandFailure('CANCELLED', `Stopped by ${signal}. ${goesOn}`);
  });
  const poll = async (): Promise<GetTopologyResponse> => {
    for (let respondedMs = performance.now(); ; await sleep(POLL_INTERVAL_MS, undefined, { signal: stop.signal })) {
      const status = await callAnyEndpoint(session, async (endpoint) => {
        const response = await statusAt(session, endpoint);
        if (response.revision >= revision) return response;
        throw new CommandFailure('UNAVAILABLE', `${endpoint} has not learned of the change.`);
      }).catch((error: unknown) => {
        if (!(error instanceof CommandFailure)) throw error;
        if (!isCredentialFailure(error) && performance.now() - respondedMs < SILENCE_MS) return undefined;
        throw new CommandFailure(error.code, `The progress is unknown: ${asSentence(error.message)} ${goesOn}`);
      });
      if (status === undefined) continue;
      respondedMs = performance.now();
      if (isDone(status)) return status;
    }
  };
  return Promise.race([poll(), stopped]);
};

const describeSettled = ({ settledGroups, groups, replicationFactor }: GetTopologyResponse): string => {
  const replicas = `${replicationFactor} voting ${replicationFactor === 1 ? 'replica' : 'replicas'}`;
  if (groups > 1) return `${settledGroups} of ${groups} Raft groups have ${replicas}`;
  return `the Raft group ${settledGroups === 1 ? 'has' : 'is changing to'} ${replicas}`;
};

const changeFactor = async (session: SessionOptions, replicationFactor: number): Promise<GetTopologyResponse> => {
  const { timeoutMs } = session;
  const revision = await record(session, (admin) => admin.setReplicas({ replicationFactor }, { timeoutMs }));
  const line = new ProgressLine();
  let noted = '';
  const goesOn = `The change goes on. To follow it, run norikv replicas ${replicationFactor} again.`;
  return follow(session, revision, goesOn, (status) => {
    if (status.replicationFactor !== replicationFactor) {
      throw new CommandFailure('ABORTED', `Another command has changed the factor to ${status.replicationFactor}.`);
    }
    if (status.settledGroups === status.groups) return true;
    const silent = status.silentNodes.join(', ');
    if (silent !== noted && silent !== '') line.note(`No response from ${silent}. The change may have to wait.`);
    noted = silent;
    line.update(line.bar(status.settledGroups / status.groups) + describeSettled(status));
    return false;
  }).finally(() => line.end());
};

/** Nodes that the lower factor no longer needs can start the countdown of a split, which cannot be undone. */
const warnOfSplit = async (session: SessionOptions): Promise<void> => {
  const status = await callAnyEndpoint(session, (endpoint) =>
    callAdmin(session, endpoint, (admin) => admin.status({}, { timeoutMs: session.timeoutMs })),
  ).catch(() => undefined);
  if (status?.split?.phase !== SplitPhase.PLANNED) return;
  writeError(
    'WARNING: The cluster has more members than its one Raft group needs, and may split it by itself after an hour. ' +
      'To keep one group, decommission the spare nodes, or run norikv split --cancel.',
  );
};

/** @param factor undefined: only show the state */
export const runReplicas = async (session: SessionOptions, factor: number | undefined): Promise<void> => {
  surviveBrokenPipe();
  const status = await (factor === undefined ? readStatus(session) : changeFactor(session, factor));
  const { replicationFactor, groups, settledGroups, failureTolerance, silentNodes } = status;
  if (silentNodes.length > 0) writeError(`WARNING: No response from ${silentNodes.join(', ')}`);
  if (factor !== undefined && groups === 1) await warnOfSplit(session);
  await writeResult(session.output, {
    json: { replicationFactor, groups, settledGroups, failureTolerance, silentNodes },
    table: {
      FACTOR: String(replicationFactor),
      GROUPS: `${settledGroups}/${groups}`,
      'FAILURES-SURVIVED': String(failureTolerance),
    },
    plain: `${factor === undefined ? '' : 'OK '}${describeSettled(status)}; the cluster ${describeTolerance(failureTolerance)}`,
  });
};

const changeZones = async (session: SessionOptions, zones: readonly string[]): Promise<GetTopologyResponse> => {
  const { timeoutMs } = session;
  const revision = await record(session, (admin) => admin.setLeaderZones({ zones: [...zones] }, { timeoutMs }));
  const status = await follow(session, revision, 'The zones are recorded.', () => true);
  if (status.leaderZones.join() === zones.join()) return status;
  throw new CommandFailure('ABORTED', 'Another command has changed the zones. See norikv leaders.');
};

/** @param zones undefined: only show the state */
export const runLeaders = async (session: SessionOptions, zones: readonly string[] | undefined): Promise<void> => {
  const status = await (zones === undefined ? readStatus(session) : changeZones(session, zones));
  const { leaderZones, groupsByLeaderZone, leaderObstacle } = status;
  const preference =
    leaderZones.length === 0 ? 'leaders prefer no zone' : `leaders prefer ${leaderZones.join(', then ')}`;
  const now = Object.entries(groupsByLeaderZone)
    .sort()
    .map(([zone, count]) => `${count} ${zone === '' ? 'without a zone' : `in ${zone}`}`)
    .join(', ');
  if (leaderObstacle !== '') writeError(leaderObstacle);
  await writeResult(session.output, {
    json: { zones: leaderZones, groupsByLeaderZone, isMet: leaderObstacle === '' },
    table: { ZONES: leaderZones.join() || '-', LEADERS: now || '-' },
    plain: zones === undefined ? `${preference}; now ${now || 'none'}` : `OK ${preference}`,
  });
};
