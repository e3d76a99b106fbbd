import { withVariant } from '../cluster/variants.mjs';
import { milliseconds } from '../figures.mjs';
import { inRounds } from '../runner/compare.mjs';
import { costRow, rateRow, versus, zeroRow } from '../runner/rows.mjs';
import { measureFrozenNode } from '../sdks/frozen.mjs';
import { startGo, startJava } from '../sdks/generators.mjs';
import { goLoad } from '../sdks/rounds.mjs';

/** @typedef {import('../runner/rows.mjs').Workload} Workload */

/** @type {(id: string, nodes: number) => Workload[]} */
const throughput = (id, nodes) => [
  {
    id,
    variants: ['java', 'go'],
    takesSettings: true,
    run: (plan) =>
      withVariant('java', { ...plan, nodes }, async ({ endpoints }) => {
        const generators = { go: await startGo(endpoints, plan), java: await startJava(endpoints, plan) };
        const measure = async ({ run }, ms) => ({ puts: await run('put', ms), gets: await run('get', ms) });
        await generators.go.run('load');
        for (const sdk of plan.variants) await measure(generators[sdk], plan.warmupMs);
        return inRounds(plan, (sdk) => measure(generators[sdk], plan.windowMs));
      }),
    rows: ['puts', 'gets'].map((figure) => rateRow(`${figure} of the Java SDK`, versus('go', 0.5, 1), figure)),
  },
  {
    id: `${id}-etcd`,
    ...goLoad({ operation: 'put', sizesOf: ({ callers }) => ({ nodes, callers }) }),
    rows: [rateRow('puts of the Go SDK', versus('etcd', 2, 5))],
  },
];

/** @type {Workload} All SDKs run in the same rounds, and the worst of each round is judged. */
const frozen = {
  id: 'frozen',
  variants: ['worst', 'Node.js'],
  run: async (plan) => {
    const bySdk = await measureFrozenNode(plan);
    const worstOf = (figure, round) => Math.max(...Object.values(bySdk).map((rounds) => rounds[round][figure]));
    return {
      worst: bySdk.Go.map((_, round) => ({ slowestMs: worstOf('slowestMs', round), failed: worstOf('failed', round) })),
      ...bySdk,
    };
  },
  rows: [
    costRow('frozen node, slowest call', 'slowestMs', milliseconds, versus('Node.js', 2, 1)),
    zeroRow('… failed calls'),
  ],
};

/** @type {import('../runner/rows.mjs').Suite} */
export const sdks = {
  about: 'The Go and Java SDKs, and every SDK with a frozen node; needs their toolchains',
  full: { rounds: 6, callers: 64, keys: 20_000, valueBytes: 100, windowMs: 3000, warmupMs: 12_000 },
  quick: { rounds: 1, windowMs: 1000, warmupMs: 3000 },
  workloads: [...throughput('one-node', 1), ...throughput('three-nodes', 3), frozen],
};
