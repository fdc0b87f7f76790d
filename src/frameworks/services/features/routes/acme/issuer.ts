/** Orders and renews the certificates of routes with `tls: auto` during one term. */
import { systemClock } from "../../../../../sdk/index.ts";
import { withDeadline } from "../../../../../util/async/abort.ts";
import type { Log } from "../../../../common/framework.ts";
import { type MachineAccess, notifyWatchers, until } from "../../../machine-access.ts";
import { beginOrder, completeOrder, failOrder, ORDER_TIMEOUT_MS, pauseOrders, setChallenge } from "../machine/acme-orders.ts";
import { isAppliedEverywhere } from "../machine/ingresses.ts";
import { nextOrder } from "../machine/order-schedule.ts";
import { RoutingState } from "../machine/routing-state.ts";
import { orderCertificate, PausedError } from "./order.ts";

type IssuerLog = Pick<Log, "info" | "warn">;

/** At most one order begins in this time. */
const CHECK_MS = 1_000;
/** An order continues without an ingress that has not applied its challenge by then: the authority may reach another one. */
const PUBLISH_TIMEOUT_MS = 20_000;

/** Runs until the signal fires. */
export function startIssuer(machine: MachineAccess, log: IssuerLog, signal: AbortSignal): void {
  const { read, clock } = machine;
  const inProgress = new Set<string>();
  const check = (): void => {
    if (signal.aborted) return;
    const host = read((state) => nextOrder(state, inProgress));
    if (host !== undefined) {
      inProgress.add(host);
      void issue(machine, host, log, signal).finally(() => inProgress.delete(host));
    }
    notifyWatchers(machine);
    cancel = clock.after(CHECK_MS, check);
  };
  let cancel = clock.after(CHECK_MS, check);
  signal.addEventListener("abort", () => cancel(), { once: true });
}

async function issue(machine: MachineAccess, host: string, log: IssuerLog, signal: AbortSignal): Promise<void> {
  const { read, command } = machine;
  const tokens: string[] = [];
  const publish = async (token: string, response: string): Promise<void> => {
    tokens.push(token);
    const revision = await command((state) => setChallenge(state, token, response));
    await until(machine, (state) => isAppliedEverywhere(state, revision), PUBLISH_TIMEOUT_MS, signal);
  };
  const needsSpace = read((state) => state.of(RoutingState).certificates.get(host)?.issued === undefined);
  let directory = "";
  try {
    const settings = await command((state) => beginOrder(state, host));
    directory = settings.directory;
    // This fails while the store is nearly full. A renewal continues, because it only replaces a record.
    if (needsSpace) await command(() => {}, true);
    using deadline = withDeadline(signal, ORDER_TIMEOUT_MS, systemClock);
    const pem = await orderCertificate({ host, settings }, publish, deadline.signal);
    await command((state) => completeOrder(state, host, settings.directory, pem));
    log.info("a certificate was issued", { host });
  } catch (error) {
    if (signal.aborted) return;
    const message = error instanceof Error ? error.message : String(error);
    const pause = error instanceof PausedError ? error.pause : undefined;
    const reason = tokens.length > 0 && pause === undefined ? `${message}. Check that ${host} leads to port 80 of the ingress` : message;
    log.warn("cannot obtain a certificate", { host, reason });
    await command((state) => {
      if (pause !== undefined) pauseOrders(state, host, directory, pause, reason);
      failOrder(state, host, reason);
    }).catch(() => {});
  } finally {
    for (const token of tokens) read((state) => setChallenge(state, token, undefined));
  }
}
