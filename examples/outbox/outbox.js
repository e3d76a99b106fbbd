import { existsSync } from 'node:fs';
import { readFile, rename, writeFile } from 'node:fs/promises';
import { nodeFileSystem } from 'nori-io';
import { Wal } from 'nori-wal';

export async function openOutbox(dir) {
  const wal = await Wal.open({ dir: `${dir}/log`, segmentBytesMax: 1024 * 1024 });
  const cursor = `${dir}/cursor`;
  return {
    add: (message) => wal.append(Buffer.from(JSON.stringify(message))),
    /** Calls `send` for each message, in order, until the outbox closes. If `send` throws, call this again. */
    async relay(send) {
      let stored = existsSync(cursor) ? JSON.parse(await readFile(cursor, 'utf8')) : 0;
      for await (const { position, next, data } of wal.follow(stored)) {
        await wal.dropSegmentsBefore(stored);
        await send(JSON.parse(new TextDecoder().decode(data)), position);
        await writeFile(`${cursor}.new`, String(next), { flush: true });
        await rename(`${cursor}.new`, cursor);
        await nodeFileSystem.syncDir(dir);
        stored = next;
      }
    },
    close: () => wal.close(),
  };
}
