// What commands print on a terminal. They run in this process, against a real node, with stdout marked as a terminal.
import { once } from 'node:events';
import { readdirSync, readFileSync } from 'node:fs';
import { MemoryFileSystem } from 'nori-io/memory';
import { inlineExecutor } from 'nori-lsm';
import { freePorts } from 'nori-testkit';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { framesOf } from '../../src/cli/cluster-frames.js';
import { formatTable, quoted, writeError } from '../../src/cli/output.js';
import { buildProgram } from '../../src/cli/program.js';
import { sessionOptions } from '../../src/cli/session.js';
import { topScreen } from '../../src/cli/top-screen.js';
import { type RunningNode, startNode } from '../../src/node.js';
import { silentLogger } from '../../src/ports/logger.js';
import { testConfig } from '../../src/testing/test-config.js';
import { launch, norikv } from './norikv.js';

const KEY = 'a\x1b[2J\n\x9b\u202e';
const VALUE = 'v\x1b]0;title\x07\n\x9b';
const SHOWN_KEY = String.raw`$'a\x1b[2J\n\u009b\u202e'`;
const SHOWN_VALUE = String.raw`$'v\x1b]0;title\x07\n\u009b'`;

let node: RunningNode;

/** Returns what `print` writes to stdout and stderr while both are terminals. */
const onTerminal = async (print: () => unknown): Promise<string> => {
  let output = '';
  const restores = [process.stdout, process.stderr].map((stream) => {
    const { isTTY } = stream;
    stream.isTTY = true;
    const spy = vi.spyOn(stream, 'write').mockImplementation((text) => {
      output += text;
      return true;
    });
    return () => {
      stream.isTTY = isTTY;
      spy.mockRestore();
    };
  });
  try {
    await print();
  } finally {
    for (const restore of restores) restore();
  }
  return output;
};

const run = (...args: string[]): Promise<string> =>
  onTerminal(() => buildProgram().parseAsync([...args, '--endpoints', node.rpcAddress], { from: 'user' }));

beforeAll(async () => {
  const [rpc = 0, http = 0, peer = 0, gossip = 0] = await freePorts(4);
  const config = testConfig([{ rpc, http, peer, gossip }], 0, 'n1', '/data', undefined);
  const fs = new MemoryFileSystem();
  node = await startNode(
    { ...config, replicationGroups: 1 },
    { logger: silentLogger, fs, executor: inlineExecutor(fs) },
  );
  await run('put', KEY, VALUE);
});

afterAll(() => node.stop('the test has ended'));

test('scan prints one line per key', async () => {
  expect(await run('scan', '--prefix', 'a')).toBe(`${SHOWN_KEY}\t${SHOWN_VALUE}\n`);
  expect(await run('scan', '--prefix', 'a', '--keys-only')).toBe(`${SHOWN_KEY}\n`);
});

test('get keeps the lines of a value, and quotes it only if it has control characters', async () => {
  await run('put', 'text', 'C:\\new\n\t"two"');
  expect(await run('get', 'text')).toBe('C:\\new\n\t"two"\n');
  for (const raw of [[], ['--raw']]) {
    expect((await run('get', KEY, ...raw)).trimEnd()).toBe(SHOWN_VALUE.replace('\\n', '\n'));
  }
});

test('tables quote keys and values', async () => {
  for (const args of [['get', KEY], ['scan']]) {
    expect(await run(...args, '-o', 'table')).toContain(`\n${SHOWN_KEY}  ${SHOWN_VALUE}  `);
  }
  for (const args of [
    ['put', 'b\t', 'v'],
    ['delete', 'b\t'],
    ['delete', '--prefix', 'b\t'],
  ]) {
    expect(await run(...args, '-o', 'table')).toContain("\n$'b\\t'  ");
  }
});

test('JSON has no raw control characters, and the same meaning', async () => {
  const output = await run('scan', '--prefix', 'a', '-o', 'json');
  expect(output).toMatch(/^[ -~\n]+$/);
  expect(JSON.parse(output)).toMatchObject([{ key: KEY, value: VALUE }]);
});

test('messages, table cells and suggested commands are escaped', async () => {
  expect(await onTerminal(() => writeError('a\x1b[2J\r'))).toBe('a\\u001b[2J\\u000d\n');
  await onTerminal(() => {
    expect(
      formatTable([
        ['a\n\x07', 'b'],
        ['c', 'd'],
      ]),
    ).toBe('a\\n\\u0007  b\nc          d\n');
    expect(quoted('/a\x1b b')).toBe("$'/a\\x1b b'");
  });
});

test('top reads the feed of a node, and escapes its messages', async () => {
  const program = buildProgram();
  const frames = framesOf(sessionOptions(program), node.httpAddress);
  const { report } = (await frames.next()).value;
  await frames.return(undefined);
  const problems = [{ code: 'X', isCritical: true, sinceMs: 0, message: KEY, advice: VALUE }];
  await onTerminal(() => {
    const screen = topScreen({ ...report, problems }, [], { columns: 200, rows: 50, hasColors: false }).join('|');
    expect(screen).toMatch(/^[ -~]+$/);
    expect(screen).toContain('|n1  ');
    expect(screen).toContain(String.raw`a\u001b[2J\n\u009b\u202e|`);
  });
});

const piped = async (args) => (await norikv([...args, '--endpoints', node.rpcAddress])).text;

const firstOutputOfWatch = async (...args) => {
  const child = launch(['watch', '--initial', ...args, '--endpoints', node.rpcAddress]);
  onTestFinished(() => void child.kill('SIGKILL'));
  return String((await once(child.stdout, 'data'))[0]);
};

test('a pipe gets the stored bytes', async () => {
  expect(await piped(['get', KEY])).toBe(`${VALUE}\n`);
  await run('put', 'raw\x1b ', 'v\x1b\t"\\n"');
  expect(await piped(['scan', '--prefix', 'raw'])).toBe('raw\x1b \tv\x1b\t"\\n"\n');
});

test.each([
  ['1', 'v\nreset', String.raw`1${'\t'}$'v\nreset'`],
  ['2', 'v\rreset', String.raw`2${'\t'}$'v\rreset'`],
  ['3\tk', 'v', String.raw`$'3\tk'${'\t'}v`],
  ['4\nk', "$'v'", String.raw`$'4\nk'${'\t'}$'$\'v\''`],
])('in a pipe, the key %j with the value %j forges no line or column', async (key, value, columns) => {
  await run('put', key, value);
  expect(await piped(['scan', '--prefix', key])).toBe(`${columns}\n`);
  expect(await firstOutputOfWatch('--prefix', key)).toBe(`put\t${columns}\n`);
  expect(await piped(['txn', JSON.stringify({ reads: [key] })])).toBe(`read\t${columns}\n`);
});

test('commands print through output.ts, unless they escape their text themselves', () => {
  const dir = new URL('../../src/cli/', import.meta.url);
  const writers = readdirSync(dir, { recursive: true, encoding: 'utf8' }).filter(
    (name) => name.endsWith('.ts') && /std(out|err)\.write|console\./.test(readFileSync(new URL(name, dir), 'utf8')),
  );
  expect(writers.sort()).toEqual(['output.ts', 'start.ts', 'top.ts']);
});
