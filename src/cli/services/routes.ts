/** The commands for routes, grants and ACME. */
import type { Command } from "commander";
import type { ChangeReport } from "../../frameworks/services/api/native.ts";
import type { AcmeView, GrantView, RenewalView, RouteView } from "../../frameworks/services/views.ts";
import { certificatesIn } from "../../util/base/pem.ts";
import { printable } from "../../util/base/printable.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import { readInput } from "../input-file.ts";
import type { Io } from "../io.ts";
import type { Kind } from "../output/render.ts";
import { API, call, pathOf } from "./requests.ts";

const DIRECTORIES: ReadonlyMap<string, string> = new Map([
  ["letsencrypt", "https://acme-v02.api.letsencrypt.org/directory"],
  ["letsencrypt-staging", "https://acme-staging-v02.api.letsencrypt.org/directory"],
]);
const MAX_ROOTS_BYTES = 32 * 1024;
/** The ids must fit into a URL. */
const IDS_PER_REQUEST = 50;

const routes: Kind<RouteView> = {
  name: "Route",
  columns: [
    { header: "URL", value: ({ url }) => url },
    { header: "SERVICE", value: ({ serviceId }) => serviceId },
    { header: "EXPIRES", value: ({ certificateExpiresAt: at }) => (at === undefined ? undefined : new Date(at).toISOString().slice(0, 10)) },
    { header: "FEATURES", value: ({ features }) => features?.join(", ") },
    { header: "PROBLEM", value: ({ problem }) => problem?.message },
  ],
};

const grants: Kind<GrantView> = {
  name: "Grant",
  columns: [
    { header: "TARGET", value: ({ target }) => target },
    { header: "PRINCIPAL", value: ({ principal }) => principal },
  ],
};

export function defineRouteList(command: Command, io: Io): void {
  command.description("list the public URLs of services, with their certificates and problems");
  clientCommand(command).action(() =>
    withClient(command, io, async (client) => client.list(routes, (await call(client, { path: `${API}/routes` })) as RouteView[])),
  );
}

/** Prints the URLs of the changed services. It reads them again, because a certificate may have been issued during the rollout. */
export async function noteRoutes(client: Client, { routes: reported = [] }: ChangeReport, httpPorts?: ReadonlySet<number>): Promise<void> {
  const ids = [...new Set(reported.map(({ serviceId }) => serviceId))];
  while (ids.length > 0) {
    const batch = ids.splice(0, IDS_PER_REQUEST);
    const query = new URLSearchParams(batch.map((id): [string, string] => ["id", id]));
    // The change has succeeded, whether or not this request does.
    const current = await call(client, { path: `${API}/routes?${query}` }).catch(() => reported.filter(({ serviceId }) => batch.includes(serviceId)));
    for (const { serviceId, url, problem } of current as RouteView[]) {
      const isHttp = httpPorts?.has(Number(url.split(":").at(-1))) === true;
      client.note(printable(`${serviceId}: ${isHttp ? url.replace(/^tcp:/, "http:") : url}`));
      if (problem !== undefined) client.note(printable(`warning (${url}): ${problem.message}`));
    }
  }
}

/** Call it after a secret was stored. The request is only for the warning, so it may fail. */
export async function noteInvalidCertificates(client: Client, name: string, value: Uint8Array): Promise<void> {
  if (certificatesIn(value).length === 0) return;
  const current = (await call(client, { path: `${API}/routes` }).catch(() => [])) as RouteView[];
  const messages = current.flatMap(({ problem }) => (problem?.code === "certificate_not_valid" && problem.secret === name ? [problem.message] : []));
  for (const message of new Set(messages)) client.note(printable(`warning: ${message}`));
}

export function defineGrants(command: Command, io: Io): void {
  command.description("let principals other than admins use domains and public ports in routes");
  const add = command.command("add <target> <principal>").description("grant a domain with its subdomains, a port, or ports such as 7000-7099");
  add.addOption(
    add.createOption("--routes <action>", "for the routes that the holder of a shorter domain has in it; default: keep").choices(["remove", "keep"]),
  );
  clientCommand(add).action((target: string, principal: string, { routes: action = "" }: { routes?: string }) =>
    withClient(add, io, async (client) => {
      const path = `${pathOf("grants", target)}?routes=${action}`;
      const reply = (await call(client, { method: "PUT", path, body: { principal } })) as { warnings?: string[] } | undefined;
      for (const warning of reply?.warnings ?? []) client.note(printable(`warning: ${warning}`));
      await client.done("add", target, `${target} is granted to ${principal}`);
    }),
  );
  const list = command.command("list").alias("ls").description("list grants");
  clientCommand(list).action(() =>
    withClient(list, io, async (client) => client.list(grants, (await call(client, { path: `${API}/grants` })) as GrantView[])),
  );
  const remove = command.command("remove <target>").alias("rm").description("remove a grant");
  remove.addOption(remove.createOption("--routes <action>", "required if routes depend on the grant").choices(["remove", "keep"]));
  clientCommand(remove).action((target: string, { routes: action = "" }: { routes?: string }) =>
    withClient(remove, io, async (client) => {
      await call(client, { method: "DELETE", path: `${pathOf("grants", target)}?routes=${action}` });
      await client.done("remove", target, `the grant of ${target} is removed`);
    }),
  );
}

export function defineAcme(command: Command, io: Io): void {
  command.description("choose the certificate authority for routes with tls: auto");
  const enable = command
    .command("enable <authority>")
    .description("use letsencrypt, letsencrypt-staging or the URL of an ACME directory, and agree to its terms of service");
  clientCommand(enable)
    .option("--email <address>", "contact address for the account")
    .option("--trust <file>", "root certificates of a private authority's HTTPS server, in PEM")
    .action((authority: string, { email, trust }: { email?: string; trust?: string }) =>
      withClient(enable, io, async (client) => {
        const directory = DIRECTORIES.get(authority) ?? authority;
        const trustedRoots = trust === undefined ? undefined : (await readInput(trust, io, MAX_ROOTS_BYTES)).toString();
        await call(client, { method: "PUT", path: `${API}/acme`, body: { directory, email, trustedRoots } });
        await client.done("enable", directory, `certificates are ordered from ${directory}; mesarch route list shows them`);
      }),
    );
  const show = command.command("show").description("show the authority and the contact address");
  clientCommand(show).action(() =>
    withClient(show, io, async (client) => client.document({ kind: "Acme", ...((await call(client, { path: `${API}/acme` })) as AcmeView) })),
  );
  const renew = command.command("renew <name>").description("order a host name's certificate now, as far as its owner's budget allows");
  clientCommand(renew).action((name: string) =>
    withClient(renew, io, async (client) => {
      const { nextOrderAt, obstacle } = (await call(client, { method: "POST", path: pathOf("acme/renew", name) })) as RenewalView;
      const when = obstacle === undefined ? "now" : `at ${new Date(nextOrderAt).toISOString()}, because ${obstacle}`;
      await client.done("renew", name, printable(`the certificate of ${name} is ordered ${when}; mesarch route list shows the result`));
    }),
  );
  const disable = command.command("disable").description("stop ordering and renewing certificates");
  clientCommand(disable).action(() =>
    withClient(disable, io, async (client) => {
      await call(client, { method: "DELETE", path: `${API}/acme` });
      await client.done("disable", "acme", "ACME is disabled; existing certificates stay in use, and are not renewed");
    }),
  );
}
