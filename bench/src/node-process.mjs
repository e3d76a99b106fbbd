// The `norikv` command, and an admin call that benchmarks make.
import { fileURLToPath } from 'node:url';

/** The packaged `norikv` command. */
export const NORIKV = fileURLToPath(new URL('../../packages/norikv-server/bin/norikv.js', import.meta.url));

/** Flushes the node's memtables. */
export const flushNode = async (rpc) => {
  const answer = await fetch(`http://${rpc}/norikv.v1.Admin/Flush`, {
    method: 'POST',
    headers: { 'content-type': 'application/json' },
    body: '{}',
  });
  if (!answer.ok) throw new Error(`the flush failed: ${await answer.text()}`);
};
