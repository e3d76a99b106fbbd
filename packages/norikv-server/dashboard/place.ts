// The user's place on the page. It is kept in the URL's fragment, so it survives a reload, the back button and a failover.
import { useEffect, useState } from 'preact/hooks';

export interface Place {
  readonly view: string;
  readonly params: URLSearchParams;
}

export const placeOf = (): Place => {
  const [view = '', query] = location.hash.slice(1).split('?');
  return { view, params: new URLSearchParams(query) };
};

export const fragmentOf = ({ view, params }: Place): string => `#${view}${params.size === 0 ? '' : `?${params}`}`;

export const usePlace = (): Place => {
  const [place, setPlace] = useState(placeOf);
  useEffect(() => {
    const follow = (): void => setPlace(placeOf());
    addEventListener('hashchange', follow);
    return () => removeEventListener('hashchange', follow);
  }, []);
  return place;
};

/** Replaces the parameters of the current view. The back button skips a `replace`. */
export const setParams = (params: Readonly<Record<string, string>>, how: 'assign' | 'replace'): void =>
  location[how](fragmentOf({ view: placeOf().view, params: new URLSearchParams(params) }));
