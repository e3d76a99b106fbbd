// Starts three workers, kills the leader, and pauses the next leader in the middle of its work.
import { fork } from 'node:child_process';
import { EventEmitter, once } from 'node:events';

/** The shared resource. It rejects work with a stale fencing token. */
class Resource extends EventEmitter {
  leader;
  token = 0;

  accept({ id, token, is }) {
    if (token < this.token) {
      console.log(`refused ${id}: token ${token} is out of date`);
      this.emit('refused');
    } else if (token > this.token) {
      console.log(`${id} leads with token ${token}`);
      Object.assign(this, { leader: id, token });
      this.emit('leader');
    } else if (id === this.leader) this.emit(is);
    else throw new Error(`${id} and ${this.leader} both have token ${token}`);
  }
}

const resource = new Resource();
const workers = new Map();
const seeds = new Map();

const start = async (id) => {
  const worker = fork(`${import.meta.dirname}/worker.js`, [id, '127.0.0.1:0', ...seeds.values()]);
  workers.set(id, worker);
  const [{ address }] = await once(worker, 'message');
  seeds.set(id, address);
  worker.on('message', (work) => resource.accept(work));
};

const elected = once(resource, 'leader');
for (const id of ['a', 'b', 'c']) await start(id);
await elected;

const first = resource.leader;
console.log(`killing ${first}`);
workers.get(first).kill('SIGKILL');
await once(resource, 'leader');
await start(first); // rejoins as a follower

const second = resource.leader;
await once(resource, 'begun');
console.log(`stopping ${second}`);
workers.get(second).kill('SIGSTOP');
await once(resource, 'leader');
workers.get(second).kill('SIGCONT'); // finishes its work without knowing that it was deposed
await once(resource, 'refused');

for (const worker of workers.values()) worker.kill();
