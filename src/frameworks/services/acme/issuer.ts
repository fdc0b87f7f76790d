/** Orders and renews the certificates of routes with `tls: auto` during one term. */
import type { Log } from "../../common/framework.ts";
import { beginOrder, completeOrder, failOrder, nextOrder, setChallenge } from "../machine/routing/acme-orders.ts";
import { isAppliedEverywhere } from "../machine/routing/ingresses.ts";
import type { Routing } from "../routing.ts";

type IssuerLog = Pick<Log, "info" | "warn">;

/** At most one order begins in this time. */
const CHECK_MS = 1_000;
/** An order continues without an ingress that has not applied its challenge by then: the authority may reach another one. */
const PUBLISH_TIMEOUT_MS = 20_000;

/** Runs until the signal fires. */
export function startIssuer(routing: Routing, log: IssuerLog, signal: AbortSignal): void {
  const { read, clock } = routing.machine;
  const inProgress = new Set<string>();
  const check = (): void => {
    if (signal.aborted) return;
    const host = read((state) => nextOrder(state, inProgress));
    if (host !== undefined) {
      inProgress.add(host);
      void issue(routing, host, log, signal).finally(() => inProgress.delete(host));
    }
    routing.notify();
    cancel = clock.after(CHECK_MS, check);
  };
  let cancel = clock.after(CHECK_MS, check);
  signal.addEventListener("abort", () => cancel(), { once: true });
}

async function issue(routing: Routing, host: string, log: IssuerLog, signal: AbortSignal): Promise<void> {
  const { read, command } = routing.machine;
  let isValidating = false;
  const publish = async (token: string, response: string): Promise<void> => {
    const revision = await command((state) => setChallenge(state, token, response));
    await routing.until((state) => isAppliedEverywhere(state, revision), PUBLISH_TIMEOUT_MS, signal);
    isValidating = true;
  };
  const withdraw = (token: string): void => void read((state) => setChallenge(state, token, undefined));
  // A renewal replaces a record, so it continues while the store is nearly full.
  const needsSpace = read((state) => state.routing.certificates.get(host)?.issued === undefined);
  try {
    const settings = await command((state) => beginOrder(state, host));
    if (needsSpace) await command(() => {}, true);
    // Most clusters never need the library.
    const { orderCertificate } = await import("./order.ts");
    const pem = await orderCertificate({ host, settings, publish, withdraw, signal });
    await command((state) => completeOrder(state, host, settings.directory, pem));
    log.info("a certificate was issued", { host });
  } catch (error) {
    if (signal.aborted) return;
    const message = error instanceof Error ? error.message : String(error);
    const reason = isValidating ? `${message}. Check that ${host} leads to port 80 of the ingress` : message;
    log.warn("cannot obtain a certificate", { host, reason });
    await command((state) => failOrder(state, host, reason)).catch(() => {});
  }
}
