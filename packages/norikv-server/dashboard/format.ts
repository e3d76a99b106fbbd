// Formats numbers and times for display.

const rounded = (value: number): string => {
  if (Number.isInteger(value) || value >= 100) return Math.round(value).toLocaleString('en');
  return value >= 10 ? value.toFixed(1) : String(Number(value.toPrecision(2)));
};

export const count = (value: number): string => {
  if (value >= 1e6) return `${rounded(value / 1e6)} M`;
  return value >= 1e5 ? `${rounded(value / 1e3)} k` : rounded(value);
};

export const bytes = (value: number): string => {
  let unit = 0;
  for (; value >= 1000 && unit < 4; unit++) value /= 1024;
  return `${rounded(value)} ${['B', 'KiB', 'MiB', 'GiB', 'TiB'][unit]}`;
};

export const milliseconds = (value: number): string =>
  value >= 1000 ? `${rounded(value / 1000)} s` : `${rounded(value)} ms`;

export const share = (value: number): string => `${rounded(100 * value)} %`;

/** Formats a duration in a single unit. */
export const duration = (ms: number): string => {
  const seconds = Math.max(0, Math.round(ms / 1000));
  if (seconds < 100) return `${seconds} s`;
  if (seconds < 5400) return `${Math.round(seconds / 60)} min`;
  return seconds < 129_600 ? `${Math.round(seconds / 3600)} h` : `${Math.round(seconds / 86_400)} days`;
};

const clock = new Intl.DateTimeFormat('en', {
  hour: '2-digit',
  minute: '2-digit',
  second: '2-digit',
  hourCycle: 'h23',
});
const hours = new Intl.DateTimeFormat('en', { hour: '2-digit', minute: '2-digit', hourCycle: 'h23' });

export const time = (atMs: number): string => clock.format(atMs);

/** Without seconds. */
export const minute = (atMs: number): string => hours.format(atMs);

export const plural = (number: number, one: string, many = `${one}s`): string =>
  `${count(number)} ${number === 1 ? one : many}`;
