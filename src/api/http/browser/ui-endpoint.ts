/** Serves the files of the web UI. They hold no data, so they need no login. */
import type { UiFile, UiFiles } from "../../../core/interfaces/ui-files.ts";
import { ASSETS_PATH, UI_PATH } from "../../../core/model/browser/browser-api.ts";
import type { Exchange } from "../exchange.ts";
import { HttpError } from "../http-error.ts";

const MEDIA_TYPES: ReadonlyMap<string, string> = new Map([
  ["html", "text/html; charset=utf-8"],
  ["js", "text/javascript; charset=utf-8"],
  ["css", "text/css; charset=utf-8"],
  ["svg", "image/svg+xml"],
]);

const NOT_BUILT =
  "This master has no web UI, because dist/src/ui is missing from its installation.\n" +
  "In a checkout, run `npm run build` and reload this page. Otherwise install the package again.\n" +
  "The master itself works: see `mesarch status`.\n";

/** The origins that a page may use besides its own. */
export interface PageOrigins {
  readonly masters: readonly string[];
  readonly frameworks: readonly string[];
}

export function redirectToUi(): never {
  throw new HttpError(302, "", { Location: UI_PATH });
}

/** Every path that is not an asset is a page of the application, which reads it in the browser. */
export async function serveUi(exchange: Exchange, load: UiFiles, origins: () => PageOrigins): Promise<void> {
  const { rest, target } = exchange;
  if (!target.path.startsWith(UI_PATH)) redirectToUi();
  const files = await load();
  const page = files.get("index.html");
  if (page === undefined) return exchange.answer(404, NOT_BUILT);
  if (!target.path.startsWith(ASSETS_PATH)) {
    return sendFile(exchange, page, "html", {
      "Content-Security-Policy": contentSecurityPolicy(origins()),
      "Cross-Origin-Opener-Policy": "same-origin",
      "Referrer-Policy": "no-referrer",
      "Cache-Control": "no-cache",
    });
  }
  const asset = files.get(rest);
  if (asset === undefined) throw new HttpError(404, "This master has no such file; it may run another version than the page. Reload the page");
  // The name of an asset includes a hash of its content.
  sendFile(exchange, asset, rest.slice(rest.lastIndexOf(".") + 1), { "Cache-Control": "public, max-age=31536000, immutable" });
}

/** Allows no inline script or style, and no framing. Scripts come only from masters, and the page connects only to the given origins. */
export function contentSecurityPolicy({ masters, frameworks }: PageOrigins): string {
  // The grammar of a policy has no IPv6 addresses.
  const listed = (origins: readonly string[], path = ""): string[] =>
    origins.filter((origin) => !origin.includes("[")).map((origin) => origin + path);
  // The parts that load on demand come from another master when this one has died.
  const assets = ["'self'", ...listed(masters, ASSETS_PATH)].join(" ");
  return [
    "default-src 'none'",
    `script-src ${assets}`,
    `style-src ${assets}`,
    "img-src 'self' data:",
    `connect-src ${["'self'", ...listed(masters), ...listed(frameworks)].join(" ")}`,
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
  ].join("; ");
}

function sendFile(exchange: Exchange, file: UiFile, extension: string, headers: Readonly<Record<string, string>>): void {
  const accepted = (exchange.header("accept-encoding") ?? "")
    .toLowerCase()
    .split(",")
    .map((entry) => entry.split(";").map((part) => part.trim()))
    .flatMap(([name, quality = ""]) => (/^q=0(\.0*)?$/.test(quality) ? [] : [name]));
  const encoding = (["br", "gzip"] as const).find((name) => file[name] !== undefined && accepted.includes(name));
  exchange.answer(200, file[encoding ?? "identity"], {
    ...headers,
    "Content-Type": MEDIA_TYPES.get(extension) ?? "application/octet-stream",
    ...(encoding && { "Content-Encoding": encoding }),
    Vary: "Accept-Encoding, Origin",
  });
}
