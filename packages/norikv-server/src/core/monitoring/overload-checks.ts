import type { Condition } from './condition.js';
import type { HealthInput } from './health-input.js';

/** deploy/prometheus/norikv.rules.yaml has the same threshold. Waiting alone is no problem: every bulk load waits. */
const REFUSALS_PER_SECOND = 1;

export const overloadConditions = (now: HealthInput, before: HealthInput): Condition[] => {
  const refusals = (now.measures.overloadRefusals ?? 0) - (before.measures.overloadRefusals ?? 0);
  const perSecond = (1000 * refusals) / (now.monotonicMs - before.monotonicMs);
  if (!(perSecond >= REFUSALS_PER_SECOND)) return [];
  const message = `This node is overloaded, and refuses about ${Math.round(perSecond)} of its requests each second.`;
  const advice = 'Have the clients send less at once or allow longer timeouts, or add workers or nodes.';
  return [{ code: 'OVERLOADED', subject: '', isCritical: false, message, advice }];
};
