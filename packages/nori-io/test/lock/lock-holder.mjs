// A child process that acquires the lock at argv[2], prints one line of JSON and runs until it is killed. If argv[3] is
// "busy" it then blocks its event loop, and if it is "die" it kills itself. It exits after a minute in any case.
import { nodeFileSystem } from 'nori-io';

const STAY_MS = 60_000;
const [, , path, manner] = process.argv;
const say = (line) => new Promise((resolve) => process.stdout.write(`${JSON.stringify(line)}\n`, resolve));
try {
  await nodeFileSystem.lock(path);
  await say({ held: true, pid: process.pid });
  if (manner === 'die') process.kill(process.pid, 'SIGKILL');
  const end = Date.now() + STAY_MS;
  while (manner === 'busy' && Date.now() < end);
  setTimeout(() => process.exit(), STAY_MS);
} catch (error) {
  await say({ held: false, code: error.code, holder: error.holder, message: error.message });
}
