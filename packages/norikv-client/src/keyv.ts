// norikv-client/keyv: NoriKV as a store for Keyv 5 and 6, and through Keyv 5 for cache-manager, NestJS and got.
import { createHash } from 'node:crypto';
import { EventEmitter } from 'node:events';
import { LIMITS } from 'norikv-protocol';
import type { NoriClient } from './client.js';
import { checkCall, shape } from './common/call-options.js';
import { errorText, invalidArgument, type NoriError } from './common/errors.js';
import { KeyvConnection } from './keyv-connection.js';
import type { NoriClientOptions } from './options.js';
import { warn } from './warn.js';

/** Longer namespaces are hashed, to leave room for the keys. */
const NAMESPACE_BYTES_MAX = 256;
/** Keyv checks the expiry that it stores in the value, so a longer TTL needs none in NoriKV. */
const TTL_MS_MAX = 100 * 365 * 86_400_000;
/** A failed read is only a cache miss, whereas a failed write or delete leaves an outdated value. */
const READ_TIMEOUT_MS = 1_000;
/** Starts a hashed name. No escaped one has it. */
const HASHED = '%#';
/** Braces would be a hash tag, and put all keys into one shard. UTF-8 cannot hold a lone surrogate. */
const ESCAPED = /[%{}\p{Surrogate}]/gu;
/** got stores a response under its method and URL, which Keyv may prefix with the namespace. */
const GOT_KEY = /(?:^|:)[A-Z]+:https?:/;
const ENTRY = shape('setMany([{ key, value, ttl: 60_000 }])', 'key value ttl');

const sharingRefusal = (effect: string): NoriError =>
  invalidArgument(`Several namespaces share one KeyvNori, so ${effect}. Give each Keyv its own`);

const utf8 = new TextDecoder('utf-8', { ignoreBOM: true });

const escapeUnit = (unit: string): string => `%${unit.charCodeAt(0).toString(16).padStart(4, '0')}`;
const unescaped = (name: string): string =>
  name.replace(/%([\da-f]{4})/g, (_, unit: string) => String.fromCharCode(Number.parseInt(unit, 16)));

const shortened = (escaped: string, bytesMax: number): string =>
  Buffer.byteLength(escaped) <= bytesMax ? escaped : HASHED + createHash('sha256').update(escaped).digest('hex');

/** A value whose key is hashed starts with a line that holds the key, for iteration. */
const splitValue = (stored: string): [key: string, value: string] => {
  const end = stored.indexOf('\n');
  return [JSON.parse(stored.slice(0, end)), stored.slice(end + 1)];
};

/**
 * A Keyv storage adapter: `new Keyv({ store: new KeyvNori('127.0.0.1:7447'), namespace: 'pages' })`.
 *
 * It stores `key` as `keyv:NAMESPACE:key`, so `clear` reaches neither other namespaces nor other data.
 */
export class KeyvNori extends EventEmitter {
  /** Keyv 5 iterates only over the dialects that it lists. Of those, etcd's behaves like this store. */
  readonly opts: { readonly dialect: string } = { dialect: 'etcd' };
  readonly #connection: KeyvConnection;
  readonly #warned = new Set<string>();
  #namespace: string | undefined;
  /** The namespaces that `#namespace` has replaced. Keyv 5 can share a store, because its keys have their namespace. */
  readonly #earlier: (string | undefined)[] = [];
  #isKeyv6 = false;
  #reads = 0;

  /** @param source a client, which stays open, or the endpoints or options of one that connects on first use */
  constructor(source: NoriClient | NoriClientOptions | string | readonly string[], extra?: never) {
    super();
    if (extra !== undefined) throw invalidArgument('KeyvNori takes one argument. Pass the namespace and TTL to Keyv');
    if (source === undefined || source === null) throw invalidArgument("Pass an address such as '127.0.0.1:7447'");
    const isEndpoints = typeof source === 'string' || Array.isArray(source);
    this.#connection = new KeyvConnection(
      isEndpoints ? { endpoints: source } : (source as NoriClient | NoriClientOptions),
    );
  }

  /** Set by Keyv. */
  get namespace(): string | undefined {
    return this.#namespace;
  }

  set namespace(namespace: string | undefined) {
    // Each Keyv listens for errors, and then sets its namespace.
    const isShared = this.listenerCount('error') > 1 && namespace !== this.#namespace;
    if (isShared && this.#isKeyv6) throw sharingRefusal('their keys would mix');
    if (isShared) this.#earlier.push(this.#namespace);
    this.#namespace = namespace;
    if (!isShared) return;
    // Keyv 5 binds this method next, so only the newest Keyv gets the one that iterates over its namespace.
    this.iterator = () => this.#iterate(this.#namespace !== namespace);
  }

  /** Only Keyv 6 reads this. Without a value, it passes TTLs as Keyv 5 does. */
  get capabilities(): undefined {
    this.#isKeyv6 = true;
    return undefined;
  }

  async get<Value = string>(key: string): Promise<Value | undefined> {
    const { stored, isHashed } = this.#locate(key);
    // Each pending read adds a millisecond, so that a large `getMany` has time to finish.
    const timeoutMs = this.#connection.hasChosenTimeout ? undefined : READ_TIMEOUT_MS + this.#reads;
    this.#reads++;
    const found = await this.#connection
      .run((client, signal) => client.get(stored, { timeoutMs, signal }))
      .finally(() => this.#reads--);
    const value = found && utf8.decode(found.value);
    return (isHashed && value !== undefined ? splitValue(value)[1] : value) as Value | undefined;
  }

  /**
   * A value that is too large becomes a cache miss: the key is deleted, and the result is false.
   * @param ttl in milliseconds
   */
  async set(key: string, value: string, ttl?: number, extra?: never): Promise<boolean> {
    if (extra !== undefined) throw invalidArgument('set takes no options, so nothing was written');
    if (typeof value !== 'string') throw invalidArgument('Keyv must serialize values to strings');
    if (Number.isNaN(ttl) || typeof (ttl ?? 0) !== 'number')
      throw invalidArgument('The TTL must be a number of milliseconds');
    const { stored, isHashed } = this.#locate(key);
    const text = isHashed ? `${JSON.stringify(key)}\n${value}` : value;
    const bytes = Buffer.byteLength(text);
    if (bytes > LIMITS.valueBytesMax) {
      this.#warnOnce('size', `a value of ${bytes} bytes was not cached; the limit is ${LIMITS.valueBytesMax}`);
      await this.delete(key);
      return false;
    }
    const ttlMs = ttl && ttl <= TTL_MS_MAX ? Math.ceil(ttl) : undefined;
    return this.#write(key, async (client, signal) => {
      if (ttlMs !== undefined && ttlMs <= 0) await client.delete(stored, { signal });
      else await client.put(stored, text, { ttlMs, signal });
      return true;
    });
  }

  async has(key: string): Promise<boolean> {
    return (await this.get(key)) !== undefined;
  }

  async delete(key: string, extra?: never): Promise<boolean> {
    if (extra !== undefined) throw invalidArgument('delete takes one key, so nothing was deleted. Use deleteMany');
    const { stored } = this.#locate(key);
    return this.#write(key, async (client, signal) => (await client.delete(stored, { signal })).deleted);
  }

  // The client batches concurrent calls.

  async getMany<Value = string>(keys: readonly string[]): Promise<(Value | undefined)[]> {
    return Promise.all(keys.map((key) => this.get<Value>(key)));
  }

  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    return Promise.all(keys.map((key) => this.has(key)));
  }

  /** Resolves to the result of `set` for each entry, which the types of Keyv 5 do not declare. */
  async setMany(entries: readonly { key: string; value: string; ttl?: number }[], extra?: never): Promise<never> {
    for (const entry of entries) checkCall(entry, ENTRY, extra);
    return (await Promise.all(entries.map(({ key, value, ttl }) => this.set(key, value, ttl)))) as never;
  }

  /** For Keyv 5, whether all keys existed. For Keyv 6, whether each did. */
  async deleteMany(keys: readonly string[]): Promise<never> {
    const deleted = await Promise.all(keys.map((key) => this.delete(key)));
    return (this.#isKeyv6 ? deleted : !deleted.includes(false)) as never;
  }

  /** Deletes the keys of the namespace, as `deletePrefix` does. */
  async clear(extra?: never): Promise<void> {
    if (extra !== undefined) throw invalidArgument('clear takes no argument, because it deletes the whole namespace');
    if (this.#earlier.length > 0) throw sharingRefusal('nothing was cleared');
    const prefix = this.#prefix;
    await this.#connection.run((client, signal) => client.deletePrefix(prefix, { signal }));
  }

  iterator<Value = string>(): AsyncGenerator<[string, Awaited<Value>], void> {
    return this.#iterate(this.#earlier.length > 0);
  }

  /** @param mayBeForeign the caller may have another namespace than the store */
  async *#iterate<Value>(mayBeForeign: boolean): AsyncGenerator<[string, Awaited<Value>], void> {
    if (mayBeForeign) throw sharingRefusal('it cannot iterate');
    const prefix = this.#prefix;
    // A cache needs no single instant, and its iteration must survive a failover.
    const entries = await this.#connection.run(async (client, signal) =>
      client.scan({ prefix, signal, snapshot: false }),
    );
    try {
      for (;;) {
        const { done, value: entry } = await this.#connection.run(() => entries.next());
        if (done) return;
        const name = utf8.decode(entry.key).slice(prefix.length);
        const value = utf8.decode(entry.value);
        yield (name.startsWith(HASHED) ? splitValue(value) : [unescaped(name), value]) as [string, Awaited<Value>];
      }
    } finally {
      await entries.return();
    }
  }

  /** Closes the client, unless it was passed in. */
  async disconnect(): Promise<void> {
    await this.#connection.close();
  }

  /** Keyv turns a rejection into an `error` event, on which got fails all its pending requests. */
  async #write(key: string, call: (client: NoriClient, signal: AbortSignal) => Promise<boolean>): Promise<boolean> {
    try {
      return await this.#connection.run(call);
    } catch (error) {
      if (!GOT_KEY.test(key)) throw error;
      this.#warnOnce((error as NoriError).code, `the cache of HTTP responses was not updated. ${errorText(error)}`);
      return false;
    }
  }

  #warnOnce(cause: string, message: string): void {
    if (!this.#warned.has(cause)) warn(`NoriKV: ${message}`);
    this.#warned.add(cause);
  }

  get #prefix(): string {
    const escaped = (this.#namespace ?? '').replace(ESCAPED, escapeUnit).replaceAll(':', escapeUnit);
    return `keyv:${shortened(escaped, NAMESPACE_BYTES_MAX)}:`;
  }

  #locate(key: string): { readonly stored: string; readonly isHashed: boolean } {
    if (this.#earlier.length > 0 && ![...this.#earlier, this.#namespace].some((name) => key.startsWith(`${name}:`)))
      throw sharingRefusal('keys without their namespace would mix');
    const prefix = this.#prefix;
    const name = shortened(String(key).replace(ESCAPED, escapeUnit), LIMITS.keyBytesMax - Buffer.byteLength(prefix));
    return { stored: prefix + name, isHashed: name.startsWith(HASHED) };
  }
}
