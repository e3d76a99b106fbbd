// norikv-client/keyv: NoriKV as a store for Keyv 5 and 6, and so for cache-manager, NestJS and got.
import { createHash } from 'node:crypto';
import { EventEmitter } from 'node:events';
import { LIMITS } from 'norikv-protocol';
import { NoriClient } from './client.js';
import { invalidArgument } from './common/errors.js';
import type { NoriClientOptions } from './options.js';

/** Longer namespaces are hashed, to leave room for the keys. */
const NAMESPACE_BYTES_MAX = 256;
/** Keyv checks the expiry that it stores in the value, so a longer TTL needs none in NoriKV. */
const TTL_MS_MAX = 100 * 365 * 86_400_000;
/** Starts a hashed name. No escaped one has it. */
const HASHED = '%#';
/** Braces would be a hash tag, and put all keys into one shard. UTF-8 cannot hold a lone surrogate. */
const ESCAPED = /[%{}\p{Surrogate}]/gu;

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
  readonly #source: NoriClient | NoriClientOptions;
  #connecting: Promise<NoriClient> | undefined;
  #namespace: string | undefined;
  #wasRenamed = false;
  #isKeyv6 = false;

  /** @param source a client, which stays open, or the endpoints or options of one that connects on first use */
  constructor(source: NoriClient | NoriClientOptions | string | readonly string[]) {
    super();
    if (source === undefined || source === null) throw invalidArgument("Pass an address such as '127.0.0.1:7447'");
    const isEndpoints = typeof source === 'string' || Array.isArray(source);
    this.#source = isEndpoints ? { endpoints: source } : (source as NoriClient | NoriClientOptions);
  }

  /** Set by Keyv. */
  get namespace(): string | undefined {
    return this.#namespace;
  }

  set namespace(namespace: string | undefined) {
    // Each Keyv listens for errors, and then sets its namespace.
    this.#wasRenamed ||=
      this.listenerCount('error') > 1 && this.#namespace !== undefined && namespace !== this.#namespace;
    this.#namespace = namespace;
  }

  /** Only Keyv 6 reads this. Without a value, it passes TTLs as Keyv 5 does. */
  get capabilities(): undefined {
    this.#isKeyv6 = true;
    return undefined;
  }

  async get<Value = string>(key: string): Promise<Value | undefined> {
    const { stored, isHashed } = this.#locate(key);
    const found = await (await this.#client()).get(stored);
    const value = found && utf8.decode(found.value);
    return (isHashed && value !== undefined ? splitValue(value)[1] : value) as Value | undefined;
  }

  /** @param ttl in milliseconds */
  async set(key: string, value: string, ttl?: number): Promise<boolean> {
    if (typeof value !== 'string') throw invalidArgument('Keyv must serialize values to strings');
    const { stored, isHashed } = this.#locate(key);
    const client = await this.#client();
    const ttlMs = ttl && ttl <= TTL_MS_MAX ? Math.ceil(ttl) : undefined;
    if (ttlMs !== undefined && ttlMs <= 0) await client.delete(stored);
    else await client.put(stored, isHashed ? `${JSON.stringify(key)}\n${value}` : value, { ttlMs });
    return true;
  }

  async has(key: string): Promise<boolean> {
    return (await this.get(key)) !== undefined;
  }

  async delete(key: string): Promise<boolean> {
    const { stored } = this.#locate(key);
    return (await (await this.#client()).delete(stored)).deleted;
  }

  // The client batches concurrent calls.

  async getMany<Value = string>(keys: readonly string[]): Promise<(Value | undefined)[]> {
    return Promise.all(keys.map((key) => this.get<Value>(key)));
  }

  async hasMany(keys: readonly string[]): Promise<boolean[]> {
    return Promise.all(keys.map((key) => this.has(key)));
  }

  /** Resolves to `true` for each entry, which the types of Keyv 5 do not declare. */
  async setMany(entries: readonly { key: string; value: string; ttl?: number }[]): Promise<never> {
    return (await Promise.all(entries.map(({ key, value, ttl }) => this.set(key, value, ttl)))) as never;
  }

  /** For Keyv 5, whether all keys existed. For Keyv 6, whether each did. */
  async deleteMany(keys: readonly string[]): Promise<never> {
    const deleted = await Promise.all(keys.map((key) => this.delete(key)));
    return (this.#isKeyv6 ? deleted : !deleted.includes(false)) as never;
  }

  /** Deletes the keys of the namespace. It is not atomic. */
  async clear(): Promise<void> {
    if (this.#wasRenamed) {
      throw invalidArgument('Several namespaces share this store, so nothing was cleared. Give each Keyv its own');
    }
    const prefix = this.#prefix;
    await (await this.#client()).deletePrefix(prefix);
  }

  async *iterator<Value = string>(): AsyncGenerator<[string, Awaited<Value>], void> {
    const prefix = this.#prefix;
    for await (const entry of (await this.#client()).scan({ prefix })) {
      const [name, value] = [utf8.decode(entry.key).slice(prefix.length), utf8.decode(entry.value)];
      yield (name.startsWith(HASHED) ? splitValue(value) : [unescaped(name), value]) as [string, Awaited<Value>];
    }
  }

  /** Closes the client, unless it was passed in. */
  async disconnect(): Promise<void> {
    const connecting = this.#connecting;
    this.#connecting = undefined;
    await (await connecting?.catch(() => undefined))?.close();
  }

  get #prefix(): string {
    const escaped = (this.#namespace ?? '').replace(ESCAPED, escapeUnit).replaceAll(':', escapeUnit);
    return `keyv:${shortened(escaped, NAMESPACE_BYTES_MAX)}:`;
  }

  #locate(key: string): { readonly stored: string; readonly isHashed: boolean } {
    const prefix = this.#prefix;
    const name = shortened(String(key).replace(ESCAPED, escapeUnit), LIMITS.keyBytesMax - Buffer.byteLength(prefix));
    return { stored: prefix + name, isHashed: name.startsWith(HASHED) };
  }

  #client(): NoriClient | Promise<NoriClient> {
    // Not `instanceof`, because the caller may have another copy of the package.
    if ('deletePrefix' in this.#source) return this.#source;
    this.#connecting ??= NoriClient.connect(this.#source).catch((error: unknown) => {
      this.#connecting = undefined;
      throw error;
    });
    return this.#connecting;
  }
}
