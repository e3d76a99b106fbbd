// Shows one value in the Keys view.
import { useLayoutEffect, useRef, useState } from 'preact/hooks';
import { escapeCharacter, splitAtControls } from '../src/domain/display-text.js';
import { expiryText } from '../src/domain/kv/expiry-text.js';
import { bytes } from './format.js';
import type { ValueText } from './value-text.js';

export interface ShownValue extends ValueText {
  /** The key, as the list shows it. */
  readonly name: string;
  readonly size: number;
  readonly version: string;
  /** 0: never. */
  readonly expiresAtMs: number;
}

/** The highlight tells an escape from the same characters in the value. */
const withVisibleControls = (text: string) =>
  splitAtControls(text).map((part, at) =>
    at % 2 === 0 ? part : <mark title="Control characters">{Array.from(part, escapeCharacter).join('')}</mark>,
  );

export const Value = ({ value }: { readonly value: ShownValue }) => {
  const [isIndented, setIndented] = useState(true);
  const box = useRef<HTMLElement>(null);
  useLayoutEffect(() => void box.current!.scrollIntoView({ block: 'nearest' }), [value]);
  const { name, size, version, expiresAtMs, text, indented, isHex, shownBytes } = value;
  return (
    <article ref={box} aria-live="polite">
      <h3>{name}</h3>
      <p class="dim">
        {bytes(size)}, version {version}
        {isHex && ', not UTF-8'}
        {shownBytes < size && `, truncated to ${bytes(shownBytes)}`}
        {expiresAtMs === 0 ? ', no expiry' : `, expires at ${expiryText(expiresAtMs)}`}
      </p>
      {indented !== undefined && (
        <label class="dim">
          <input type="checkbox" checked={isIndented} onChange={() => setIndented(!isIndented)} /> Indent JSON
        </label>
      )}
      <pre tabIndex={0}>{withVisibleControls(isIndented ? (indented ?? text) : text)}</pre>
    </article>
  );
};
