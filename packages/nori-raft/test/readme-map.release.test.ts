// Runs the map of MULTI-RAFT.md on three processes, with the package packed and installed as a user would.
import {
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  symlinkSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { delimiter, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { afterEach, beforeEach, expect, test } from 'vitest';
// @ts-expect-error a script without declarations
import { npmInstall, packAll } from '../../../scripts/examples.mjs';
import { MapProcesses } from './helpers/map-processes.js';

const PACKAGE = fileURLToPath(new URL('..', import.meta.url));

let dir: string;
let map: MapProcesses | undefined;

beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), 'nori-raft-map-'));
});

afterEach(async () => {
  await map?.killAll();
  map = undefined;
  rmSync(dir, { recursive: true, force: true });
});

test('MULTI-RAFT.md shows the replicated map that is tested', () => {
  const [readme, source] = ['MULTI-RAFT.md', 'test/readme-map.mjs'].map((path) =>
    readFileSync(join(PACKAGE, path), 'utf8'),
  );
  expect(readme).toContain(`\`\`\`js\n${source}\`\`\``);
});

test('the replicated map, installed offline from the archive, survives the death of its leader', {
  timeout: 120_000,
}, async () => {
  // Holds node and npm, and nothing else; and an empty cache: what npm installs can only come from the archives.
  const bin = join(dir, 'bin');
  mkdirSync(bin);
  symlinkSync(process.execPath, join(bin, 'node'));
  const npm = process.env.PATH?.split(delimiter).find((folder) => existsSync(join(folder, 'npm')));
  symlinkSync(realpathSync(join(npm!, 'npm')), join(bin, 'npm'));
  const env = { PATH: bin, HOME: dir, npm_config_cache: join(dir, 'cache') };
  const archives: Map<string, string> = await packAll(join(dir, 'packed'), 'nori-raft');
  expect([...archives.keys()]).toEqual(expect.arrayContaining(['nori-raft', 'nori-wal', 'nori-io', 'nori-observe']));
  const home = join(dir, 'home');
  mkdirSync(home);
  await npmInstall(home, [...archives.values()], env);
  expect(
    readdirSync(join(home, 'node_modules'))
      .filter((name) => !name.startsWith('.'))
      .sort(),
  ).toEqual([...archives.keys()].map((name) => name.split('/')[0]).sort());
  map = await MapProcesses.prepare(join(home, 'map.mjs'), home, env);
  const numbers = [1, 2, 3];
  await Promise.all(numbers.map((number) => map!.start(number)));
  expect(await map.ask(1, 'color', 'red')).toMatch(/^created at \d+$/);
  const leader = map.lastResponder;
  for (const number of numbers) expect(await map.ask(number, 'color')).toBe('red');
  await map.kill(leader);
  const others = numbers.filter((number) => number !== leader);
  expect(await map.ask(others[0]!, 'color', 'blue')).toMatch(/^changed at \d+$/);
  expect(await map.ask(others[1]!, 'color')).toBe('blue');
  await map.start(leader);
  expect(await map.ask(leader, 'color')).toBe('blue');
});
