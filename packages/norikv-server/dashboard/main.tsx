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
import { NODE_PAGES, NodeLinks, NodePage } from './node-pages.js';
import { Nodes } from './nodes.js';
import { Latency, Overview } from './overview.js';
import { fragmentFor, usePlace } from './place.js';
import { endSession, isSignedIn } from './session.js';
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
  if (view !== undefined) location.hash = fragmentFor(view);
  if (key !== '/') return;
  event.preventDefault();
  searchKeys();
};

const LOST = {
  accepted: 'closed the connection. Reconnecting',
  pending: 'cannot check your token yet. Retrying',
  unreachable: 'is unreachable. Reconnecting',
} as const;

const Dashboard = ({ onTokenNeeded }: { readonly onTokenNeeded: () => void }) => {
  const [model, setModel] = useState<Model | undefined>();
  const [connection, setConnection] = useState('is being contacted');
  const { view } = usePlace();
  const chosen = Object.hasOwn(VIEWS, view) || Object.hasOwn(NODE_PAGES, view) ? view : 'overview';
  useLayoutEffect(() => {
    scrollTo(0, 0);
    document.title = `${VIEWS[chosen]?.[0] ?? NODE_PAGES[chosen]} - NoriKV`;
  }, [chosen]);
  useEffect(() => {
    let others: readonly string[] = [];
    let hasFrame = false;
    const listener: Listener = {
      frame: (frame) => {
        const { nodeId, nodes } = frame.report;
        others = nodes.flatMap((node) => (node.nodeId === nodeId || node.httpAddress === '' ? [] : [node.httpAddress]));
        hasFrame = true;
        setModel(take(frame));
        setConnection('');
      },
      closed: () => setModel((last) => last && { ...last, isLive: false }),
      lost: (access) => setConnection(LOST[access]),
      refused: () => {
        if (isSignedIn()) endSession('#overview?dropped');
        else if (hasFrame) endSession();
        else onTokenNeeded();
      },
      moving: (address) => setConnection(`is unreachable. Switching to ${address}`),
    };
    follow(listener, () => others);
    addEventListener('keydown', onKey);
    return () => removeEventListener('keydown', onKey);
  }, []);
  const View = VIEWS[chosen]?.[1];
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
          <button type="button" class="sign-out" onClick={() => endSession()}>
            Sign out {model?.user?.name}
          </button>
        )}
        <nav aria-label="Views">
          {Object.entries(VIEWS).map(([id, [name]], at) => (
            <a
              key={id}
              href={fragmentFor(id)}
              aria-current={id === chosen ? 'page' : undefined}
              title={`Shortcut: ${at + 1}`}
            >
              {name}
            </a>
          ))}
        </nav>
      </header>
      <main class={connection === '' ? '' : 'old'}>
        {model !== undefined && (
          <>
            <HealthBanner model={model} isShort={chosen !== 'overview'} />
            {View === undefined ? <NodePage key={chosen} path={chosen} /> : <View model={model} />}
          </>
        )}
      </main>
      <footer>
        <NodeLinks />
        <span>
          Press <kbd>1</kbd> to <kbd>7</kbd> to switch views, <kbd>/</kbd> to search keys.
        </span>
      </footer>
    </>
  );
};

const App = () => {
  const [needsToken, setNeedsToken] = useState(false);
  if (needsToken) return <Login onSignedIn={() => setNeedsToken(false)} />;
  return <Dashboard onTokenNeeded={() => setNeedsToken(true)} />;
};

render(<App />, document.body);
