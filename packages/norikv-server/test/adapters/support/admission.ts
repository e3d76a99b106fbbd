import { systemClock } from 'nori-io';
import { noopMeter } from 'nori-observe';
import type { BudgetName } from '../../../src/core/admission/account.js';
import { Admission } from '../../../src/core/admission/admission.js';
import { Share } from '../../../src/core/admission/budget.js';
import { Refusals } from '../../../src/core/admission/refusals.js';
import { limitsOf } from '../../../src/domain/memory-limits.js';
import { silentLogger } from '../../../src/ports/logger.js';

/** `bytes` sets the budgets of requests and responses, and `bufferBytes` the windows and the budget of watches. */
const expanded = ({ bytes, bufferBytes, ...others }) => ({
  ...(bytes && { requestBytes: bytes, responseBytes: bytes }),
  ...(bufferBytes && { windowBytes: bufferBytes, watchResponseBytes: bufferBytes }),
  ...(others.operations && { unaryCalls: others.operations / 2 }),
  ...others,
});

/** By default, that of a node with ample memory. */
export const testAdmission = (
  clock = systemClock,
  limits = {},
  meter = noopMeter,
  logger = silentLogger,
  holders = undefined,
) => new Admission({ ...limitsOf({}), ...expanded(limits) }, clock, meter, logger, holders);

export const testRefusals = (clock = systemClock) => new Refusals(clock, noopMeter);

/** The link of a client that reads everything at once. */
export const testLink = () => ({
  address: 'test',
  hasUnread: false,
  isShared: false,
  transferredBytes: 0,
  disconnect() {},
});

export const testAccount = (clock = systemClock, kind = 'call') => testAdmission(clock).open(kind, testLink());

/** Lets another client take a whole budget, with its reserve. @returns a function that frees it */
export const fill = (admission: Admission, name: BudgetName): (() => void) => {
  const share = new Share(admission.budgets[name]);
  share.add(2 * share.budget.limit);
  return () => share.add(-share.held);
};

/** The names of the budgets that are in use or awaited. */
export const busyBudgets = ({ budgets }: Admission): string[] =>
  Object.entries(budgets).flatMap(([name, { used, waiting }]) => (used !== 0 || waiting.size > 0 ? [name] : []));
