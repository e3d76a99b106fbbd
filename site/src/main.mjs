// The command behind `npm run site` and `npm run site:serve`.
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Command, InvalidArgumentError } from 'commander';
import { preview } from 'vite';
import { buildSite } from './build.mjs';
import { OUTPUT, SETTINGS } from './paths.mjs';
import { SiteError } from './site-error.mjs';

/** @type {(text: string) => string} */
const parseBase = (text) => {
  if (!/^[\w./~-]*$/.test(text)) throw new InvalidArgumentError('Give a path, such as /norikv/.');
  return `/${text}/`.replace(/\/+/g, '/');
};

/** @type {(text: string) => number} */
const parsePort = (text) => {
  if (!/^\d+$/.test(text) || Number(text) > 65_535) throw new InvalidArgumentError('Give a number from 0 to 65535.');
  return Number(text);
};

/** @type {(options: { port: number }) => Promise<void>} */
const serve = async ({ port }) => {
  if (!existsSync(join(OUTPUT, 'index.html')) || !existsSync(SETTINGS)) await buildSite('/');
  // VitePress's own server listens on every interface.
  const { resolvedUrls } = await preview({
    configFile: false,
    appType: 'mpa',
    base: JSON.parse(readFileSync(SETTINGS, 'utf8')).base,
    build: { outDir: OUTPUT },
    preview: { host: '127.0.0.1', port },
  });
  console.log(`The manual is at ${resolvedUrls?.local[0]}`);
};

const program = new Command('site');
program
  .command('build')
  .description('Build the manual and the API reference into site/dist')
  .option('--base <path>', 'URL path under which the site will be served', parseBase, '/')
  .action(async ({ base }) => {
    await buildSite(base);
    console.log('The site is in site/dist. View it with `npm run site:serve`.');
  });
program
  .command('serve')
  .description('Serve the latest build on this machine; build first if there is none')
  .option('--port <number>', 'first port to try', parsePort, 4173)
  .action(serve);

try {
  await program.parseAsync();
} catch (error) {
  if (!(error instanceof SiteError)) throw error;
  program.error(error.message);
}
