/** Reports a problem for which the application has no listener. The main entry point also runs outside Node.js. */
export function warn(message: string): void {
  console.warn(`nori-raft: ${message}`);
}
