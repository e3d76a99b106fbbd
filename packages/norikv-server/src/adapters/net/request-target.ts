// Parses an HTTP/1 request target. It is a path, or an absolute URL if the client treats the node as a proxy.

/** Splits a target into path and query. The host of an absolute URL overrides the `Host` header. */
export const splitTarget = (
  target: string,
): { readonly path: string; readonly search: string; readonly host?: string } => {
  const [, host, rest] = /^https?:\/\/([^/?]*)(.*)$/i.exec(target) ?? [];
  if (host !== undefined) return { ...splitTarget(rest!.startsWith('/') ? rest! : `/${rest}`), host };
  const mark = target.indexOf('?');
  return mark < 0 ? { path: target, search: '' } : { path: target.slice(0, mark), search: target.slice(mark + 1) };
};
