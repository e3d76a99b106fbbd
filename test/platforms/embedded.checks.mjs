import assert from 'node:assert/strict';
import { openStore } from 'norikv/embedded';
import { norikv } from './commands.mjs';
import { check, defer, Program, sourceOf } from './harness.mjs';

check('an embedded store keeps what an unclosed program wrote, and serves the command', async () => {
  const source = sourceOf('norikv/embedded', async ({ openStore }) => {
    await (await openStore('app/data')).put('color', 'green');
  });
  const program = new Program(['-e', source]);
  await program.exits();
  assert.equal(program.stderr, '');
  const db = await openStore('./app/data');
  defer(() => db.close());
  assert.equal(await db.getString('color'), 'green');
  await norikv('put color red --endpoints file:app/data').exits();
  assert.equal(await db.getString('color'), 'red');
});
