// Runs "A copy in SQLite" of docs/recipes.md against real nodes.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { NoriClient } from '../../packages/norikv-client/src/index.js';
import { NodeProcess } from '../../packages/norikv-server/test/node-process.js';
import { lacking } from '../support/prerequisites.js';
import { readText } from '../support/workspace.js';
import { CLIENTS, TASK_TIMEOUT_MS } from './clients.js';

const python = CLIENTS.find(({ id }) => id === 'python')?.toolchain;
const RECIPE = /## A copy in SQLite.*?```python\n(.*?)```/s.exec(readText('docs/recipes.md'))![1]!;
const KEYS = 3_000;

/** Ends the recipe without any cleanup, once it is synced or amid its puts, and prints what it has committed. */
const harness = (dir: string, putsMax: number): string => `
import json, os, sqlite3, norikv
os.chdir(${JSON.stringify(dir)})
run = {"puts": 0, "resets": 0, "synced": False}
connect, next_batch = sqlite3.connect, norikv.Watch.__next__

def end():
    reader = connect("orders.db")
    rows = {key.decode(): value.decode().strip() for key, value in reader.execute("SELECT * FROM orders")}
    (cursors,) = reader.execute("SELECT count(cursor) FROM checkpoint").fetchone()
    print(json.dumps({**run, "rows": rows, "isComplete": cursors == 1}), flush=True)
    os._exit(0)

def trace(statement):
    run["puts"] += statement.startswith("REPLACE INTO orders")
    if run["puts"] > ${putsMax}:
        end()

def traced_connect(path):
    connection = connect(path)
    connection.set_trace_callback(trace)
    return connection

def counted_next(watch):
    if run["synced"]:
        end()
    batch = next_batch(watch)
    run.update(resets=run["resets"] + batch.reset, synced=batch.synced)
    return batch

sqlite3.connect, norikv.Watch.__next__ = traced_connect, counted_next
`;

test.skipIf(python === undefined || lacking(python.isUsable(), python.remedy))(
  'the SQLite recipe survives crashes within a batch, COMPACTED and a reset',
  { timeout: TASK_TIMEOUT_MS },
  async () => {
    expect(RECIPE.trimEnd().split('\n').length).toBeLessThanOrEqual(25);
    expect(RECIPE).toContain('127.0.0.1:7447');
    const dir = mkdtempSync(join(tmpdir(), 'norikv-sqlite-'));
    onTestFinished(() => rmSync(dir, { recursive: true, force: true }));
    const start = async (name: string) => {
      const node = await NodeProcess.start(join(dir, name));
      onTestFinished(async () => void (await node.stop()));
      const db = await NoriClient.connect({ endpoints: node.rpc, timeoutMs: 60_000 });
      onTestFinished(() => db.close());
      const follow = async (putsMax = 10 * KEYS) => {
        const file = join(dir, 'recipe.py');
        writeFileSync(file, harness(dir, putsMax) + RECIPE.replace('127.0.0.1:7447', node.rpc));
        return JSON.parse(await python!.run(file));
      };
      return { db, follow };
    };
    const [large, other] = [await start('large'), await start('other')];
    const rows = Object.fromEntries(Array.from({ length: KEYS }, (_, i) => [`order:${1000 + i}`, `${i}`]));
    await Promise.all(Object.entries(rows).map(([key, value]) => large.db.put(key, value.padEnd(1000))));
    await other.db.put('order:other', 'x');

    const crashed = await large.follow(KEYS - 10);
    expect(crashed).toMatchObject({ isComplete: false, rows: { 'order:1000': '0' } });
    await Promise.all([large.db.delete('order:1000'), large.db.touch('order:1001', { ttlMs: 600_000 })]);
    delete rows['order:1000'];
    const continued = await large.follow();
    expect([continued.rows, continued.isComplete, continued.resets]).toEqual([rows, true, 0]);
    expect(continued.puts).toBe(KEYS - Object.keys(crashed.rows).length);

    await large.db.txn({ writes: ['order:a', 'order:b'].map((key) => ({ type: 'put', key, value: 'x' })) });
    expect((await large.follow(1)).rows).toEqual(rows);
    expect((await large.follow()).rows).toEqual({ ...rows, 'order:a': 'x', 'order:b': 'x' });

    // Another cluster refuses a cursor with COMPACTED, and responds to a resume with a reset.
    const reloaded = { puts: 1, resets: 1, synced: true, isComplete: true, rows: { 'order:other': 'x' } };
    expect(await other.follow()).toEqual(reloaded);
    expect((await large.follow(KEYS - 10)).isComplete).toBe(false);
    expect(await other.follow()).toEqual(reloaded);
  },
);
