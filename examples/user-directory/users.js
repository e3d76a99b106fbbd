/**
 * @typedef {import('norikv-client').NoriClient} Db
 * @typedef {{ id: string, email: string, city: string }} User
 */

/** @type {(...parts: string[]) => string} Escapes the parts, so that none can add a separator or a hash tag. */
const keyOf = (...parts) => ['directory', ...parts.map(encodeURIComponent)].join(':');

/** @type {(db: Db, user: User) => Promise<boolean>} Creates or updates a user. False if the email is taken. */
export const save = (db, user) =>
  db.transact(async (tx) => {
    const emailKey = keyOf('email', user.email.toLowerCase());
    const [owner, former] = await Promise.all([tx.getString(emailKey), tx.getJson(keyOf('user', user.id))]);
    if (owner !== undefined && owner !== user.id) return false;
    if (former) {
      tx.delete(keyOf('email', former.email.toLowerCase()));
      tx.delete(keyOf('city', former.city, user.id));
    }
    tx.putJson(keyOf('user', user.id), user);
    tx.put(emailKey, user.id);
    tx.put(keyOf('city', user.city, user.id), user.id);
    return true;
  });

/** @type {(db: Db, city: string, limit: number, cursor?: string) => Promise<{ users: User[], cursor?: string }>} */
export const inCity = async (db, city, limit, cursor) => {
  const snapshot = await db.snapshot();
  try {
    const page = await snapshot.page({ prefix: keyOf('city', city, ''), as: 'text', limit, cursor });
    const keys = page.entries.map(({ value: id }) => keyOf('user', id));
    return { users: (await snapshot.getMany(keys, { as: 'json' })).map(({ value }) => value), cursor: page.cursor };
  } finally {
    await snapshot.close();
  }
};
