// Builds all packages. Unchanged packages come from turbo's cache. The dependencies must be installed, and
// node_modules/.bin on the PATH, as after `npm run build` or run.sh has started this.
import { spawnSync } from 'node:child_process';
import { mkdirSync, openSync, readFileSync, utimesSync } from 'node:fs';

const LOG = '.reports/build.log';
const env = { ...process.env, TURBO_TELEMETRY_DISABLED: '1', DO_NOT_TRACK: '1' };
if (process.argv[2] === '--no-declarations') env.NORI_DECLARATIONS = '0';

console.error('norikv: building the packages');
mkdirSync('.reports', { recursive: true });
const log = openSync(LOG, 'w');
const turbo = ['node_modules/turbo/bin/turbo', 'run', 'build', '--output-logs=errors-only', '--ui=stream'];
if (spawnSync(process.execPath, turbo, { env, stdio: ['inherit', log, log] }).status === 0) {
  // bin/norikv.js runs the latest build, which may have come from the cache.
  utimesSync('packages/norikv-server/dist/launch.cjs', new Date(), new Date());
} else {
  console.error(`${readFileSync(LOG, 'utf8')}norikv: the build failed, see above.`);
  process.exitCode = 1;
}
