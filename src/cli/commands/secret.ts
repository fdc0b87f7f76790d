/** `mesarch secret`: the values that the services framework stores for services and cron jobs. */
import type { SecretView, StoredSecret } from "../../frameworks/services/api/secrets.ts";
import { type Client, clientCommand, withClient } from "../client.ts";
import type { Define } from "../commands.ts";
import { readInput } from "../input-file.ts";
import { age, type Kind } from "../output/render.ts";
import { API, call, pathOf } from "../services/requests.ts";
import { noteInvalidCertificates } from "../services/routes.ts";

const MAX_SECRET_BYTES = 64 * 1024;
const MAX_NAMED_SERVICES = 10;

const secrets: Kind<SecretView> = {
  name: "Secret",
  columns: [
    { header: "NAME", value: ({ name }) => name },
    { header: "CHANGED", value: ({ changedAt }) => (changedAt === null ? "unknown" : `${age(Date.now() - Date.parse(changedAt))} ago`) },
    { header: "CHANGED AT", value: ({ changedAt }) => changedAt ?? undefined, wide: true },
    { header: "RUNNING WITH AN OLD VALUE", value: ({ outdatedServices: ids }) => (ids === null ? "unknown" : describeServices(ids)) },
  ],
};

export const define: Define = (command, io) => {
  const set = command
    .command("set <name> [file]")
    .description("store a secret from a file or standard input; one final line break of the input is dropped")
    .option("--allow-empty", "let an empty value replace the stored one")
    .option("--allow-bare-certificate", "let a single certificate replace a route's chain that has an intermediate");
  clientCommand(set).action((name: string, file: string = "-") =>
    withClient(set, io, async (client) => {
      // Users often write the value itself in place of the file.
      const given = await readInput(file, io, MAX_SECRET_BYTES, "the file after the secret's name");
      const body = file === "-" ? Buffer.from(given.toString("latin1").replace(/\r?\n$/, ""), "latin1") : given;
      const allowed = ["allowEmpty", "allowBareCertificate"].filter((option) => set.getOptionValue(option) === true);
      const query = ["details", ...allowed].map((parameter) => `${parameter}=true`).join("&");
      const reply = await call(client, { method: "PUT", path: `${pathOf("secrets", name)}?${query}`, body });
      await reportStored(client, name, reply as StoredSecret);
      await noteInvalidCertificates(client, name, body);
    }),
  );
  const list = command.command("list").alias("ls").description("list your secrets, when they changed, and the services that run with an old value");
  clientCommand(list).action(() => withClient(list, io, listSecrets));
  const remove = command.command("remove <name>").alias("rm").description("remove a secret that no service or job uses");
  remove.option("--force", "remove it although it is in use");
  clientCommand(remove).action((name: string) =>
    withClient(remove, io, async (client) => {
      await call(client, { method: "DELETE", path: pathOf("secrets", name) + (remove.getOptionValue("force") === true ? "?force=true" : "") });
      await client.done("remove", name, `secret ${name} is removed`);
    }),
  );
};

async function listSecrets(client: Client): Promise<void> {
  const views = (await call(client, { path: `${API}/secrets?details=true` })) as SecretView[];
  await client.list(secrets, views);
  if (!isForPeople(client)) return;
  const outdated = new Set(views.flatMap(({ outdatedServices }) => outdatedServices ?? []));
  if (outdated.size > 0) client.note(`to give a service the current values, run: ${restartCommand([...outdated])}`);
  if (views.some(({ changedAt }) => changedAt === null)) client.note("unknown: the value was stored by an earlier release, which recorded no time");
}

async function reportStored(client: Client, name: string, { isChanged, changedAt, outdatedServices }: StoredSecret): Promise<void> {
  const parts = [`secret ${name} is ${isChanged ? "stored" : "unchanged"}`];
  if (outdatedServices?.length)
    parts.push(`still running with an old value: ${describeServices(outdatedServices)}`, `run: ${restartCommand(outdatedServices)}`);
  const message = parts.join("; ");
  if (isForPeople(client)) return client.note(message);
  await client.document({ kind: "Done", order: "set", id: name, message, isChanged, changedAt, outdatedServices });
}

function describeServices(ids: readonly string[]): string {
  const omitted = ids.length - MAX_NAMED_SERVICES;
  return `${ids.slice(0, MAX_NAMED_SERVICES).join(", ")}${omitted > 0 ? ` and ${omitted} more` : ""}`;
}

function restartCommand(ids: readonly string[]): string {
  return `mesarch service restart ${ids.length === 1 ? ids[0] : "ID"}`;
}

function isForPeople({ config }: Client): boolean {
  return config.output === "table" || config.output === "wide";
}
