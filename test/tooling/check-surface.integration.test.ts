// The comparison with the releases' public names, on changed copies of the working tree.
import { beforeAll, describe, expect, test } from 'vitest';
import { SETTINGS } from '../../packages/norikv-server/src/config/settings.js';
import { losses, publicNames, releasedNames, workingTree } from '../../scripts/check-surface.mjs';
import { missingHistory, RELEASES } from '../../scripts/releases.mjs';
import { lacking } from '../support/prerequisites.js';
import { root } from '../support/workspace.js';

const SERVER = 'packages/norikv-server/src';
const OPENAPI = `${SERVER}/adapters/http/openapi.json`;
const SWIM = 'packages/nori-swim/src';
const remedy = missingHistory(root);

describe.skipIf(lacking(remedy === undefined, remedy ?? ''))('compared with the releases', () => {
  let tree: Map<string, string>;
  let released: Map<string, Set<string>>;
  beforeAll(() => {
    [tree, released] = [workingTree(root), releasedNames(root)];
  });

  // The lost name, the level of the first release that has it, and the change that loses it.
  test.each<[string, number, string, string | RegExp, string]>([
    ['value SwimCore of nori-swim', 1, `${SWIM}/index.ts`, 'export { SwimCore }', 'export type { SwimCore }'],
    ['value SwimCore of nori-swim', 1, `${SWIM}/core/swim-core.ts`, 'export class', 'export interface'],
    ['export SwimErrorCode of nori-swim', 1, `${SWIM}/index.ts`, ', type SwimErrorCode', ''],
    ['export Member of nori-swim', 1, `${SWIM}/member.ts`, 'export interface Member ', 'interface Member '],
    ['export repair of nori-lsm/repair', 1, 'packages/nori-lsm/src/repair.ts', /^export/gm, 'import'],
    ['entry point nori-lsm/repair', 1, 'packages/nori-lsm/package.json', '"./repair"', '"./mend"'],
    ['entry point norikv/keyv', 10, 'package.json', '"./keyv"', '"./cache"'],
    ['program nori-lsm of nori-lsm', 1, 'packages/nori-lsm/package.json', '"nori-lsm": "./', '"lsm": "./'],
    ['export Snapshot of the Python client', 11, 'clients/python/src/norikv/__init__.py', '"Snapshot",', ''],
    ['command norikv config print', 1, 'docs/cli.md', '## norikv config print', '## norikv config show'],
    ['flag --ttl of norikv put', 1, 'docs/cli.md', '| `--ttl ', '| `--expire '],
    ['flag -o', 1, 'docs/cli.md', '`-o, --output', '`--output'],
    ['command nori-lsm stats', 1, 'packages/nori-lsm/src/cli/main.ts', 'verify, stats,', 'verify,'],
    ['flag --reverse of nori-lsm dump', 1, 'packages/nori-lsm/src/cli/dump.ts', 'reverse: {', 'backwards: {'],
    ['setting data-dir', 1, `${SERVER}/config/settings.ts`, "key: 'data-dir'", "key: 'dir'"],
    ['route GET /livez', 1, OPENAPI, '"/livez"', '"/alive"'],
    ['route DELETE /kv/{}', 3, OPENAPI, /"delete":/g, '"patch":'],
    ['parameter reverse of GET /kv/', 3, OPENAPI, '"name": "reverse"', '"name": "descending"'],
    ['metric lsm_key_files', 10, '', /lsm_key_files\b/g, 'lsm_scan_indexes'],
    ['metric requests_total', 1, '', /_requests_total/g, '_calls_total'],
    ['label status of metric requests_total', 10, 'docs/metrics.md', /`status`/g, '`code`'],
  ])('reports the loss of: %s', (name, level, path, from, to) => {
    const changed = new Map(tree);
    for (const each of path === '' ? tree.keys() : [path]) changed.set(each, tree.get(each)!.replace(from, to));
    const commits = RELEASES.filter((release) => release.level >= level).map(({ commit }) => commit);
    expect(losses(changed, released)).toContain(`${name}, released in ${commits.join(', ')}`);
  });

  test('finds every setting, and every value that an entry point has at run time', async () => {
    const names = [...publicNames(tree)];
    const found = (pattern: RegExp) => names.flatMap((name) => pattern.exec(name)?.[1] ?? []).sort();
    expect(found(/^setting (.*)/)).toEqual(SETTINGS.map(({ key }) => key).sort());
    expect(found(/^value (.*) of norikv-protocol$/)).toEqual(Object.keys(await import('norikv-protocol')).sort());
    expect(found(/^value (.*) of norikv-client$/)).toEqual(Object.keys(await import('norikv-client')).sort());
  });
});
