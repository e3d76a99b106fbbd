// Runs the tsup builds of some packages in one process, because loading tsup takes longer than most of them.
//
//   node scripts/build/tsup-each.mjs PACKAGE…
import { join } from 'node:path';
import { build } from 'tsup';
import { PACKAGES, root } from '../release/packages.mjs';

for (const name of process.argv.slice(2)) {
  process.chdir(join(root, PACKAGES.get(name).folder));
  await build({ silent: true });
}
