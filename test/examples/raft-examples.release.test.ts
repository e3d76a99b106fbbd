// Runs the examples of nori-raft, installed by npm from packed archives without network or install scripts.
import { type ChildProcess, spawn } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freePorts } from 'nori-testkit';
import { afterAll, beforeAll, expect, test } from 'vitest';
// @ts-expect-error a script without declarations
import * as examples from '../../scripts/examples.mjs';
import { bareEnvironment } from '../support/bare-environment.js';

const TIMEOUT = { timeout: 180_000 };
const scratch = mkdtempSync(join(tmpdir(), 'nori-examples-'));
const env = bareEnvironment(scratch);
const services: Service[] = [];

/** One node of an example. */
class Service {
  readonly id: string;
  readonly address: string;
  /** Of the latest process. */
  output = '';
  exited: Promise<number | null> | undefined;
  readonly #cwd: string;
  #child: ChildProcess | undefined;
  #url: string | undefined;

  constructor(example: string, id: string, port: number) {
    this.id = id;
    this.address = `127.0.0.1:${port}`;
    this.#cwd = join(scratch, example);
    services.push(this);
  }

  start(peers: readonly Service[], more = {}): Promise<void> {
    const PEERS = peers.map(({ id, address }) => `${id}=${address}`).join();
    const variables = { ...env, ID: this.id, PEERS, PORT: '0', ELECTION_TIMEOUT_MS: '300', ...more };
    const child = spawn('node', ['server.js'], { cwd: this.#cwd, env: variables });
    this.#child = child;
    this.output = '';
    this.exited = new Promise((resolve) => child.once('close', resolve));
    return new Promise((resolve, reject) => {
      child.once('close', () => reject(new Error(`${this.id} ended before it was ready: ${this.output}`)));
      child.stderr.on('data', (chunk) => (this.output += chunk));
      child.stdout.on('data', (chunk) => {
        this.output += chunk;
        this.#url = /listening on (\S+)\n/.exec(this.output)?.[1];
        if (this.#url !== undefined) resolve();
      });
    });
  }

  /** Resolves with the status and the body, as in `201 created`. */
  async ask(method: string, path: string, body?: string): Promise<string> {
    const response = await fetch(`${this.#url}${path}`, { method, body: body ?? null });
    return `${response.status} ${(await response.text()).trim()}`;
  }

  async stop(signal: NodeJS.Signals): Promise<number | null | undefined> {
    this.#child?.kill(signal);
    return this.exited;
  }
}

const servicesOf = async (example: string, count: number): Promise<Service[]> =>
  (await freePorts(count)).map((port, i) => new Service(example, `n${i + 1}`, port));

beforeAll(async () => {
  const archives = await examples.packAll(join(scratch, 'packed'), 'nori-raft');
  const names = ['replicated-map', 'replicated-sqlite'];
  await Promise.all(names.map((name) => examples.install(name, join(scratch, name), archives, env)));
}, TIMEOUT.timeout);

afterAll(async () => {
  await Promise.all(services.map((service) => service.stop('SIGKILL')));
  rmSync(scratch, { recursive: true, force: true });
});

test.concurrent('replicated-map: keeps its keys as it grows to three nodes and shrinks to one', TIMEOUT, async () => {
  const all = await servicesOf('replicated-map', 3);
  const [n1, n2, n3] = all;
  await n1.start([n1]);
  expect(await n1.ask('PUT', '/keys/color', 'red')).toBe('201 created');

  await Promise.all([n2.start(all), n3.start(all)]);
  for (const { id, address } of [n2, n3]) expect(await n1.ask('PUT', `/members/${id}`, address)).toBe('200 added');
  for (const each of all) expect(await each.ask('GET', '/keys/color')).toBe('200 red');
  expect(await n2.ask('PUT', '/keys/color', 'blue')).toBe('200 changed');

  expect(await n3.ask('DELETE', '/members/n1')).toBe('200 removed');
  expect(await n2.ask('DELETE', '/members/n2')).toBe('200 removed');
  for (const removed of [n1, n2]) {
    expect(await removed.exited).toBe(1);
    expect(removed.output).toContain('was removed');
  }
  expect(await n3.ask('DELETE', '/members/n3')).toMatch(/^409 n3 is the last member/);
  expect(await n3.ask('GET', '/keys/color')).toBe('200 blue');
  expect(await n3.ask('DELETE', '/keys/color')).toBe('200 deleted');
  expect(await n3.ask('GET', '/keys/color')).toMatch(/^404/);
  expect(await n3.stop('SIGTERM')).toBe(0);
});

test.concurrent('replicated-sqlite: counts exactly across kills, and in a new member', TIMEOUT, async () => {
  const all = await servicesOf('replicated-sqlite', 4);
  const [n1, n2, n3, n4] = all;
  const members = [n1, n2, n3];
  let count = 0;
  const expectCount = async (nodes: readonly Service[]) => {
    for (const each of nodes) expect(await each.ask('GET', '/counters')).toBe(`200 [{"name":"a","value":${count}}]`);
  };
  await Promise.all(members.map((each) => each.start(members)));
  for (const each of members) expect(await each.ask('GET', '/counters')).toBe('200 []');
  expect(await n1.ask('PUT', '/counters/a')).toBe('201 created');
  // The long name also makes the log outgrow the database, so that the nodes take snapshots.
  for (let i = 0; i < 8; i++) expect(await n1.ask('POST', `/counters/${'b'.repeat(4000)}`)).toMatch(/^404/);
  expect(await n2.ask('PUT', '/counters/a')).toBe('409 UNIQUE constraint failed: counters.name');

  // Each node dies amid increments, so one dies as the leader. The callers use a survivor, and learn every outcome.
  for (const [i, victim] of members.entries()) {
    const killAt = count + 30;
    const caller = async () => {
      while (count < killAt + 10) {
        expect(await members.at(i - 1)!.ask('POST', '/counters/a')).toMatch(/^200/);
        if (++count === killAt) await victim.stop('SIGKILL');
      }
    };
    await Promise.all(Array.from({ length: 8 }, caller));
    await victim.start(members);
    await expectCount(members);
  }

  await n4.start(all);
  expect(await n2.ask('PUT', '/members/n4', n4.address)).toBe('200 added');
  await expectCount(all);
  expect(await n4.ask('POST', '/counters/a')).toBe(`200 ${count + 1}`);
  expect(await n4.stop('SIGTERM')).toBe(0);
  expect(n4.output).toMatch(/restored a snapshot of [1-9]/);
});

test('replicated-sqlite: rejects what SQLite cannot run, and continues', async () => {
  const program = `
    import { SqliteMachine } from './sqlite-machine.js';
    const statements = { add: 'INSERT INTO t VALUES (?) RETURNING x', json: 'SELECT json(?)', named: 'SELECT :a' };
    const machine = new SqliteMachine('unsuitable', 'CREATE TABLE t (x INTEGER PRIMARY KEY)', statements);
    const values = [['list'], true, undefined, new Date(), 'text', 2n ** 70n, 2n ** 60n];
    const commands = [...values.map((value) => ['add', value]), ['add', 1, 2], ['json', '{'], ['named', { b: 1 }]];
    for (const command of [...commands, ['toString'], 'add', null, ['add', 1], ['named', { a: 1 }]]) {
      try {
        console.log(machine.apply(command, machine.appliedIndex() + 1).length);
      } catch (error) {
        console.log(error.code);
      }
    }
    console.log(machine.appliedIndex());`;
  const options = { cwd: join(scratch, 'replicated-sqlite'), env };
  const output = await examples.run('node', ['--input-type=module', '-e', program], options);
  expect(output).toBe(`${'RAFT_COMMAND_REJECTED\n'.repeat(13)}1\n1\n15\n`);
});

test.concurrent('replicated-sqlite: an existing database on the last node becomes that of all', TIMEOUT, async () => {
  const all = (await freePorts(3)).map((port, i) => new Service('replicated-sqlite', `m${i + 1}`, port));
  const dir = join(scratch, 'replicated-sqlite/data/m3');
  mkdirSync(dir, { recursive: true });
  const db = new (process.getBuiltinModule('node:sqlite').DatabaseSync)(join(dir, 'state.sqlite'));
  db.exec(`
    CREATE TABLE counters (name TEXT PRIMARY KEY CHECK (name <> ''), value INTEGER) STRICT;
    INSERT INTO counters VALUES ('a', 7)`);
  db.close();
  await Promise.all(all.map((each) => each.start(all, { BOOTSTRAP_FROM: 'm3' })));
  for (const each of all) expect(await each.ask('GET', '/counters')).toBe('200 [{"name":"a","value":7}]');
});

test('replicated-sqlite: a snapshot omits commands after resume, and a broken one changes nothing', async () => {
  const program = `
    import { buffer } from 'node:stream/consumers';
    import { SqliteMachine } from './sqlite-machine.js';
    const open = (dir) => new SqliteMachine(dir, 'CREATE TABLE t (x)', { add: 'INSERT INTO t VALUES (zeroblob(?))' });
    const [from, to] = [open('from'), open('to')];
    const print = () => console.log(to.appliedIndex(), to.db.prepare('SELECT count(*) AS n FROM t').get().n);
    const add = (machine, bytes) => machine.apply(['add', bytes], machine.appliedIndex() + 1);
    for (const machine of [from, from, to]) add(machine, 2_000_000);
    let timer;
    const bytes = await buffer(from.snapshot(() => {
      add(from, 1);
      timer = setInterval(() => add(from, 1), 1);
    }));
    clearInterval(timer);
    await to.restore([bytes.subarray(0, 3_000_000)], 2).catch(print);
    await to.restore([bytes], 2).then(print);`;
  const options = { cwd: join(scratch, 'replicated-sqlite'), env };
  const output = await examples.run('node', ['--input-type=module', '-e', program], options);
  expect(output).toBe('1 1\nrestored a snapshot of 2 commands\n2 2\n');
});
