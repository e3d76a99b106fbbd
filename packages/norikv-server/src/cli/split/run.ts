// Begins or cancels a split, and polls it through any endpoint. The cluster goes on if this command ends.
import { setTimeout as sleep } from 'node:timers/promises';
import { distinctHosts } from '../../domain/cluster/hosts.js';
import { asSentence } from '../../domain/punctuation.js';
import type { SplitProgress, SplitRequest } from '../../ports/kv.js';
import type { SplitStatus } from '../../ports/monitoring.js';
import { callAdmin, callAnyEndpoint } from '../admin.js';
import { ProgressLine } from '../backup/progress.js';
import { isCredentialFailure } from '../connection.js';
import { CommandFailure } from '../failure.js';
import { surviveBrokenPipe, writeError, writeResult } from '../output.js';
import type { SessionOptions } from '../session.js';
import { StopSignal } from '../stop-signal.js';
import { formatBytes } from '../units.js';
import { describeSplit, splitStatusOf } from './report.js';

const POLL_INTERVAL_MS = 500;
/** How long all endpoints may fail, and how long the nodes may take to serve the new groups. */
const RESTART_MS = 60_000;
/** A node that has not learned of the commit takes the restart of another for a fault, but only briefly. */
const LASTING_MS = 4_000;
/** The size of a smaller copy is of no interest. */
const NOTED_BYTES_MIN = 1024 * 1024;
const GOES_ON = 'The split goes on. To follow it, run norikv split again. To stop it, run norikv split --cancel.';

/** @throws CommandFailure unless the cluster has been split, or the cancel has taken effect */
export const runSplit = async (session: SessionOptions, request: SplitRequest): Promise<void> => {
  surviveBrokenPipe();
  const begun = await sendRequest(session, request);
  const { split, downMembers } = request.cancel ? { split: begun, downMembers: [] } : await follow(session, begun);
  const down = distinctHosts(downMembers);
  if (down.length > 0)
    writeError(`WARNING: Down, and changing to the new groups at the next start: ${down.join(', ')}`);
  const groups = request.cancel ? 1 : split.groups;
  await writeResult(session.output, {
    json: { phase: split.phase, groups, down },
    table: { PHASE: split.phase, GROUPS: String(groups) },
    plain: request.cancel
      ? 'OK the cluster keeps its one Raft group, and does not split by itself'
      : `OK the cluster has ${groups} Raft groups`,
  });
};

const sendRequest = async (session: SessionOptions, request: SplitRequest): Promise<SplitStatus> => {
  const { timeoutMs } = session;
  /** A node's refusal says more than the failure to reach a later endpoint. */
  let refusal: unknown;
  const send = async (endpoint: string): Promise<SplitStatus> => {
    // Only a node that responds can refuse.
    await progressAt(session, endpoint);
    const { split } = await callAdmin(session, endpoint, (admin) => admin.split(request, { timeoutMs })).catch(
      (error: unknown) => Promise.reject((refusal = error)),
    );
    return splitStatusOf(split!);
  };
  return callAnyEndpoint(session, send).catch((error: unknown) => Promise.reject(refusal ?? error));
};

const progressAt = async (session: SessionOptions, endpoint: string): Promise<SplitProgress> => {
  const { timeoutMs } = session;
  const { split, downMembers } = await callAdmin(session, endpoint, (admin) => admin.getSplit({}, { timeoutMs }));
  return { split: split && splitStatusOf(split), downMembers };
};

type Progress = SplitProgress & { readonly split: SplitStatus };

const follow = async (session: SessionOptions, begun: SplitStatus): Promise<Progress> => {
  const line = new ProgressLine();
  const stop = new AbortController();
  const stopped = new StopSignal().received.then((signal) => {
    stop.abort();
    throw new CommandFailure('CANCELLED', `Stopped by ${signal}. ${GOES_ON}`);
  });
  if (begun.phase === 'copying') line.note(`Splitting the Raft group into ${begun.groups}`);
  if (begun.totalBytes >= NOTED_BYTES_MIN) line.note(`Each replica will write about ${formatBytes(begun.totalBytes)}`);
  return Promise.race([untilDone(session, begun, line, stop.signal), stopped]).finally(() => line.end());
};

const untilDone = async (
  session: SessionOptions,
  begun: SplitStatus,
  line: ProgressLine,
  signal: AbortSignal,
): Promise<Progress> => {
  let latest = begun;
  let respondedMs = performance.now();
  let committedMs: number | undefined;
  let reasonSinceMs = respondedMs;
  let noted = '';
  for (; ; await sleep(POLL_INTERVAL_MS, undefined, { signal })) {
    const progress = await poll(session, respondedMs);
    if (progress === undefined) continue;
    respondedMs = performance.now();
    const { split, downMembers } = progress;
    // Behind a load balancer, each response may be from another node.
    if (split === undefined || split.revision < latest.revision) continue;
    if (split.phase === 'done') return { split, downMembers };
    if (split.phase === 'restarting') {
      if (respondedMs - (committedMs ??= respondedMs) > RESTART_MS) {
        throw new CommandFailure('UNAVAILABLE', `The split is committed. ${split.reason} See norikv status.`);
      }
    } else if (split.phase !== 'copying') throw failureOf(split);
    else if (split.reason === '') reasonSinceMs = respondedMs;
    else if (split.reason !== noted && respondedMs - reasonSinceMs > LASTING_MS) {
      line.note(`Waiting: ${split.reason}`);
      noted = split.reason;
      reasonSinceMs = respondedMs;
    }
    latest = split;
    const bar = split.copiedBytes < split.totalBytes ? line.bar(split.copiedBytes / split.totalBytes) : '';
    line.update(bar + describeSplit(split));
  }
};

/** Undefined while no endpoint responds, as when the nodes restart. */
const poll = (session: SessionOptions, respondedMs: number): Promise<SplitProgress | undefined> =>
  callAnyEndpoint(session, (endpoint) => progressAt(session, endpoint)).catch((error: unknown) => {
    if (!(error instanceof CommandFailure)) throw error;
    if (!isCredentialFailure(error) && performance.now() - respondedMs < RESTART_MS) return undefined;
    throw new CommandFailure(error.code, `The progress is unknown: ${asSentence(error.message)} ${GOES_ON}`);
  });

const failureOf = ({ phase, reason }: SplitStatus): CommandFailure =>
  phase === 'failed'
    ? new CommandFailure('ABORTED', `The split has given up, and the cluster still has one Raft group. ${reason}`)
    : new CommandFailure('CANCELLED', 'The split was cancelled, and the cluster still has one Raft group.');
