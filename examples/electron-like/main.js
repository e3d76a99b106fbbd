// The main process of a desktop application. It is CommonJS and loads nori-lsm with `import()`, which needs an Electron
// with Node.js 26 or later. Its data is in the platform's application data folder.
const { mkdirSync } = require('node:fs');
const { join } = require('node:path');
const { app } = require('./app.js');

let db;
let isClosed = false;

async function start() {
  await app.whenReady();
  const { Lsm } = await import('nori-lsm');
  const folder = app.getPath('userData');
  mkdirSync(folder, { recursive: true });
  db = await Lsm.open({ dir: join(folder, 'store') });

  const starts = 1 + Number((await db.getString('starts')) ?? 0);
  await db.put('starts', String(starts));
  console.log(`started ${starts} times`);

  // A worker thread writes this SSTable. Its script is found in node_modules, next to a bundle, or next to an archive.
  await db.flush();
  console.log(`flushed ${db.stats().flushes}, all is well: ${(await db.verify()).problems.length === 0}`);
  app.quit();
}

// Electron does not await promises, so defer the quit until the database is closed. If the process is killed instead,
// no acknowledged write is lost: the next start replays the WAL.
app.on('before-quit', (event) => {
  if (isClosed || db === undefined) return;
  event.preventDefault();
  db.close()
    .then(() => console.log('closed'), console.error)
    .finally(() => {
      isClosed = true;
      app.quit();
    });
});

start().catch((error) => {
  console.error(error);
  process.exit(1);
});
