import { createRequire } from 'node:module';
import { initialize, render } from 'mermaid';
import { SiteError } from './site-error.mjs';

// The layout is fixed at build time. Verdana is wide, so the labels also fit in a reader's fallback font.
const fontFamily = 'Verdana, sans-serif';
const fontTables = [createRequire(import.meta.url)('mermaid/fonts/verdana.json')];
initialize({ fontFamily, themeVariables: { fontFamily }, fontTables, flowchart: { wrappingWidth: 300 } });

/**
 * Replaces a document's Mermaid blocks with images, each of which links to itself for viewing at full size.
 * @param {string} path
 * @param {string} source
 * @returns {Promise<{ markdown: string, images: Map<string, string> }>} the images are SVG, by URL
 */
export async function renderDiagrams(path, source) {
  /** @type {Map<string, string>} */
  const images = new Map();
  let markdown = source;
  for (const [block, diagram] of source.matchAll(/(?<=^ *)```mermaid\n(.*?)^ *```/gms)) {
    const number = images.size + 1;
    const { svg } = await render('diagram', diagram).catch((error) => {
      throw new SiteError(`${path}: diagram ${number} is invalid: ${error.message}`);
    });
    const url = `/files/${path.replace(/\.md$/, '')}.diagram-${number}.svg`;
    images.set(url, svg);
    markdown = markdown.replace(block, `[![Diagram ${number}](${url})](${url})`);
  }
  return { markdown, images };
}
