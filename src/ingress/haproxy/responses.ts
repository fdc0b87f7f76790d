/** The responses that HAProxy sends itself. */

const ERRORS = {
  500: "the ingress could not handle the request",
  502: "the service sent no valid response",
  503: "the service is unavailable",
  504: "the service did not respond in time",
};

/** For a frontend that sets `txn.id`. They replace HAProxy's own pages. */
export const ERROR_PAGES: readonly string[] = Object.entries(ERRORS).map(([status, text]) => `http-error ${errorPage(Number(status), text)}`);

export function respond(status: number, text: string, format = "string"): string {
  return `http-request return ${page(status, text, format)}`;
}

/** The page shows the request's id. */
export function refuse(status: number, text: string): string {
  return `http-request return ${errorPage(status, text)}`;
}

export function errorPage(status: number, text: string): string {
  return page(status, String.raw`${text}\nrequest id: %[var(txn.id)]`, "lf-string");
}

function page(status: number, text: string, format: string): string {
  return `status ${status} content-type text/plain ${format} "${text}\\n" hdr cache-control no-store`;
}
