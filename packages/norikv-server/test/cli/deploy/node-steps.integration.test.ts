// The exchange of a node's data in deploy/node-steps.sh, with a power failure after each of its commands.
import { spawnSync } from 'node:child_process';
import { copyFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { withDirectory } from '../norikv.js';

const DEPLOY = new URL('../../../../../deploy/', import.meta.url);
const NAMES = ['NORIKV', 'store-0/table', 'worker-1/NORIKV'];
/** Moves one file at a time, and ends the whole script before the change with the number $FAIL. */
const FAILING = `#!/bin/sh
change() { echo >> count; [ "$(wc -l < count)" != "$FAIL" ] || { kill -9 "$SCRIPT"; exit 1; }; command -p "\${0##*/}" "$@"; }
if [ "$1" != -t ]; then change "$@"; else to=$2; shift 2; for file; do change "$file" "$to"; done; fi
`;

test.skipIf(process.platform !== 'linux')('an interrupted exchange is completed, and mixes no files', async () => {
  for (let failing = 1, isWhole = false; !isWhole; failing++) {
    await withDirectory(async (cwd) => {
      const write = (name: string, text: string): void => {
        mkdirSync(dirname(join(cwd, name)), { recursive: true });
        writeFileSync(join(cwd, name), text, { mode: 0o755 });
      };
      for (const name of NAMES) write(`data/${name}`, 'old');
      for (const name of NAMES) write(`data/.restore/data/${name}`, 'new');
      for (const name of ['data/lost+found/x', 'data/.switching/target', 'node/common.sh']) write(name, '');
      write('bin/mv', FAILING);
      write('bin/rm', FAILING);
      write('bin/sync', '');
      copyFileSync(new URL('node-steps.sh', DEPLOY), join(cwd, 'steps.sh'));
      const run = (step: string, FAIL: number) => {
        const env = { PATH: `${cwd}/bin:${process.env.PATH}`, FAIL: String(FAIL) };
        return spawnSync('sh', ['-ec', `export SCRIPT=$$; . ./steps.sh; ${step}`], { cwd, env }).status;
      };
      const exchange = 'exchange_data data .replaced .restore/data';
      isWhole = run(exchange, failing) === 0;
      expect(run(`finish_move data; grep -q new data/NORIKV || ${exchange}`, 0)).toBe(0);
      const read = (dir: string) => NAMES.map((name) => readFileSync(join(cwd, dir, name), 'utf8')).join();
      expect([read('data'), read('data/.replaced')], `failure ${failing}`).toEqual(['new,new,new', 'old,old,old']);
      expect(readdirSync(join(cwd, 'data'))).toContain('lost+found');
      if (isWhole) expect(failing).toBeGreaterThan(8);
    });
  }
});
