import type { Meter } from 'nori-observe';
import type { Logger } from '../../ports/logger.js';
import type { ClockStatus } from './cluster-clock.js';

const UNITS: readonly (readonly [name: string, ms: number])[] = [
  ['days', 86_400_000],
  ['hours', 3_600_000],
  ['min', 60_000],
];

/** For example "3.5 s ahead of" or "365 days behind". */
export const describeSkew = (aheadMs: number): string => {
  const ms = Math.abs(aheadMs);
  const unit = UNITS.find(([, unitMs]) => ms >= 2 * unitMs);
  const amount = unit === undefined ? `${(ms / 1000).toFixed(1)} s` : `${Math.round(ms / unit[1])} ${unit[0]}`;
  return `${amount} ${aheadMs > 0 ? 'ahead of' : 'behind'}`;
};

export const describeJump = ({ aheadMs, adoptsInMs }: Extract<ClockStatus, { state: 'jumped' }>): string =>
  `The clock of this node has jumped, and is ${describeSkew(aheadMs)} the elapsed time. Keys expire by the elapsed ` +
  `time, until the node adopts the clock in ${Math.ceil(adoptsInMs / 60_000)} min.`;

/** Returns a function that exports each clock status as a metric and logs its changes. */
export const clockReporter = (meter: Meter, logger: Logger): ((status: ClockStatus) => void) => {
  const help = "How far this node's clock is ahead of the majority's (negative: behind); 0 within max-clock-skew-ms.";
  const gauge = meter.gauge('clock_skew_seconds', undefined, { help });
  let logged: ClockStatus['state'] = 'agreed';
  return (status) => {
    if (status.state === 'unconfirmed') return;
    gauge.set('aheadMs' in status ? status.aheadMs / 1000 : 0);
    if (status.state === logged) return;
    logged = status.state;
    if (status.state === 'skewed' || status.state === 'disputed') {
      const other = status.state === 'skewed' ? "the majority's" : `that of node ${status.nodeId}`;
      const fields = { aheadMs: Math.round(status.aheadMs) };
      logger.warn(fields, `The clock of this node is ${describeSkew(status.aheadMs)} ${other}. Synchronize the clocks`);
    } else if (status.state === 'jumped') logger.warn({ aheadMs: Math.round(status.aheadMs) }, describeJump(status));
    else logger.info({}, "The clock of this node agrees with the cluster's time again");
  };
};
