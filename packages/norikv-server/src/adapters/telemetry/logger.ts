// The node's log: structured lines on stderr through pino, as JSON or text.
import { type DestinationStream, destination, type LoggerOptions, pino, stdTimeFunctions } from 'pino';
import type { LogFormat, LogLevel } from '../../config/node-config.js';
import { hostOf } from '../../domain/cluster/hosts.js';
import { escapeControls } from '../../domain/display-text.js';
import type { Logger } from '../../ports/logger.js';
import { traceFields } from './failed-traces.js';

export interface LoggerSettings {
  readonly level: LogLevel;
  readonly format: LogFormat;
  readonly nodeId: string;
  /** Set in a worker of a node that has a supervisor. */
  readonly worker?: number | undefined;
  /** Whether the output is a terminal, which decides the format `auto` and gets no control characters. */
  readonly terminal: boolean;
  /** Default: stderr, written synchronously so that no line is lost at exit. */
  readonly stream?: DestinationStream;
  /** Also receives every line, always as JSON. */
  readonly onLine?: (line: string) => void;
}

export const STDERR = 2;
/** Lines are buffered up to this size while they cannot be written, as on a full disk, and then dropped. */
const WAITING_BYTES_MAX = 1024 * 1024;

export const createLogger = (settings: LoggerSettings): Logger => {
  const stream = settings.stream ?? logStream(STDERR);
  const text = settings.format === 'text' || (settings.format === 'auto' && settings.terminal);
  const { onLine } = settings;
  const options: LoggerOptions = {
    level: settings.level,
    base: { node: hostOf(settings.nodeId), ...(settings.worker !== undefined && { worker: settings.worker }) },
    timestamp: stdTimeFunctions.isoTime,
    formatters: {
      level: (label) => ({ level: label }),
      log: (fields) => ('err' in fields ? { ...fields, ...traceFields(fields.err) } : fields),
    },
    messageKey: 'message',
  };
  if (!text && !settings.terminal && onLine === undefined) return pino(options, stream);
  const write = (line: string) => {
    const formatted = text ? formatLine(line) : line;
    stream.write(settings.terminal ? escapeControls(formatted) : formatted);
    onLine?.(line);
  };
  return pino(options, { write });
};

/** Writes lines to a file descriptor. */
export const logStream = (fd: number): ReturnType<typeof destination> => {
  const stream = destination({
    fd,
    sync: true,
    maxLength: WAITING_BYTES_MAX,
    // Otherwise a full pipe would block the whole node. The next line retries the write.
    retryEAGAIN: () => false,
  });
  // The node keeps running if its log is closed.
  stream.on('error', () => undefined);
  return stream;
};

/** `12:00:00.000 INFO  Opened the log  segments=3 bytes=1024`. */
const formatLine = (line: string): string => {
  const { time, level, message, node: _, err, ...fields } = JSON.parse(line) as Record<string, unknown>;
  const clock = String(time).slice(11, 23);
  const pairs = Object.entries(fields).map(([name, value]) => `${name}=${formatValue(value)}`);
  const failure = err === undefined ? '' : `\n  ${formatError(err)}`;
  const tail = pairs.length === 0 ? '' : `  ${pairs.join(' ')}`;
  return `${clock} ${String(level).toUpperCase().padEnd(5)} ${String(message)}${tail}${failure}\n`;
};

const formatValue = (value: unknown): string => {
  const text = typeof value === 'string' ? value : JSON.stringify(value);
  return /^[^\s"=]+$/.test(text) ? text : JSON.stringify(text);
};

const formatError = (error: unknown): string => {
  const { stack, message } = error as { stack?: string; message?: string };
  return (stack ?? message ?? JSON.stringify(error)).replaceAll('\n', '\n  ');
};
