// The conformance cases of one node, on `openStore`.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { afterAll, describe, expect, test, vi } from 'vitest';
import { root } from '../support/workspace.js';
import { CLIENTS } from './clients.js';
import { COMPOSITION } from './coordination/composition.js';
import { EXPIRIES } from './coordination/expiries.js';
import { JSON_VALUES } from './coordination/json.js';
import { KEY_FORMATS } from './coordination/keys.js';
import { LOCKS } from './coordination/locks.js';
import { OWN_CLIENT } from './coordination/own-client.js';
import { RANGES } from './coordination/ranges.js';
import { CaseRunner } from './coordination/runner.js';
import { SLIPS } from './coordination/slips.js';
import { TRANSACTIONS } from './coordination/transactions.js';
import { VIEWS } from './coordination/views.js';
import { WATCHES } from './coordination/watches.js';
import { Driver } from './driver.js';
import { runCases } from './run-cases.js';
import { SCENARIO_TIMEOUT_MS } from './scenarios/scenario.js';

vi.setConfig({ maxConcurrency: 16 });

const CASES = [
  ...[...LOCKS, ...WATCHES, ...EXPIRIES, ...TRANSACTIONS, ...RANGES, ...KEY_FORMATS],
  ...[...VIEWS, ...COMPOSITION, ...SLIPS, ...OWN_CLIENT, ...JSON_VALUES],
];

for (const sdk of CLIENTS.filter(({ id }) => id === 'node').slice(0, 1)) {
  const scratch = mkdtempSync(join(tmpdir(), 'nori-embedded-'));
  const store = pathToFileURL(join(scratch, 'store')).href;
  const driver = new Driver(sdk.driver, root, []);
  const runner = new CaseRunner(store, join(scratch, 'foreign'));
  afterAll(async () => {
    await driver.end();
    rmSync(scratch, { recursive: true, force: true });
  });

  describe.concurrent('openStore', () => {
    test('passes the conformance cases', async () => {
      const db = await driver.connect({ endpoints: [store], timeoutMs: 60_000 });
      await runCases(db, sdk);
      await db.close();
    });

    for (const each of CASES.filter(({ needs = '' }) => !sdk.without?.includes(needs))) {
      test(each.name, { timeout: SCENARIO_TIMEOUT_MS }, ({ skip }) => {
        // Some cases kill or pause a client in a second process, which a store cannot have.
        const startDriver = () => skip();
        return runner.run({ ...each, run: (context) => each.run({ ...context, startDriver }) }, sdk, driver);
      });
    }
  });

  test('the driver exits, and has printed nothing', async () => {
    await runner.close();
    expect(await driver.end()).toEqual({ code: 0, stderr: '' });
  });
}
