// The suite of interface-blockstore, with the option `base`, which blockstore-level passes on to its database.
import { mkdtempSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, it } from 'node:test';
import { LevelBlockstore } from 'blockstore-level';
import { interfaceBlockstoreTests } from 'interface-blockstore-tests';
import { base32 } from 'multiformats/bases/base32';

Object.assign(globalThis, { afterEach, beforeEach, describe, it });

interfaceBlockstoreTests({
  setup: async () => {
    const store = new LevelBlockstore(mkdtempSync(join(tmpdir(), 'blocks-')), { base: base32 });
    await store.open();
    return store;
  },
  teardown: (store) => store.close(),
});
