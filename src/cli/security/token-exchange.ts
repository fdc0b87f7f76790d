/** `mesarch token exchange`: prints a deploy token for the JWT of a CI job. */
import type { Command } from "commander";
import { clientCommand } from "../client.ts";
import { connectionOptions } from "../config/client-options.ts";
import { path, text } from "../config/declare.ts";
import type { Io } from "../io.ts";
import { compileOptions } from "../options.ts";
import { tokenFromInput } from "./token-input.ts";

const options = {
  ca: path({ doc: "File with the output of mesarch authority certificate, by which the masters are verified; required" }),
  project: text({ doc: "The project to deploy; default: that of the first matching rule", placeholder: "name" }),
};
const sources = { env: Object.keys(connectionOptions) };

export function defineExchange(parent: Command, io: Io): void {
  const command = parent
    .command("exchange")
    .description("print a short-lived deploy token for the JWT of a CI job, which it reads from standard input");
  clientCommand(command, connectionOptions, options).action(async () => {
    const { values } = await compileOptions(command, { ...connectionOptions, ...options }, io, () => [], sources);
    const [{ clusterCa }, { exchangeToken }] = await Promise.all([import("./cluster-ca.ts"), import("../../security/sso/client.ts")]);
    const cluster = { masters: values.masters, ca: await clusterCa(values.ca), timeoutMs: values.timeout };
    const jwt = await tokenFromInput(io, "Pass the job's JWT on standard input: see docs/cluster/teams.md.");
    const { token, otherProjects } = await exchangeToken(cluster, jwt, values.project);
    if (values.project === undefined && otherProjects.length > 0)
      io.stderr.write(`note: with --project, this job can also deploy ${otherProjects.join(", ")}\n`);
    io.stdout.write(`${token}\n`);
  });
}
