/** @typedef {import('norikv-client').NoriClient} Db */

/** @type {(db: Db, name: string, balance: number) => Promise<unknown>} Fails if the account exists. */
export const open = (db, name, balance) => db.putJson(`bank:${name}`, { balance }, { ifAbsent: true });

/** @type {(db: Db, from: string, to: string, amount: number) => Promise<boolean>} False if the funds are too low. */
export const transfer = (db, from, to, amount) =>
  db.transact(async (tx) => {
    if (from === to || !Number.isSafeInteger(amount) || amount <= 0) throw new RangeError('Invalid transfer');
    const [source, target] = await Promise.all([tx.getJson(`bank:${from}`), tx.getJson(`bank:${to}`)]);
    if (!source || !target) throw new Error('No such account');
    if (source.balance < amount) return false;
    tx.putJson(`bank:${from}`, { balance: source.balance - amount });
    tx.putJson(`bank:${to}`, { balance: target.balance + amount });
    return true;
  });

/** @type {(db: Db) => Promise<number>} The sum of all balances at one instant. */
export const audit = async (db) => {
  let total = 0;
  for await (const { value } of db.scan({ prefix: 'bank:', as: 'json' })) total += value.balance;
  return total;
};
