// One run of a small program with default settings: node tool.mjs MODULE DIR STEP END. It imports nothing but the store,
// and prints what it cost above bare Node.js.
const before = process.cpuUsage();
const [module, dir, step, end] = process.argv.slice(2);
const { Lsm, ClassicLevel } = await import(module);

/** @type {(path: string) => Promise<any>} */
const open = async (path) => {
  if (Lsm) return Lsm.open({ dir: path });
  const level = new ClassicLevel(path, { valueEncoding: 'view' });
  await level.open();
  return level;
};

/** @type {(db: any, megabytes: number) => Promise<void>} Writes the same keys each time, with incompressible values. */
const fill = async (db, megabytes) => {
  const { randomBytes } = await import('node:crypto');
  for (let batch = 0; batch < 10 * megabytes; batch++) {
    const bytes = randomBytes(100_000);
    const put = (_, i) => ({ type: 'put', key: `${i}:${batch}`, value: bytes.subarray(1000 * i, 1000 * (i + 1)) });
    await db.batch(Array.from({ length: 100 }, put));
  }
};

const db = await open(dir);
const stores = [db];
const [action, ...sizes] = step.split(':');
const [megabytes, count, idleMs] = sizes.map(Number);
if (action === 'put') await db.put('key', 'value');
if (action === 'get' && (await db.get('key'))?.length !== 5) throw new Error('the value is lost');
if (action === 'fill') await fill(db, megabytes);
if (action === 'idle') {
  while (stores.length < count) stores.push(await open(`${dir}-${stores.length}`));
  for (const store of stores) await fill(store, megabytes);
  await new Promise((resolve) => setTimeout(resolve, idleMs));
}
const rssBytes = process.memoryUsage.rss();
if (end === 'close') for (const store of stores) await store.close();
const { user, system } = process.cpuUsage(before);
process.stdout.write(JSON.stringify({ cpuMs: (user + system) / 1000, rssBytes }), () => process.exit());
