// Runs the commands of the installed package.
import { once } from 'node:events';
import { request } from 'node:http';
import { text } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { Program } from './harness.mjs';

/** @typedef {import('./harness.mjs').ProgramOptions} Options */

/** @type {(path: string) => string} */
const installed = (path) => fileURLToPath(new URL(path, import.meta.resolve('norikv/package.json')));

/** @type {(args: string | readonly string[]) => readonly string[]} */
const words = (args) => (typeof args === 'string' ? args.split(' ') : args);

/** @type {(args: string | readonly string[], options?: Options) => Program} */
export const norikv = (args, options) => new Program([installed('bin/norikv.js'), ...words(args)], options);

/** @type {(args: string) => Program} */
export const noriLsm = (args) => new Program([installed('dist/nori-lsm/cli.js'), ...words(args)]);

/**
 * The body of a response. Wine 8 cannot connect with `fetch`.
 * @type {(url: string, options?: import('node:http').RequestOptions, body?: string) => Promise<string>}
 */
export const httpText = async (url, options = {}, body = undefined) => {
  const [response] = await once(request(url, { agent: false, ...options }).end(body), 'response');
  return text(response);
};

/**
 * Starts a node on free ports. `run` starts a command that talks to it.
 * @type {(...flags: string[]) => Promise<{ node: Program, http: string, run: typeof norikv }>}
 */
export const startNode = async (...flags) => {
  const node = norikv(['start', '--rpc-addr=127.0.0.1:0', '--http-addr=127.0.0.1:0', '--ballast-mb=1', ...flags]);
  const [, rpc, http] = await node.prints(/^norikv ready .*rpc=(\S+) .*http=(\S+).*\n/m);
  return { node, http, run: (args, options) => norikv(['--endpoints', rpc, ...words(args)], options) };
};
