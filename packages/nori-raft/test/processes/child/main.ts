// A node process for the tests: a RaftNode with a map. It exits with its parent, and prints any other reason to exit.
import { connect, createServer, type Socket } from 'node:net';
import { type Clock, nodeFileSystem, systemClock } from 'nori-io';
import { type RaftError, RaftNode } from 'nori-raft/node';
import type { RegisterOutput, RegisterValue } from 'nori-testkit';
import type { Command, MapCall, NodeEvent, NodeOptions, Request, Response } from '../protocol.js';
import { FaultyDisk } from './faulty-disk.js';

const { proxies, clockRate, bug, ...options } = JSON.parse(process.argv[2]!) as NodeOptions;
const disk = new FaultyDisk();
let values = new Map<string, RegisterValue>();

const send = (message: Response | NodeEvent): void => void process.send!(message, () => {});

function exit({ code, message }: { code: string; message: string }): never {
  console.error(`${code}: ${message}`);
  process.exit(1);
}

/** A clock that runs at its own rate. */
function clockAt(rate: number): Clock {
  const [wallMs, monotonicMs] = [systemClock.now(), systemClock.monotonic()];
  return {
    now: () => Math.floor(wallMs + (systemClock.now() - wallMs) * rate),
    monotonic: () => (systemClock.monotonic() - monotonicMs) * rate,
    setTimer: (delayMs, fn, timerOptions) => systemClock.setTimer(delayMs / rate, fn, timerOptions),
    nextTurn: (fn) => systemClock.nextTurn(fn),
  };
}

/** Proxies in `peers` would partition nothing, because a node falls back to the address that its peer announces. */
function connectThroughProxy({ host, port }: { host: string; port: number }, onConnect: () => void): Socket {
  const proxy = proxies[`${host}:${port}`] ?? exit({ code: 'NO_PROXY', message: `${host}:${port} is not a peer` });
  return connect({ host, port: Number(proxy.split(':')[1]) }, onConnect);
}

function apply(command: Exclude<MapCall, { f: 'get' }>): RegisterOutput {
  const { key } = command;
  if (command.f === 'increment') return values.set(key, Number(values.get(key) ?? 0) + command.by).get(key);
  if (command.f === 'cas' && values.get(key) !== command.expected) return false;
  values.set(key, command.value);
  return true;
}

function restore(entries: [string, RegisterValue][]): void {
  if (values.size > 0) send('caught-up');
  values = new Map(entries);
}

async function call(input: MapCall, timeoutMs: number): Promise<RegisterOutput> {
  if (input.f === 'get') {
    const get = () => values.get(input.key);
    return bug === 'read-without-check' ? get() : node.read(get, { timeoutMs });
  }
  const result = node.propose(input, { timeoutMs });
  if (bug === 'apply-twice') node.propose(input).catch(() => {});
  if (bug === 'unknown-as-timeout')
    return result.catch(({ message }) => Promise.reject({ code: 'RAFT_TIMEOUT', message }));
  return bug === 'acknowledge-before-write' ? Promise.race([true, result]) : result;
}

async function execute(command: Command): Promise<unknown> {
  switch (command.f) {
    case 'call':
      return call(command.input, command.timeoutMs);
    case 'disk':
      return (disk.mode = command.mode);
    case 'addMember':
      return node.addMember(command.member, options.peers[command.member]!);
    case 'removeMember':
      return node.removeMember(command.member);
    case 'status':
      return node.status();
    case 'close':
      return node.close();
  }
}

process.on('disconnect', () => process.exit());
const node = await RaftNode.open({
  ...options,
  machine: { apply, snapshot: () => [...values], restore },
  // Small, so that a short absence needs a snapshot.
  snapshotEveryBytes: 1024,
  clock: clockAt(clockRate),
  fs: disk.wrap(nodeFileSystem),
  net: { connect: connectThroughProxy, createServer },
}).catch(exit);
void node.failed.then(exit);
node.on('warning', (message) => {
  if (/different (states|commands)|After restore/.test(message)) exit({ code: 'DIVERGED', message });
  console.error(message);
});
process.on('message', ({ id, ...command }: Request) => {
  execute(command).then(
    (value) => send({ id, value }),
    ({ code, message }: RaftError) => send({ id, failure: { code, message } }),
  );
});
send('ready');
