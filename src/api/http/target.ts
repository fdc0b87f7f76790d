/** The target of a request: usually a path; proxies and some clients send the whole URL (RFC 9112, 3.2.2). */
const AUTHORITY = /^https?:\/\/([^/?#]*)/i;

export interface Target {
  /** The raw path and query. */
  readonly text: string;
  readonly path: string;
  readonly query: URLSearchParams;
}

export function readTarget(url: string): Target {
  const local = url.replace(AUTHORITY, "");
  const text = local.startsWith("/") ? local : `/${local}`;
  const mark = text.indexOf("?");
  return mark < 0
    ? { text, path: text, query: new URLSearchParams() }
    : { text, path: text.slice(0, mark), query: new URLSearchParams(text.slice(mark + 1)) };
}
