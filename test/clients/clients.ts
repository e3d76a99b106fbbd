// All clients, and how the program of each is made and started.
import { spawnSync } from 'node:child_process';

export interface TestedClient {
  readonly name: string;
  /** Programs without which it cannot be tested. */
  readonly tools: readonly string[];
  /** Makes ready what the program needs; from the root of the repository. */
  readonly prepare?: readonly string[];
  /** The program, from the root of the repository. */
  readonly testee: readonly string[];
  /** Operations that it does not have. */
  readonly without?: readonly string[];
}

const VENV = 'clients/python/.venv/bin/python';
/** Debian's gRPC and protobuf are the oldest that the client works with: it is tested with them, too, where they are. */
const hasGrpc = (interpreter: string): boolean =>
  spawnSync(interpreter, ['-c', 'import google.protobuf, grpc']).status === 0;

const python = (interpreter: string, client: string): string[] => [
  ...['env', 'PYTHONPATH=clients/python/src'],
  ...[interpreter, 'clients/python/conformance.py', client],
];

export const CLIENTS: readonly TestedClient[] = [
  { name: 'norikv-client', tools: [], testee: [process.execPath, 'test/clients/node-testee.mjs', 'index'] },
  {
    name: 'norikv-client/web',
    tools: [],
    testee: [process.execPath, 'test/clients/node-testee.mjs', 'web'],
    without: ['batch'],
  },
  {
    name: 'Go',
    tools: ['go'],
    prepare: ['sh', 'clients/go/prepare.sh'],
    testee: ['clients/go/dist/conformance'],
  },
  {
    name: 'Python, asyncio',
    tools: ['python3'],
    prepare: ['clients/python/prepare.sh'],
    testee: python(VENV, 'asyncio'),
  },
  {
    name: 'Python, threads',
    tools: ['python3'],
    testee: python(hasGrpc('/usr/bin/python3') ? '/usr/bin/python3' : VENV, 'threads'),
  },
  {
    name: 'Java',
    tools: ['javac', 'mvn'],
    prepare: ['sh', 'clients/java/prepare.sh'],
    testee: ['java', '@clients/java/target/driver.args'],
  },
];
