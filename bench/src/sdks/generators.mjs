// The load generators in Go, Java and Python. Their arguments are ENDPOINTS CALLERS KEYS VALUE_BYTES, and for Go the
// driver (`sdk`, `grpc`, `etcd`, or `etcd-any` for clients that fail over) and its number of clients. Each input line
// `put MS` or `get MS` runs a closed loop for that time, and `load 0` (Go only) writes every key. The generator then
// prints the operations per second. It exits if an operation fails. The Go generator also runs the other workloads of
// ../go/generator. Some take a JSON object at the end of the line, and print a latency or a JSON object.
import { readFileSync } from 'node:fs';
import { delimiter, join } from 'node:path';
import { ROOTS } from '../cluster/client.mjs';
import { goClient } from '../cluster/go-programs.mjs';
import { prepare, ROOT, startProgram } from './programs.mjs';

const startGenerator = (name, command, env) => {
  let onResult;
  const program = startProgram(name, command, (line) => onResult(JSON.parse(line)), env);
  const run = (operation, ms = 0, details) => {
    const result = new Promise((resolve) => (onResult = resolve));
    program.send(`${operation} ${Math.ceil(ms)}${details === undefined ? '' : ` ${JSON.stringify(details)}`}`);
    return Promise.race([result, program.failure]);
  };
  return { run, end: program.end };
};

const argumentsOf = (endpoints, { callers, keys, valueBytes }) =>
  [endpoints.join(','), callers, keys, valueBytes].map(String);

/** @type {(endpoints: string[], plan: object, driver?: string, clients?: number) => Promise<any>} */
export const startGo = async (endpoints, plan, driver = 'sdk', clients = 1) =>
  startGenerator(
    'the Go generator',
    [await goClient(ROOTS.get(endpoints[0])), ...argumentsOf(endpoints, plan), driver, String(clients)],
    plan.clientEnv,
  );

export const startJava = async (endpoints, plan) => {
  await prepare('java');
  const target = join(ROOT, 'clients/java/target');
  const classPath = [join(target, 'classes'), readFileSync(join(target, 'classpath'), 'utf8').trim()].join(delimiter);
  const options = ['--enable-native-access=ALL-UNNAMED', '-cp', classPath];
  const command = ['java', ...options, 'bench/src/sdks/Load.java', ...argumentsOf(endpoints, plan)];
  return startGenerator('the Java generator', command);
};

/** @type {(endpoints: string[], plan: object, driver?: 'sdk' | 'etcd') => Promise<any>} */
export const startPython = async (endpoints, plan, driver = 'sdk') => {
  await prepare('python');
  const program = ['.venv/bin/python', 'load.py'].map((path) => join(ROOT, 'clients/python', path));
  const env = { PYTHONPATH: join(ROOT, 'clients/python/src') };
  return startGenerator('the Python generator', [...program, ...argumentsOf(endpoints, plan), driver], env);
};
