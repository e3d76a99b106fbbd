// The user's place on the page. It is kept in the URL's fragment, so it survives a reload and the back button. The
// browser's history outlasts a session, so the URL of a signed-in user has only a reference to the parameters.
import { useEffect, useState } from 'preact/hooks';
import { isSignedIn, keep, recall } from './session.js';

const REFERENCE = 'at';

export interface Place {
  readonly view: string;
  readonly params: URLSearchParams;
}

const addressed = (): Place => {
  const [view = '', query] = location.hash.slice(1).split('?');
  return { view, params: new URLSearchParams(query) };
};

export const placeOf = (): Place => {
  const { view, params } = addressed();
  const reference = params.get(REFERENCE);
  return { view, params: reference === null ? params : new URLSearchParams(recall(reference)) };
};

const fragmentOf = ({ view, params }: Place): string => {
  if (params.size === 0) return `#${view}`;
  return `#${view}?${isSignedIn() ? `${REFERENCE}=${keep(String(params))}` : params}`;
};

/** The present place for another node, where a signed-in user begins another session. */
export const movedFragment = (): string => (isSignedIn() ? `#${placeOf().view}?moved` : fragmentOf(placeOf()));

/** By view: the fragment with which the user left it. */
const left = new Map<string, string>();

/** Leads back to what the user last saw in a view. */
export const fragmentFor = (view: string): string => left.get(view) ?? `#${view}`;

export const linkTo = (view: string, params: Readonly<Record<string, string>>): string =>
  fragmentOf({ view, params: new URLSearchParams(params) });

/** Returns the place. If a link has given its parameters, the history entry of a signed-in user loses them. */
const arrive = (): Place => {
  const { params } = addressed();
  const place = placeOf();
  if (isSignedIn() && params.size > 0 && !params.has(REFERENCE)) history.replaceState(null, '', fragmentOf(place));
  if (place.view === 'keys') left.set(place.view, location.hash);
  return place;
};

export const usePlace = (): Place => {
  const [place, setPlace] = useState(arrive);
  useEffect(() => {
    const follow = (): void => setPlace(arrive());
    addEventListener('hashchange', follow);
    return () => removeEventListener('hashchange', follow);
  }, []);
  return place;
};

/** Replaces the parameters of the current view. The back button skips a `replace`. */
export const setParams = (params: Readonly<Record<string, string>>, how: 'assign' | 'replace'): void => {
  const { view, params: present } = placeOf();
  const next = new URLSearchParams(params);
  if (String(next) !== String(present)) location[how](fragmentOf({ view, params: next }));
};
