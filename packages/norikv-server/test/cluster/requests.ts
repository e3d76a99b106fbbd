// Requests that several tests of real nodes make.
import { sleep } from 'nori-testkit';
import type { NodeProcess } from '../node-process.js';

/** Retries `QUORUM_UNAVAILABLE`, because elections can be slow on a busy machine. */
export const withRetries = async <T>(call: () => Promise<T>): Promise<T> => {
  for (let attempt = 1; ; attempt++) {
    try {
      return await call();
    } catch (error) {
      if (attempt === 10 || (error as { code?: unknown }).code !== 'QUORUM_UNAVAILABLE') throw error;
      await sleep(500);
    }
  }
};

/** Makes the nodes export the backup metrics, which are absent before the first backup. */
export const reportBackup = async ({ rpc }: NodeProcess): Promise<void> => {
  const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: `{"timeMs":${Date.now()}}` };
  const response = await fetch(`http://${rpc}/norikv.v1.Backup/RecordBackup`, request);
  if (!response.ok) throw new Error(await response.text());
};
