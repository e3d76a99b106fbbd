import { VirtualClock } from 'nori-testkit';
import { expect, test } from 'vitest';
import { WatchCall } from '../../../src/adapters/requests/watch-call.js';
import type { Caller } from '../../../src/core/access/caller.js';
import { queryOf } from '../../wiring/watcher.js';
import { testAdmission, testLink } from '../support/admission.js';

test('a batch that has waited long for the memory budget is not synced', async () => {
  const clock = new VirtualClock();
  const watches = { clock, expansion: 1, open: new Map() };
  const admission = testAdmission(clock, { bufferBytes: 1 });
  const batch = { changes: [{ key: new Uint8Array(1), value: new Uint8Array(100_000) }], synced: true };
  const feed = { next: async () => batch, close: () => {} };
  const caller = { node: { watch: () => feed }, onRevoked: () => () => {} } as unknown as Caller;
  const open = (): WatchCall => {
    const call = new WatchCall(watches, { destroy: () => {} }, caller, admission.open('watch', testLink()));
    call.start(queryOf({ keys: ['k'] }));
    return call;
  };
  const consumer = open();
  expect((await consumer.next()).synced).toBe(true);
  const waiting = open().next();
  await clock.advanceAsync(1_000);
  consumer.close();
  expect((await waiting).synced).toBe(false);
});
