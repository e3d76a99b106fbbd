// A session store on nori-lsm with the interface of express-session and connect. Each session is one entry with a TTL,
// so no cleanup job is needed.
//
//   with node:http      new SessionStore(db)
//   with express        const Store = sessionStore(session.Store); app.use(session({ store: new Store(db), … }))
import { EventEmitter } from 'node:events';

const PREFIX = 'session:';
const DAY_MS = 24 * 60 * 60 * 1000;

/** Builds the store on the base class that the framework requires. */
export const sessionStore = (Base) =>
  class SessionStore extends Base {
    #db;
    #ttlMs;
    /** The last pending write of each session. Writes to one session are serialized. */
    #pending = new Map();

    /**
     * @param db an open Lsm, which the caller must close
     * @param options.ttlMs the TTL of a session whose cookie has no maxAge; default one day
     */
    constructor(db, { ttlMs = DAY_MS } = {}) {
      super();
      this.#db = db;
      this.#ttlMs = ttlMs;
    }

    get(id, done) {
      withCallback(done, () => this.#db.getJson(PREFIX + id));
    }

    set(id, session, done) {
      withCallback(done, () => this.#serialize(id, () => this.#put(id, session)));
    }

    /** Renews the TTL of a session, if it still exists. */
    touch(id, session, done) {
      withCallback(done, () =>
        this.#serialize(id, async () => {
          const stored = await this.#db.getJson(PREFIX + id);
          if (stored !== undefined) await this.#put(id, { ...stored, cookie: session.cookie });
        }),
      );
    }

    destroy(id, done) {
      withCallback(done, () => this.#serialize(id, () => this.#db.delete(PREFIX + id)));
    }

    all(done) {
      withCallback(done, async () => {
        const sessions = [];
        for await (const [, session] of this.#db.scan({ prefix: PREFIX, as: 'json' })) sessions.push(session);
        return sessions;
      });
    }

    length(done) {
      withCallback(done, async () => {
        let count = 0;
        for await (const _ of this.#db.scan({ prefix: PREFIX })) count++;
        return count;
      });
    }

    #put(id, session) {
      const ttlMs = session.cookie?.maxAge ?? this.#ttlMs;
      // Delete a session that has already expired.
      return ttlMs > 0 ? this.#db.putJson(PREFIX + id, session, { ttlMs }) : this.#db.delete(PREFIX + id);
    }

    /** Without this, a `touch` that has read the session could write it back after a `destroy`. */
    async #serialize(id, work) {
      const before = this.#pending.get(id) ?? Promise.resolve();
      const turn = before.then(work, work);
      this.#pending.set(id, turn);
      try {
        return await turn;
      } finally {
        if (this.#pending.get(id) === turn) this.#pending.delete(id);
      }
    }
  };

/** The store for use without a framework. */
export const SessionStore = sessionStore(EventEmitter);

/** Adapts an async function to the frameworks' callback style. */
const withCallback = (done = () => {}, work) => {
  work().then(
    (result) => done(null, result),
    (error) => done(error),
  );
};
