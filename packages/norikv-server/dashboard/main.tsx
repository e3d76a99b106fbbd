// The cluster dashboard that every node serves at `/`.
import { type ComponentType, render } from 'preact';
import { useEffect, useState } from 'preact/hooks';
import 'uplot/dist/uPlot.min.css';
import './style.css';
import { Events } from './events.js';
import { follow, home } from './feed.js';
import { Groups } from './groups.js';
import { HealthBanner } from './health.js';
import { Keys, searchKeys } from './keys.js';
import { type Model, take } from './model.js';
import { Nodes } from './nodes.js';
import { Latency, Overview } from './overview.js';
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

const viewOf = (): string => (Object.hasOwn(VIEWS, location.hash.slice(1)) ? location.hash.slice(1) : 'overview');

/** Keyboard shortcuts: a digit selects a view, and `/` opens the key search. */
const onKey = (event: KeyboardEvent): void => {
  const { key, target, ctrlKey, metaKey, altKey } = event;
  if (ctrlKey || metaKey || altKey || target instanceof HTMLInputElement) return;
  const view = Object.keys(VIEWS)[Number(key) - 1];
  if (view !== undefined) location.hash = view;
  if (key !== '/') return;
  event.preventDefault();
  searchKeys();
};

const App = () => {
  const [model, setModel] = useState<Model | undefined>();
  const [connection, setConnection] = useState('connecting');
  const [chosen, setChosen] = useState(viewOf());
  useEffect(() => {
    let others: readonly string[] = [];
    const listener = {
      frame: (frame: Parameters<typeof take>[0]) => {
        const { nodeId, nodes } = frame.report;
        others = nodes.flatMap((node) => (node.nodeId === nodeId || node.httpAddress === '' ? [] : [node.httpAddress]));
        setModel(take(frame));
        setConnection('');
      },
      lost: () => setConnection('is unreachable. Reconnecting'),
      moving: (address: string) => setConnection(`is unreachable. Switching to ${address}`),
    };
    follow(listener, () => others);
    addEventListener('hashchange', () => setChosen(viewOf()));
    addEventListener('keydown', onKey);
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
            <HealthBanner report={model.report} isShort={chosen !== 'overview'} />
            <View model={model} />
          </>
        )}
      </main>
      <footer>
        <a href={`${home}metrics`}>Metrics</a> <a href={`${home}health`}>Health</a>{' '}
        <a href={`${home}meta/cluster`}>Cluster map</a>
        <span>
          Press <kbd>1</kbd> to <kbd>7</kbd> to switch views, <kbd>/</kbd> to search keys.
        </span>
      </footer>
    </>
  );
};

render(<App />, document.body);
