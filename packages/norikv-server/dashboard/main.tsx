// The cluster dashboard that every node serves at `/`.
import { type ComponentType, render } from 'preact';
import { useEffect, useLayoutEffect, useState } from 'preact/hooks';
import 'uplot/dist/uPlot.min.css';
import './style.css';
import { Events } from './events.js';
import { follow, type Listener } from './feed.js';
import { Groups } from './groups.js';
import { HealthBanner } from './health.js';
import { Keys, searchKeys } from './keys.js';
import { Login } from './login.js';
import { type Model, take } from './model.js';
import { Nodes } from './nodes.js';
import { Latency, Overview } from './overview.js';
import { usePlace } from './place.js';
import { home, isSignedIn, send, setToken } from './session.js';
import { Storage } from './storage.js';

const VIEWS: Readonly<Record<string, readonly [name: string, view: ComponentType<{ readonly model: Model }>]>> = {
  overview: ['Overview', Overview],
  nodes: ['Nodes', Nodes],
  groups: ['Groups', Groups],
  latency: ['Latency', Latency],
  storage: ['Storage', Storage],
  events: ['Events', Events],
  keys: ['Keys', Keys],
};

/** Keyboard shortcuts: a digit selects a view, and `/` opens the key search. */
const onKey = (event: KeyboardEvent): void => {
  const { key, target, ctrlKey, metaKey, altKey } = event;
  if (ctrlKey || metaKey || altKey || (target instanceof HTMLInputElement && target.type !== 'checkbox')) return;
  const view = Object.keys(VIEWS)[Number(key) - 1];
  if (view !== undefined) location.hash = view;
  if (key !== '/') return;
  event.preventDefault();
  searchKeys();
};

const LOST = {
  accepted: 'closed the connection. Reconnecting',
  pending: 'cannot check your token yet. Retrying',
  unreachable: 'is unreachable. Reconnecting',
} as const;

/** A link to a page of the node. A plain link cannot carry the token, so the page is then fetched and shown as text. */
const NodeLink = ({ path, name }: { readonly path: string; readonly name: string }) => {
  const open = async (event: Event): Promise<void> => {
    if (!isSignedIn()) return;
    event.preventDefault();
    const text = await send(path).then((response) => response.text(), String);
    location.assign(URL.createObjectURL(new Blob([text], { type: 'text/plain; charset=utf-8' })));
  };
  return (
    <a href={`${home}${path}`} onClick={open}>
      {name}
    </a>
  );
};

/** Reloads the page, which discards everything that it has received. */
const signOut = (): void => {
  setToken(undefined);
  location.reload();
};

const Dashboard = ({ onRefused }: { readonly onRefused: () => void }) => {
  const [model, setModel] = useState<Model | undefined>();
  const [connection, setConnection] = useState('is being contacted');
  const { view } = usePlace();
  const chosen = Object.hasOwn(VIEWS, view) ? view : 'overview';
  useLayoutEffect(() => void scrollTo(0, 0), [chosen]);
  useEffect(() => {
    let others: readonly string[] = [];
    const listener: Listener = {
      frame: (frame) => {
        const { nodeId, nodes } = frame.report;
        others = nodes.flatMap((node) => (node.nodeId === nodeId || node.httpAddress === '' ? [] : [node.httpAddress]));
        setModel(take(frame));
        setConnection('');
      },
      closed: () => setModel((last) => last && { ...last, isLive: false }),
      lost: (access) => setConnection(LOST[access]),
      refused: onRefused,
      moving: (address) => setConnection(`is unreachable. Switching to ${address}`),
    };
    follow(listener, () => others);
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  }, []);
  const View = VIEWS[chosen]![1];
  const nodeId = model?.report.nodeId ?? 'The node';
  return (
    <>
      <header>
        <h1>
          NoriKV <small>{model?.report.clusterId.slice(0, 8)}</small>
        </h1>
        <span class={connection === '' ? 'live' : 'live bad'} role="status">
          {connection === '' ? `Live via ${nodeId}` : `${nodeId} ${connection}`}
        </span>
        {isSignedIn() && (
          <button type="button" class="sign-out" onClick={signOut}>
            Sign out
          </button>
        )}
        <nav aria-label="Views">
          {Object.entries(VIEWS).map(([id, [name]], at) => (
            <a key={id} href={`#${id}`} aria-current={id === chosen ? 'page' : undefined} title={`Shortcut: ${at + 1}`}>
              {name}
            </a>
          ))}
        </nav>
      </header>
      <main class={connection === '' ? '' : 'old'}>
        {model !== undefined && (
          <>
            <HealthBanner model={model} isShort={chosen !== 'overview'} />
            <View model={model} />
          </>
        )}
      </main>
      <footer>
        <NodeLink path="metrics" name="Metrics" />
        <NodeLink path="health" name="Health" />
        <NodeLink path="meta/cluster" name="Cluster map" />
        <span>
          Press <kbd>1</kbd> to <kbd>7</kbd> to switch views, <kbd>/</kbd> to search keys.
        </span>
      </footer>
    </>
  );
};

const App = () => {
  const [login, setLogin] = useState<{ readonly wasSignedIn: boolean } | undefined>();
  const askForToken = (): void => {
    setLogin({ wasSignedIn: isSignedIn() });
    setToken(undefined);
  };
  if (login === undefined) return <Dashboard onRefused={askForToken} />;
  return <Login wasSignedIn={login.wasSignedIn} onSignedIn={() => setLogin(undefined)} />;
};

render(<App />, document.body);
