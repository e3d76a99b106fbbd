// The node's plain pages. A link cannot carry the token, and a document of their own would outlast the session, so a
// signed-in user sees them inside the dashboard.
import { useEffect, useState } from 'preact/hooks';
import { home, isSignedIn, send } from './session.js';

/** Their names, by path. */
export const NODE_PAGES: Readonly<Record<string, string>> = {
  metrics: 'Metrics',
  health: 'Health',
  'meta/cluster': 'Cluster map',
};

export const NodeLinks = () => (
  <>
    {Object.entries(NODE_PAGES).map(([path, name]) => (
      <a key={path} href={isSignedIn() ? `#${path}` : `${home}${path}`}>
        {name}
      </a>
    ))}
  </>
);

export const NodePage = ({ path }: { readonly path: string }) => {
  const [text, setText] = useState('');
  useEffect(() => {
    void send(path)
      .then((response) => response.text())
      .then(setText, (error) => setText(String(error)));
  }, [path]);
  return (
    <section class="card node-page">
      <h2>{NODE_PAGES[path]}</h2>
      <pre>{text}</pre>
    </section>
  );
};
