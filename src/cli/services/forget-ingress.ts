/** `mesarch service forget-ingress`: states that an ingress is gone for good, so that nothing is held for its last table. */
import type { Command } from "commander";
import { clientCommand, withClient } from "../client.ts";
import type { Io } from "../io.ts";
import { API, call } from "./requests.ts";

export function defineForgetIngress(command: Command, io: Io): void {
  const forget = command.command("forget-ingress").description("free the ports and addresses that are held for an ingress that is gone for good");
  clientCommand(forget)
    .argument("<host>", "the ingress's host, as mesarch doctor names it. Its HAProxy must not run again with its old routes")
    .action((host: string) =>
      withClient(forget, io, async (client) => {
        await call(client, { method: "DELETE", path: `${API}/ingresses/${encodeURIComponent(host)}` });
        await client.done("forget", host, `the ingress on ${host} is forgotten; the ports and addresses in its last table are free within 10 s`);
      }),
    );
}
