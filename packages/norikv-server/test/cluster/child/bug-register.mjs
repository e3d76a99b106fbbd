// Preloaded into a node (node --import). It patches the bug that NORI_TEST_BUG names into the built server, and reports
// that in the node's log. Module hooks see the server only while its compile cache is off.
import { writeSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { BUGS } from './bugs.mjs';

const name = process.env.NORI_TEST_BUG;
if (BUGS[name] === undefined) throw new Error(`There is no bug ${name}.`);

registerHooks({
  load(url, context, nextLoad) {
    const loaded = nextLoad(url, context);
    if (!url.endsWith('/cli.cjs')) return loaded;
    const source = String(loaded.source);
    const changed = source.replace(...BUGS[name]);
    if (changed === source) return loaded;
    writeSync(2, `${url} was patched with the bug: ${name}\n`);
    return { ...loaded, source: changed };
  },
});
