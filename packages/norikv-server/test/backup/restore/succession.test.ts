// One destination for a cluster and those that replace it.
import { readFileSync } from 'node:fs';
import { isSuccessorClusterId, successorClusterId } from 'norikv-protocol';
import { describe, expect, test } from 'vitest';
import { Destination } from '../../../src/backup/repository/destination.js';
import { MARKER } from '../../../src/backup/repository/layout.js';
import { noteReplacing, noteRestored, pinBackup } from '../../../src/backup/repository/notes.js';
import { removeCluster } from '../../../src/backup/repository/remove-cluster.js';
import { unseal } from '../../../src/backup/repository/sealed-json.js';
import { verifyRepository } from '../../../src/backup/repository/verify.js';
import { openWriter } from '../../../src/backup/repository/writer.js';
import { assessReplacement, checkConfirmed } from '../../../src/backup/restore/replacement.js';
import { selectBackup } from '../../../src/cli/backup/time.js';
import { Archive, DIR, CLUSTER_ID as FIRST } from '../repository/archive.js';

const after = (id, digit) => successorClusterId(id, digit.repeat(32));
const SECOND = after(FIRST, '1');
const SIBLING = after(FIRST, '2');
const THIRD = after(SECOND, '3');
const COPY = 'c'.repeat(32);
const NAMES = { [FIRST]: 'first', [SECOND]: 'second', [SIBLING]: 'sibling', [THIRD]: 'third' };

class Site {
  readonly archive = new Archive(1);
  readonly store = this.archive.store;
  readonly lease = {
    clock: this.archive.clock,
    randomBytes: (count) => this.archive.rng.bytes(count),
    holder: { host: 'here', pid: 1, isAlive: () => false },
  };

  async open(clusterId, intent = 'continue') {
    const { store, writerOptions } = await (await Destination.read(this.store)).targetFor(clusterId, intent);
    return openWriter(store, { ...this.lease, ...writerOptions, clusterId });
  }

  async commit(writer) {
    const model = this.archive.begin(writer);
    await model.snapshot(1);
    return model.draft.commit(this.archive.header());
  }

  async backUp(clusterId, intent = 'continue') {
    const writer = await this.open(clusterId, intent);
    return this.commit(writer).finally(() => writer.close());
  }

  destination() {
    return Destination.open(this.store);
  }

  async listed() {
    return (await (await this.destination()).list()).map(({ clusterId, id }) => `${NAMES[clusterId]} ${id}`).join(', ');
  }

  async select(at) {
    return selectBackup(await this.destination(), at, () => {});
  }

  async assess(at, named) {
    const destination = await this.destination();
    const selected = await this.select(at);
    const replacement = await assessReplacement(destination, await destination.list(), selected, named);
    return {
      ...replacement,
      confirm: () => checkConfirmed(replacement, selected, { isChosen: at !== undefined }, named),
    };
  }

  async remove(clusterId, isDryRun = false) {
    return removeCluster(await this.destination(), clusterId, { ...this.lease, isDryRun });
  }
}

const siteOf = async (...clusterIds) => {
  const site = new Site();
  for (const clusterId of clusterIds) await site.backUp(clusterId);
  return site;
};

const foreign = (text) => ({ code: 'REPOSITORY_FOREIGN', message: expect.stringContaining(text) });

describe('a destination', () => {
  test('continues with each successor, and its latest backup follows the succession and not the clock', async () => {
    const site = await siteOf(FIRST, FIRST, SECOND);
    site.archive.timeMs = -500;
    await site.backUp(THIRD);
    expect(await site.listed()).toBe('first b1, first b2, second b3, third b4');
    for (const at of [undefined, 'latest', '2030-01-01T00:00Z']) expect((await site.select(at)).id).toBe('b4');
    expect(await site.select('b2')).toMatchObject({ clusterId: FIRST });
  });

  test('refuses the replaced cluster, another restore of it, and a copy', async () => {
    const site = await siteOf(FIRST, SECOND);
    await expect(site.backUp(FIRST)).rejects.toMatchObject(foreign('--take-over'));
    await expect(site.backUp(SIBLING)).rejects.toMatchObject(foreign('--take-over'));
    for (const intent of ['continue', 'take-over', 'recover']) {
      await expect(site.backUp(COPY, intent)).rejects.toMatchObject(foreign('with --copy'));
    }
    expect(await site.listed()).toBe('first b1, second b2');
  });

  test('ends a writer that was open when its cluster was replaced, also one that had taken over', async () => {
    const site = await siteOf(FIRST, SECOND);
    const writer = await site.open(FIRST, 'take-over');
    await site.commit(writer);
    await site.backUp(THIRD);
    await expect(site.commit(writer)).rejects.toMatchObject(foreign(THIRD));
    await writer.close();
    expect(await site.listed()).toBe('second b2, first b1, first b3, third b4');
  });

  test('stays with the running cluster while a successor has committed no backup', async () => {
    const site = await siteOf(FIRST);
    await (await site.open(SECOND)).close();
    await site.backUp(FIRST);
    expect(await site.listed()).toBe('first b1, first b2');
  });

  test('does not return by itself to a successor that the operator has given up', async () => {
    const site = await siteOf(FIRST, SECOND);
    await site.backUp(FIRST, 'take-over');
    await site.backUp(FIRST);
    await expect(site.backUp(SECOND)).rejects.toMatchObject(foreign(FIRST));
    expect(await site.listed()).toBe('second b2, first b1, first b3, first b4');
  });

  test("stores a replaced cluster's recovery without making it the latest, and tells equal IDs apart", async () => {
    const site = await siteOf(FIRST, SECOND);
    const following = await site.open(SECOND);
    await site.backUp(FIRST, 'recover');
    await site.commit(following).finally(() => following.close());
    expect(await site.listed()).toBe('first b1, first b3, second b2, second b3');
    await expect(site.select('b3')).rejects.toThrow(`${SECOND}/b3`);
    expect(await site.select(`${SECOND.slice(0, 8)}/b3`)).toMatchObject({ clusterId: SECOND });
  });

  test("prunes only the writer's cluster, and leaves the writes in flight of another alone", async () => {
    const site = await siteOf(FIRST, FIRST, SECOND, SECOND);
    const writer = await site.open(SECOND);
    await writer.prune(() => 9).finally(() => writer.close());
    expect(await site.listed()).toBe('first b1, first b2, second b4');
    const temporary = `${DIR}/cluster-${SECOND}/objects/a.0.norikv-tmp`;
    await (await site.archive.fs.open(temporary, 'create')).close();
    await site.store.removeLeftovers();
    expect(await site.archive.fs.stat(temporary)).toBeDefined();
    await (await site.destination()).storeOf(SECOND).removeLeftovers();
    expect(await site.archive.fs.stat(temporary)).toBeUndefined();
    expect((await verifyRepository(site.store)).damage).toEqual([]);
  });

  test('has a marker that keeps its bytes, and that a reader of format 2 refuses', async () => {
    const { store } = await siteOf(FIRST, SECOND);
    const bytes = await store.get(MARKER);
    expect(Buffer.from(bytes).toString()).toBe(readFileSync(new URL('golden/marker-3', import.meta.url), 'utf8'));
    expect(() => unseal(store, MARKER, bytes, () => {}, 2)).toThrow('has format 3');
  });

  test.each([
    ['damaged', (site) => site.store.flip(MARKER, 100)],
    ['missing', (site) => site.store.delete(MARKER)],
    ["missing with the first cluster's backups", (site) => site.remove(FIRST).then(() => site.store.delete(MARKER))],
  ])('keeps its succession if the marker is %s', async (_, damage) => {
    const site = await siteOf(FIRST, SECOND, THIRD);
    await damage(site);
    expect(await site.select(undefined)).toMatchObject({ clusterId: THIRD, id: 'b3' });
    await expect(site.backUp(SECOND)).rejects.toMatchObject(foreign(THIRD));
    await site.backUp(THIRD);
    expect(Buffer.from(await site.store.get(MARKER)).toString()).toContain(`"${SECOND}","${THIRD}"]`);
  });

  test("removes a replaced cluster's backups only on request, and only beside a whole latest backup", async () => {
    const site = await siteOf(FIRST, FIRST, SECOND);
    await expect(site.remove(SECOND)).rejects.toThrow('is the current one');
    await expect(site.remove(COPY)).rejects.toThrow('has never had backups');
    expect(await site.remove(FIRST, true)).toMatchObject({ removedBackups: 2, keptBackups: 1 });
    const pin = await pinBackup(site.store, 'b1', site.archive.clock.now(), 'ab');
    await expect(site.remove(FIRST)).rejects.toThrow('is reading backup b1');
    await site.store.delete(pin);
    const [{ name }] = await site.store.all(`cluster-${SECOND}/objects/`);
    await site.store.flip(name, 10);
    await expect(site.remove(FIRST)).rejects.toMatchObject({ code: 'BACKUP_CORRUPT' });
    expect(await site.listed()).toBe('first b1, first b2, second b3');
    await site.store.flip(name, 10);
    await site.remove(FIRST);
    expect([await site.listed(), await site.store.all('objects/')]).toEqual(['second b3', []]);
    await expect(site.backUp(FIRST)).rejects.toMatchObject(foreign(SECOND));
  });
});

describe('a restore that replaces a cluster', () => {
  test('of the latest backup undoes nothing', async () => {
    const replacement = await (await siteOf(FIRST, SECOND)).assess();
    expect(replacement).toMatchObject({ replacedClusterId: SECOND, newestClusterId: SECOND, behind: [] });
    replacement.confirm();
  });

  test('goes behind an earlier one only if that cluster is named, and then succeeds it', async () => {
    const site = await siteOf(FIRST, SECOND, SECOND);
    const { behind, newestClusterId, confirm } = await site.assess('b1');
    expect(behind).toEqual([{ clusterId: SECOND, backups: 2, latest: 'b3' }]);
    expect(isSuccessorClusterId(after(newestClusterId, '9'), SECOND)).toBe(true);
    expect(confirm).toThrow(`--replace-cluster ${SECOND}`);
    expect((await site.assess('b1', FIRST)).confirm).toThrow(`--replace-cluster ${SECOND}`);
    (await site.assess('b1', SECOND)).confirm();
    await expect(site.assess('b1', COPY)).rejects.toThrow('unrelated');
  });

  test('knows of a successor without backups, until the replaced cluster turns out to have gone on', async () => {
    const site = await siteOf(FIRST, FIRST);
    await noteReplacing(site.store, { clusterId: SECOND, restoredId: 'b1', latestId: 'b2' });
    const unsaved = await site.assess();
    expect(unsaved).toMatchObject({ replacedClusterId: SECOND, behind: [{ clusterId: SECOND, latest: null }] });
    expect(unsaved.confirm).toThrow('--at b1 or --at b2');
    (await site.assess('b2')).confirm();
    await site.backUp(FIRST);
    expect(await site.assess()).toMatchObject({ replacedClusterId: FIRST, newestClusterId: SECOND, behind: [] });
  });

  test('succeeds a cluster that only the operator knows of, or that an earlier release has restored', async () => {
    const site = await siteOf(FIRST);
    expect(await site.assess(undefined, THIRD)).toMatchObject({
      newestClusterId: THIRD,
      behind: [{ clusterId: THIRD }],
    });
    await noteRestored(site.store, SECOND, 'db1');
    await noteRestored(site.store, COPY, 'db1');
    expect(await site.assess()).toMatchObject({ replacedClusterId: FIRST, newestClusterId: SECOND });
  });
});
