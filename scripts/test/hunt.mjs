// `npm run hunt`: runs fresh seeds of the simulations. It loads their TypeScript sources, and so needs no build.
import { existsSync, readFileSync } from 'node:fs';
import { registerHooks } from 'node:module';
import { transformSync } from 'esbuild';

registerHooks({
  resolve(specifier, context, next) {
    const [, name, entry = 'index'] = /^(nori(?:kv)?-[a-z]+)(?:\/([a-z-]+))?$/.exec(specifier) ?? [];
    if (name) return next(new URL(`../../packages/${name}/src/${entry}.ts`, import.meta.url).href, context);
    if (!specifier.startsWith('.') || !context.parentURL?.endsWith('.ts')) return next(specifier, context);
    const source = new URL(specifier.replace(/\.js$/, '.ts'), context.parentURL);
    return next(existsSync(source) ? source.href : specifier, context);
  },
  load(url, context, next) {
    const loader = /\.(ts|json)$/.exec(url)?.[1];
    if (loader === undefined || url.includes('/node_modules/')) return next(url, context);
    // Node.js could only strip the types. The sources also have enums, and import names from JSON.
    const { code } = transformSync(readFileSync(new URL(url), 'utf8'), { loader, format: 'esm' });
    return { format: 'module', source: code, shortCircuit: true };
  },
});

const { main } = await import('../../packages/norikv-server/test/simulation/hunt/main.ts');
process.exitCode = await main(process.argv.slice(2));
