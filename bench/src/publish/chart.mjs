// Draws ratios as horizontal bars on a logarithmic axis, as SVG.

const WIDTH = 860;
const LABEL_WIDTH = 340;
const MARGIN = 56;
const ROW_HEIGHT = 22;
const TOP = 58;
const AHEAD = '#1f6feb';
const BEHIND = '#c2570c';

/** @type {(text: string) => string} */
const escaped = (text) => text.replaceAll('&', '&amp;').replaceAll('<', '&lt;');

/** @type {(x: number, y: number, anchor: string, content: string) => string} */
const text = (x, y, anchor, content) =>
  `<text x="${x.toFixed(0)}" y="${y}" text-anchor="${anchor}">${escaped(content)}</text>`;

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
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" width="${WIDTH}" height="${height}" viewBox="0 0 ${WIDTH} ${height}" ` +
      'font-family="sans-serif" font-size="13" fill="#1f2328">',
    `<title>${escaped(title)}</title>`,
    '<rect width="100%" height="100%" fill="#fff"/>',
    `<g font-weight="bold">${text(WIDTH / 2, 20, 'middle', title)}</g>`,
    ...axis,
    ...rows,
    '</svg>\n',
  ].join('\n');
};
