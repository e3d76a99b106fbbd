// `norikv lock` with real processes and a real node. A command's descendants inherit its stdout, so the `close` event
// proves that all of them have ended.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import { freePorts } from 'nori-testkit';
import { NoriClient } from 'norikv-client';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { lacking, runs } from '../../../../test/support/prerequisites.js';
import { type RunningNode, startNode } from '../../src/node.js';
import { silentLogger } from '../../src/ports/logger.js';
import { testConfig } from '../../src/testing/test-config.js';
import { ENTRY, environment } from '../node-process.js';
import { norikv, withDirectory } from './norikv.js';

const LACKS_LINUX = lacking(process.platform === 'linux' && runs('script', '--version'), 'use Linux with util-linux');

let node: RunningNode;
let db: NoriClient;

const startMemoryNode = async (): Promise<RunningNode> => {
  const [rpc = 0, http = 0, peer = 0, gossip = 0] = await freePorts(4);
  const config = { ...testConfig([{ rpc, http, peer, gossip }], 0, 'n1', '/data', undefined), replicationGroups: 1 };
  const fs = new MemoryFileSystem();
  return startNode(config, { logger: silentLogger, fs, executor: inlineExecutor(fs) });
};

beforeAll(async () => {
  node = await startMemoryNode();
  db = await NoriClient.connect({ endpoints: [node.rpcAddress] });
});

afterAll(async () => {
  await db.close();
  await node.stop('the test has ended');
});

const lockArgs = (args: readonly string[]): string[] => [
  ...(args.includes('--endpoints') ? [] : ['--endpoints', node.rpcAddress]),
  'lock',
  ...args,
];
const run = (...args: string[]) => norikv(lockArgs(args));

/** Starts a program as the leader of a process group. */
const startProgram = (program: string, args: readonly string[]) => {
  const child = spawn(program, args, { env: environment({ SHELL: '/bin/sh' }), detached: true });
  onTestFinished(() => void child.kill('SIGKILL'));
  let output = '';
  for (const stream of [child.stdout, child.stderr]) {
    stream.on('data', (chunk) => {
      output += chunk;
    });
  }
  return {
    child,
    printed: (text: string) => expect.poll(() => output, { timeout: 30_000 }).toContain(text),
    closed: once(child, 'close').then(([code]) => ({ code, output })),
  };
};

const hold = async (...args: string[]) => {
  const started = startProgram(ENTRY, lockArgs(args));
  await started.printed('ready');
  return started;
};

const onTerminal = (...args: string[]) => {
  const words = [ENTRY, ...lockArgs(args)].map((word) => `'${word}'`);
  return startProgram('script', ['-qec', `exec ${words.join(' ')}`, '/dev/null']);
};

/** Reports SIGTERM and continues. Its descendants ignore it: an orphan in a new session, and one without variables. */
const STUBBORN = [
  'sh',
  '-c',
  `trap '' TERM; (setsid sleep 600 &); env -i sleep 600 & trap 'echo term' TERM; echo ready; wait; wait`,
];

test('passes arguments, stdin and the exit code, and releases the lock', async () => {
  const words = ['--help', '-V', '-o', '--', '--ttl', '', '$HOME *'];
  const args = lockArgs(['plain', '--', 'sh', '-c', 'cat; printf "[%s]" "$@"; exit 42', 'sh', ...words]);
  const text = `input${words.map((word) => `[${word}]`).join('')}`;
  expect(await norikv(args, { input: Buffer.from('input') })).toMatchObject({ code: 42, text, stderr: '' });
  expect(await db.get('plain')).toBeUndefined();
  expect(await run('--', '-dash', '--', 'printenv', 'NORIKV_LOCK_KEY')).toMatchObject({ code: 0, text: '-dash\n' });
});

test("the manual's script writes with the fencing token", async () => {
  const manual = await readFile(new URL('../../../../docs/cli.md', import.meta.url), 'utf8');
  const script = `test -n "$NORIKV_ENDPOINTS" && "$0" ${/^norikv (txn - <<END.*?^END)/ms.exec(manual)![1]}`;
  expect(await run('{report}:lock', '--', 'sh', '-c', script, ENTRY)).toMatchObject({ code: 0, stderr: '' });
  expect(await db.get('{report}:latest')).toBeDefined();
});

test.each([
  [['k', 'echo', 'a'], 'then --'],
  [['k', 'ls', '-l'], 'put -- before'],
  [['--', 'echo', 'a'], 'then --'],
  [['k', 'echo', '--', 'a'], 'then --'],
  [['k', '--ttl', '30', '--', 'echo'], 'with a unit'],
  [['k', '--ttl', '30ms', '--', 'echo'], '1s to 24d'],
])('refuses %j', async (args, message) => {
  expect(await run(...args)).toMatchObject({ code: 2, text: '', stderr: expect.stringContaining(message) });
});

test('explains a command that cannot start, and releases the lock', () =>
  withDirectory(async (dir) => {
    await writeFile(join(dir, 'crlf'), '#!/bin/sh\r\n', { mode: 0o755 });
    for (const [program, code, message] of [
      ['echo a', 127, 'sh -c'],
      [join(dir, 'crlf'), 127, 'line endings'],
      [dir, 126, 'not an executable file'],
    ] as const) {
      expect(await run('start', '--', program)).toMatchObject({ code, stderr: expect.stringContaining(message) });
      expect(await db.get('start')).toBeUndefined();
    }
  }));

test("waits for an SDK's lock, or gives up and names the holder", async () => {
  const lock = await db.lock('busy', { value: 'host-a' });
  const waiter = run('busy', '--', 'printenv', 'NORIKV_LOCK_TOKEN');
  for (const option of ['--no-wait', '--wait=0', '--wait=200ms']) {
    const stderr = expect.stringMatching(/LOCK_HELD.*host-a/);
    expect(await run('busy', option, '--', 'echo')).toMatchObject({ code: 10, text: '', stderr });
  }
  await lock.release();
  expect(Number((await waiter).text.split('.')[1])).toBeGreaterThan(lock.token.index);
  expect(await run('busy', '--wait=1ms', '--', 'true')).toMatchObject({ code: 0 });
});

test('delivers a signal once, whether it was sent to the process or to its group', async () => {
  const program = `for (const name of ['SIGINT', 'SIGHUP', 'SIGUSR1']) process.on(name, () => console.log(name));
    process.stdin.resume(); console.log('ready')`;
  const { child, printed, closed } = await hold('signals', '--', process.execPath, '-e', program);
  child.kill('SIGUSR1');
  await printed('SIGUSR1');
  child.kill('SIGHUP');
  await printed('SIGHUP');
  process.kill(-child.pid!, 'SIGINT');
  await printed('SIGINT');
  expect(await db.get('signals')).toBeDefined();
  child.kill('SIGTERM');
  expect(await closed).toEqual({ code: 143, output: 'ready\nSIGUSR1\nSIGHUP\nSIGINT\n' });
  expect(await db.get('signals')).toBeUndefined();
});

test.skipIf(LACKS_LINUX)('keeps the lock until the step of a terminated shell has ended', async () => {
  const step = `trap 'echo term; read line; exit' TERM; sleep 600 & echo ready; wait`;
  const { child, printed, closed } = await hold('step', '--', 'sh', '-c', 'sh -c "$0"; echo next', step);
  child.kill('SIGTERM');
  await printed('term');
  expect(await db.get('step')).toBeDefined();
  child.stdin.end();
  expect(await closed).toEqual({ code: 143, output: 'ready\nterm\n' });
});

test.skipIf(LACKS_LINUX)('the command has the terminal, and Ctrl-C ends a wait or a command', async () => {
  const holder = onTerminal('tty', '--', 'sh', '-c', 'read line </dev/tty; echo "got $line"; read line');
  holder.child.stdin.write('keys\n');
  await holder.printed('got keys');
  const waiter = onTerminal('tty', '--', 'true');
  await waiter.printed('Waiting for the lock');
  for (const { child, closed } of [waiter, holder]) {
    child.stdin.write('\x03');
    expect(await closed).toMatchObject({ code: 130 });
  }
  expect(await db.get('tty')).toBeUndefined();
});

test.skipIf(LACKS_LINUX)(
  "stops all descendants when the key is replaced, and leaves the new holder's key",
  async () => {
    const { closed } = await hold('replaced', '--', ...STUBBORN);
    await db.put('replaced', 'other');
    expect(await closed).toEqual({ code: 11, output: expect.stringMatching(/term\n.*LOCK_LOST.*was stopped/s) });
    expect(await db.get('replaced')).toBeDefined();
  },
);

test('reports the loss after an outage, even if the command then succeeds', async () => {
  const other = await startMemoryNode();
  const options = ['--endpoints', other.rpcAddress, '--ttl', '3s'];
  const holding = hold('outage', ...options, '--', 'sh', '-c', 'trap "exit 0" TERM; echo ready; read line');
  const { closed } = await holding.finally(() => other.stop('the outage begins'));
  expect(await closed).toEqual({ code: 11, output: expect.stringContaining('not renewed') });
});

test.skipIf(LACKS_LINUX)('the watchdog stops all descendants after SIGKILL, while the key still exists', async () => {
  const { child, closed } = await hold('killed', '--ttl', '1h', '--kill-after', '1s', '--', ...STUBBORN);
  child.kill('SIGKILL');
  expect((await closed).output).toContain('term');
  expect(await db.get('killed')).toBeDefined();
});

test.skipIf(LACKS_LINUX)('the watchdog stops the command of a suspended holder', async () => {
  const { child, printed, closed } = await hold('suspended', '--ttl', '3s', '--kill-after', '1s', '--', ...STUBBORN);
  child.kill('SIGSTOP');
  await printed('term');
  child.kill('SIGCONT');
  expect(await closed).toEqual({ code: 11, output: expect.stringContaining('LOCK_LOST') });
});
