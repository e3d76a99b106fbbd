// Each feature through each interface, at two sizes. The reference of a row is the same work through the Node.js
// client, and for a new process also the start of an empty one. So rows of any duration can be ranked.
import { writeFileSync } from 'node:fs';
import { pathToFileURL } from 'node:url';
import { NoriClient } from 'norikv-client';
import { sharedCluster, withVariant } from '../cluster/variants.mjs';
import { FEATURES, inBatches, KEY, PREFIX, SMALL_VALUE } from '../features/features.mjs';
import { INTERFACES, runNode } from '../features/interfaces.mjs';
import { fineMilliseconds } from '../figures.mjs';
import { median } from '../median.mjs';
import { costRow, versus } from '../runner/rows.mjs';
import { ROOT } from '../sdks/programs.mjs';
import { temporaryPath } from '../storage/children.mjs';

/** @typedef {import('../runner/rows.mjs').Plan} Plan */
/** @typedef {import('../runner/rows.mjs').Workload} Workload */

const SIZES = ['small', 'large'];
const SIZE_NAMES = { value: 'value', keys: 'number of keys', watchers: 'number of watches' };
const COMMON = { variants: ['nori', 'reference'], sharesServers: true, isRanked: true, notesOf: () => [] };

/** @type {(size: string, plan: Plan) => Promise<any>} The node for one size, with its `data`. */
const nodeOf = (size, plan) =>
  sharedCluster(size, { ...plan, nodes: 1 }, async (cluster) => {
    const isLarge = size === 'large';
    const keys = Array.from({ length: isLarge ? plan.keys : plan.keys / 50 }, (_, at) => PREFIX + (1e7 + at));
    const value = isLarge ? 'v'.repeat(plan.valueBytes) : SMALL_VALUE;
    const fill = async () => {
      const db = await NoriClient.connect({ endpoints: cluster.endpoints });
      await db.put(KEY, value);
      await inBatches(keys, (batch) => Promise.all(batch.map((key) => db.put(key, SMALL_VALUE))));
      await db.close();
    };
    const file = temporaryPath(size);
    writeFileSync(file, keys.map((key) => `${JSON.stringify({ key, value: SMALL_VALUE })}\n`).join(''));
    const watchers = Math.ceil(isLarge ? plan.watchers : plan.watchers / 50);
    Object.assign(cluster, { calls: {}, firstUses: {}, data: { keys, value, watchers, file, fill } });
    await fill();
  });

/** @type {(work: () => Promise<unknown>) => Promise<number>} */
const timed = async (work) => {
  const startMs = performance.now();
  const result = await work();
  return typeof result === 'number' ? result : performance.now() - startMs;
};

/** @type {() => Promise<number>} */
const emptyProcess = () => timed(() => runNode('--eval', '0'));

/** @type {(id: string, via: string, size: string, plan: Plan) => Promise<number>} The median time in the window. */
const timeOf = async (id, via, size, plan) => {
  const { kind, open } = INTERFACES[via];
  const node = await nodeOf(size, plan);
  const call = await (node.calls[via] ??= open(node));
  const run = () => timed(() => FEATURES[id][kind](call, node.data)).finally(() => FEATURES[id].after?.(node.data));
  // The first use includes the start of the driver, or the loading of its code.
  if (kind !== 'cli') await (node.firstUses[`${id} ${via}`] ??= run());
  const endMs = performance.now() + plan.windowMs;
  const times = [await run()];
  while (performance.now() < endMs) times.push(await run());
  return median(times);
};

/** @type {(id: string, via: string) => Workload} */
const through = (id, via) => ({
  ...COMMON,
  id: `${id}-${via}`,
  async measure(variant, plan) {
    const [like, times] = FEATURES[id].like ?? [id, 1];
    const startMs = variant === 'reference' && via === 'cli' ? await emptyProcess() : 0;
    const result = {};
    for (const size of SIZES) {
      result[size] =
        variant === 'nori'
          ? await timeOf(id, via, size, plan)
          : startMs + times * (await timeOf(like, 'node', size, plan));
    }
    return result;
  },
  rows: SIZES.map((size) =>
    costRow(`${size} ${SIZE_NAMES[FEATURES[id].size]}`, size, fineMilliseconds, versus('reference', 5, 2)),
  ),
});

/** @type {(id: string, what: string, start: (plan: Plan) => Promise<number>) => Workload} */
const starting = (id, what, start) => ({
  ...COMMON,
  id: `start-${id}`,
  measure: async (variant, plan) => ({ ms: await (variant === 'nori' ? start(plan) : emptyProcess()) }),
  rows: [costRow(what, 'ms', fineMilliseconds, versus('reference', 5, 2))],
});

/** @type {(path: string, body: string) => Promise<number>} Times a process that imports a built module as `nori`. */
const program = (path, body) =>
  timed(() =>
    runNode('--input-type=module', '--eval', `import * as nori from '${pathToFileURL(ROOT + path)}'; ${body}`),
  );

/** @type {(entry: string) => (plan: Plan) => Promise<number>} */
const firstGet = (entry) => async (plan) =>
  program(
    `packages/norikv-client/dist/${entry}.js`,
    `const db = await nori.NoriClient.connect({ endpoints: '${(await nodeOf('small', plan)).endpoints}' });
    await db.get('${KEY}');
    await db.close();`,
  );

/** @type {import('../runner/rows.mjs').Suite} */
export const features = {
  about: 'Each feature through each SDK, REST and the command, on one node, with the worst rows first',
  full: { rounds: 2, windowMs: 100, keys: 20_000, valueBytes: 100_000, watchers: 500 },
  quick: { rounds: 1, windowMs: 1, keys: 100, watchers: 2 },
  workloads: [
    starting('node', 'import, connect and get', firstGet('index')),
    starting('web', 'import, connect and get', firstGet('web')),
    starting('server', 'an empty node, until it is ready', (plan) => {
      const startMs = performance.now();
      return withVariant('nori', { ...plan, nodes: 1 }, async () => performance.now() - startMs);
    }),
    starting('test-cluster', 'start and close one node', () =>
      program('packages/norikv-server/dist/testing.js', 'await (await nori.startTestCluster({ nodes: 1 })).close();'),
    ),
    ...Object.entries(FEATURES).flatMap(([id, feature]) =>
      Object.entries(INTERFACES)
        .filter(([via, { kind }]) => kind in feature && !feature.without?.includes(via))
        // The Node.js client would be its own reference.
        .filter(([via]) => via !== 'node' || feature.like !== undefined)
        .map(([via]) => through(id, via)),
    ),
  ],
};
