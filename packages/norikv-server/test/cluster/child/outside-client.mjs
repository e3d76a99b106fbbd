// A client for a test that cannot reach the nodes from its own network namespace. It responds to one IPC request at a
// time, and takes its credentials from the environment.
import { readFileSync } from 'node:fs';
import { NoriClient } from 'norikv-client';

const KEYS = Array.from({ length: 100 }, (_, at) => `counter:${at}`);
const headers = { authorization: `Bearer ${readFileSync(process.env.NORIKV_TOKEN_FILE, 'utf8').trim()}` };

const requests = {
  json: async (url) => (await fetch(url, { headers, signal: AbortSignal.timeout(5_000) })).json(),

  /** Increments counters in all groups, singly and in one transaction. Returns the distinct values of a scan. */
  incrementTwice: async (endpoint) => {
    const db = await NoriClient.connect({ endpoints: [endpoint], timeoutMs: 60_000 });
    try {
      await Promise.all(KEYS.map((key) => db.increment(key)));
      await db.txn({ writes: KEYS.map((key) => ({ type: 'increment', key })) });
      const values = [];
      for await (const { value } of db.scan({ prefix: 'counter:' })) values.push(Number(Buffer.from(value)));
      return { count: values.length, values: [...new Set(values)] };
    } finally {
      await db.close();
    }
  },

  /** Writes 3 MiB under a lock. Returns the number of bytes that a watch has delivered. */
  watchWrites: async (endpoint) => {
    const db = await NoriClient.connect({ endpoints: [endpoint], timeoutMs: 60_000 });
    try {
      const watch = db.watch({ prefix: 'large:', initial: true })[Symbol.asyncIterator]();
      await watch.next();
      const lock = await db.lock('lock', { ttlMs: 60_000 });
      for (const name of ['a', 'b', 'c']) await db.put(`large:${name}`, new Uint8Array(2 ** 20));
      await lock.release();
      const changes = [];
      while (changes.length < 3) changes.push(...(await watch.next()).value.changes);
      await watch.return();
      return changes.reduce((sum, { value }) => sum + value.length, 0);
    } finally {
      await db.close();
    }
  },
};

process.once('disconnect', () => process.exit());
process.on('message', async ([name, argument]) => {
  process.send(await requests[name](argument).catch((error) => ({ error: `${error} ${error.cause ?? ''}` })));
});
