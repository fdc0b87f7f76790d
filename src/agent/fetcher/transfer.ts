/** Interprets the report that fetch.sh writes about a transfer: response headers, curl's exit status, the version of a local file. */
import { isTemporaryStatus } from "../util/retries.ts";

export interface Transfer {
  /** The status of the last HTTP response or FTP reply. An unchanged local file has 304, a changed one 200. */
  readonly status: number | undefined;
  readonly isFtp: boolean;
  /** The headers of the last response, by lower-case name. */
  readonly headers: ReadonlyMap<string, string>;
  /** The target of the last redirect, without its query, which often holds a signature that changes. */
  readonly location: string | undefined;
  readonly curlStatus: number | undefined;
}

/** Identifies the content that a source had. With neither validator, the content must be downloaded again. */
export interface Version {
  readonly etag: string | undefined;
  readonly lastModified: string | undefined;
  readonly location: string | undefined;
}

/**
 * The exit statuses of curl for a name that does not resolve, and a connection that is refused or breaks. A timeout (28) is not
 * among them: it has used up the stall timeout.
 */
const TEMPORARY_CURL_STATUSES: ReadonlySet<number | undefined> = new Set([5, 6, 7, 16, 18, 35, 52, 55, 56, 92]);
/** A validator is sent back as a header, so it must be printable and short. */
const VALIDATOR = /^[ -~]{1,512}$/;

export function parseTransfer(report: string): Transfer {
  let status: number | undefined;
  let curlStatus: number | undefined;
  let location: string | undefined;
  let isFtp = false;
  const headers = new Map<string, string>();
  for (const line of report.split("\n").map((each) => each.trim())) {
    const [first = "", second = ""] = line.split(" ", 2);
    const colon = line.indexOf(":");
    if (first === "exit") curlStatus = Number(second);
    else if (first.startsWith("HTTP/") || /^\d{3}$/.test(first)) {
      isFtp = !first.startsWith("HTTP/");
      status = Number(isFtp ? first : second);
      location = headers.get("location")?.split("?")[0] ?? location;
      headers.clear();
    } else if (colon > 0) headers.set(line.slice(0, colon).toLowerCase(), line.slice(colon + 1).trim());
  }
  return { status, isFtp, headers, location, curlStatus };
}

export function isTemporary({ status = 0, isFtp, curlStatus }: Transfer): boolean {
  if (TEMPORARY_CURL_STATUSES.has(curlStatus)) return true;
  return isFtp ? status >= 400 && status < 500 : isTemporaryStatus(status);
}

/** Returns undefined if the source has no validators, so that a change cannot be detected. */
export function versionOf({ headers, location }: Transfer): Version | undefined {
  const [etag, lastModified] = ["etag", "last-modified"].map((name) => VALIDATOR.exec(headers.get(name) ?? "")?.[0]);
  if (etag === undefined && lastModified === undefined) return undefined;
  // The content may change again within the second in which it was sent, and then keeps its date.
  return { etag, lastModified: lastModified === headers.get("date") ? undefined : lastModified, location };
}

/** Returns the header that makes a request conditional. */
export function conditionOf({ etag, lastModified }: Version): string | undefined {
  if (etag !== undefined) return `If-None-Match: ${etag}`;
  return lastModified === undefined ? undefined : `If-Modified-Since: ${lastModified}`;
}

/**
 * Whether the response to a conditional request shows other content. A server also responds with 304 for a file that is older
 * than the cached one, as after a rollback, and a redirect may lead to another file with the same validator.
 */
export function hasChanged(cached: Version, { status, headers, location }: Transfer): boolean {
  if (status !== 304) return status === 200;
  const lastModified = headers.get("last-modified") ?? cached.lastModified;
  return location !== cached.location || (cached.etag === undefined && lastModified !== cached.lastModified);
}
