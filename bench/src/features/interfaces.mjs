// The ways to reach a node. Each has a `kind`, which selects a feature's function, and opens that function's `call`.
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { request } from 'node:http';
import { promisify } from 'node:util';
import { goDriver } from '../cluster/go-programs.mjs';
import { NORIKV } from '../node-process.mjs';
import { DRIVERS, startDriver } from '../sdks/drivers.mjs';
import { prepare, ROOT } from '../sdks/programs.mjs';

/** @typedef {{ kind: 'sdk' | 'rest' | 'cli', open: (cluster: any) => Promise<Function> }} Interface */

/** @type {(...args: string[]) => Promise<string>} Runs Node.js, and returns its output. */
export const runNode = async (...args) =>
  (await promisify(execFile)(process.execPath, args, { cwd: ROOT, maxBuffer: 2 ** 30 })).stdout;

/** @type {(name: string, build?: () => Promise<string[] | undefined>) => Interface} `build` may give a command. */
const sdk = (name, build) => ({
  kind: 'sdk',
  async open({ endpoints }) {
    const send = startDriver(name, (await build?.()) ?? DRIVERS[name], endpoints);
    return async (fields) => {
      const response = await send(fields);
      if (response.error !== undefined) throw new Error(response.error.message);
      return response;
    };
  },
});

/** @type {(folder: string) => () => Promise<undefined>} */
const built = (folder) => async () => void (await prepare(folder));

/** @type {Record<string, Interface>} */
export const INTERFACES = {
  node: sdk('Node.js'),
  web: sdk('web'),
  python: sdk('Python, threads', built('python')),
  asyncio: sdk('Python, asyncio', built('python')),
  go: sdk('Go', async () => [await goDriver()]),
  java: sdk('Java', built('java')),
  rest: {
    kind: 'rest',
    open:
      async ({ https: [origin] }) =>
      async (method, path, body) => {
        const [response] = await once(request(origin + path, { method }).end(body), 'response');
        if (response.statusCode !== 200) throw new Error(`${method} ${path} has the status ${response.statusCode}`);
        return response;
      },
  },
  cli: {
    kind: 'cli',
    open:
      async ({ endpoints }) =>
      (...args) =>
        runNode(NORIKV, '--endpoints', endpoints.join(), ...args),
  },
};
