/** Frees the ports and addresses that are held for the last table of a removed ingress (28.2). */
import { setTimeout as delay } from "node:timers/promises";
import { command } from "../../core/model/problems/problem.ts";
import { ApiClient } from "../../sdk/delegation/api-client.ts";
import { OperatorClient } from "../../sdk/operator/operator.ts";
import { scaled } from "../../util/async/timeout.ts";
import { MesarchError, toMesarchError } from "../../util/base/errors.ts";
import { type Environment, userIdentity } from "../security/user-identity.ts";
import { API } from "../services/requests.ts";
import type { Host } from "./host.ts";
import { agentMasters } from "./ingress.ts";

const CALL_TIMEOUT_MS = 5_000;
/** With a pause of a second, they outlast the 15 s for which a stopped ingress counts as in contact. */
const MAX_ATTEMPTS = 20;

/** HAProxy must have stopped. It acts with the user's own identity. */
export async function releaseHolds(host: Host, env: Environment): Promise<void> {
  const address = (await host.setting("ingress", "advertise-host")) ?? host.record.address;
  const forget = async (): Promise<void> => {
    const identity = userIdentity(undefined, env);
    if (identity === undefined) throw new MesarchError("refused", "you are not logged in on this host");
    const masters = host.record.role === "agent" ? await agentMasters(host) : [await host.address("master")];
    const timeoutMs = scaled(CALL_TIMEOUT_MS);
    using operator = new OperatorClient({ masters, identity, timeoutMs });
    const client = new ApiClient({ name: "services", operator, identity, timeoutMs });
    await client.call({ method: "DELETE", path: `${API}/ingresses/${encodeURIComponent(address)}` });
  };
  await forgetOrAdvise(address, forget, host.note, () => delay(1_000));
}

/** Never rejects, because the ingress is removed in any case. */
export async function forgetOrAdvise(address: string, forget: () => Promise<void>, note: Host["note"], pause: () => Promise<void>): Promise<void> {
  for (let attempt = 1; ; attempt++) {
    const error = await forget().then(() => undefined, toMesarchError);
    if (error === undefined) return note("the ports and addresses that were held for this ingress are released");
    if (error.code === "not_found") return;
    if (error.code !== "conflict" || attempt === MAX_ATTEMPTS) {
      const remedy = `To release them, an admin runs: ${command("service forget-ingress", address)}`;
      return note(`warning: ports and addresses may stay held for this ingress: ${error.message}\n  ${remedy}`);
    }
    if (attempt === 1) note("waiting up to 15 s until the services framework notices that the ingress has stopped");
    await pause();
  }
}
