import { expect } from 'vitest';
import { CASES } from './cases.js';
import type { TestedClient } from './clients.js';
import { type DriverClient, expectedFields, readable, withKeyPrefix } from './driver.js';

/** Runs the conformance cases that the SDK has the operations for. */
export const runCases = async (db: DriverClient, { name: sdk, without = [] }: TestedClient): Promise<void> => {
  for (const { name, steps } of CASES) {
    if (steps.some(({ request }) => without.includes(request.op))) continue;
    const versions = new Map<string, string>();
    for (const { request, returns = {}, fails, saveAs } of steps) {
      const response = await db.send(withKeyPrefix(request, sdk), versions);
      const what = `${name}: ${JSON.stringify(request).slice(0, 200)}`;
      expect(response.error?.code, `${what}: ${response.error?.message}`).toBe(fails);
      expect(readable(response), what).toMatchObject(expectedFields(returns, sdk, versions));
      if (saveAs !== undefined) versions.set(saveAs, response.version as string);
    }
  }
};
