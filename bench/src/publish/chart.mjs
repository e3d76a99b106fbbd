// Draws SVG charts: ratios as horizontal bars on a logarithmic axis, and curves.

const WIDTH = 860;
const LABEL_WIDTH = 340;
const MARGIN = 56;
const ROW_HEIGHT = 22;
const TOP = 58;
const AHEAD = '#1f6feb';
const BEHIND = '#c2570c';
const PLOT = { width: 340, height: 220, top: 64 };
const STROKES = [`stroke="${AHEAD}"`, `stroke="${BEHIND}" stroke-dasharray="6 3"`];

/** @typedef {{ label: string, isLogarithmic?: boolean, lines: { name: string, points: number[][] }[] }} Panel */

/** @type {(text: string) => string} */
const escaped = (text) => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');

/** @type {(x: number, y: number, anchor: string, content: string) => string} */
const text = (x, y, anchor, content) =>
  `<text x="${x.toFixed(0)}" y="${y}" text-anchor="${anchor}">${escaped(content)}</text>`;

/** @type {(title: string, height: number, elements: string[]) => string} */
const svgOf = (title, height, elements) =>
  [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" ` +
      'font-family="sans-serif" font-size="13" fill="#1f2328">',
    `<title>${escaped(title)}</title>`,
    '<rect width="100%" height="100%" fill="#fff"/>',
    `<g font-weight="bold">${text(WIDTH / 2, 20, 'middle', title)}</g>`,
    ...elements,
    '</svg>\n',
  ].join('\n');

/** @type {(title: string, bars: { label: string, ratio: number, ratioText: string }[]) => string} */
export const ratioChart = (title, bars) => {
  const powers = bars.map(({ ratio }) => Math.log2(ratio));
  const low = Math.floor(Math.min(-1, ...powers));
  const high = Math.ceil(Math.max(1, ...powers));
  const left = LABEL_WIDTH + MARGIN;
  const right = WIDTH - MARGIN;
  /** @type {(power: number) => number} */
  const xOf = (power) => Math.round(left + ((power - low) / (high - low)) * (right - left));
  const height = TOP + bars.length * ROW_HEIGHT + 8;
  const axis = Array.from({ length: high - low + 1 }, (_, at) => low + at).flatMap((power) => [
    `<path d="M${xOf(power)} ${TOP - 6}V${height - 6}" stroke="${power === 0 ? '#57606a' : '#e4e8ec'}"/>`,
    text(xOf(power), TOP - 12, 'middle', power < 0 ? `1/${2 ** -power}` : `${2 ** power}`),
  ]);
  const rows = bars.flatMap(({ label, ratio, ratioText }, at) => {
    const y = TOP + at * ROW_HEIGHT;
    const zero = xOf(0);
    const end = xOf(powers[at]);
    const isAhead = ratio >= 1;
    return [
      text(LABEL_WIDTH, y + 13, 'end', label),
      `<path d="M${zero} ${y + 2}H${end}v14H${zero}z" fill="${isAhead ? AHEAD : BEHIND}"/>`,
      text(end + (isAhead ? 5 : -5), y + 13, isAhead ? 'start' : 'end', ratioText),
    ];
  });
  return svgOf(title, height, [...axis, ...rows]);
};

/** @type {(low: number, high: number) => number[]} Including both ends. */
const range = (low, high) => Array.from({ length: high - low + 1 }, (_, at) => low + at);

/** @type {(panel: Panel, xLabel: string, left: number) => string[]} Ticks are quarters, or powers of ten from 1. */
const panelOf = ({ label, isLogarithmic, lines }, xLabel, left) => {
  const all = lines.flatMap(({ points }) => points);
  /** @type {(y: number) => number} */
  const tickOf = (y) => (isLogarithmic ? Math.log10(Math.max(1, y)) : 4 * y);
  const xMax = Math.max(1, ...all.map(([x]) => Math.max(x, Math.round(x))));
  const tickMax = Math.ceil(Math.max(1, ...all.map(([, y]) => tickOf(y))));
  const bottom = PLOT.top + PLOT.height;
  /** @type {(x: number) => number} */
  const xOf = (x) => Math.round(left + (x / xMax) * PLOT.width);
  /** @type {(tick: number) => number} */
  const yOf = (tick) => Math.round(bottom - (tick / tickMax) * PLOT.height);
  return [
    text(xOf(xMax / 2), PLOT.top - 14, 'middle', label),
    text(xOf(xMax / 2), bottom + 38, 'middle', xLabel),
    ...range(0, tickMax).flatMap((tick) => [
      `<path d="M${left} ${yOf(tick)}h${PLOT.width}" stroke="#e4e8ec"/>`,
      text(left - 6, yOf(tick) + 4, 'end', String(isLogarithmic ? 10 ** tick : tick / 4)),
    ]),
    ...range(0, Math.floor(xMax)).map((x) => text(xOf(x), bottom + 18, 'middle', String(x))),
    ...lines.flatMap(({ name, points }, at) => {
      const placed = points.map(([x, y]) => [xOf(x), yOf(tickOf(y))]);
      const legend = left + 80 + 110 * at;
      return [
        `<path d="M${placed.join('L')}M${legend},${bottom + 58}h24" fill="none" stroke-width="2" ${STROKES[at]}/>`,
        ...placed.map(([x, y]) => `<circle cx="${x}" cy="${y}" r="3" fill="${[AHEAD, BEHIND][at]}"/>`),
        text(legend + 30, bottom + 62, 'start', name),
      ];
    }),
  ];
};

/** @type {(title: string, xLabel: string, panels: Panel[]) => string} Two panels side by side, of two lines each. */
export const lineCharts = (title, xLabel, panels) => {
  const elements = panels.flatMap((panel, at) => panelOf(panel, xLabel, MARGIN + (at * WIDTH) / 2));
  return svgOf(title, PLOT.top + PLOT.height + 76, elements);
};
