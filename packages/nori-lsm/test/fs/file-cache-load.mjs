// Writes or reads a database of many small tables with real files and threads, and prints the result. Usage: `node
// file-cache-load.mjs DIR write|read`.
import { Lsm } from '../../dist/index.js';

const [dir, way] = process.argv.slice(2);
const db = await Lsm.open({ dir, memtableBytes: 65_536, tableBytes: 2048, levelBytesBase: 65_536, l0Trigger: 2 });
if (way === 'write') {
  for (let i = 0; i < 2500; i += 100) {
    const batch = Array.from({ length: 100 }, (_, j) => {
      const key = `key ${((i + j) * 1009) % 2500}`;
      return { type: 'put', key, value: key.repeat(25) };
    });
    await db.batch(batch, { durability: 'os' });
  }
  await db.compact();
}
let entries = 0;
for (const [key, value] of db.scanSync()) {
  if (Buffer.from(value).toString() !== Buffer.from(key).toString().repeat(25)) throw new Error(`${key} is wrong`);
  entries++;
}
const { backgroundError = null } = db.stats();
await db.close();
console.log(JSON.stringify({ entries, backgroundError }));
