import { execFile } from 'node:child_process';
import { mkdirSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';

const PROGRAM = fileURLToPath(new URL('./program.mjs', import.meta.url));
const MODULES = { nori: 'norikv-server/embedded', 'deno-kv': '@deno/kv' };

/** @type {(store: string, dir: string, ...args: (string | number)[]) => Promise<Record<string, number>>} */
export const runProgram = async (store, dir, ...args) => {
  mkdirSync(dir, { recursive: true });
  // With this variable, Node.js parses all root certificates at its start.
  const env = { ...process.env, NODE_EXTRA_CA_CERTS: undefined };
  const command = [PROGRAM, MODULES[store], dir, ...args.map(String)];
  return JSON.parse((await promisify(execFile)(process.execPath, command, { env })).stdout);
};
