// The request of `norikv init`, without the cost of a process.
import { sleep } from 'nori-testkit';
import { type Credentials, httpsFetch } from './https-fetch.js';

const REQUEST = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"waitMs":120000}' };

/**
 * Asks a node to create its cluster as soon as it listens, and resolves with `started`. The response does not matter:
 * a node may have a cluster, or run a release that needs no request.
 * @param started settles when the node serves or has exited
 */
export const withInit = async <T>(rpc: string, started: Promise<T>, credentials?: Credentials): Promise<T> => {
  let isOver = false;
  const url = `${credentials ? 'https' : 'http'}://${rpc}/norikv.v1.Admin/Init`;
  const send = async (): Promise<void> => {
    const response = await (credentials ? httpsFetch(url, REQUEST, credentials) : fetch(url, REQUEST));
    await response.arrayBuffer();
  };
  const retry = async (): Promise<void> => {
    await sleep(20);
    if (!isOver) await send().catch(retry);
  };
  void retry();
  try {
    return await started;
  } finally {
    isOver = true;
  }
};
