// Calls the SDKs through their conformance drivers (clients/README.md).
import { startProgram } from './programs.mjs';

const javaScript = (entry) => [process.execPath, 'test/clients/node-driver.mjs', entry];
const python = (client) => ['clients/python/.venv/bin/python', 'clients/python/conformance.py', client];

export const DRIVERS = {
  'Node.js': javaScript('index'),
  web: javaScript('web'),
  'Python, threads': python('threads'),
  'Python, asyncio': python('asyncio'),
  Go: ['clients/go/dist/conformance'],
  Java: ['java', '@clients/java/target/driver.args'],
};

/** @type {(text: string) => string} */
export const base64 = (text) => Buffer.from(text).toString('base64');

/** @type {(name: string, command: string[], endpoints: string[]) => (request: object) => Promise<any>} */
export const startDriver = (name, command, endpoints) => {
  const waiting = new Map();
  let lastId = 0;
  const onLine = (line) => {
    const response = JSON.parse(line);
    waiting.get(response.id)(response);
    waiting.delete(response.id);
  };
  const program = startProgram(name, [...command, ...endpoints], onLine, { PYTHONPATH: 'clients/python/src' });
  return (request) => {
    const response = new Promise((resolve) => waiting.set(++lastId, resolve));
    program.send(JSON.stringify({ id: lastId, ...request }));
    return Promise.race([response, program.failure]);
  };
};
