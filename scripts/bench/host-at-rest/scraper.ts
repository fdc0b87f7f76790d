/** Reads `/metrics` as Prometheus does: with a viewer's token, on connections that stay open. It is for `IsolatedHost.load`. */
import { once } from "node:events";
import type { IncomingMessage } from "node:http";
import { Agent, get } from "node:https";
import { finished } from "node:stream/promises";

const TIMEOUT_MS = 10_000;

const agent = new Agent({ keepAlive: true });

/** Returns a message for each target that did not deliver its page. */
export async function scrape(targets: readonly string[], ca: string, token: string): Promise<string[]> {
  const failures: string[] = [];
  for (const target of targets) {
    try {
      const options = { agent, ca, headers: { authorization: `Bearer ${token}` }, signal: AbortSignal.timeout(TIMEOUT_MS) };
      const request = get(`https://${target}/metrics`, options).on("error", () => {});
      const [response] = (await once(request, "response")) as [IncomingMessage];
      await finished(response.resume());
      if (response.statusCode !== 200) failures.push(`${target} returned ${response.statusCode}`);
    } catch (error) {
      failures.push(`${target}: ${String(error)}`);
    }
  }
  return failures;
}
