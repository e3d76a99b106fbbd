// Shell fragments for the tests that follow a page on one prepared node.
import { platform } from 'node:os';
import { lacking, runs } from '../support/prerequisites.js';

/** Ends the script if the program exits before it logs `text`. */
export const serve = (command: string, log: string, text: string): string => `${command} > ${log} 2>&1 &
  until grep -qs '${text}' ${log}; do kill -0 $! || { cat ${log}; exit 1; }; sleep 0.1; done`;

/** Starts a node of `norikv prepare`, and connects the shell to it. */
export const NODE = `norikv prepare db1=127.0.0.1; . ./client.env
  ${serve('norikv start --config nodes/db1/norikv.yaml --data-dir data --certs-dir certs/db1 --encryption-key-file data.key', 'db1.log', '^norikv ready')}`;

export const lacksJq = platform() !== 'linux' || lacking(runs('jq', '--version'), 'install jq');
