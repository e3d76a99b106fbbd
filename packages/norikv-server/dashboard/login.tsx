// The sign-in form, which replaces the dashboard while the node requires a token.
import { useEffect, useRef, useState } from 'preact/hooks';
import { placeOf } from './place.js';
import { beginSession, checkAccess } from './session.js';

const PROBLEMS = {
  malformed: 'This is not a token. A token is one line of up to 4,096 ASCII characters, without spaces.',
  refused: 'The node refused this token. Check that it is complete, belongs to this cluster and has not been dropped.',
  pending: 'The node is starting or catching up, and cannot check this token yet. Try again in a moment.',
  unreachable: 'The node did not respond, so the token was not checked. Try again, or open another node.',
  dropped: 'The node no longer accepts your token. It was dropped, or its user was removed.',
} as const;

export const Login = ({ onSignedIn }: { readonly onSignedIn: () => void }) => {
  const input = useRef<HTMLInputElement>(null);
  useEffect(() => input.current?.focus(), []);
  const [problem, setProblem] = useState(placeOf().params.has('dropped') ? PROBLEMS.dropped : '');
  const [isBusy, setBusy] = useState(false);

  const signIn = async (event: Event): Promise<void> => {
    event.preventDefault();
    const token = input.current!.value.trim();
    setProblem('');
    setBusy(true);
    const result = /^[!-~]{1,4096}$/.test(token) ? await checkAccess(token) : 'malformed';
    setBusy(false);
    if (result !== 'accepted') return setProblem(PROBLEMS[result]);
    beginSession(token);
    onSignedIn();
  };

  return (
    <main>
      <section class="card login">
        <h1>Sign in to NoriKV</h1>
        {placeOf().params.has('moved') && <p>The node that served this page is unreachable, so the page has moved.</p>}
        <p>The node at {location.host} requires a token.</p>
        {isSecureContext ? (
          <form onSubmit={signIn}>
            <label for="token">Token</label>
            <input id="token" ref={input} type="password" placeholder="nkv_…" autocomplete="off" required />
            <button type="submit" disabled={isBusy}>
              Sign in
            </button>
          </form>
        ) : (
          <p class="bad">This page was loaded without TLS, which would expose the token. Open it with https://.</p>
        )}
        <p role="alert" class="bad">
          {problem}
        </p>
        <p class="dim">
          Use the token that <code>norikv user add</code> printed, or the root token. This tab keeps it until you sign
          out or close the tab. It is sent only to this node, so each node asks for it separately.
        </p>
      </section>
    </main>
  );
};
