// Which reads use the leader's lease (docs/rules.md, 1), on real nodes in virtual time.
import { expect, onTestFinished, test, vi } from 'vitest';
import { asGroupId } from '../../src/domain/cluster/groups.js';
import { get, scanAll, scanQuery, utf8 } from '../core/fixture.js';
import { check, putOf, requestOf, transact, txnOf, valuesOf } from '../core/txns.js';
import { VirtualCluster } from './virtual-cluster.js';
import { syncedWatcher, Watcher } from './watcher.js';

const GROUP = asGroupId(1);
const IDS = ['n1', 'n2', 'n3'];

const start = async () => {
  const cluster = new VirtualCluster(3, 1);
  onTestFinished(() => cluster.close());
  await cluster.bootstrap();
  await cluster.put('n1', ['k']);
  const leads = (id) => cluster.nodes[id].parts.opened.store.leads(GROUP);
  return { cluster, leads, leader: IDS.find(leads) };
};

test('a leader that is cut off serves only lease reads, and only until its lease ends (rule 1, rule 15)', async () => {
  const { cluster, leader, leads } = await start();
  const { service } = cluster.nodes[leader];
  await syncedWatcher(cluster, leader, { keys: ['k'] });
  await cluster.clock.advanceAsync(500);
  const served = async (consistency) => {
    const kinds: string[] = [];
    const level = consistency ?? 'linearizable';
    const send = (fields) =>
      service.txn(requestOf({}, { txn: { ...txnOf({ reads: ['k'] }), consistency, ...fields } }));
    const { view } = await send({ reads: [], openView: 'transaction' });
    const claim = {
      ...txnOf({ checks: [check('k', 'absent')], writes: [putOf('k', '', 1000)] }),
      lock: { waiter: new Uint8Array(0), ticket: 0, waitMs: 0, leave: false },
    };
    const reads = {
      get: get(service, 'k', level),
      scan: scanAll(service, { consistency: level }),
      txn: send({}),
      transact: send({ view }),
      validation: service.scan(scanQuery({ view, consistency: level })),
      ...(consistency === undefined && {
        lock: send(claim),
        snapshot: send({ openView: 'snapshot' }),
        taggedSnapshot: send({ reads: [], openView: 'snapshot', snapshotPrefix: utf8('{k}') }),
        firstPage: service.scan(scanQuery({ openSnapshot: true, consistency: level })),
      }),
    };
    for (const [kind, read] of Object.entries(reads)) read.then(() => kinds.push(kind)).catch(() => {});
    const watcher = new Watcher(cluster, leader, { keys: ['k'] });
    await cluster.clock.advanceAsync(30);
    return [...kinds.sort(), ...(watcher.isSynced ? ['watch'] : [])];
  };
  expect(await served(undefined)).toHaveLength(10);

  cluster.partition(
    leader,
    IDS.filter((id) => id !== leader),
  );
  expect(await served('lease')).toEqual(['get', 'scan', 'transact', 'txn', 'validation']);
  expect(await served(undefined)).toEqual([]);
  await cluster.clock.advanceAsync(800);
  expect([await served('lease'), leads(leader)]).toEqual([[], true]);
});

test('a new leader serves no read before it has applied the acknowledged writes (rule 1)', async () => {
  const { cluster, leader, leads } = await start();
  const successor = IDS.find((id) => id !== leader);
  const { service, parts } = cluster.nodes[successor];
  const stalled = vi.spyOn(parts.opened.store.applier, 'writable');
  stalled.mockReturnValue(new Promise((resolve) => cluster.clock.setTimer(800, () => resolve(stalled.mockRestore()))));
  await cluster.put(leader, ['new']);
  cluster.nodes[leader].parts.opened.log
    .control(GROUP)
    .group.transferLeader(parts.opened.log.control(GROUP).group.replicaId);
  await cluster.clock.advanceAsync(300);
  expect(leads(successor)).toBe(true);
  const reads = [get(service, 'new'), scanAll(service), transact(service, { reads: ['new'] }).then(valuesOf)];
  expect(await cluster.settle(Promise.all(reads))).toMatchObject([{ value: '' }, { length: 2 }, ['']]);
});

test('gets that arrive together share a barrier', async () => {
  const { cluster, leader } = await start();
  const { service, parts } = cluster.nodes[leader];
  const barrier = vi.spyOn(parts.opened.log, 'readBarrier');
  const gets = ['k', 'absent', 'k'].map((key) => get(service, key, 'linearizable'));
  expect(await cluster.settle(Promise.all(gets))).toMatchObject([{ value: '' }, undefined, { value: '' }]);
  expect(barrier.mock.calls.filter(([group]) => group === GROUP)).toEqual([[GROUP, 3]]);
});

test('a get never joins a barrier that has begun (rule 1)', async () => {
  const { cluster, leader, leads } = await start();
  const { service, parts } = cluster.nodes[leader];
  const { log } = parts.opened;
  const barrier = log.readBarrier.bind(log);
  let finish: (value?: unknown) => void;
  // A quorum confirms the first barrier, but it ends only after the leader has been replaced.
  vi.spyOn(log, 'readBarrier').mockImplementationOnce(async (group) => {
    await barrier(group);
    await new Promise((resolve) => (finish = resolve));
  });
  const early = get(service, 'new', 'linearizable');
  await cluster.until(() => finish !== undefined);
  const others = IDS.filter((id) => id !== leader);
  cluster.partition(leader, others);
  await cluster.until(() => others.some(leads));
  await cluster.put(others.find(leads), ['new']);
  const late = get(service, 'new', 'linearizable').catch(() => 'refused');
  finish();
  expect(await cluster.settle(Promise.all([early, late]))).toEqual([undefined, 'refused']);
});
