// The `norikv` command.
import { fileURLToPath } from 'node:url';

/** The packaged `norikv` command. */
export const NORIKV = fileURLToPath(new URL('../../packages/norikv-server/bin/norikv.js', import.meta.url));
