/** The responses that HAProxy sends itself. */

export function respond(status: number, text: string, format = "string"): string {
  return `http-request return status ${status} content-type text/plain ${format} "${text}\\n" hdr cache-control no-store`;
}
