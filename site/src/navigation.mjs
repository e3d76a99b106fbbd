/** @import { DefaultTheme } from 'vitepress' */

/** @type {(markdown: string) => DefaultTheme.SidebarItem[]} */
const linksIn = (markdown) =>
  [...markdown.matchAll(/\[([^\]]+)\]\((\/[^)]*)\)/g)].map(([, text, link]) => ({
    text: text.replaceAll('`', ''),
    link,
  }));

/**
 * Derives the sidebar from the manual's staged table of contents. Each section with a table is a group. The first link
 * of a row is an item, and the row's other links are its children.
 * @type {(contents: string) => DefaultTheme.SidebarItem[]}
 */
export const navigationOf = (contents) =>
  contents
    .split(/^## /m)
    .slice(1)
    .map((section, position) => {
      const [text, ...lines] = section.split('\n');
      const items = lines
        .filter((line) => line.startsWith('|'))
        .map(linksIn)
        .filter((links) => links.length > 0)
        .map(([first, ...others]) => (others.length === 0 ? first : { ...first, items: others, collapsed: true }));
      return { text, items, collapsed: position > 0 };
    })
    .filter(({ items }) => items.length > 0);
