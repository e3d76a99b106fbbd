import { rateRow, versus, withManyGroups, zeroRow } from '../runner/rows.mjs';
import { goAlternatives, goLoad } from '../sdks/rounds.mjs';

const HOT = { operation: 'transact-hot', callers: 16 };
const GIVEN_UP = zeroRow('… calls that give up');

/** @type {import('../runner/rows.mjs').Suite} */
export const transact = {
  about: "Callback transactions, beside etcd's STM and under contention",
  full: { rounds: 5, nodes: 3, keys: 20_000, valueBytes: 100, windowMs: 1200, warmupMs: 7500, sampleMs: 20_000 },
  quick: { rounds: 1, keys: 2000, windowMs: 500, warmupMs: 500, sampleMs: 1000 },
  // The first workload warms the nodes up for longer than the others, before they are compared with etcd.
  workloads: [
    {
      id: 'common-key',
      ...goAlternatives(
        { common: 'transact-common', private: 'transact-private', own: 'transact-own' },
        { callers: 64 },
      ),
      rows: [
        rateRow('64 callers read a common key and write their own, against a private key', versus('private', 0.5, 0.9)),
        rateRow('… against only their own key', versus('own', 0.5, 0.9)),
        GIVEN_UP,
      ],
    },
    withManyGroups({
      id: 'transfer',
      ...goLoad({ operation: 'transact-transfer', callers: 64 }),
      rows: [rateRow('transfers among all keys, 64 callers', versus('etcd', 1, 3)), GIVEN_UP],
    }),
    withManyGroups({
      id: 'record',
      ...goLoad({ operation: 'transact-record', callers: 64 }),
      rows: [rateRow('a record with five index keys, 64 callers', versus('etcd', 1, 3)), GIVEN_UP],
    }),
    {
      id: 'starvation',
      variants: ['nori', 'other'],
      sharesServers: true,
      // A call can starve only if the contention lasts longer than its deadline.
      run: (plan) => goLoad({ ...HOT, measuredMs: plan.sampleMs }).run({ ...plan, rounds: 1, warmupMs: 0 }),
      rows: [zeroRow('sustained transfers among 5 keys, 16 callers: calls that give up')],
    },
    {
      id: 'hot-transfer',
      ...goLoad(HOT),
      rows: [rateRow('transfers among 5 keys, 16 callers', versus('etcd', 0.8, 3)), GIVEN_UP],
    },
    {
      id: 'bystanders',
      ...goAlternatives({ shared: 'transact-shared', apart: 'transact-apart' }, { callers: 4 }),
      rows: [rateRow('4 callers share their first read with 8 slow rivals', versus('apart', 0.8, 1)), GIVEN_UP],
    },
    {
      id: 'count-insert',
      ...goAlternatives(
        { many: 'transact-count', single: 'transact-count' },
        { callers: 64, sizesOf: (_, variant) => (variant === 'single' ? { callers: 1 } : {}) },
      ),
      rows: [rateRow('64 callers count one prefix and insert into it', versus('single', 0.5, 1)), GIVEN_UP],
    },
  ],
};
