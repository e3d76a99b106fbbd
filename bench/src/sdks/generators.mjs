// The load generators in Go and Java. Their arguments are ENDPOINTS CALLERS KEYS VALUE_BYTES, and for etcd the number
// of its clients. Each input line `put MS` or `get MS` runs a closed loop for that time, and `load 0` (Go only) writes
// every key. The generator then prints the operations per second. It exits if an operation fails. The Go generator
// also runs the other operations and workloads of ../clients-go. Some of those print a latency or a JSON object.
import { readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { goSdkClient } from '../cluster/go-programs.mjs';
import { prepare, ROOT, startProgram } from './programs.mjs';

const startGenerator = (name, command) => {
  let onResult;
  const program = startProgram(name, command, (line) =>
    onResult(line.startsWith('{') ? JSON.parse(line) : Number(line)),
  );
  const run = (operation, ms = 0) => {
    const result = new Promise((resolve) => (onResult = resolve));
    program.send(`${operation} ${Math.ceil(ms)}`);
    return Promise.race([result, program.failure]);
  };
  return { run, end: program.end };
};

const argumentsOf = (endpoints, { callers, keys, valueBytes }) =>
  [endpoints.join(','), callers, keys, valueBytes].map(String);

export const startGo = async (endpoints, plan) =>
  startGenerator('the Go generator', [await goSdkClient(), ...argumentsOf(endpoints, plan)]);

export const startEtcdClient = async (endpoints, plan, clients) =>
  startGenerator("etcd's generator", [await goSdkClient(), ...argumentsOf(endpoints, plan), String(clients)]);

export const startJava = async (endpoints, plan) => {
  await prepare('java');
  const target = join(ROOT, 'clients/java/target');
  const classPath = [join(target, 'classes'), readFileSync(join(target, 'classpath'), 'utf8').trim()].join(delimiter);
  const command = ['java', '-cp', classPath, 'bench/src/sdks/Load.java', ...argumentsOf(endpoints, plan)];
  return startGenerator('the Java generator', command);
};
