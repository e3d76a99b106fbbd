import { randomInt, randomUUID } from 'node:crypto';

/**
 * @typedef {import('norikv-client').NoriClient} Db
 * @typedef {{ key: string, value: unknown, owner: string }} Job
 */

/** @type {(db: Db, value: unknown) => Promise<unknown>} The hash tag keeps a job, its lease and its result together. */
export const enqueue = (db, value) => db.putJson(`jobs:open:{${Date.now()}-${randomUUID()}}`, value);

/** @type {(db: Db, leaseMs: number) => Promise<Job | undefined>} Leases one of the oldest jobs that are free. */
export const claim = async (db, leaseMs) => {
  let page;
  do {
    page = await db.page({ prefix: 'jobs:open:', as: 'json', limit: 32, cursor: page?.cursor });
    // A random order keeps the consumers from all trying the same job.
    for (const left = [...page.entries]; left.length > 0; ) {
      const [{ key, value }] = left.splice(randomInt(left.length), 1);
      const [lease, owner] = [key.replace('open', 'lease'), randomUUID()];
      const isClaimed = await db.transact(async (tx) => {
        const [job, holder] = await tx.getMany([key, lease]);
        if (job && !holder) tx.put(lease, owner, { ttlMs: leaseMs });
        return job && !holder;
      });
      if (isClaimed) return { key, value, owner };
    }
  } while (page.cursor);
};

/** @type {(db: Db, job: Job, result: unknown) => Promise<boolean>} False if the lease has expired. */
export const complete = (db, { key, owner }, result) =>
  db.transact(async (tx) => {
    const lease = key.replace('open', 'lease');
    if ((await tx.getString(lease)) !== owner) return false;
    tx.delete(key);
    tx.delete(lease);
    tx.putJson(key.replace('open', 'done'), result, { ttlMs: 86_400_000 });
    return true;
  });
