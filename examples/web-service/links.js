// Short links in NoriKV: the target URL and visit count of each.
//
// Both keys of a link use its name as their hash tag, so they share a shard and can be changed in one atomic batch.
const urlKey = (name) => `link:{${name}}:url`;
const visitsKey = (name) => `link:{${name}}:visits`;

const text = (found) => found && new TextDecoder().decode(found.value);

export class Links {
  #db;

  /** @param db a NoriClient, one for the whole process */
  constructor(db) {
    this.#db = db;
  }

  /** Resolves to false if the name is taken. Without `ttlMs`, the link never expires. */
  async create(name, url, ttlMs) {
    try {
      await this.#db.batch([
        { type: 'put', key: urlKey(name), value: url, ifAbsent: true, ttlMs },
        { type: 'delete', key: visitsKey(name) }, // left over from an expired link with this name
      ]);
      return true;
    } catch (error) {
      if (error.code === 'ALREADY_EXISTS') return false;
      throw error;
    }
  }

  /** Counts a visit and returns the target URL, or undefined if the link does not exist. */
  async follow(name) {
    const url = text(await this.#db.get(urlKey(name)));
    if (url !== undefined) await this.#db.increment(visitsKey(name));
    return url;
  }

  async remove(name) {
    await this.#db.batch([
      { type: 'delete', key: urlKey(name) },
      { type: 'delete', key: visitsKey(name) },
    ]);
  }

  /** All links, by name. */
  async list() {
    const links = {};
    // Without a snapshot, a long listing continues through the loss of any node.
    for await (const entry of this.#db.scan({ prefix: 'link:', snapshot: false })) {
      const [, name, field] = /^link:\{(.*)\}:(\w+)$/.exec(new TextDecoder().decode(entry.key));
      links[name] = { ...links[name], [field]: field === 'visits' ? Number(text(entry)) : text(entry) };
    }
    // The visit count of an expired link remains.
    return Object.fromEntries(Object.entries(links).filter(([, { url }]) => url !== undefined));
  }
}
