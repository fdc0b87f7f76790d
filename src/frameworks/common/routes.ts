/** Routing and JSON responses for the APIs of the built-in frameworks. */
import { type ApiRequest, type ApiResponse, MesarchError } from "../../sdk/index.ts";

/** `parameters` are the decoded parts of the path that the pattern's `:name` and `*` matched, in order. */
export type RouteHandler<Context> = (context: Context, request: ApiRequest, ...parameters: string[]) => ApiResponse | Promise<ApiResponse>;

/** A key is a method and a pattern, such as "GET /jobs/:name". One `*` in a pattern matches one or more segments. */
export type Routes<Context> = Readonly<Record<string, RouteHandler<Context>>>;

/** A response is written in parts of about this many characters. The host gives each part a turn of its own. */
const PART_CHARACTERS = 64 * 1024;

/** Calls the first route that matches. Empty segments are ignored, because clients send both `//` and a trailing `/`. */
export async function dispatch<Context>(routes: Routes<Context>, context: Context, request: ApiRequest): Promise<ApiResponse> {
  const segments = segmentsOf(request.path);
  const allowed = new Set<string>();
  for (const [key, handler] of Object.entries(routes)) {
    const [method = "", pattern = ""] = key.split(" ");
    const parameters = match(segmentsOf(pattern), segments);
    if (parameters === undefined) continue;
    if (method === request.method || (method === "GET" && request.method === "HEAD")) return handler(context, request, ...parameters);
    allowed.add(method);
  }
  if (allowed.size === 0) throw new MesarchError("not_found", `there is no endpoint ${request.path.slice(0, 200)}`);
  const allow = [...allowed].join(", ");
  return json({ message: `this endpoint accepts only ${allow}`, code: "invalid" }, 405, { allow });
}

export function json(value: unknown, status: number = 200, headers?: ApiResponse["headers"]): ApiResponse {
  return { status, headers, body: JSON.stringify(value) };
}

/** Responds with `before`, a JSON array and `after`, without blocking the event loop however long the array is. */
export function jsonList(items: Iterable<unknown>, before: string = "", after: string = ""): ApiResponse {
  async function* parts(): AsyncGenerator<string> {
    let [part, separator] = [`${before}[`, ""];
    for (const item of items) {
      part += separator + JSON.stringify(item);
      separator = ",";
      if (part.length < PART_CHARACTERS) continue;
      yield part;
      part = "";
    }
    yield `${part}]${after}`;
  }
  return { status: 200, body: parts() };
}

function segmentsOf(path: string): string[] {
  try {
    return decodeURIComponent(path)
      .split("/")
      .filter((segment) => segment !== "");
  } catch {
    throw new MesarchError("invalid", "the path is not correctly percent-encoded");
  }
}

function match(pattern: readonly string[], segments: readonly string[]): string[] | undefined {
  const extra = segments.length - pattern.length;
  if (extra < 0 || (extra > 0 && !pattern.includes("*"))) return undefined;
  const parameters: string[] = [];
  let at = 0;
  for (const part of pattern) {
    const taken = segments.slice(at, (at += part === "*" ? extra + 1 : 1)).join("/");
    if (part === "*" || part.startsWith(":")) parameters.push(taken);
    else if (part !== taken) return undefined;
  }
  return parameters;
}
