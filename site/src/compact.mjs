// Shortens TypeDoc's Markdown, most of which repeats the signatures.

/** Sections below a member that add nothing to its signature. */
const REDUNDANT = [
  /^#{4,} (Inherited from|Implementation of|Overrides)\n/,
  /^#{4,} (Type )?Parameters\n\n\|(?!.*Description)/,
  /^#{4,} Returns\n\n.*\s*$/,
];

/** @type {(markdown: string) => string} */
export const compact = (markdown) =>
  markdown
    // The site allows no HTML. These anchors belong to type parameters.
    .replace(/<a id="[^"]*"><\/a> ?/g, '')
    .replace(/\[(`\w+`)\]\([^)]*#type-parameter-[^)]*\)/g, '$1')
    .replaceAll('\\<`ArrayBufferLike`\\>', '')
    .replaceAll('\n***\n', '')
    .split(/^(?=#+ )/m)
    .filter((section) => !REDUNDANT.some((pattern) => pattern.test(section)))
    .map((section) => `${section.trimEnd()}\n\n`)
    .join('')
    .replace(/^#+ Generated\n\n/gm, 'Generated ')
    .replace(/^#{4,} Throws\n\n/gm, '**Throws** ')
    .split(/^(?=#{1,3} )/m)
    // The client repeats its first overload last, where TypeScript's utility types look.
    .map((member) => [...new Set(member.split(/^#{4} (?:Call|Get) Signature\n\n/m))].join(''))
    .join('');
