// Serves the samples of the busiest keys to peers and to admins (core/activity/activity-sampler.ts).
import { protobufCaller, protobufHandler } from '../adapters/peer/protobuf-call.js';
import { MEMBER_ROWS_MAX } from '../core/activity/activity-sample.js';
import { mergeActivity } from '../core/activity/activity-survey.js';
import type { LockService } from '../core/locks/lock-service.js';
import type { ContentionMonitor } from '../core/txn/contention-monitor.js';
import { PEER_CALLS } from '../domain/peer-calls/call-table.js';
import type { ActivitySurvey, MemberActivity } from '../ports/activity.js';
import type { JoinedNode } from './node-context.js';
import type { Served } from './subsystems.js';
import { NO_PEERS } from './transactions.js';

/** How long a member may take to respond after its sample has ended. */
const RESPONSE_MS = 3_000;

const longest = <Queue extends { readonly waiters: number }>(queues: Queue[]): Queue[] =>
  queues.sort((a, b) => b.waiters - a.waiters).slice(0, MEMBER_ROWS_MAX);

export const serveActivity = (
  { cluster, sampler, holders }: JoinedNode,
  locks: LockService,
  contention: ContentionMonitor,
): Served<ActivitySurvey> => {
  const sample = async ({ durationMs }: { readonly durationMs: number }): Promise<MemberActivity> => {
    const counted = (await sampler.sample(durationMs)).result();
    const queues = longest(contention.queues()).map(({ key, waiters }) => ({ key, waiters, conflicts: 0 }));
    const holdings = holders.largest().slice(0, MEMBER_ROWS_MAX);
    return { ...counted, conflicts: [...counted.conflicts, ...queues], locks: longest(locks.awaited()), holdings };
  };
  const handler = protobufHandler(PEER_CALLS.activity, { sample }, 'This node does not know that activity call.');
  cluster.serve(PEER_CALLS.activity.method, handler);
  const call = protobufCaller(PEER_CALLS.activity, cluster.calls ?? NO_PEERS);

  const survey: ActivitySurvey = async (durationMs) => {
    const { nodeId } = cluster.peers;
    const sampleOf = (member: string): Promise<MemberActivity | undefined> =>
      member === nodeId
        ? sample({ durationMs })
        : call(member, 'sample', { durationMs }, durationMs + RESPONSE_MS).catch(() => undefined);
    const members = [...new Set([nodeId, ...cluster.members])];
    const samples = await Promise.all(members.map(async (member) => [member, await sampleOf(member)] as const));
    return mergeActivity(new Map(samples), durationMs);
  };
  return { part: survey, close: { waiters: () => sampler.close() } };
};
