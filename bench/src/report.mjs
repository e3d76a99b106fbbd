// Renders benchmark results as Markdown.

/** The target that a result reached: `goal`, `floor` or `below the floor`. */
export const verdictOf = ({ figure, floor, goal, smallerIsBetter }) => {
  if (figure === undefined) return '**not measured**';
  if (floor === undefined || goal === undefined) return '**no peer to compare with**';
  const reaches = (limit) => (smallerIsBetter ? figure <= limit : figure >= limit);
  if (reaches(goal)) return 'goal';
  return reaches(floor) ? 'floor' : '**below the floor**';
};

/** A run is flagged as invalid if CPU usage before it exceeded this percentage. */
export const BUSY_PERCENT_MAX = 15;

const line = (columns) => `| ${columns.join(' | ')} |`;
export const grid = (header, rows) =>
  [line(header), `|${' --- |'.repeat(header.length)}`, ...rows.map(line)].join('\n');

export const machineLine = ({ processor, cores, memoryGiB, kernel, node, commit, date }) =>
  `${processor}, ${cores} cores, ${memoryGiB} GiB, ${kernel}, Node ${node}, commit ${commit}, ${date}`;

export const busyLine = ({ busyPercent }) =>
  busyPercent > BUSY_PERCENT_MAX
    ? `\n**Invalid: CPU usage was ${busyPercent.toFixed(0)} % before the run. Use an idle machine.**\n`
    : '';

const sideBySideHeader = (stores) => ['workload', ...stores, 'floor', 'goal', 'ratio', 'reached', 'each run of nori'];

/** Formats a target: `1.5 x lmdb`, `1.2 x etcd and 13.0k/s`, or an absolute value. */
const limitText = (limit, format, nameOf) => {
  if (typeof limit === 'object') {
    const { times, of, and } = limit;
    return `${times} x ${nameOf(of)}${and === undefined ? '' : ` and ${format(and)}`}`;
  }
  return Number.isFinite(limit) ? format(limit) : '–';
};

/** Formats the result as a multiple of each peer that the floor or goal refers to. */
const ratiosOf = ({ figure, figures, floor, goal }, nameOf) => {
  if (figure === undefined) return '–';
  const peers = new Set([floor, goal].filter((limit) => typeof limit === 'object').map((limit) => limit.of));
  const texts = [...peers].map((peer) =>
    figures[peer] === undefined
      ? `${nameOf(peer)} not measured`
      : `${(figure / figures[peer]).toFixed(2)} x ${nameOf(peer)}`,
  );
  return texts.length === 0 ? '–' : texts.join(', ');
};

const sideBySideCells = (plan, stores, nameOf) => (row) => [
  (plan.quick && row.quickWhat) || row.what,
  ...stores.map((store) => (row.figures[store] === undefined ? '–' : row.format(row.figures[store]))),
  limitText(row.floor, row.format, nameOf),
  limitText(row.goal, row.format, nameOf),
  ratiosOf(row, nameOf),
  verdictOf({ ...row, floor: row.floorFigure, goal: row.goalFigure }),
  row.each.nori.map(row.format).join(', '),
];

export const renderSideBySide = (report) => {
  const { name, machine, baseline, plan, stores, usesDisk, isTimed, versions, missing, results } = report;
  const nameOf = (store) => report.names?.[store] ?? store;
  const rows = results.flatMap((result) => result.rows).map(sideBySideCells(plan, stores, nameOf));
  const installed = Object.entries(versions).map(([store, version]) => `${store} ${version}`);
  const notes = results.flatMap(({ id, notes: lines }) =>
    lines.map((text) => `- ${id}: ${text.replace(/^\w+(?=:)/, nameOf)}`),
  );
  const absent = Object.entries(missing).map(([store, reason]) => `\n**${store} could not be measured: ${reason}**\n`);
  const failed = results.flatMap(({ id, failures }) => failures.map((text) => `\n**${id} failed with ${text}**\n`));
  const times = isTimed ? `${plan.durationS} s after ${plan.warmupS} s of warm-up, ` : '';
  const conditions =
    `${machineLine(machine)}; ${installed.join(', ')}; ` +
    `${times}median of ${plan.repetitions}${plan.quick ? ', quick mode' : ''}` +
    `${plan.reuseServers ? ', servers reused between rows' : ''}.`;
  const floorOfMachine = usesDisk
    ? `Baseline: ${baseline.syncMs.toFixed(3)} ms for a 1 KiB append with fdatasync (median before the run).\n`
    : '';
  return (
    `${grid(sideBySideHeader(stores.map(nameOf)), rows)}\n\n` +
    `\`npm run bench -- ${name}\`: ${conditions}\n${floorOfMachine}` +
    `${absent.join('')}${failed.join('')}${busyLine(baseline)}` +
    `${notes.length > 0 ? `\nNotes:\n\n${notes.join('\n')}\n` : ''}`
  );
};
