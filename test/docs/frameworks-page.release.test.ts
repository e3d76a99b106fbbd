// Runs the programs of docs/frameworks.md in Next.js, unstorage and Django, which it installs from their registries.
import { spawn } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { freePorts } from 'nori-testkit';
import { afterAll, beforeAll, describe, expect, onTestFinished, test, vi } from 'vitest';
import { launchNode } from '../../packages/norikv-server/test/cluster/launch.js';
import type { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { CLIENTS } from '../clients/clients.js';
import { commandRunner } from '../support/command-runner.js';
import { namedPrograms } from '../support/manual-shell.js';
import { IS_CI, skipping } from '../support/prerequisites.js';
import { root } from '../support/workspace.js';

const PAGE = 'docs/frameworks.md';
const NODE_ADDRESS = '127.0.0.1:7447';
const TIMEOUT_MS = 600_000;
const WAIT = { timeout: 60_000 };

/** What an application has beside the page's files. */
const OWN_FILES = {
  'package.json': '{ "private": true, "type": "module" }',
  'app/layout.js': 'export default ({ children }) => <html><body>{children}</body></html>;',
  'app/first/route.js': `
    import { db } from '../../first-db.mjs';
    export const GET = async () => new Response(await db.getString('visits'));`,
  'app/embedded/route.js': `
    import { openStore } from '../../bundled/embedded.js';
    export async function POST() {
      return Response.json(await (await openStore('./embedded-data')).increment('starts'));
    }`,
  'use-storage.mjs': `
    import { deepEqual } from 'node:assert/strict';
    import { db } from './db.mjs';
    import { storage } from './storage.mjs';
    await db.put('other', '');
    await storage.setItem('user:ann', { city: 'Oslo' }, { ttl: 60 });
    await storage.setItemRaw('files:logo', Uint8Array.of(0, 255));
    deepEqual([await storage.getItem('user:ann'), await storage.getItem('user:bob')], [{ city: 'Oslo' }, null]);
    deepEqual([...(await storage.getItemRaw('files:logo'))], [0, 255]);
    deepEqual([await storage.getKeys(), await storage.getKeys('user')], [['files:logo', 'user:ann'], ['user:ann']]);
    deepEqual(Math.round(((await db.get('storage:user:ann')).expiresAtMs - Date.now()) / 60_000), 1);
    await storage.removeItem('user:ann');
    deepEqual([await storage.hasItem('user:ann'), await storage.hasItem('files:logo')], [false, true]);
    await storage.clear();
    deepEqual([await storage.getKeys(), await db.getString('other')], [[], '']);
    await db.close();`,
  'use_cache.py': `
import time
from django.core.cache import cache

cache.set("user", {"city": "Oslo"})
cache.set("flag", True, None)
assert (cache.get("user"), cache.get("flag"), cache.get("none", 7)) == ({"city": "Oslo"}, True, 7)
assert (cache.add("hits", 1), cache.add("hits", 5), cache.incr("hits", 2), cache.decr("hits")) == (True, False, 3, 2)
assert (cache.touch("none"), cache.touch("hits", None), cache.get("hits", version=2)) == (False, True, None)
try:
    raise AssertionError(cache.incr("none"))
except ValueError:
    pass
cache.set("flag", 1, 0)
assert (cache.has_key("flag"), cache.touch("user", 0.05)) == (False, True)
while cache.has_key("user"):
    time.sleep(0.05)
assert (cache.get_or_set("new", "x"), cache.delete("new"), cache.delete("new")) == ("x", True, False)

def application(environ, start_response):
    start_response("200 OK", [])
    result = cache.incr("hits") if environ["PATH_INFO"] == "/" else [cache.clear(), cache.get("hits")]
    return [repr(result).encode()]
`,
};

describe.skipIf(skipping(!IS_CI, 'set CI=true (needs the npm registry and PyPI)'))(
  PAGE,
  { timeout: TIMEOUT_MS },
  () => {
    let dir: string;
    let env: NodeJS.ProcessEnv;
    let node: NodeProcess;
    let ports: number[];
    const execute = commandRunner();
    const run = (command, ...args) =>
      execute(command, args, { cwd: dir, env }).catch(({ message, stdout }) => expect.fail(message + stdout));

    /** Starts a web server, and returns a function that makes a request. */
    const serve = async (port, ready, command, ...args) => {
      const server = spawn(command, args, { cwd: dir, env, detached: true });
      onTestFinished(() => void (server.exitCode === null && process.kill(-server.pid, 'SIGKILL')));
      let output = '';
      for (const stream of [server.stdout, server.stderr]) stream.on('data', (chunk) => (output += chunk));
      await vi.waitFor(() => expect(output).toContain(ready), WAIT);
      return async (path, method = 'GET') => (await fetch(`http://127.0.0.1:${port}${path}`, { method })).text();
    };

    beforeAll(async () => {
      dir = mkdtempSync(join(tmpdir(), 'norikv-frameworks-'));
      ports = await freePorts(3);
      const rpc = `127.0.0.1:${ports[0]}`;
      env = {
        ...process.env,
        NODE_ENV: undefined,
        NO_COLOR: '1',
        NEXT_TELEMETRY_DISABLED: '1',
        npm_config_audit: 'false',
        npm_config_fund: 'false',
        npm_config_update_notifier: 'false',
        NORIKV_ENDPOINTS: rpc,
        PYTHONPATH: [join(root, 'clients/python/src'), join(dir, 'python')].join(':'),
        DJANGO_SETTINGS_MODULE: 'settings',
      };
      const first = new Map(namedPrograms('docs/getting-started.md')).get('db.mjs');
      for (const [name, text] of [...namedPrograms(PAGE), ...Object.entries(OWN_FILES), ['first-db.mjs', first]]) {
        mkdirSync(dirname(join(dir, name)), { recursive: true });
        writeFileSync(join(dir, name), text.replace(NODE_ADDRESS, rpc));
      }
      const archive = (await run('npm', 'pack', '--ignore-scripts', '--silent', root)).stdout.trim();
      const packages = ['next@16', 'react@19', 'react-dom@19', 'unstorage@1'];
      await run('npm', 'install', '--ignore-scripts', `./${archive}`, ...packages);
      // Next.js bundles this copy, as it would the package without the page's configuration.
      cpSync(join(dir, 'node_modules/norikv/dist'), join(dir, 'bundled'), { recursive: true });
      // No node runs yet.
      await run('node_modules/.bin/next', 'build');
      node = await launchNode(join(dir, 'data'), ['--rpc-addr', rpc]);
    }, TIMEOUT_MS);

    afterAll(async () => {
      await node?.kill();
      rmSync(dir, { recursive: true, force: true });
    }, TIMEOUT_MS);

    test("Next.js, built without a node, serves current data, also through the first page's client", async () => {
      const port = ports[1];
      const ask = await serve(port, 'Ready', 'node_modules/.bin/next', 'start', '-H', '127.0.0.1', '-p', `${port}`);
      expect(await ask('/')).toContain('Visits: 0');
      expect(await ask('/visits', 'POST')).toBe('{"visits":1}');
      expect(await ask('/')).toContain('Visits: 1');
      expect(await ask('/first')).toBe('1');
      expect(await ask('/embedded', 'POST')).toBe('1');
    });

    test('the unstorage driver stores, lists, expires and clears only its own keys', async () => {
      expect((await run(process.execPath, 'use-storage.mjs')).stderr).toBe('');
    });

    test("Django's cache works before and after gunicorn forks", async () => {
      await CLIENTS.find(({ id }) => id === 'python').toolchain.build();
      const python = join(root, 'clients/python/.venv/bin/python');
      const install = ['install', '--quiet', '--disable-pip-version-check', '--no-compile', '--target', 'python'];
      await run('python3', '-m', 'pip', ...install, 'django<6', 'gunicorn<24');
      const port = ports[2];
      const gunicorn = ['-m', 'gunicorn', '--preload', '--workers', '2', '--bind', `127.0.0.1:${port}`, 'use_cache'];
      const ask = await serve(port, 'Booting worker', python, ...gunicorn);
      expect((await Promise.all([1, 2, 3, 4].map(() => ask('/')))).sort()).toEqual(['3', '4', '5', '6']);
      expect(await ask('/clear')).toBe('[None, None]');
    });
  },
);
