// norikv top --keys: one sample of the busiest keys and clients.
import { activityTables, describeMissing } from '../core/activity/activity-tables.js';
import type { ActivityJson } from '../ports/activity.js';
import { callAnyEndpoint } from './admin.js';
import { fetchText } from './connection.js';
import { CommandFailure } from './failure.js';
import { formatTable, writeError, writeJson, writeOut } from './output.js';
import type { SessionOptions } from './session.js';

/** The node waits a few seconds for members that do not respond. */
const SURVEY_MS = 5_000;
/** These responses explain themselves in JSON. */
const STATUSES = [200, 403, 404, 429, 503];

const fetchSample = async (session: SessionOptions, address: string, durationMs: number): Promise<ActivityJson> => {
  const patient = { ...session, timeoutMs: session.timeoutMs + durationMs + SURVEY_MS };
  const body = await fetchText(patient, address, `/meta/activity?duration_ms=${durationMs}`, STATUSES)
    .then((text): ActivityJson | { readonly code: string; readonly message: string } => JSON.parse(text))
    .catch((error: Error) => {
      if (error instanceof CommandFailure) throw error;
      throw new CommandFailure('UNAVAILABLE', `${address} gave no sample over HTTP: ${error.message}`);
    });
  if (!('code' in body)) return body;
  throw new CommandFailure(body.code, body.message);
};

/** @param nodes HTTP addresses */
export const showKeys = async (nodes: readonly string[], session: SessionOptions, seconds: number): Promise<void> => {
  if (process.stderr.isTTY) writeError(`Sampling for ${seconds} s.`);
  const report = await callAnyEndpoint({ endpoints: nodes }, (address) =>
    fetchSample(session, address, 1000 * seconds),
  );
  const missing = describeMissing(report);
  if (missing !== undefined) writeError(`WARNING: ${missing}`);
  if (session.output === 'json') return writeJson(report);
  const sections = activityTables(report).map(({ title, header, rows }) =>
    rows.length === 0
      ? `${title}: none\n`
      : `${title}\n${formatTable([header.map((name) => name.toUpperCase()), ...rows])}`,
  );
  await writeOut(sections.join('\n'));
};
