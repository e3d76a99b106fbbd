// Creates the certificates of a secure test cluster. A thread of its own keeps the library's polyfill out of the test's
// globals, and can load ES modules where the test runner cannot.
import { parentPort, workerData } from 'node:worker_threads';
import { initCaDirectory, writeNodeDirectory } from '../adapters/pki/ca-directory.js';
import type { CertificatesData } from './messages.js';

/** Certificates outlast any `advanceTime` that a test is likely to ask for. */
const VALIDITY = { notAfterMs: Date.UTC(9999, 0) };

const create = async ({ dir, nodeIds }: CertificatesData): Promise<void> => {
  await initCaDirectory(dir, VALIDITY);
  for (const nodeId of nodeIds) await writeNodeDirectory(dir, nodeId, VALIDITY);
  parentPort!.postMessage('done');
};
// A rejection becomes the worker's error event.
void create(workerData as CertificatesData);
