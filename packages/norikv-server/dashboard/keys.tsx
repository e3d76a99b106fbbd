// The Keys view: browse keys by prefix and show their values.
import { useEffect, useRef, useState } from 'preact/hooks';
import { formatVersion } from '../src/adapters/http/version-text.js';
import { displayKey } from '../src/domain/display-text.js';
import type { Version } from '../src/domain/kv/version.js';
import { request } from './session.js';
import { type ShownValue, Value } from './value.js';
import { valueText } from './value-text.js';

const PAGE_KEYS = 50;
const SCAN_DENIED =
  'Permission denied. A search must stay within one prefix that your user may read. ' +
  'Enter such a prefix, or ask an administrator for a grant.';
const KEY_DENIED = 'Permission denied. Your user may not read this key. Ask an administrator for a grant.';

/** In JSON, bytes that are not valid UTF-8 arrive as base64. */
interface Entry {
  readonly key?: string;
  readonly keyBase64?: string;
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

/** The key as a URL path segment. */
const pathOf = ({ key, keyBase64 }: Entry): string =>
  key === undefined
    ? Array.from(bytesOf(key, keyBase64), (byte) => `%${byte.toString(16).padStart(2, '0')}`).join('')
    : encodeURIComponent(key);

const nameOf = ({ key, keyBase64 }: Entry): string => displayKey(bytesOf(key, keyBase64));

const read = async (
  entry: Entry,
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

/** Switches to the Keys view and focuses the search field. */
export const searchKeys = (): void => {
  isCalled = true;
  location.hash = 'keys';
  document.getElementById('prefix')?.focus();
};

export const Keys = () => {
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => {
    if (isCalled) input.current?.focus();
    isCalled = false;
  }, []);
  const [entries, setEntries] = useState<readonly Entry[] | undefined>();
  const [next, setNext] = useState<string | undefined>();
  const [value, setValue] = useState<ShownValue | undefined>();
  const [problem, setProblem] = useState('');
  const [isBusy, setBusy] = useState(false);

  const attempt = async (work: () => Promise<void>): Promise<void> => {
    setBusy(true);
    setProblem('');
    try {
      await work();
    } catch (error) {
      setValue(undefined);
      setProblem(error instanceof Error ? error.message : String(error));
    }
    setBusy(false);
  };
  const browse = (path: string, before: readonly Entry[]): Promise<void> =>
    attempt(async () => {
      const page = (await (await request(path, SCAN_DENIED)).json()) as Page;
      setEntries([...before, ...page.entries]);
      // `next` is relative to the node's root, which a reverse proxy may serve under a prefix.
      setNext(page.next?.replace(/^\//, ''));
    });
  const showValue = (entry: Entry): Promise<void> =>
    attempt(async () => {
      const { data, ...state } = await read(entry);
      setValue({ name: nameOf(entry), size: data.length, ...state, ...valueText(data) });
    });
  const search = (event: Event): void => {
    event.preventDefault();
    setValue(undefined);
    setEntries(undefined);
    setNext(undefined);
    const prefix = encodeURIComponent(input.current!.value);
    // The user may ask for the next page at any time, so the list keeps no snapshot.
    void browse(`kv/?keys_only=true&snapshot=false&limit=${PAGE_KEYS}${prefix === '' ? '' : `&prefix=${prefix}`}`, []);
  };

  return (
    <section class="card keys">
      <h2>Keys</h2>
      <form onSubmit={search}>
        <label for="prefix">Key prefix</label>
        <input id="prefix" ref={input} type="search" placeholder="user:" autocomplete="off" spellcheck={false} />
        <button type="submit" disabled={isBusy}>
          Search
        </button>
      </form>
      <p role="status" class={problem === '' ? 'dim' : 'bad'}>
        {problem || (entries?.length === 0 ? 'No keys have this prefix.' : '')}
      </p>
      <div class="columns">
        <ul>
          {entries?.map((entry) => (
            <li key={pathOf(entry)}>
              <button type="button" aria-pressed={value?.name === nameOf(entry)} onClick={() => void showValue(entry)}>
                {nameOf(entry)}
              </button>
            </li>
          ))}
          {next !== undefined && (
            <li>
              <button type="button" class="more" disabled={isBusy} onClick={() => void browse(next, entries ?? [])}>
                Load more
              </button>
            </li>
          )}
        </ul>
        {value !== undefined && <Value value={value} />}
      </div>
    </section>
  );
};
