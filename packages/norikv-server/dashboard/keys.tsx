// The Keys view: browse keys by prefix and show their values.
import { useEffect, useRef, useState } from 'preact/hooks';
import { bytes } from './format.js';
import { errorOf, send } from './session.js';

const PAGE_KEYS = 50;
/** Longer values are truncated. */
const SHOWN_BYTES = 64 * 1024;
const SCAN_DENIED =
  'Permission denied. A search must stay within one prefix that your user may read. ' +
  'Enter such a prefix, or ask an administrator for a grant.';
const KEY_DENIED = 'Permission denied. Your user may not read this key. Ask an administrator for a grant.';

interface Entry {
  readonly key?: string;
  readonly keyBase64?: string;
}

interface Page {
  readonly entries: readonly Entry[];
  readonly next?: string;
}

interface Value {
  readonly name: string;
  readonly size: number;
  readonly version: string;
  readonly text: string;
}

/** The key as a URL path segment. A key that is not valid UTF-8 arrives as base64. */
const pathOf = ({ key, keyBase64 = '' }: Entry): string =>
  key === undefined
    ? [...atob(keyBase64)].map((byte) => `%${byte.charCodeAt(0).toString(16).padStart(2, '0')}`).join('')
    : encodeURIComponent(key);

const nameOf = (entry: Entry): string => entry.key ?? pathOf(entry);

const hex = (data: Uint8Array): string =>
  Array.from({ length: Math.ceil(data.length / 16) }, (_, line) => {
    const row = [...data.subarray(line * 16, line * 16 + 16)];
    const left = row.map((byte) => byte.toString(16).padStart(2, '0')).join(' ');
    const right = row.map((byte) => (byte > 31 && byte < 127 ? String.fromCharCode(byte) : '.')).join('');
    return `${(line * 16).toString(16).padStart(6, '0')}  ${left.padEnd(47)}  ${right}`;
  }).join('\n');

const readable = (data: Uint8Array): string => {
  const shown = data.subarray(0, SHOWN_BYTES);
  const isCut = shown.length < data.length;
  let text: string;
  try {
    text = new TextDecoder('utf-8', { fatal: true }).decode(shown, { stream: isCut });
  } catch {
    return hex(shown.subarray(0, 4096));
  }
  if (!isCut && /^\s*[[{]/.test(text)) {
    try {
      return JSON.stringify(JSON.parse(text), undefined, 2);
    } catch {}
  }
  return text;
};

/** @param denied explains a `PERMISSION_DENIED` response */
const request = async (path: string, denied: string): Promise<Response> => {
  const response = await send(path);
  if (response.ok) return response;
  const { code, message = `The request failed with HTTP status ${response.status}` } = await errorOf(response);
  throw new Error(code === 'PERMISSION_DENIED' ? denied : message);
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
  const [value, setValue] = useState<Value | undefined>();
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
      const response = await request(`kv/${pathOf(entry)}`, KEY_DENIED);
      const data = new Uint8Array(await response.arrayBuffer());
      const version = response.headers.get('norikv-version') ?? '';
      setValue({ name: nameOf(entry), size: data.length, version, text: readable(data) });
    });
  const search = (event: Event): void => {
    event.preventDefault();
    setValue(undefined);
    setEntries(undefined);
    setNext(undefined);
    const prefix = encodeURIComponent(input.current!.value);
    void browse(`kv/?keys_only=true&limit=${PAGE_KEYS}${prefix === '' ? '' : `&prefix=${prefix}`}`, []);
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
        {value !== undefined && (
          <article aria-live="polite">
            <h3>{value.name}</h3>
            <p class="dim">
              {bytes(value.size)}, version {value.version}
              {value.size > SHOWN_BYTES && ', truncated'}
            </p>
            <pre tabIndex={0}>{value.text}</pre>
          </article>
        )}
      </div>
    </section>
  );
};
