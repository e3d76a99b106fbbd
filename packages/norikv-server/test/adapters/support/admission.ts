import { systemClock } from 'nori-io';
import { noopMeter } from 'nori-observe';
import { Admission } from '../../../src/core/admission/admission.js';
import { admissionLimits } from '../../../src/core/admission/limits.js';
import { silentLogger } from '../../../src/ports/logger.js';

/** By default, that of a node with ample memory. */
export const testAdmission = (clock = systemClock, limits = {}, meter = noopMeter, logger = silentLogger) =>
  new Admission({ ...admissionLimits(), ...limits }, clock, meter, logger);

/** The link of a client that reads everything at once. */
export const testLink = () => ({
  address: 'test',
  hasUnread: false,
  isShared: false,
  transferredBytes: 0,
  disconnect() {},
});

export const testAccount = (clock = systemClock, kind = 'call') => testAdmission(clock).open(kind, testLink());
