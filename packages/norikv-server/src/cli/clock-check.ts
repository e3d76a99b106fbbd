// Compares this machine's clock with the nodes', for the commands that turn a key's expiry into a TTL. With a wrong
// clock, those would drop live keys as expired, or lengthen every TTL.
import { systemClock } from 'nori-io';
import { Health } from 'norikv-protocol';
import { callService } from './admin.js';
import { CommandFailure } from './failure.js';
import type { SessionOptions } from './session.js';
import { formatDuration } from './units.js';

/** Allows for HTTP's `Date`, which has whole seconds, and for the default `max-clock-skew-ms`. */
const SKEW_MS_MAX = 5000;

/** How far this machine's clock is certainly ahead of an endpoint's, or if negative behind. NaN if that is unknown. */
const skewMsTo = async (session: SessionOptions, endpoint: string, signal: AbortSignal): Promise<number> => {
  const sentMs = systemClock.now();
  let nodeMs = Number.NaN;
  const onHeader = (headers: Headers): void => {
    nodeMs = Date.parse(headers.get('date') ?? '');
  };
  const options = { timeoutMs: session.timeoutMs, signal, onHeader };
  await callService(session, endpoint, Health, (health) => health.check({}, options)).catch(() => {});
  return Math.max(0, sentMs - nodeMs) + Math.min(0, systemClock.now() - nodeMs);
};

/**
 * One endpoint that agrees is enough, because a cluster tolerates a node with a wrong clock.
 * @throws CommandFailure if all endpoints that respond have another time
 */
export const refuseWrongClock = async (session: SessionOptions): Promise<void> => {
  const agreed = new AbortController();
  let difference: string | undefined;
  const compare = async (endpoint: string): Promise<void> => {
    const skewMs = await skewMsTo(session, endpoint, agreed.signal);
    if (Number.isNaN(skewMs)) return;
    if (Math.abs(skewMs) <= SKEW_MS_MAX) return agreed.abort();
    difference = `${formatDuration(Math.abs(skewMs))} ${skewMs > 0 ? 'ahead of' : 'behind'} that of ${endpoint}`;
  };
  await Promise.all(session.endpoints.map(compare));
  if (agreed.signal.aborted || difference === undefined) return;
  throw new CommandFailure(
    'CLOCKS_APART',
    `This machine's clock is ${difference}, so keys would expire at the wrong time. Correct the clock that is wrong.`,
  );
};
