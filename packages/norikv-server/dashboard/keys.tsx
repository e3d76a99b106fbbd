// The Keys view: browse keys by prefix and show their values.
import { useEffect, useRef, useState } from 'preact/hooks';
import { formatVersion } from '../src/adapters/http/version-text.js';
import { displayedKey, displayKey } from '../src/domain/display-text.js';
import type { Version } from '../src/domain/kv/version.js';
import type { Model } from './model.js';
import { fragmentFor, linkTo, placeOf, setParams, usePlace } from './place.js';
import { request } from './session.js';
import { type ShownValue, Value } from './value.js';
import { valueText } from './value-text.js';

const PAGE_KEYS = 50;
const SCAN_DENIED =
  'Permission denied. A search must stay within one prefix that your user may read. ' +
  'Enter such a prefix, or ask an administrator for a grant.';
const KEY_DENIED = 'Permission denied. Your user may not read this key. Ask an administrator for a grant.';

/** In JSON, bytes that are not valid UTF-8 arrive as base64. */
interface Key {
  readonly key?: string | undefined;
  readonly keyBase64?: string | undefined;
}

interface Entry extends Key {
  readonly value?: string;
  readonly valueBase64?: string;
  readonly version: Version;
  readonly expiresAtMs?: number;
}

interface Page {
  readonly entries: readonly Entry[];
  readonly next?: string;
}

const bytesOf = (text: string | undefined, base64 = ''): Uint8Array =>
  text === undefined ? Uint8Array.from(atob(base64), (byte) => byte.charCodeAt(0)) : new TextEncoder().encode(text);

const percentEncoded = (bytes: Uint8Array): string =>
  Array.from(bytes, (byte) => `%${byte.toString(16).padStart(2, '0')}`).join('');

/** The key as a URL path segment. */
const pathOf = ({ key, keyBase64 }: Key): string =>
  key === undefined ? percentEncoded(bytesOf(key, keyBase64)) : encodeURIComponent(key);

/** Lists the keys that begin with a displayed key or prefix. */
export const keyLink = (displayed: string): string => linkTo('keys', { prefix: displayed });

const nameOf = ({ key, keyBase64 }: Key): string => displayKey(bytesOf(key, keyBase64));

const read = async (
  entry: Key,
): Promise<{ readonly data: Uint8Array } & Pick<ShownValue, 'version' | 'expiresAtMs'>> => {
  if (entry.key === '.' || entry.key === '..') {
    // A browser resolves these path segments, even if they are percent-encoded. A key is the first with its own prefix.
    const path = `kv/?prefix=${entry.key}&limit=1&with_expiry=true`;
    const [first] = ((await (await request(path, KEY_DENIED)).json()) as Page).entries;
    if (first?.key !== entry.key) throw new Error('There is no such key');
    return {
      data: bytesOf(first.value, first.valueBase64),
      version: formatVersion(first.version),
      expiresAtMs: first.expiresAtMs ?? 0,
    };
  }
  const response = await request(`kv/${pathOf(entry)}`, KEY_DENIED);
  return {
    data: new Uint8Array(await response.arrayBuffer()),
    version: response.headers.get('norikv-version') ?? '',
    expiresAtMs: Number(response.headers.get('norikv-expires-at-ms')),
  };
};

let isCalled = false;
/** The pages that the user has loaded, by prefix, so that they are there again after Back. */
const loaded = new Map<string | undefined, Page | undefined>();
const LOADED_MAX = 20;

/** Switches to the Keys view and focuses the search field. */
export const searchKeys = (): void => {
  isCalled = placeOf().view !== 'keys';
  if (isCalled) location.hash = fragmentFor('keys');
  document.getElementById('prefix')?.focus();
};

export const Keys = ({ model: { user } }: { readonly model: Model }) => {
  const input = useRef<HTMLInputElement>(null);
  const list = useRef<HTMLUListElement>(null);
  useEffect(() => {
    if (isCalled) input.current?.focus();
    isCalled = false;
  }, []);
  const { params } = usePlace();
  const [prefix, key, keyBase64] = ['prefix', 'key', 'keyBase64'].map((name) => params.get(name) ?? undefined);
  /** Counts the user's requests, so that asking for the same prefix or key again reads it again. */
  const [searches, setSearches] = useState(0);
  const [reads, setReads] = useState(0);
  const [page, setPage] = useState<Page | undefined>();
  const [value, setValue] = useState<ShownValue | undefined>();
  const [problems, setProblems] = useState({ list: '', value: '' });
  const [isBusy, setBusy] = useState(false);
  const latest = useRef({ list: 0, value: 0 }).current;

  /** Shows the outcome of `work`, unless a later request of its kind has replaced it. */
  const load = async <T,>(
    kind: keyof typeof latest,
    work: () => Promise<T>,
    show: (result: T) => void,
  ): Promise<void> => {
    const number = ++latest[kind];
    const setProblem = (text: string): void => setProblems((others) => ({ ...others, [kind]: text }));
    setProblem('');
    if (kind === 'list') setBusy(true);
    const [outcome] = await Promise.allSettled([work()]);
    if (number !== latest[kind]) return;
    if (kind === 'list') setBusy(false);
    if (outcome.status === 'fulfilled') show(outcome.value);
    else setProblem((outcome.reason as Error).message);
  };
  const browse = (path: string | undefined, before: readonly Entry[], known?: Page): void => {
    const work = async (): Promise<Page | undefined> => {
      if (path === undefined || known !== undefined) return known;
      // `next` is relative to the node's root, which a reverse proxy may serve under a prefix.
      const found = (await (await request(path.replace(/^\//, ''), SCAN_DENIED)).json()) as Page;
      return { ...found, entries: [...before, ...found.entries] };
    };
    void load('list', work, (found) => {
      loaded.set(prefix, found);
      if (loaded.size > LOADED_MAX) loaded.delete(loaded.keys().next().value);
      setPage(found);
      // The button for the next page has moved down, or is gone.
      if (before.length > 0)
        requestAnimationFrame(() => list.current?.children[before.length]?.querySelector('button')?.focus());
    });
  };
  useEffect(() => {
    input.current!.value = prefix ?? input.current!.value;
    setPage(undefined);
    // The user may ask for the next page at any time, so the list keeps no snapshot.
    const path = `kv/?keys_only=true&snapshot=false&limit=${PAGE_KEYS}${prefix ? `&prefix=${percentEncoded(displayedKey(prefix))}` : ''}`;
    browse(prefix === undefined ? undefined : path, [], loaded.get(prefix));
  }, [prefix, searches]);
  useEffect(() => {
    setValue(undefined);
    const work = async (): Promise<ShownValue | undefined> => {
      if (!(key ?? keyBase64)) return undefined;
      const { data, ...state } = await read({ key, keyBase64 });
      return { name: nameOf({ key, keyBase64 }), size: data.length, ...state, ...valueText(data) };
    };
    void load('value', work, setValue);
  }, [key, keyBase64, reads]);
  const search = (event: Event): void => {
    event.preventDefault();
    const typed = input.current!.value;
    loaded.delete(typed);
    if (typed === prefix) setSearches(searches + 1);
    setParams({ prefix: typed }, 'assign');
  };
  const isChosen = (entry: Key): boolean => entry.key === key && entry.keyBase64 === keyBase64;
  const choose = (entry: Key): void => {
    if (isChosen(entry)) setReads(reads + 1);
    setParams(
      { prefix: prefix!, ...(entry.key === undefined ? { keyBase64: entry.keyBase64! } : { key: entry.key }) },
      'assign',
    );
  };
  const { entries, next } = page ?? {};
  const shown = problems.value ? (
    <p role="alert" class="bad">
      {problems.value}
    </p>
  ) : (
    value !== undefined && <Value value={value} />
  );
  const failure = (
    <p role="status" class={problems.list === '' ? 'dim' : 'bad'}>
      {problems.list || (entries?.length === 0 ? 'No keys have this prefix.' : '')}
    </p>
  );

  return (
    <section class="card keys">
      <h2>Keys</h2>
      <form onSubmit={search}>
        <label for="prefix">Key prefix</label>
        <input id="prefix" ref={input} type="search" placeholder="user:" autocomplete="off" spellcheck={false} />
        <button type="submit" aria-busy={isBusy}>
          Search
        </button>
      </form>
      {user?.prefixes !== undefined && (
        <p class="dim">
          {user.name} may read {user.prefixes.length === 0 ? 'no keys' : 'the keys that begin with'}
          {user.prefixes.map((allowed) => (
            <>
              {' '}
              <button key={allowed} type="button" onClick={() => setParams({ prefix: allowed }, 'assign')}>
                {allowed || 'anything'}
              </button>
            </>
          ))}
        </p>
      )}
      {!entries?.some(isChosen) && shown}
      <ul ref={list}>
        {entries?.map((entry) => (
          <li key={pathOf(entry)}>
            <button type="button" aria-pressed={isChosen(entry)} onClick={() => choose(entry)}>
              {nameOf(entry)}
            </button>
            {isChosen(entry) && shown}
          </li>
        ))}
        {next !== undefined && (
          <li>
            <button type="button" class="more" aria-busy={isBusy} onClick={() => browse(next, entries!)}>
              Load more
            </button>
          </li>
        )}
      </ul>
      {failure}
    </section>
  );
};
