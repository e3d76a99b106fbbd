// What the tests of workers ask of a running node.
import { readFileSync } from 'node:fs';
import { get } from 'node:http';

/** A new connection for each request, so that the workers take turns. */
export const fetchText = (url) =>
  new Promise((resolve, reject) => {
    get(url, { agent: false }, async (response) => {
      resolve({ status: response.statusCode, text: Buffer.concat(await response.toArray()).toString() });
    }).once('error', reject);
  });

export const healthOf = async (node) => JSON.parse((await fetchText(`${node.http}/health`)).text);

/** A container without an init process keeps orphans as zombies. */
export const isRunning = (pid) => {
  try {
    return process.platform === 'linux'
      ? !readFileSync(`/proc/${pid}/stat`, 'utf8').includes(') Z ')
      : process.kill(pid, 0);
  } catch {
    return false;
  }
};
