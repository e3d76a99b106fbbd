// The routes that describe the node: liveness, readiness, health, metrics and the cluster map.
import type { ServerResponse } from 'node:http';
import type { MetricsPage } from '../../core/access/caller.js';
import { hostStatus, workerSummaries } from '../../core/health/reports/host-status.js';
import { toHex } from '../../domain/codec/hex.js';
import { type ActivityJson, type ActivitySurvey, type KeyJson, SAMPLE_MS_MAX } from '../../ports/activity.js';
import type { ContentionSurvey } from '../../ports/contention.js';
import type { KvNode } from '../../ports/kv.js';
import type { Readiness, Verdict } from '../requests/readiness.js';
import { bytesField } from './bytes-field.js';
import { countParameter } from './query.js';
import { sendJson, sendText } from './reply.js';

/** Always 200. A supervisor that restarts on a failed liveness check must not restart a node for a lost quorum. */
export const sendLiveness = (response: ServerResponse, verbose: boolean): void =>
  sendText(response, 200, verbose ? '[+]process ok\nlivez check passed\n' : 'ok\n');

/** 200 if the node is ready, otherwise 503 with the reasons. */
export const sendReadiness = (response: ServerResponse, { ready, reasons }: Verdict, verbose: boolean): void => {
  const lines = reasons.map((reason) => (verbose ? `[-]node failed: ${reason}` : reason));
  if (verbose) {
    if (lines.length === 0) lines.push(ready ? '[+]node ok' : '[-]node failed');
    lines.push(ready ? 'readyz check passed' : 'readyz check failed');
  } else if (lines.length === 0) lines.push(ready ? 'ok' : 'not ready');
  sendText(response, ready ? 200 : 503, `${lines.join('\n')}\n`);
};

/** The node's status as JSON. */
export const healthReport = (node: KvNode, readiness: Readiness) => {
  const status = hostStatus(node.status());
  const { ready, reasons } = readiness.nodeVerdict();
  return {
    status: ready ? 'ok' : 'unavailable',
    ready,
    draining: readiness.draining,
    reasons: ready ? status.reasons : reasons,
    problems: status.problems.map(({ id, code, severity, cause, message, advice, isCritical, sinceMs }) => ({
      id,
      code,
      severity,
      cause,
      message,
      advice,
      critical: isCritical,
      since: new Date(sinceMs).toISOString(),
    })),
    nodeId: status.nodeId,
    zone: node.cluster().nodes.find(({ nodeId }) => nodeId === status.nodeId)?.zone ?? '',
    version: status.version,
    uptimeMs: Math.floor(status.uptimeMs),
    clusterId: toHex(status.clusterId),
    shardCount: status.shardCount,
    activeShards: status.activeShards,
    groupCount: status.groupCount,
    activeGroups: status.activeGroups,
    storage: status.storage,
    log: status.log,
    ...(status.lastBackupMs !== undefined && { lastBackupMs: status.lastBackupMs }),
    ...(status.split !== undefined && { split: status.split }),
    ...(status.replication !== undefined && { replication: status.replication }),
    ...(status.workers !== undefined && { workers: workerSummaries(status) }),
  };
};

/** {@link healthReport} with 200, or 503 while the node is not ready. */
export const sendHealth = (response: ServerResponse, node: KvNode, readiness: Readiness): void => {
  const report = healthReport(node, readiness);
  sendJson(response, report.ready ? 200 : 503, report);
};

/** The cluster as clients see it. */
export const sendCluster = (response: ServerResponse, node: KvNode): void => {
  const { clusterId, ...cluster } = node.cluster();
  sendJson(response, 200, { clusterId: toHex(clusterId), ...cluster });
};

const withKeyField = <Row extends { readonly key: Uint8Array }>({ key, ...rest }: Row): Omit<Row, 'key'> & KeyJson => ({
  ...bytesField('key', key),
  ...rest,
});

export const sendContention = async (response: ServerResponse, survey: ContentionSurvey): Promise<void> => {
  const { keys, missing } = await survey();
  sendJson(response, 200, { keys: keys.map(withKeyField), missing });
};

export const sendActivity = async (
  response: ServerResponse,
  query: ReadonlyMap<string, string>,
  survey: ActivitySurvey,
): Promise<void> => {
  const durationMs = countParameter('duration_ms', query.get('duration_ms'), SAMPLE_MS_MAX, 'omit it for one second');
  const report = await survey(durationMs || 1000);
  const body: ActivityJson = {
    ...report,
    keys: report.keys.map(withKeyField),
    conflicts: report.conflicts.map(withKeyField),
    locks: report.locks.map(withKeyField),
  };
  sendJson(response, 200, body);
};

export const sendMetrics = async (response: ServerResponse, page: MetricsPage): Promise<void> => {
  const { contentType, text } = await page(response.req.headers.accept);
  response.appendHeader('vary', 'accept');
  sendText(response, 200, text, contentType);
};
