import { systemClock } from 'nori-io';
import { noopMeter } from 'nori-observe';
import { expect, onTestFinished, test } from 'vitest';
import { SingleOperations } from '../../../src/adapters/requests/single-operation.js';
import { RequestMetrics } from '../../../src/adapters/telemetry/request-metrics.js';
import { openFixture, utf8 } from '../../core/fixture.js';
import { incrementOf, txnOf } from '../../core/txns.js';
import { testAccount } from '../support/admission.js';

const key = utf8('k');
const { signal } = new AbortController();

test.each([
  ['put', true, (operations) => operations.write({ kind: 'put', key }, Infinity, signal)],
  ['delete', true, (operations) => operations.write({ kind: 'delete', key }, Infinity, signal)],
  [
    'increment',
    true,
    (operations) => operations.txn(txnOf({ writes: [incrementOf('k')] }), undefined, Infinity, signal),
  ],
  ['read', false, (operations) => operations.txn(txnOf({ reads: ['k'] }), undefined, Infinity, signal)],
])('a unary %s counts as the progress that waiting pipelines get a keepalive for: %s', async (_, counts, run) => {
  const { node, store } = await openFixture();
  onTestFinished(() => store.close({ flush: false }));
  const account = testAccount();
  await run(new SingleOperations(node, account, systemClock, new RequestMetrics(noopMeter)));
  expect(account.host.hasWritten).toBe(counts);
});
